/** Holds the running programs to `table.txt`. */
import assert from "node:assert/strict";
import { connect as connectPlain } from "node:net";
import { describe, test } from "node:test";
import { connect as connectTls } from "node:tls";
import { createTicket } from "@quorate/placement";
import { jsonPrefixes } from "@quorate/gateway";
import { FrameKind } from "@quorate/member";
import { jsonRoutes } from "../../../packages/gateway/src/json/json-routes.ts";
import { encodeFrame } from "../../../packages/server/src/peer/frame.ts";
import { until } from "../../support/deadline.ts";
import { inTurn } from "../../support/in-turn.ts";
import { AgentRequests, consulToken } from "./agent-requests.ts";
import { type Listener, password, Programs, type Setup, tls } from "./programs.ts";
import {
  ask,
  askSocket,
  call,
  messageOf,
  type Outcome,
  outcomeOf,
  type Proof,
  type Response,
} from "./requests.ts";
import { httpRoutes, rpcMethods } from "./routes.ts";
import { type Row, rows, rules } from "./table.ts";

/** The rows that a listener serves, with those that it shares with another. */
function rowsOf(name: string): readonly Row[] {
  const shared = { http: "metrics", aggregator: "rules" }[name];
  return rows.filter(({ listener }) => listener === name || listener === shared);
}

test("every route has a row, and every row a route", async () => {
  const paths = rowsOf("grpc").map(({ path }) => path);
  assert.deepEqual(paths.toSorted(), [...rpcMethods.keys()].sort());
  for (const [listener, routes] of Object.entries(await httpRoutes())) {
    const left = new Set(rowsOf(listener));
    for (const { methods, path, access } of routes) {
      // The rows of gRPC stand for these.
      if (jsonPrefixes.some((prefix) => path === `${prefix}*`)) continue;
      for (const method of methods === "any" ? [undefined] : methods) {
        const found = rowsOf(listener).filter(
          (row) =>
            (method ?? row.method) === row.method &&
            (path.endsWith("*")
              ? row.path.startsWith(path.slice(0, -1))
              : row.path.split("?")[0] === path),
        );
        assert.ok(found.length > 0, `${listener} ${method ?? "*"} ${path} (${access}) has no row`);
        for (const row of found) left.delete(row);
      }
    }
    assert.deepEqual([...left], [], `rows of ${listener} without a route`);
  }
});

/** `certificate` presents that of alice and nothing else. Users present it too, and a token. */
const callers = ["anonymous", "certificate", "guest", "alice", "root"] as const;
type Caller = (typeof callers)[number];

/** The head of the table, as a function. */
function expected(setup: Setup, listener: Listener, rule: string, caller: Caller): Outcome {
  const { hasUsers, hasCertificates } = setup;
  const isStore = listener === "grpc" || listener === "http" || listener === "peer";
  if (isStore && hasCertificates && caller === "anonymous") return "no connection";
  if (rule === "anyone" || rule === "senders") return "admitted";
  if (rule === "ticket") return "refused";
  if (!hasUsers)
    return hasCertificates && !isStore && listener !== "agent" ? "refused" : "admitted";
  const byCertificate = hasCertificates && listener === "grpc" ? "keys" : "anyone";
  const most = {
    anonymous: "anyone",
    certificate: byCertificate,
    guest: "user",
    alice: "keys",
    root: "root",
  };
  return rules.indexOf(rule) <= rules.indexOf(most[caller]) ? "admitted" : "refused";
}

async function proofOf(
  programs: Programs,
  caller: Caller,
  as: "token" | "password",
): Promise<Proof> {
  if (caller === "anonymous" || caller === "certificate") {
    return { hasCertificate: caller === "certificate", headers: {} };
  }
  let authorization = `Basic ${Buffer.from(`${caller}:${password}`).toString("base64")}`;
  if (as === "token") {
    const { auth } = programs.client;
    const signedIn = programs.setup.hasUsers
      ? await auth.authenticate({ name: caller, password })
      : undefined;
    authorization = `Bearer ${signedIn?.token ?? "made.up"}`;
  }
  return { hasCertificate: true, headers: { authorization } };
}

