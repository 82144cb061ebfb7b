/** What the leader removes after Consul's sessions and tokens, on virtual time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type AuthChange, encodeAuthChange } from "@quorate/state-machine";
import { encodeEntry, type Holder } from "../../consul-api/src/kv/kv-rows.ts";
import { EndedKeys } from "../src/leftovers/ended-keys.ts";
import { proposeAsRoot, txnIf } from "../src/leftovers/root-requests.ts";
import { sweepLeftovers } from "../src/leftovers/sweeper.ts";
import { removeUnusedRoles } from "../src/leftovers/unused-roles.ts";
import { anyAuthRevision } from "../src/services/auth/user-proposal.ts";
import { ServiceSetting } from "./support/service-setting.ts";

async function start() {
  const { cluster, member, context } = await ServiceSetting.start();
  const change = (message: AuthChange) =>
    void proposeAsRoot(member, anyAuthRevision, { kind: "auth", bytes: encodeAuthChange(message) });
  const put = (key: string, bytes: Uint8Array = Buffer.of()) => {
    const value = { key: Buffer.from(key), value: bytes };
    const txn = txnIf([], [{ request: { case: "requestPut", value } }]);
    void proposeAsRoot(member, anyAuthRevision, txn);
  };
  const addUser = (name: string, role: string) => {
    const options = { noPassword: true };
    change({ method: "userAdd", request: { name, options, password: "", hashedPassword: "" } });
    change({ method: "userGrantRole", request: { user: name, role } });
  };
  const addRole = (name: string) => change({ method: "roleAdd", request: { name } });
  const has = (key: string) => member.state.store.versionOf(key) !== undefined;
  const sweep = () => void sweepLeftovers(context, new AbortController().signal);
  addUser("root", "root");
  change({ method: "authEnable", request: {} });
  return { cluster, member, put, addUser, addRole, has, sweep };
}

function heldBy(id: string, more: Partial<Holder> = {}): Uint8Array {
  const holder = { id, behavior: "delete", lockDelayMillis: 0, ...more } as const;
  return encodeEntry({ value: Buffer.from("v"), flags: "0", lockIndex: 1, holder });
}

const kv = "/quorate/consul/kv/";
const sessions = "/quorate/consul/sessions/";
const hashOf = (number: number) => String(number).padStart(36, "a");

test("keys that have ended with their session go after their lock delay, and no others", async () => {
  const { cluster, put, has, sweep } = await start();
  const ended = Array.from({ length: 600 }, (_, at) => `${kv}${at}`);
  for (const key of ended) put(key, heldBy("ended"));
  put(`${sessions}living`);
  const kept = {
    held: heldBy("living"),
    released: heldBy("ended", { behavior: "release" }),
    plain: Buffer.from("v"),
    alike: encodeEntry({ value: heldBy("ended"), flags: "0", lockIndex: 0 }),
  };
  for (const [name, value] of Object.entries(kept)) put(kv + name, value);
  put(`${kv}delayed`, heldBy("ended", { lockDelayMillis: 15_000 }));
  sweep();
  await cluster.advance(15_000);
  assert.deepEqual([...ended, `${kv}delayed`].filter(has), [`${kv}delayed`]);
  await cluster.advance(5_000);
  assert.ok(!has(`${kv}delayed`));
  for (const name of Object.keys(kept)) assert.ok(has(kv + name), name);
});

test("a key stays if it is written, or its session restored, just before its deletion", async () => {
  const { cluster, member, put, has } = await start();
  const names = ["written", "restored", "left"];
  for (const name of names) put(kv + name, heldBy(name));
  await cluster.advance(100);
  const keys = new EndedKeys(member, "/quorate/consul/");
  await keys.step(0);
  put(`${kv}written`);
  put(`${sessions}restored`);
  await cluster.whileTimePasses(keys.step(1));
  assert.deepEqual(
    names.filter((name) => has(kv + name)),
    ["written", "restored"],
  );
});

test("roles of grants that no user has go with their rows, and then the log rests", async () => {
  const { cluster, member, put, addRole, addUser, has, sweep } = await start();
  const hashes = Array.from({ length: 30 }, (_, at) => hashOf(at));
  for (const hash of hashes) {
    put(`/other/acl/grants/${hash}`);
    addRole(`token:/other/acl/${hash}`);
  }
  put("/other/acl/version");
  addRole("spare");
  addUser("token:/other/acl/id", `token:/other/acl/${hashOf(0)}`);
  sweep();
  await cluster.advance(5_000);
  assert.deepEqual([...member.state.auth.roles.keys()], [`token:/other/acl/${hashOf(0)}`, "spare"]);
  assert.deepEqual(
    hashes.filter((hash) => has(`/other/acl/grants/${hash}`)),
    [hashOf(0)],
  );
  const { appliedIndex } = member.state;
  await cluster.advance(5_000);
  assert.equal(member.state.appliedIndex, appliedIndex);
});

test("a role stays while a writer is at work, also one whose change is not applied yet", async () => {
  const { cluster, member, put, addRole, addUser, has } = await start();
  for (const race of ["pending", "version", "user", "user-without-row"]) {
    const root = `/${race}/acl/`;
    const role = `token:${root}${hashOf(0)}`;
    const row = `${root}grants/${hashOf(0)}`;
    addRole(role);
    if (race !== "user-without-row") put(row);
    if (race === "pending") put(`${root}pending/tokens/id`);
    await cluster.advance(100);
    if (race === "version") put(`${root}version`);
    if (race.startsWith("user")) addUser(race, role);
    assert.ok(await cluster.whileTimePasses(removeUnusedRoles(member, root)), race);
    assert.ok(member.state.auth.roles.has(role), race);
    assert.equal(has(row), race !== "user-without-row", race);
  }
});

test("a token stays although it has expired by the leader's clock, which may be wrong", async () => {
  const { cluster, member, put, addUser, has, sweep } = await start();
  const rows = ["tokens/id", "secrets/hash", "expiries/0000000000000001/id"].map(
    (name) => `/quorate/acl/${name}`,
  );
  for (const row of rows)
    put(row, Buffer.from(JSON.stringify({ expiresMillis: 1, secretHash: "hash" })));
  addUser("token:/quorate/acl/id", "root");
  sweep();
  await cluster.advance(5_000);
  assert.deepEqual(rows.filter(has), rows);
  assert.ok(member.state.auth.users.has("token:/quorate/acl/id"));
});
