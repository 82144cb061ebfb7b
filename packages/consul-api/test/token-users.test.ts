import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, test } from "node:test";
import { type Client, connect } from "@quorate/client";
import { CatalogKeys } from "@quorate/registry";
import { until } from "../../../test/support/deadline.ts";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { AclRows } from "../src/acl/acl-rows.ts";
import { AclWriter, type Change } from "../src/acl/acl-writer.ts";
import { Authorizer } from "../src/acl/authorizer.ts";
import { NotHeld } from "../src/acl/held-rows.ts";
import { hashOfSecret } from "../src/acl/records.ts";
import { checksOfGrants, readGrants } from "../src/acl/store-user.ts";
import { userNameOf } from "../src/acl/token-users.ts";
import { Tokens } from "../src/tokens.ts";

const cluster = await startMemberInProcess(["--bcrypt-cost=4"]);
const store = connect({ endpoints: cluster.endpoints });
const closed = new AbortController();
after(async () => {
  closed.abort();
  store.close();
  await cluster[Symbol.asyncDispose]();
});

const links = { description: "", services: [], nodes: [] };
const keyRule = (prefix: string, level: string) => `key_prefix "${prefix}" { policy = "${level}" }`;
const hostRule = 'node "host" { policy = "write" }';

function policy(id: string, rules: string): Change {
  return { kind: "policies", id, record: { ...links, id, name: id, rules, datacenters: [] } };
}

/** A token whose secret is `secret-<id>`. */
function token(id: string, policies: readonly string[], more: object = {}) {
  const record = { ...links, id, policies, roles: [], isLocal: false, createdMillis: 1, ...more };
  return { kind: "tokens", id, secret: `secret-${id}`, record } as const;
}

/** ACLs below a prefix of their own, with a writer. */
function open() {
  const aclRoot = `/${randomUUID()}/acl/`;
  const layout = { catalog: new CatalogKeys(), root: "/consul/", aclRoot };
  const rows = new AclRows(store, aclRoot, "dc1", { isPartial: true });
  rows.start();
  const writer = new AclWriter(rows, layout.root);
  return {
    rows,
    writer,
    apply: (change: Change, as = store) => writer.change({ store: as, user: "" }, () => change),
    /** What the store lets a token's user do. */
    rightsOf: async (id: string) =>
      checksOfGrants(await readGrants(store, userNameOf(rows, id)), layout),
    startAgent: async (client = store) => {
      const tokens = new Tokens(client, layout, { defaultPolicy: "deny" });
      await tokens.start(closed.signal);
      return tokens;
    },
  };
}