/** Tries every row as one caller. @returns Those with another outcome than the table says. */
async function tryRows(programs: Programs, caller: Caller): Promise<readonly string[]> {
  const { urls, setup, client } = programs;
  const wrong: string[] = [];
  const check = (
    listener: Listener,
    { rule }: Row,
    what: string,
    got: Response | undefined,
  ): void => {
    const outcome = outcomeOf(got);
    const wanted = expected(setup, listener, rule, caller);
    if (outcome === wanted) return;
    wrong.push(
      `${caller}, ${listener} ${what}: ${outcome}, expected ${wanted}: ${got?.text.slice(0, 99)}`,
    );
  };
  let token = await proofOf(programs, caller, "token");
  for (const row of rowsOf("grpc")) {
    const method = rpcMethods.get(row.path) ?? assert.fail(row.path);
    const body = (): string => JSON.stringify(messageOf(method));
    const attempt = async (
      listener: Listener,
      what: string,
      made: Promise<Response | undefined>,
    ) => {
      check(listener, row, what, await made);
      if (!setup.hasUsers || caller !== "root" || !row.path.endsWith("/AuthDisable")) return;
      await client.auth.authEnable({});
      token = await proofOf(programs, caller, "token");
    };
    await attempt("grpc", row.path, call(urls.grpc, method, token));
    for (const [path] of [...jsonRoutes].filter(([, each]) => each.path === row.path)) {
      // All prefixes have the same handler.
      for (const prefix of path === "kv/put" ? jsonPrefixes : ["/v3/"])
        await attempt("http", prefix + path, ask(urls.http + prefix + path, "POST", token, body()));
      // Each needs a connection of its own. One setup shows them all.
      if (path !== "kv/put" && (setup.hasCertificates || !setup.hasUsers)) continue;
      await attempt(
        "http",
        `WebSocket ${path}`,
        askSocket(`${urls.http}/v3/${path}`, token, body()),
      );
    }
  }
  const basic = await proofOf(programs, caller, "password");
  for (const listener of ["http", "metrics", "aggregator", "rules", "exporter"] as const) {
    for (const row of rowsOf(listener)) {
      // One route of each API shows that tokens count as passwords do.
      const takesTokens = /\/(resign|placement|namespaces)$/.test(row.path);
      for (const proof of takesTokens ? [basic, token] : [basic]) {
        const [, kind] = /^PUT \/v2\/auth\/(user|role)s/.exec(`${row.method} ${row.path}`) ?? [];
        const body =
          kind && JSON.stringify({ [kind]: "none", ...(kind === "user" && { password }) });
        const got = await ask(urls[listener] + row.path, row.method, proof, body);
        check(listener, row, `${row.method} ${row.path}`, got);
      }
    }
  }
  for (const row of rowsOf("peer")) check("peer", row, row.path, await greet(urls.peer, token));
  return wrong;
}

/** The same for the agent. A token is sent as Consul's clients do, and as basic authentication. */
async function tryAgentRows(programs: Programs, caller: Caller): Promise<readonly string[]> {
  const requests = new AgentRequests(programs);
  const basic = await proofOf(programs, caller, "password");
  const proofs = "authorization" in basic.headers ? [basic, consulToken(caller)] : [basic];
  const wrong: string[] = [];
  for (const { method, path, rule } of rowsOf("agent")) {
    for (const proof of method === "GET" ? proofs : proofs.slice(-1)) {
      const outcome = outcomeOf(await requests.send(method, path, proof));
      if (outcome !== expected(programs.setup, "agent", rule, caller))
        wrong.push(`${caller}, agent ${method} ${path}: ${outcome}`);
    }
  }
  return wrong;
}

/** Sends a peer's first frame. It is malformed, which a member tells only those who get through. */
function greet(url: string, { hasCertificate }: Proof): Promise<Response | undefined> {
  const { hostname: host, port, protocol } = new URL(url);
  const options = { host, port: Number(port), ...(hasCertificate ? tls : { ca: tls.ca }) };
  const socket = protocol === "https:" ? connectTls(options) : connectPlain(options);
  socket.write(Buffer.concat(encodeFrame(FrameKind.hello, [new Uint8Array(0)])));
  return new Promise<Response | undefined>((resolve) => {
    socket.once("data", () => resolve({ status: 200, text: "" }));
    socket.on("error", () => resolve(undefined)).on("close", () => resolve(undefined));
  }).finally(() => socket.destroy());
}

async function checkGuards(programs: Programs): Promise<void> {
  const { urls } = programs;
  const root = await proofOf(programs, "root", "password");
  const as = (headers: Proof["headers"]): Proof => ({
    ...root,
    headers: { ...root.headers, ...headers },
  });
  const page = as({ origin: "http://other.example" });
  for (const listener of ["http", "metrics", "aggregator", "rules", "exporter", "agent"] as const) {
    const url = urls[listener];
    for (const { method, path } of rowsOf(listener)) {
      const what = `${listener} ${method} ${path}`;
      const fromPage = await ask(url + path, method === "GET" ? "POST" : method, page);
      assert.equal(fromPage?.status, 403, what);
      // With TLS, the certificate has the names.
      if (url.startsWith("https:")) continue;
      const rebound = await ask(url + path, method, as({ host: "other.example" }));
      assert.equal(rebound?.status, 421, what);
    }
  }
  assert.equal((await askSocket(`${urls.http}/v3/watch`, page, "{}"))?.status, 403);
}

