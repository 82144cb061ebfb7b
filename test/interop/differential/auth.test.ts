/** Users, roles and permissions: what everybody may do, and what is answered to the others. */
import assert from "node:assert/strict";
import {
  AlarmRequestAlarmAction,
  PermissionType,
  services,
  type PermissionInit,
  type WireErrorCode,
} from "@quorate/api";
import type { ClientCallOptions } from "../../support/rpc/index.ts";
import { bytes, compare, del, op, put, range } from "./requests.ts";
import { compareStores, type Outcome, type Scenario } from "./scenario.ts";

const scenario = compareStores({ flags: ["--bcrypt-cost", "4"] });
const { auth, cluster, kv, lease, maintenance } = services;
const { READ, WRITE, READWRITE } = PermissionType;

function permission(permType: number, key: string, rangeEnd = ""): PermissionInit {
  return { permType, key: bytes(key), rangeEnd: bytes(rangeEnd) };
}

/** Signs in; tokens are random, so they are not compared. */
async function signIn(s: Scenario, name: string, password: string): Promise<ClientCallOptions> {
  const outcome = await s.quietly(async () => await s.call(auth.authenticate, { name, password }));
  return { headers: { token: s.succeeds(outcome).token } };
}

scenario("Users and roles are managed while nobody must sign in", async (s) => {
  const status = async (authRevision: number): Promise<void> => {
    await s.only37("etcd 3.4 has no AuthStatus", async () => {
      const answer = s.succeeds(await s.call(auth.authStatus, {}));
      assert.deepEqual([answer.enabled, answer.authRevision], [false, authRevision]);
    });
  };
  await status(1);
  await s.call(auth.authenticate, { name: "root", password: "x" });
  await s.call(auth.authEnable, {});
  await s.call(auth.userAdd, { name: "", password: "x" });
  await s.call(auth.userAdd, { name: "ann", password: "x" });
  await s.call(auth.userAdd, { name: "ann", password: "x" });
  await s.call(auth.userAdd, { name: "cert", options: { noPassword: true } });
  await s.call(auth.roleAdd, { name: "web" });
  await s.call(auth.roleAdd, { name: "web" });
  await s.call(auth.roleAdd, { name: "" });
  await s.call(auth.userGrantRole, { user: "ann", role: "none" });
  await s.call(auth.userGrantRole, { user: "bob", role: "web" });
  for (const role of ["web", "web", "root"])
    await s.call(auth.userGrantRole, { user: "ann", role });
  await s.call(auth.userRevokeRole, { name: "ann", role: "root" });
  await s.call(auth.userRevokeRole, { name: "ann", role: "root" });
  for (const perm of [
    permission(READ, "a", "c"),
    permission(WRITE, "a", "c"),
    permission(READ, "a"),
    permission(READWRITE, "A", "\0"),
  ])
    await s.call(auth.roleGrantPermission, { name: "web", perm });
  await s.call(auth.roleGrantPermission, { name: "none", perm: permission(READ, "a") });
  await s.call(auth.roleGet, { role: "web" });
  await s.call(auth.roleRevokePermission, { role: "web", key: bytes("a") });
  await s.call(auth.roleRevokePermission, { role: "web", key: bytes("a") });
  await s.call(auth.roleGet, { role: "web" });
  await s.call(auth.roleGet, { role: "none" });
  await s.call(auth.userGet, { name: "ann" });
  await s.call(auth.userGet, { name: "bob" });
  await s.call(auth.userList, {});
  await s.call(auth.roleList, {});
  await s.call(auth.userChangePassword, { name: "bob", password: "y" });
  await s.call(auth.roleDelete, { role: "web" });
  await s.call(auth.roleDelete, { role: "web" });
  await s.call(auth.userGet, { name: "ann" });
  await s.call(auth.userDelete, { name: "ann" });
  await s.call(auth.userDelete, { name: "ann" });
  await s.call(auth.authDisable, {});
  await status(14);
});