/** A client with some members replaced. */
function replacing<Target extends object>(target: Target, members: object): Target {
  return new Proxy(target, {
    get: (_, name) => {
      const value = Reflect.get(name in members ? members : target, name);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}

test("the store lets each token do exactly what its rules say, also after writers that stopped halfway", async () => {
  const { rows, apply, rightsOf } = open();
  const role = (...policies: string[]): Change => {
    return { kind: "roles", id: "x", record: { ...links, id: "x", name: "x", policies } };
  };
  const stop = () => Promise.reject(new Error("stopped"));
  const auth = replacing(store.auth, { userRevokeRole: stop, roleRevokePermission: stop });
  const tokens = ["a", "b", "c"];
  const prefixes = ["", "shop/", "shop/secret/"];
  await apply(policy("p", keyRule("shop/", "write")));
  await apply(policy("q", hostRule));
  await apply(token("a", ["p"]));
  await apply(token("b", ["p", "q"]));
  await apply(token("c", [], { roles: ["x"] }));
  // Each step has a change, and may have one before it that stops halfway.
  const steps: readonly (readonly [Change, Change?])[] = [
    [role("p", "q")],
    [policy("q", `${hostRule} ${keyRule("shop/secret/", "deny")}`)],
    [policy("q", keyRule("shop/secret/", "read"))],
    [policy("p", 'acl = "write"')],
    [policy("q", 'acl = "deny"')],
    [{ kind: "policies", id: "q" }],
    [role(), policy("p", keyRule("", "write"))],
    [role("p")],
    [role(), policy("p", keyRule("shop/", "read"))],
    [policy("q", hostRule), token("a", ["q"])],
    [{ kind: "policies", id: "q" }],
    [policy("q", keyRule("shop/", "deny"))],
  ];
  for (const [step, [change, stopped]] of steps.entries()) {
    if (stopped) await assert.rejects(apply(stopped, replacing(store, { auth })), /stopped/);
    await apply(change);
    for (const id of tokens) {
      const rules = await rows.read(() => rows.rulesOf(rows.get("tokens", id) ?? assert.fail()));
      const expected = new Authorizer(rules, "deny");
      const rights = await rightsOf(id);
      const isRoot = expected.can("write", "acl");
      assert.equal(rights.can("write", "acl"), isRoot, `step ${step}: ${id} as root`);
      for (const action of isRoot ? [] : (["read", "write"] as const))
        for (const key of prefixes.map((prefix) => `${prefix}k`))
          assert.equal(
            rights.can(action, "key", key),
            expected.can(action, "key", key),
            `step ${step}: ${id} may ${action} ${key}`,
          );
    }
  }
});

test("a change of a shared policy reads no token and changes one role, also if each host has a policy", async () => {
  const { rows, apply, rightsOf } = open();
  await apply(policy("shared", ""));
  for (const id of ["a", "b", "c"]) {
    await apply(policy(id, hostRule));
    await apply(token(id, ["shared", id]));
  }
  rows.mirror.forgetUnused();
  rows.mirror.forgetUnused();
  const { authRevision } = await store.auth.authStatus({});
  await apply(policy("shared", keyRule("shop/", "read")));
  assert.equal((await store.auth.authStatus({})).authRevision, authRevision + 1);
  assert.throws(() => rows.get("tokens", "a"), NotHeld);
  assert.ok((await rightsOf("c")).can("read", "key", "shop/k"));
});

test("a token gets its rights although the leader removes its grant at the last moment", async () => {
  for (const isRoleGone of [false, true]) {
    const { rows, apply, rightsOf } = open();
    await apply(policy("p", keyRule("a/", "read")));
    let calls = 0;
    const userGrantRole = async (request: { user: string; role: string }) => {
      if (calls++ === 0) {
        await store.delete({ prefix: `${rows.root}grants/` });
        await store.put(`${rows.root}version`, "", { ignoreValue: true });
        if (isRoleGone) await store.auth.roleDelete({ role: request.role });
      }
      return await store.auth.userGrantRole(request);
    };
    const auth = replacing(store.auth, { userGrantRole });
    await apply(token("a", ["p"]), replacing(store, { auth }));
    assert.ok((await rightsOf("a")).can("read", "key", "a/k"), `role gone: ${isRoleGone}`);
    await apply(policy("p", ""));
    assert.ok(!(await rightsOf("a")).can("read", "key", "a/k"), `role gone: ${isRoleGone}`);
  }
});

test("a change leaves nothing pending when another writer finishes beside it", async () => {
  const { rows, apply } = open();
  const prefix = `${rows.root}pending/`;
  await store.put(`${prefix}tokens/other`, "");
  const userDelete = () => store.delete(`${prefix}tokens/other`);
  await apply(token("a", []), replacing(store, { auth: replacing(store.auth, { userDelete }) }));
  assert.deepEqual((await store.getAll({ prefix })).kvs, []);
});

test("a revocation overtakes a change that hangs", async () => {
  const { writer, apply, rightsOf, startAgent } = open();
  await apply(token("a", ["p"]));
  const agent = await startAgent();
  await agent.callerOf("secret-a");
  const reached = Promise.withResolvers<void>();
  const released = Promise.withResolvers<void>();
  const roleGrantPermission = () => (reached.resolve(), released.promise);
  const slow = replacing(store, { auth: replacing(store.auth, { roleGrantPermission }) });
  const hanging = apply(policy("p", keyRule("", "read")), slow);
  await reached.promise;
  await writer.revoke({ store, user: "" }, "a");
  await assert.rejects(rightsOf("a"), { code: "user-not-found" });
  await until(60_000, "the watch", () =>
    agent.callerOf("secret-a").then(
      () => undefined,
      () => true,
    ),
  );
  await assert.rejects(agent.callerOf("secret-a"), { status: 403 });
  released.resolve();
  await hanging;
});

/** Ends the lease that counts a token's lifetime, as its time would. @returns Its TTL. */
async function endCount({ root }: AclRows, id: string): Promise<number> {
  const { lease = 0n } = (await store.get(`${root}lifetimes/${id}`)) ?? {};
  const { grantedTtlSeconds } = await store.lease.timeToLive(lease);
  await store.lease.revoke(lease);
  return grantedTtlSeconds;
}

test("a token that has expired goes with its user and its other rows, once the store has counted its lifetime", async () => {
  const { rows, apply, rightsOf } = open();
  const ttlMillis = 3_600_000;
  const valid = { expiresMillis: Date.now() + ttlMillis };
  await apply({ ...token("valid", [], valid), ttlMillis });
  // By this writer's clock, these have expired: one has a TTL, one a date, and one is of 0.6.0.
  await apply({ ...token("ttl", [], { expiresMillis: 1 + ttlMillis }), ttlMillis });
  await apply(token("date", [], { expiresMillis: 1 + ttlMillis }));
  await apply(token("long", [], { expiresMillis: 1 + 100 * ttlMillis }));
  await apply(policy("p", hostRule));
  const expired = ["ttl", "date", "long"];
  for (const id of expired) await rightsOf(id);

  const seconds = await Promise.all(["valid", ...expired].map((id) => endCount(rows, id)));
  assert.deepEqual(seconds, [3_600, 3_600, 86_400, 360_000]);
  await apply({ kind: "policies", id: "p" });
  for (const id of expired) await assert.rejects(rightsOf(id), { code: "user-not-found" }, id);
  const { kvs } = await store.getAll({ prefix: rows.root });
  assert.deepEqual(
    kvs.map((kv) =>
      kv
        .keyText()
        .slice(rows.root.length)
        .replace(/\w{16,}/, "*"),
    ),
    // One secret is that of the anonymous token.
    ["bootstrapped", "expiries/*/valid", "secrets/*", "secrets/*", "tokens/valid", "version"],
  );
});

test("a token that is revoked early leaves no lease", async () => {
  const { rows, apply } = open();
  await apply({ ...token("a", [], { expiresMillis: Date.now() + 9e6 }), ttlMillis: 9e6 });
  const { lease = 0n } = (await store.get(`${rows.root}lifetimes/a`)) ?? {};
  assert.equal((await store.lease.timeToLive(lease)).grantedTtlSeconds, 9_000);
  await apply({ kind: "tokens", id: "a" });
  assert.equal((await store.lease.timeToLive(lease)).ttlSeconds, -1);
});

test("a token of 0.2.0 is found without an index, and the next change gives it a shared role", async () => {
  const { rows, writer, apply, rightsOf, startAgent } = open();
  await apply(token("gone", []));
  const name = userNameOf(rows, "old");
  const row = { ...token("old", ["p"]).record, secretHash: hashOfSecret("secret-old"), salt: "s" };
  await store.put(`${rows.root}tokens/old`, JSON.stringify(row));
  await store.put(`${rows.root}version`, "");
  await store.auth.userAdd({ name, password: "pw" });
  await store.auth.roleAdd({ name });
  await store.auth.userGrantRole({ user: name, role: name });
  const key = Buffer.from("/consul/kv/former");
  await store.auth.roleGrantPermission({ name, perm: { permType: 0, key } });
  await writer.revoke({ store, user: "" }, "gone");
  assert.equal((await (await startAgent()).callerOf("secret-old")).user, "old");

  await apply(policy("p", keyRule("shop/", "read")));
  const rights = await rightsOf("old");
  assert.ok(rights.can("read", "key", "shop/k") && !rights.can("read", "key", "former"));
  await assert.rejects(store.auth.roleGet({ role: name }), { code: "role-not-found" });
  const agent = await startAgent();
  assert.equal((await agent.callerOf("secret-old")).user, "old");
  assert.throws(() => agent.rows.all("tokens"), NotHeld);

  await store.put(`${rows.root}secrets/${hashOfSecret("forged")}`, "old");
  await assert.rejects(agent.callerOf("forged"), { status: 403 });
});

test("an agent holds the tokens that it was sent, asks three times in 32 s, and knows them in an outage", async () => {
  const { apply, startAgent } = open();
  await apply(policy("p", keyRule("", "read")));
  await apply(policy("q", keyRule("secret/", "deny")));
  for (const id of ["used", "other"]) await apply(token(id, ["p"]));
  // The agent's pauses of two seconds end when the test says so.
  let nowMillis = 0;
  let calls = 0;
  let isAway = false;
  let paused = Promise.withResolvers<() => void>();
  const { timers, clock } = store.runtime;
  const setTimer = (millis: number, wake: () => void) =>
    millis === 2_000
      ? (paused.resolve(wake), { cancel: () => undefined })
      : timers.setTimer(millis, wake);
  const pass = async (seconds: number) => {
    for (let left = seconds; left > 0; left -= 2) {
      const wake = await paused.promise;
      paused = Promise.withResolvers();
      nowMillis = nowMillis + 2_000;
      wake();
      await paused.promise;
    }
  };
  const counting = <Target extends object>(target: Target, name: keyof Target) => ({
    [name]: (...given: unknown[]) => {
      calls += 1;
      if (isAway) return Promise.reject(new Error("away"));
      return Reflect.apply(target[name] as () => unknown, target, given);
    },
  });
  const agent = await startAgent(
    replacing(store, {
      responseMillis: 1,
      ...counting(store, "get"),
      ...counting(store, "range"),
      ...counting(store, "getAll"),
      auth: replacing(store.auth, counting(store.auth, "authStatus")),
      runtime: {
        ...store.runtime,
        timers: replacing(timers, { setTimer }),
        clock: replacing(clock, { monotonicMillis: () => nowMillis }),
      },
    }),
  );
  assert.ok((await agent.callerOf("secret-used")).can("read", "key", "secret/k"));
  await assert.rejects(agent.callerOf("wrong"), { status: 403 });
  await apply(token("used", ["p", "q"]));
  await agent.rows.sync();
  await pass(60);
  calls = 0;
  await pass(96);
  assert.equal(calls, 9);
  for (const name of ["tokens/other", `secrets/${hashOfSecret("wrong")}`])
    assert.throws(() => agent.rows.mirror.get(name), NotHeld);

  isAway = true;
  await pass(120);
  const caller = await agent.callerOf("secret-used");
  assert.ok(caller.can("read", "key", "k") && !caller.can("read", "key", "secret/k"));
  await assert.rejects(agent.callerOf("secret-other"), /away/);
});

test("an agent hears only of its own rows, and unknown secrets add few", async () => {
  const { writer, apply, startAgent } = open();
  await apply(policy("p", ""));
  await apply(token("a", ["p"]));
  const watches = new Map<unknown, AbortSignal | undefined>();
  const watch: Client["watch"] = (range, options) => {
    watches.set(range, options?.signal);
    return store.watch(range, options);
  };
  let isAway = false;
  const range: Client["range"] = (...given) =>
    isAway ? Promise.reject(new Error("away")) : store.range(...given);
  // The test says when unused rows are forgotten. With a running clock the agent would do so too,
  // and two rounds in a row leave no time in which to use a row.
  const clock = replacing(store.runtime.clock, { monotonicMillis: () => 0 });
  const runtime = { ...store.runtime, clock };
  const agent = await startAgent(replacing(store, { watch, range, runtime }));
  const { mirror, root } = agent.rows;
  const eventually = (what: string, isSo: () => Promise<boolean> | boolean) =>
    until(60_000, what, async () => (await isSo()) || undefined);
  const mayRead = async () => (await agent.callerOf("secret-a")).can("read", "key", "k");
  assert.equal(await mayRead(), false);
  for (let at = 0; at < 50; at++) await assert.rejects(agent.callerOf(`${at}`), { status: 403 });
  const watched = [...watches].flatMap(([key, signal]) => (signal?.aborted ? [] : [key]));
  assert.ok(watched.length < 40 && watched.includes(`${root}tokens/a`));
  assert.ok(watched.every((key) => typeof key === "string" && key !== `${root}version`));
  await apply(policy("p", keyRule("", "read")));
  await eventually("the new rules", mayRead);

  // A blocking query hears of everything while it waits.
  const changed = mirror.waitForChange(closed.signal);
  await apply(token("b", []));
  await changed;
  watches.clear();
  mirror.forgetUnused();
  await eventually("watches of single rows", () => watches.has(`${root}tokens/a`));

  isAway = true;
  await writer.revoke({ store, user: "" }, "a");
  await eventually("the revocation", () => agent.rows.get("tokens", "a") === undefined);
  mirror.close();
});

test("rows that are forgotten during a reload do not come back with it", async () => {
  const { apply, rows: ofWriter } = open();
  await apply(token("a", []));
  const reached = Promise.withResolvers<void>();
  const released = Promise.withResolvers<void>();
  let isSlow = false;
  const range: Client["range"] = async (...given) => {
    if (isSlow) {
      reached.resolve();
      await released.promise;
    }
    return await store.range(...given);
  };
  const rows = new AclRows(replacing(store, { range }), ofWriter.root, "", { isPartial: true });
  using _following = rows.mirror;
  rows.start();
  await rows.sync();
  await rows.read(() => rows.get("tokens", "a"));
  await apply(token("b", []));
  isSlow = true;
  const synced = rows.sync();
  await reached.promise;
  rows.mirror.forgetUnused();
  rows.mirror.forgetUnused();
  released.resolve();
  await synced;
  assert.throws(() => rows.get("tokens", "a"), NotHeld);
});

test("a store that goes away in the middle of a comparison is an outage, and no refusal", async () => {
  const { apply, rows: ofWriter } = open();
  await apply(token("a", []));
  let callsLeft = Infinity;
  const away = () => Promise.reject(new Error("away"));
  const get: Client["get"] = (...given) => (callsLeft-- > 0 ? store.get(...given) : away());
  const range: Client["range"] = (...given) => (callsLeft > 0 ? store.range(...given) : away());
  const { timers } = store.runtime;
  const setTimer = (millis: number, wake: () => void) =>
    timers.setTimer(callsLeft === 0 && millis >= 2_000 ? 0 : millis, wake);
  const runtime = { ...store.runtime, timers: replacing(timers, { setTimer }) };
  const { root } = ofWriter;
  const rows = new AclRows(replacing(store, { get, range, runtime }), root, "", {
    isPartial: true,
  });
  using _following = rows.mirror;
  rows.start();
  await rows.read(() => rows.get("tokens", "a"));
  await apply(token("b", []));
  callsLeft = 1;
  await assert.rejects(rows.sync(), /away/);
});

test("a copy whose watch is silent is read again, and loses a token that was revoked", async () => {
  const { writer, apply, startAgent } = open();
  await apply(token("a", []));
  const { timers } = store.runtime;
  const setTimer = (millis: number, wake: () => void) =>
    timers.setTimer(hastyTimers-- > 0 ? 0 : millis, wake);
  let hastyTimers = 0;
  const watch: Client["watch"] = (_, options) => store.watch("silent", options);
  const runtime = { ...store.runtime, timers: replacing(timers, { setTimer }) };
  const agent = await startAgent(replacing(store, { watch, runtime }));
  await agent.callerOf("secret-a");
  await writer.revoke({ store, user: "" }, "a");
  await agent.refresh();
  await assert.rejects(agent.callerOf("secret-a"), { status: 403 });

  // With a folder, it watches the whole prefix.
  await apply(token("b", []));
  await agent.rows.read(() => agent.rows.all("tokens"));
  await agent.callerOf("secret-b");
  await writer.revoke({ store, user: "" }, "b");
  hastyTimers = 1;
  await agent.refresh();
  await assert.rejects(agent.callerOf("secret-b"), { status: 403 });
});