async function checkMetricsPort(programs: Programs): Promise<void> {
  const { metrics } = programs.urls;
  const root = await proofOf(programs, "root", "token");
  for (const { method, path } of rows.filter(({ listener }) => listener === "http"))
    assert.equal((await ask(metrics + path, method, root))?.status, 404, path);
  assert.equal((await askSocket(`${metrics}/v3/watch`, root, "{}"))?.status, 404);
  for (const [path, method] of jsonRoutes) {
    assert.equal((await ask(`${metrics}/v3/${path}`, "POST", root, "{}"))?.status, 404, path);
    assert.equal(await call(metrics, method, root), undefined, method.path);
  }
}

async function checkReplicas(programs: Programs): Promise<void> {
  const { aggregator: url } = programs.urls;
  const authorization = await createTicket(programs.client, "quorate-aggregator/shard-sets/0/");
  const proof = { hasCertificate: false, headers: { authorization } };
  assert.equal((await ask(`${url}/api/v1/state`, "GET", proof))?.status, 200);
  assert.equal(
    (await ask(`${url}/api/v1/state`, "GET", proof))?.status,
    401,
    "a ticket is good once",
  );
  const kept = await createTicket(programs.client, "quorate-aggregator/shard-sets/0/");
  for (const time of ["once", "again, when the store no longer has it"]) {
    const again = { ...proof, headers: { authorization: kept } };
    const status = (await ask(`${url}/api/v1/state/budgets`, "GET", again))?.status;
    assert.equal(status, 200, `a ticket copies admitted series ${time}`);
  }
  const candidates = (count: number) =>
    until(120_000, `${count} candidates`, async () => {
      const { kvs } = await programs.client.range({
        prefix: "quorate-aggregator/shard-sets/0/leader/",
      });
      const status = await ask(`${url}/status`, "GET", proof);
      return (kvs.length === count && status?.text.includes('"state": "leader"')) || undefined;
    });
  await candidates(1);
  // It starts only with the state of the leader.
  await programs.startAggregator("a2", "http://127.0.0.1:0");
  await candidates(2);
  const resign = (flags: readonly string[]) =>
    programs
      .run("quoratectl", [...flags, "--command-timeout=2m", "aggregator", "resign", `--url=${url}`])
      .end();
  assert.match((await resign([])).stderr, /"a1" refuses to resign \(401\): expected --user/);
  assert.match((await resign(programs.storeFlags)).stderr, /"a2" leads shard set 0 now/);
}

describe("the running programs", { concurrency: 2 }, () => {
  test("an aggregator with credentials of senders admits only those to their rows", async () => {
    await using programs = await Programs.start({
      hasUsers: false,
      hasCertificates: false,
      hasSenders: true,
    });
    const open = rowsOf("aggregator").filter(({ rule }) => rule === "anyone" || rule === "senders");
    for (const { method, path, rule } of open) {
      for (const authorization of ["", "Bearer other", `Bearer ${password}`]) {
        const proof = { hasCertificate: false, headers: { authorization } };
        const response = await ask(`${programs.urls.aggregator}${path}`, method, proof);
        const isRefused = rule === "senders" && !authorization.includes(password);
        assert.equal(response?.status === 401, isRefused, `${path} ${authorization}`);
      }
    }
  });
  const setups = [false, true].flatMap((hasUsers) =>
    [false, true].map((hasCertificates) => ({ hasUsers, hasCertificates })),
  );
  // Users make most of the table, so each commit plays a setup with them, and every other one also
  // one without.
  const played = [
    ...inTurn(setups.slice(2)),
    ...inTurn([[], [], setups.slice(0, 1), setups.slice(1, 2)]).flat(),
  ];
  for (const { hasUsers, hasCertificates } of played) {
    const title = `${hasUsers ? "with" : "without"} users, ${hasCertificates ? "with" : "without"} certificates`;
    test(`admit whom the table names, ${title}`, async () => {
      await using programs = await Programs.start({ hasUsers, hasCertificates });
      // Observing an election responds only when it has a leader.
      await programs.client.put("led/1", "");
      if (hasUsers) {
        await checkReplicas(programs);
        await checkGuards(programs);
        await checkMetricsPort(programs);
      }
      // Without users, one stands for all who send credentials.
      const tried = callers.filter(
        (each) =>
          (each !== "certificate" || hasCertificates) &&
          (hasUsers || !/^(guest|alice)$/.test(each)),
      );
      const wrong: string[] = [];
      // First: root's rows disable the users for a moment, which the agent notices late.
      await new AgentRequests(programs).checkPermissions();
      for (const caller of tried) wrong.push(...(await tryAgentRows(programs, caller)));
      for (const caller of tried) wrong.push(...(await tryRows(programs, caller)));
      assert.deepEqual(wrong, []);
    });
  }
});