scenario("Permissions decide over each call, also within transactions", async (s) => {
  await s.call(auth.userAdd, { name: "root", password: "r" });
  await s.call(auth.authEnable, {});
  await s.call(auth.userGrantRole, { user: "root", role: "root" });
  await s.call(auth.roleAdd, { name: "guest" });
  await s.call(auth.userAdd, { name: "eve", password: "e" });
  const hashedPassword = Buffer.from("$2a$04$anything").toString("base64");
  await s.call(auth.userAdd, { name: "empty" });
  await s.call(auth.userAdd, { name: "hashed", hashedPassword });
  await s.call(auth.userAdd, { name: "unset", password: "x" });
  await s.call(auth.userChangePassword, { name: "unset", password: "" });
  await s.call(auth.roleAdd, { name: "shop" });
  for (const perm of [
    permission(READWRITE, "a", "c"),
    permission(READ, "c", "e"),
    permission(WRITE, "x", "z"),
  ])
    await s.call(auth.roleGrantPermission, { name: "shop", perm });
  await s.call(auth.userGrantRole, { user: "eve", role: "shop" });
  await s.call(auth.authEnable, {});
  await s.call(auth.authenticate, { name: "eve", password: "wrong" });
  await s.call(auth.authenticate, { name: "nobody", password: "e" });
  for (const [name, password] of [
    ["empty", ""],
    ["hashed", ""],
    ["cert", "x"],
  ] as const) {
    const { response, ...end } = await s.quietly(async () => {
      return await s.call(auth.authenticate, { name, password });
    });
    s.note(`${name} signs in`, [end, response !== undefined]);
  }
  await s.only37("etcd 3.4 takes an empty password that was set later", async () => {
    const request = { name: "unset", password: "" };
    s.fails(await s.call(auth.authenticate, request), "authentication-failed");
  });
  const root = await signIn(s, "root", "r");
  const eve = await signIn(s, "eve", "e");
  const secret = s.succeeds(
    await s.quietly(async () => await s.call(lease.leaseGrant, { ttl: 600, id: 77n }, root)),
  ).id;
  await s.call(kv.put, put("m", "1", { lease: secret }), root);
  await s.call(kv.put, put("a", "1"), root);
  const callers = [
    { who: eve, refusal: "permission-denied" },
    { who: root, refusal: undefined },
    { who: {}, refusal: "user-empty" },
    { who: { headers: { token: "forged" } }, refusal: "invalid-auth-token" },
  ] as const;
  for (const { who, refusal } of callers) {
    await s.call(kv.range, range("a"), who);
    await s.call(kv.range, range("a", { end: "e" }), who);
    await s.call(kv.range, range("a", { end: "f" }), who);
    await s.call(kv.range, range("a", { end: "\0" }), who);
    await s.call(kv.range, range("x"), who);
    await s.call(kv.put, put("a", "2", { prevKv: true }), who);
    await s.call(kv.put, put("x", "2"), who);
    await s.call(kv.put, put("x", "2", { prevKv: true }), who);
    await s.call(kv.put, put("d", "2"), who);
    await s.call(kv.put, put("a", "3", { lease: secret }), who);
    await s.call(kv.deleteRange, del("x", { end: "z" }), who);
    await s.call(kv.deleteRange, del("c"), who);
    await s.call(kv.txn, { compare: [compare.number("version", "m", "=", 0)] }, who);
    await s.call(kv.txn, { success: [op.put("b", "1")], failure: [op.put("m", "1")] }, who);
    await s.only37("etcd 3.4 lets everybody do this", async () => {
      const nested = (key: string) => ({ success: [op.txn({ success: [op.range(key)] })] });
      const disarm = { action: AlarmRequestAlarmAction.DEACTIVATE, alarm: 1 };
      const check = (outcome: Outcome<unknown>, error: WireErrorCode | undefined): void => {
        if (error === undefined) s.succeeds(outcome);
        else s.fails(outcome, error);
      };
      check(await s.call(kv.txn, nested("m"), who), refusal);
      check(await s.call(kv.compact, { revision: 1 }, who), refusal);
      check(await s.call(maintenance.alarm, disarm, who), refusal);
      const isUser = who === eve || who === root;
      check(await s.call(kv.txn, nested("d"), who), isUser ? undefined : refusal);
      check(await s.call(lease.leaseRevoke, { id: 5n }, who), isUser ? "lease-not-found" : refusal);
      check(await s.call(lease.leaseTimeToLive, { id: 5n }, who), isUser ? undefined : refusal);
    });
    await s.call(cluster.memberRemove, { id: 5n }, who);
    await s.call(auth.userAdd, { name: "" }, who);
    await s.call(auth.userGet, { name: "eve" }, who);
    await s.call(auth.userGet, { name: "root" }, who);
    await s.call(auth.roleGet, { role: "shop" }, who);
    await s.call(auth.roleGet, { role: "root" }, who);
    await s.call(auth.roleList, {}, who);
  }
  await s.call(auth.userDelete, { name: "root" }, root);
  await s.call(auth.roleDelete, { role: "root" }, root);
  await s.call(auth.userRevokeRole, { name: "root", role: "root" }, root);
  await s.call(auth.userChangePassword, { name: "eve", password: "new" }, root);
  await s.call(kv.range, range("a"), eve);
  await s.call(auth.authDisable, {}, eve);
  await s.call(auth.authDisable, {}, root);
  await s.only37("etcd 3.4 refuses old tokens even now", async () => {
    s.succeeds(await s.call(kv.range, range("a"), eve));
  });
});
