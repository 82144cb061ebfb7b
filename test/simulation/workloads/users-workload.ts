/** Clients that are users, whose permissions change while they read and write; judged by S3. */
import { PermissionType } from "@quorate/api";
import { checkAccess } from "../checkers/access-history.ts";
import { check } from "../checkers/check-failure.ts";
import { checkKvHistory } from "../checkers/kv-history.ts";
import { KvRecorder } from "../history/kv-recorder.ts";
import { prefixEndOf } from "../history/kv-records.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import { runKvClients } from "./kv-workload.ts";
import { attempt, fromLatin1, pause, servedMillis, untilServed } from "./pacing.ts";
import type { Surroundings, Workload } from "./workload.ts";

/** Begins all keys of the workload; nobody else writes there. */
const prefix = "users/";
/** All keys, and the folders that clients use. */
const ranges = [prefix, `${prefix}0/`, `${prefix}1/`, `${prefix}2/`];
/** The users, named as the clients are; each has a role of the same name. */
const names = ["c0", "c1", "c2", "c3", "c4"];
/** Seen where a member has not heard yet that users must sign in, or that something has changed. */
const behind = ["auth-revision-old", "user-empty"];
const { READ, WRITE, READWRITE } = PermissionType;

export const usersWorkload: Workload = async (surroundings) => {
  const { connect, world, nowMillis } = surroundings;
  const recorder = new KvRecorder(nowMillis, ["permission-denied", ...behind]);
  const root = connect("root");
  await Promise.all([
    runKvClients(surroundings, prefix, recorder),
    administrate(surroundings, root),
  ]);
  // Who is allowed to goes on.
  for (const name of names) {
    const perm = permissionFor(prefix, READWRITE);
    const grants = [
      () => root.client.auth.roleGrantPermission({ name, perm }),
      () => root.client.auth.userGrantRole({ user: name, role: name }),
    ];
    for (const grant of grants) await untilServed("grant", root, grant, nowMillis, behind);
    await putAtLast(surroundings, name, recorder);
  }
  return (truth) => {
    checkKvHistory(recorder.records, truth, world.coverage, prefix);
    checkAccess(recorder.records, truth, world.coverage);
  };
};

async function putAtLast(
  { connect, nowMillis }: Surroundings,
  name: string,
  recorder: KvRecorder,
): Promise<void> {
  const { client, timers } = connect(`${name} at last`);
  const endMillis = nowMillis() + servedMillis(client);
  for (let attempts = 1; ; attempts += 1) {
    const value = `${name} at last ${attempts}`;
    const put = { kind: "put", key: `${prefix}last`, value, previous: false } as const;
    if ((await recorder.perform(client, name, put, {})) !== undefined) return;
    check(nowMillis() < endMillis, "S3", () => `${name} may write, and is not served`);
    await pause(timers, 100);
  }
}

function permissionFor(begin: string, permType: number) {
  return { permType, key: fromLatin1(begin), rangeEnd: fromLatin1(prefixEndOf(begin)) };
}

/** Makes the users, has them sign in, and changes their permissions until the run ends. */
async function administrate(
  { signal, random: all }: Surroundings,
  { client: { auth }, timers }: ClientMachine,
): Promise<void> {
  const random = all.split("root");
  const options = { noPassword: true };
  const grant = (name: string) => {
    const perm = permissionFor(random.pick(ranges), random.pick([READ, WRITE, READWRITE]));
    return auth.roleGrantPermission({ name, perm });
  };
  const steps = ["root", ...names].flatMap((name) => [
    () => auth.userAdd({ name, options }),
    () => auth.roleAdd({ name }),
    () => auth.userGrantRole({ user: name, role: name }),
    () => auth.roleGrantPermission({ name, perm: permissionFor(prefix, READWRITE) }),
  ]);
  for (const step of [...steps, () => auth.authEnable({})]) {
    // An attempt that nobody confirmed may have done it.
    while (!(await isDone(step))) await pause(timers, 100);
  }
  while (!signal.aborted) {
    const name = random.pick(names);
    const { key, rangeEnd } = permissionFor(random.pick(ranges), READ);
    const acts = [
      ...[() => grant(name), () => grant(name), () => grant(name)],
      () => auth.roleRevokePermission({ role: name, key, rangeEnd }),
      () => auth.userRevokeRole({ name, role: name }),
      () => auth.userGrantRole({ user: name, role: name }),
    ];
    await attempt(random.pick(acts), [...behind, "role-not-granted", "permission-not-granted"]);
    await pause(timers, random.between(0, 500), signal);
  }
}

async function isDone(call: () => Promise<unknown>): Promise<boolean> {
  const made = ["user-exists", "role-exists"];
  const result = await attempt(call, [...made, ...behind]);
  return result.kind === "done" || made.includes(result.error.code);
}
