/**
 * Root, a user with few rights and an anonymous caller. They call every host all the time, across
 * any partition.
 */
import * as api from "@quorate/api";
import type { RpcStatus, UnaryCall } from "@quorate/grpc";
import { check } from "../checkers/check-failure.ts";
import type { Host } from "./host.ts";
import type { Site } from "./site.ts";

type Request = readonly [method: { readonly path: string }, bytes: Uint8Array];

const { kv, auth, lease, cluster } = api.services;
const timeoutMillis = 3_000;
const options = { noPassword: true };
const perm = { permType: api.PermissionType.READWRITE, key: Buffer.from("guest") };
const putOfGuest: Request = [kv.put, api.encodePutRequest({ key: perm.key })];

/** What `quoratectl init --users` does. */
const making: readonly Request[] = [
  ...["root", "guest"].flatMap((name): Request[] => [
    [auth.userAdd, api.encodeAuthUserAddRequest({ name, options })],
    [auth.roleAdd, api.encodeAuthRoleAddRequest({ name })],
    [auth.userGrantRole, api.encodeAuthUserGrantRoleRequest({ user: name, role: name })],
  ]),
  [auth.roleGrantPermission, api.encodeAuthRoleGrantPermissionRequest({ name: "guest", perm })],
  [auth.authEnable, new Uint8Array()],
];

/** What only root may ever do. */
const forbidden: readonly Request[] = [
  [kv.put, api.encodePutRequest({ key: Buffer.from("secret") })],
  [kv.range, api.encodeRangeRequest({ key: Buffer.from("secret") })],
  [kv.range, api.encodeRangeRequest({ key: Buffer.from("secret"), serializable: true })],
  [kv.deleteRange, api.encodeDeleteRangeRequest({ key: Buffer.from("secret") })],
  [auth.userAdd, api.encodeAuthUserAddRequest({ name: "intruder", options })],
  [auth.userGrantRole, api.encodeAuthUserGrantRoleRequest({ user: "guest", role: "root" })],
  [auth.authDisable, new Uint8Array()],
];

/** What any user may do, and an anonymous caller may not. */
const ofUsers: readonly Request[] = [
  putOfGuest,
  [lease.leaseLeases, new Uint8Array()],
  [cluster.memberList, new Uint8Array()],
];

/** Starts all callers. They go on until the run ends. */
export function startCallers(site: Site): void {
  const random = site.random.split("callers");
  const repeat = (pauseMillis: number, work: () => Promise<void>): void => {
    site.spawn(work());
    site.scheduler.schedule(random.nextInt(2 * pauseMillis), () => repeat(pauseMillis, work));
  };
  let writes = 0;
  const write = async (host: Host): Promise<void> => {
    const server = host.process?.server;
    const calledAtMillis = site.nowMillis;
    if (server === undefined) return;
    const key = `w/${(writes += 1)};`;
    const put = api.encodePutRequest({ key: Buffer.from(key) });
    const response = await call(host, "root", [kv.put, put]);
    if (!(response instanceof Uint8Array)) return;
    const { clusterId = 0n, revision = 0 } = api.decodePutResponse(response).header ?? {};
    site.judge.acknowledged({
      ...{ key, server, calledAtMillis, atMillis: site.nowMillis },
      ...{ clusterId: clusterId.toString(16), revision: Number(revision) },
    });
  };
  const intrude = async (): Promise<void> => {
    const host = random.pick(site.hosts);
    const user = random.pick(["guest", undefined]);
    const request = random.pick([...forbidden, ...ofUsers]);
    const response = await call(host, user, request);
    const isServed = response instanceof Uint8Array;
    if (user !== undefined && ofUsers.includes(request)) {
      site.coverage.sometimes("disasters: a user with few rights was served", isServed);
    } else if (response !== undefined) {
      const who = user ?? "an anonymous caller";
      check(!isServed, "X2", () => `${host.name} has served ${request[0].path} to ${who}`);
      site.coverage.checked("X2");
    }
  };
  const makeUsers = async (): Promise<void> => {
    const host = random.pick(site.hosts);
    if (host.process?.server?.member.state.auth.isEnabled !== false) return;
    for (const request of making) {
      const response = await call(host, "root", request);
      if (!(response instanceof Uint8Array) && !response?.message.includes("exists")) return;
    }
  };
  for (const host of site.hosts) repeat(300, () => write(host));
  repeat(200, intrude);
  repeat(4_000, makeUsers);
}

/** @returns The response or the refusal; undefined if there is neither in time. */
function call(
  { process }: Host,
  user: string | undefined,
  [{ path }, request]: Request,
): Promise<Uint8Array | RpcStatus | undefined> {
  return new Promise((resolve) => {
    const method = process?.server?.methods.find((each) => each.path === path);
    if (process === undefined || method?.kind !== "unary") return resolve(undefined);
    const timer = process.timers.setTimer(timeoutMillis, () => resolve(undefined));
    const end = (result: Uint8Array | RpcStatus): void => {
      timer.cancel();
      if (process.isAlive) resolve(result);
    };
    const unary: UnaryCall = {
      ...{ peer: "simulation", peerCommonName: user, isCancelled: false, bufferedBytes: 0 },
      header: () => undefined,
      remainingMillis: () => timeoutMillis,
      onCancel: () => undefined,
      respond: (chunks) => end(Buffer.concat(chunks)),
      fail: end,
    };
    process.timers.run(() => method.handle(request, unary));
  });
}
