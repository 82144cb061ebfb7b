/** `restore` beside writers, and on Quorate's own rows. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, test } from "node:test";
import { connect } from "@quorate/client";
import { decodeEntry, encodeEntry } from "@quorate/consul-api";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { applyChanges } from "../src/keys/apply-changes.ts";
import type { Context } from "../src/program/context.ts";
import { atStore } from "./at-store.ts";

const maxBytes = 10_000;
const member = await startMemberInProcess([`--max-request-bytes=${maxBytes}`, "--bcrypt-cost=4"]);
const client = connect({ endpoints: member.endpoint, defaultDeadlineMillis: 120_000 });
const { run, ok } = atStore(() => member.endpoint);
after(async () => {
  client.close();
  await member[Symbol.asyncDispose]();
});

const now = async () => (await client.range("a")).revision;
const textOf = async (key: string) => (await client.get(key))?.text();
const largest = (key: string) => "x".repeat(maxBytes - key.length - 5);

test("a key that is written meanwhile is named, and all others come back, also the largest", async () => {
  const keys = ["cart/a", "cart/b", "cart/c", "cart/d"];
  await assert.rejects(client.put("cart/a", `${largest("cart/a")}x`), /too large/);
  for (const key of keys) await client.put(key, key === "cart/a" ? largest(key) : "old");
  const line = `restore cart/ --rev ${await now()}`;
  await client.delete({ prefix: "cart/" });
  const { code, stdout, stderr } = await run(line, {
    typed: [() => client.put("cart/c", "new").then(() => "y")],
  });
  assert.deepEqual([code, stdout], [0, "Created 3 keys, replaced 0, deleted 0; 0 unchanged.\n"]);
  assert.match(stderr, /1 key that somebody has written since\.\n {2}"cart\/c"/);
  assert.deepEqual(await Promise.all(keys.map(textOf)), [largest("cart/a"), "old", "new", "old"]);
  assert.match(await ok(line), /^Created 0 keys.* 3 unchanged, 1 kept/);
});

test("a write just before that of the largest value is put back, and a value too large blocks no other", async (t) => {
  const put = client.put.bind(client);
  const overtaken: typeof put = (...given) => put("big/a", "new").then(() => put(...given));
  t.mock.method(client, "put", overtaken, { times: 1 });
  const output = { withProgress: (_: unknown, work: () => unknown) => work() };
  const context = { client: async () => client, signal: t.signal, output } as unknown as Context;
  const values = { "big/a": largest("big/a"), "big/b": "x".repeat(600_000), "big/c": "old" };
  const changes = Object.entries(values).map(([key, value]) => ({
    kind: "create" as const,
    key: Buffer.from(key),
    value: Buffer.from(value),
    lease: 0n,
    modRevision: 0,
  }));
  const obstacles: string[] = [];
  await applyChanges(context, changes, { onObstacle: (_, each) => obstacles.push(each) });
  assert.deepEqual(obstacles, ["changed", "too-large"]);
  assert.deepEqual(await Promise.all(Object.keys(values).map(textOf)), ["new", undefined, "old"]);
});

test("no flag makes a lock change its holder", async () => {
  const lock = (id: string, lockIndex: number) =>
    encodeEntry({
      value: Buffer.from(id),
      flags: "0",
      lockIndex,
      holder: { id, behavior: "release", lockDelayMillis: 0 },
    });
  const takeOver = async (id: string, lockIndex: number) => {
    const { id: lease } = await client.lease.grant(600);
    await client.delete({ prefix: "" });
    await client.put("/quorate/consul/kv/lock", lock(id, lockIndex));
    for (const key of [
      `/quorate/consul/sessions/${id}`,
      "/quorate/consul/kv/pool/.lock",
      "/quorate/catalog/services/web/host/1",
      "quorate-aggregator/placement",
      "other/shard-sets/0/in-sync",
    ])
      await client.put(key, JSON.stringify({ Holders: [id] }));
    for (const key of [
      `jobs/${lease.toString(16)}`,
      `jobs/a-1@${lease.toString(16)}`,
      "patroni/leader",
      "/quorate/catalog/alive/host",
      `/quorate/registry/web/${id}`,
      `quorate-aggregator/instances/${id}`,
    ])
      await client.put(key, id, { lease });
  };
  const former = randomUUID();
  await takeOver(former, 1);
  const { revision } = await client.put("/quorate/consul/kv/freed", lock(former, 1));
  await client.put("plain", "");
  await takeOver(randomUUID(), 2);
  const since = await now();
  for (const leases of ["skip", "attach", "drop"])
    await ok([
      "restore",
      "",
      `--rev=${revision}`,
      "--overwrite",
      "--prune",
      `--leases=${leases}`,
      "--yes",
    ]);
  const { kvs } = await client.getAll({ prefix: "" });
  const written = kvs.filter(({ modRevision }) => modRevision > since);
  assert.deepEqual(
    written.map((kv) => [kv.keyText(), decodeEntry(kv).holder]),
    [["/quorate/consul/kv/freed", undefined]],
  );
  assert.equal(kvs.length, (await client.range({ prefix: "" }, { revision: since })).count + 1);
});

/** The permissions of each user of the store. */
async function rights() {
  const { auth } = client;
  const all = new Map<string, unknown>();
  for (const name of (await auth.userList({})).users) {
    const { roles } = await auth.userGet({ name });
    all.set(
      name,
      await Promise.all(
        roles.map(async (role) => (role === "root" ? role : (await auth.roleGet({ role })).perm)),
      ),
    );
  }
  return all;
}

for (const prefix of ["/quorate/", "/own/"]) {
  test(`restored policies and tokens below ${prefix} have exactly their rights`, async () => {
    const acl = (line: string) =>
      ok(`${line} --prefix ${prefix}`, { input: 'key_prefix "shop/" { policy = "write" }' });
    await acl("policy put shop -");
    const { AccessorID: id } = JSON.parse(await acl("token create --policy shop -o json"));
    const before = await rights();
    const lineForNow = async () => `restore ${prefix}acl/ --rev ${await now()} --yes`;
    let line = await lineForNow();
    const chooseLast = async () =>
      `${(await run(line)).stderr.match(/(?<=\$ quoratectl ).*/g)?.at(-1)} --yes`;
    const undo = async (flags = "") => {
      assert.notDeepEqual(await rights(), before);
      await ok(line + flags);
      assert.deepEqual(await rights(), before);
      line = await lineForNow();
    };
    await acl("policy delete shop");
    // That takes two requests.
    line = await chooseLast();
    await undo();
    await acl(`token update ${id} --policy global-management`);
    await undo(" --overwrite");
    await acl("token create --policy global-management");
    await undo(" --prune");
    await acl("policy delete shop");
    await acl("policy put shop -");
    assert.match(
      (await run(await chooseLast())).stderr,
      /1 key of a policy.* whose name or secret another one has/,
    );
    await undo(" --overwrite --prune");
    await client.delete({ prefix: `${prefix}acl/` });
    await ok(line);
    assert.deepEqual(await rights(), before);
    assert.equal(await textOf(`${prefix}acl/version`), "indexed");
    assert.equal((await client.range({ prefix: `${prefix}acl/pending/` })).count, 0);

    const local = { id: "l", name: "l", description: "", rules: "", datacenters: ["dc2"] };
    await client.put(`${prefix}acl/policies/l`, JSON.stringify(local));
    assert.match((await run(line)).stderr, /--datacenter/);
    await ok(`${line} --datacenter dc2`);
  });
}
