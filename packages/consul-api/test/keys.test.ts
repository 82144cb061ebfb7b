import assert from "node:assert/strict";
import { connect as connectSocket } from "node:net";
import { after, test } from "node:test";
import { type Client, connect, prefixEnd } from "@quorate/client";
import { ConsulApi } from "@quorate/consul-api";
import { createRouter, guardOf, HttpListener } from "@quorate/http";
import { SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { Catalog, LocalNode } from "@quorate/registry";
import { until } from "../../../test/support/deadline.ts";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { spanBelow } from "../src/acl/spans.ts";
import { encodeEntry } from "../src/kv/kv-rows.ts";
import { readShared } from "../src/kv/shared-reads.ts";
import { Snapshot } from "../src/kv/snapshot.ts";
import { maxSilenceMillis, withPatience } from "../src/reads/patience.ts";

const cluster = await startMemberInProcess();
const { endpoints } = cluster;
const root = connect({ endpoints, auth: { user: "root", password: "secret" } });
const closers: (() => unknown)[] = [() => root.close(), () => cluster[Symbol.asyncDispose]()];
after(async () => {
  for (const close of closers) await close();
});
const agent = await startAgent("one");
const other = await startAgent("two");
const { get, put } = agent;

async function startAgent(name: string, user = "root") {
  const client = connect({ endpoints, auth: { user, password: "secret" } });
  const watched = new Set<string>();
  const watch = client.watch.bind(client);
  client.watch = (range, options) => {
    if (typeof range === "object" && "prefix" in range) watched.add(String(range.prefix));
    return watch(range, options);
  };
  const traffic = countTraffic(client);
  const catalog = new Catalog(client);
  const node = new LocalNode(catalog, { name, address: "10.0.0.1", ttlSeconds: 600 });
  const api = new ConsulApi(node);
  const guard = guardOf({ listenHost: "127.0.0.1" });
  const listener = new HttpListener(createRouter([api.table], { guard }));
  const { port } = await listener.listen("127.0.0.1", 0);
  await catalog.start();
  await node.start();
  await api.start();
  closers.unshift(async () => {
    api.close();
    await Promise.all([listener.close(), node.close()]);
    client.close();
  });
  const call = async (method: string, path: string, body?: unknown) => {
    const response = await fetch(`http://127.0.0.1:${port}/v1/${path}`, {
      method,
      body: typeof body === "string" ? body : (JSON.stringify(body) ?? null),
    });
    const index = Number(response.headers.get("x-consul-index"));
    return { status: response.status, index, text: await response.text() };
  };
  return {
    port,
    traffic,
    /** How the ids of the sessions begin that it has mirrored. */
    mirrored: () => [...watched].flatMap((prefix) => prefix.split("/sessions/").slice(1)),
    get: (path: string) => call("GET", path),
    put: (path: string, body?: unknown) => call("PUT", path, body),
    waiting: (count: number) =>
      until(60_000, `${count} waiting`, async () => api.waitingQueries === count || undefined),
  };
}

/** Counts a client's transactions, and the bytes of the values in its pages. */
function countTraffic(client: Client) {
  const traffic = { transactions: 0, pagedBytes: 0 };
  const { transport } = client.wire;
  const unary = transport.unary.bind(transport);
  transport.unary = (method, request, options) => {
    if (method.path.endsWith("/Txn")) traffic.transactions += 1;
    return unary(method, request, options);
  };
  const pages = client.pages.bind(client);
  client.pages = async function* (range, options) {
    for await (const page of pages(range, options)) {
      for (const { value } of page.kvs) traffic.pagedBytes += value.length;
      yield page;
    }
  };
  return traffic;
}

const kv = (Verb: string, Key: string, more: object = {}) => ({ KV: { Verb, Key, ...more } });
const many = <Each>(length: number, make: (at: number) => Each): Each[] =>
  Array.from({ length }, (_, at) => make(at));
const keysOf = ({ text }: { text: string }): string[] =>
  JSON.parse(text).Results.map(({ KV }: { KV: { Key: string } }) => KV.Key);
const countOf = async (kind: string): Promise<number> =>
  (await root.range({ prefix: `/quorate/consul/${kind}` }, { countOnly: true })).count;
const createSession = async (body: object = {}): Promise<string> =>
  JSON.parse((await put("session/create", body)).text).ID;

test("a folder of any size is read, deleted and written anew in one transaction", async () => {
  for (const part of [0, 1])
    await put(
      "txn",
      many(128, (at) => kv("set", `big/${part}/${at}`)),
    );
  const fresh = many(125, (at) => `big/0/${at * 2}`);

  const done = await put("txn", [
    kv("get-tree", "big/"),
    kv("delete-tree", "big/"),
    ...fresh.map((key) => kv("set", key, { Value: btoa("new") })),
    kv("get-tree", "big/"),
  ]);

  assert.deepEqual(keysOf(done).slice(256), [...fresh, ...fresh.toSorted()]);
  assert.deepEqual(JSON.parse((await get("kv/big/?keys")).text), fresh.toSorted());
  assert.equal((await get("kv/big/?keys&separator=/")).text, '["big/0/"]');
});

test("128 locks are taken at once, and their ended session leaves no row and no lease", async () => {
  const leases = await root.lease.list();
  const Session = await createSession({ TTL: "1h", Behavior: "delete", LockDelay: "0s" });
  await put(
    "txn",
    many(64, (at) => kv("set", `locks/${at}`)),
  );

  const locked = await put(
    "txn",
    many(128, (at) => kv("lock", `locks/${at}`, { Session })),
  );
  assert.equal(keysOf(locked).length, 128);
  await other.put(`session/destroy/${Session}`);

  assert.deepEqual([await countOf("kv/locks/"), await countOf("held/")], [0, 0]);
  assert.deepEqual(new Set(await root.lease.list()), new Set(leases));
});

test("an agent mirrors no sessions, then those of its node, and no more for a list", async () => {
  const host = await startAgent("user");
  const foreign = await createSession();
  await put(`kv/followed?acquire=${foreign}`);
  const waiting = host.get(`kv/followed?index=${(await host.get("kv/followed")).index}`);
  await host.waiting(1);
  await root.delete(`/quorate/consul/sessions/${foreign}`);
  assert.doesNotMatch((await waiting).text, /Session/);
  assert.deepEqual([host.mirrored(), agent.mirrored().includes("")], [[], true]);

  await host.put("agent/check/register", { Name: "c", TTL: "1h", Status: "passing" });
  const own = JSON.parse((await host.put("session/create", { Checks: ["c"] })).text).ID;
  const ofDeputy = await createSession({ Node: "user", Checks: ["c"] });
  await host.put("agent/check/fail/c");
  assert.equal(await countOf(`sessions/${own}`), 0);
  const isEnded = async () => (await countOf(`sessions/${ofDeputy}`)) === 0 || undefined;
  await until(60_000, "the deputy to end a session", isEnded);
  assert.deepEqual(host.mirrored(), [own.slice(0, 13)]);

  const listed = await createSession();
  assert.match((await host.get("session/list?stale")).text, new RegExp(listed));
  await put(`session/destroy/${listed}`);
  assert.equal(host.mirrored().length, 1);
});

test("a read of sessions waits for a change of its own result, also with ids of 0.2.0", async () => {
  const id = await createSession({ Node: "two" });
  const row = (await root.get(`/quorate/consul/sessions/${id}`))?.text() ?? "";
  const older = ["0", "f"].map((digit) => id.replaceAll(/\w/g, digit));
  for (const each of older) await root.put(`/quorate/consul/sessions/${each}`, row);
  const paths = [`session/info/${id}`, "session/node/two", "session/info/none"];
  const before = await Promise.all(paths.map((path) => other.get(path)));
  const idsOf = (text = ""): string[] => JSON.parse(text).map(({ ID }: { ID: string }) => ID);
  assert.deepEqual(idsOf(before[1]?.text), [older[0], id, older[1]]);
  await put(`session/destroy/${await createSession()}`);
  const again = (at: number, wait = "1m") =>
    other.get(`${paths[at]}?index=${before[at]?.index}&wait=${wait}`);
  for (const at of paths.keys()) assert.deepEqual(await again(at, "1ms"), before[at]);

  const waiting = [again(0), again(1)];
  await other.waiting(2);
  await put(`session/destroy/${id}`);

  for (const [at, left] of [[], older].entries())
    for (const each of [await waiting[at], await again(at)])
      assert.deepEqual(
        [idsOf(each?.text), Number(each?.index) > Number(before[at]?.index)],
        [left, true],
      );
  for (const each of older) await put(`session/destroy/${each}`);
});

test("sessions are listed by node, and show their checks as they were given", async () => {
  await other.put("agent/check/register", { Name: "disk", TTL: "10m", Status: "passing" });
  await other.put(`session/destroy/${await createSession({ Node: "two" })}`);
  const ID = await createSession({ Node: "two", ServiceChecks: [{ ID: "disk" }] });

  const [only, ...more] = JSON.parse((await other.get("session/node/two")).text);

  assert.deepEqual(
    [only.ID, only.Checks, only.NodeChecks, only.ServiceChecks, more],
    [ID, undefined, ["serfHealth"], [{ ID: "disk" }], []],
  );
});

test("a result of megabytes is sent whole", async () => {
  const value = "x".repeat(400_000);
  // Beyond what is kept for those who wait, and beyond what is held while it is sent.
  for (const [folder, count] of [
    ["large", 8],
    ["larger", 33],
  ] as const) {
    await Promise.all(many(count, (at) => put(`kv/${folder}/${at}`, value)));

    const pairs: { Value: string }[] = JSON.parse((await get(`kv/${folder}/?recurse`)).text);

    assert.deepEqual(
      pairs.map(({ Value }) => atob(Value) === value),
      many(count, () => true),
    );
  }
  assert.match((await put("kv/large/8", value + value)).text, /too large/);
});

test("an index of a folder stays until that changes, and is good at another agent", async () => {
  await put("txn", [kv("set", "folder/a"), kv("set", "folder/b")]);
  const { index } = await get("kv/folder/?recurse");
  await put("kv/beside", "1");
  assert.equal((await get("kv/folder/?recurse")).index, index);

  const waiting = other.get(`kv/folder/?recurse&index=${index}`);
  await other.waiting(1);
  await put("txn", [kv("delete", "folder/b")]);

  for (const each of [await waiting, await get(`kv/folder/?recurse&index=${index}`)])
    assert.deepEqual([JSON.parse(each.text).length, each.index > index], [1, true]);
});

test("a put keeps the index of an equal value, and the lock of its key", async () => {
  const pairOf = async () => JSON.parse((await get("kv/plain")).text)[0];
  let index = 0;
  for (const value of ["", "a", "\0", "\0quorate-kv", "\0quorate-kw", "b".repeat(5_000), ""]) {
    await put("kv/plain", value);
    const first = await pairOf();
    await put("kv/plain", value);
    assert.deepEqual([atob(first.Value ?? ""), first.ModifyIndex > index], [value, true]);
    assert.deepEqual(await pairOf(), first);
    index = first.ModifyIndex;
  }
  const id = await createSession();
  await put(`kv/plain?acquire=${id}&flags=7`, "mine");

  await put("kv/plain", "theirs");

  const { Value, Session, LockIndex, Flags } = await pairOf();
  assert.deepEqual([atob(Value), Session, LockIndex, Flags], ["theirs", id, 1, 0]);
  await put(`session/destroy/${id}`);
});

test("puts that come together get an index each", async () => {
  await Promise.all(many(20, (at) => put(`kv/queue/${at}`, "me")));

  const pairs: { CreateIndex: number }[] = JSON.parse((await get("kv/queue/?recurse")).text);

  assert.equal(new Set(pairs.map(({ CreateIndex }) => CreateIndex)).size, 20);
});

test("reads of one turn share a transaction, but not their failures", async () => {
  await using client = connect({ endpoints });
  await Promise.all(many(3, (at) => client.put(`shared/${at}`, String(at))));
  const traffic = countTraffic(client);
  const read = async (keys: string[], signal = new AbortController().signal) => {
    const { rows } = await readShared(client, keys, { signal, deadlineMillis: 60_000 });
    return rows.map((row) => row?.text());
  };

  const together = await Promise.all([read(["shared/2", "none"]), read(["shared/0"])]);
  assert.deepEqual([together, traffic.transactions], [[["2", undefined], ["0"]], 1]);

  const [, , good] = await Promise.all([
    assert.rejects(read([""]), /key is not provided/),
    assert.rejects(read(["shared/0"], AbortSignal.abort()), /No cluster leader/),
    read(["shared/1"]),
  ]);
  assert.deepEqual(good, ["1"]);
});

test("a list of names reads no value twice, and hides a key that has ended with its session", async () => {
  const host = await startAgent("lister");
  const names = async (): Promise<string[]> => JSON.parse((await host.get("kv/named/?keys")).text);
  for (const name of ["a", "b"]) await put(`kv/named/${name}`, "value");
  await names();
  const { pagedBytes } = host.traffic;
  await put("kv/named/c", "value");
  assert.deepEqual(await names(), ["named/a", "named/b", "named/c"]);
  assert.equal(host.traffic.pagedBytes, pagedBytes);

  // Without a hint, no agent deletes such a key before it is read.
  const lock = (name: string, id: string) => {
    const holder = { id, behavior: "delete", lockDelayMillis: 0 } as const;
    const entry = { value: Buffer.of(), flags: "0", lockIndex: 1, holder };
    return root.put(`/quorate/consul/kv/named/${name}`, encodeEntry(entry));
  };
  const id = await createSession();
  await lock("a", "ended");
  await lock("b", id);
  assert.deepEqual(await names(), ["named/b", "named/c"]);
  await put(`session/destroy/${id}`);
  assert.deepEqual(await names(), ["named/c"]);
});

test("the end of a session spares a lease that other rows depend on", async () => {
  const id = await createSession({ TTL: "1h" });
  const { lease = 0n } = (await root.get(`/quorate/consul/sessions/${id}`)) ?? {};
  await root.put("dependent", "", { lease });

  await put(`session/destroy/${id}`);

  assert.equal(await countOf(`sessions/${id}`), 0);
  assert.equal((await root.get("dependent"))?.lease, lease);
  await root.lease.revoke(lease);
});

test("pipelined blocking queries end with their connection", async () => {
  const socket = connectSocket(agent.port, "127.0.0.1");
  for (const path of ["kv/none?", "catalog/nodes?", "catalog/nodes?consistent&", "session/list?"])
    socket.write(`GET /v1/${path}index=999999 HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`.repeat(3));
  await agent.waiting(12);

  socket.destroy();

  await agent.waiting(0);
});

test("over the quota, the lock of an ended session is shown as free and can be deleted", async () => {
  const id = await createSession();
  await put(`kv/full?acquire=${id}`, "me");
  const waiting = other.get(`kv/full?index=${(await get("kv/full")).index}`);
  await other.waiting(1);
  const { header } = await root.maintenance.status({});
  const alarm = { memberId: header?.memberId ?? 0n, alarm: 1 };
  await root.maintenance.alarm({ ...alarm, action: 1 });
  try {
    assert.equal((await put(`session/destroy/${id}`)).text, "true");

    for (const { text } of [await waiting, await get("kv/full"), await get("kv/full?stale")])
      assert.match(text, /"LockIndex":1,"CreateIndex"/);
    assert.equal((await put("txn", [kv("delete", "full")])).status, 200);
  } finally {
    await root.maintenance.alarm({ ...alarm, action: 2 });
  }
});

test("over the quota, a put fails with a status that clients retry, and changes nothing", async () => {
  await put("kv/quota", "old");
  const before = await get("kv/quota");
  const { header } = await root.maintenance.status({});
  const alarm = { memberId: header?.memberId ?? 0n, alarm: 1 };
  await root.maintenance.alarm({ ...alarm, action: 1 });
  try {
    for (const [key, value] of [
      ["quota", "new"],
      ["quota", "old"],
      ["quota-new", ""],
    ]) {
      const { status, text } = await put(`kv/${key}`, value);
      assert.equal(status, 500);
      assert.match(text, /^The store is over its quota/);
    }

    assert.deepEqual(await get("kv/quota"), before);
    assert.equal((await get("kv/quota-new")).status, 404);
  } finally {
    await root.maintenance.alarm({ ...alarm, action: 2 });
  }
  assert.equal((await put("kv/quota", "new")).text, "true");
});

test("a list of large values is served whole, however long it takes while it advances", async () => {
  await Promise.all(many(40, (at) => root.put(`large/${at}`, "x".repeat(100_000))));
  const scheduler = new SimScheduler();
  const runtime = { ...root.runtime, timers: new SimTimers(scheduler) };
  await using client = connect({ endpoints, runtime });
  const pageMillis = maxSilenceMillis - 1_000;
  const count = await withPatience({ ageMillis: 0, client }, undefined, async (patience) => {
    let keys = 0;
    for await (const page of new Snapshot(root, patience).pages(spanBelow("large/"))) {
      keys += page.length;
      await scheduler.advanceAndDrain(pageMillis);
      patience.call.signal.throwIfAborted();
    }
    return keys;
  });
  assert.equal(count, 40);
});

test("an agent without a right to keys acts with its callers' rights, and the lock delay holds", async () => {
  await addUser(root, "root", {});
  await addUser(root, "host", {
    "catalog/": 2,
    "registry/": 2,
    "consul/sessions/": 2,
    "consul/acl/": 0,
  });
  const own = { "consul/kv/shop/": 2, "consul/delays/shop/": 2, "consul/sessions/": 2 };
  await addUser(root, "shop", own);
  await addUser(root, "viewer", { "consul/kv/shop/": 0 });
  await root.auth.authEnable({});
  const host = await startAgent("three", "host");
  const shop = "token=shop:secret";
  const viewer = "token=viewer:secret";
  const create = async (): Promise<string> =>
    JSON.parse((await host.put(`session/create?${shop}`, { LockDelay: "60s" })).text).ID;
  const first = await create();
  const second = await create();
  assert.equal((await host.put(`kv/shop/leader?acquire=${first}&${shop}`)).text, "true");
  const held = await host.get(`kv/?recurse&${viewer}`);
  const waiting = host.get(`kv/?recurse&index=${held.index}&${viewer}`);
  await host.waiting(1);

  await host.put(`session/destroy/${first}?${shop}`);

  const shown = [held, await waiting].flatMap(({ text }) => JSON.parse(text));
  assert.deepEqual(
    shown.map(({ Session }) => Session),
    [first, undefined],
  );
  assert.equal((await host.put(`kv/shop/leader?acquire=${second}&${shop}`)).text, "false");
  assert.equal(await countOf("delays/shop/leader"), 1);
});

/** @param types - For each prefix, etcd's type of permission: 0 reads, 2 also writes. */
async function addUser({ auth }: Client, name: string, types: Record<string, number>) {
  await auth.userAdd({ name, password: "secret" });
  await auth.roleAdd({ name });
  await auth.userGrantRole({ user: name, role: name });
  for (const [prefix, permType] of Object.entries(types)) {
    const key = Buffer.from(`/quorate/${prefix}`);
    await auth.roleGrantPermission({ name, perm: { permType, key, rangeEnd: prefixEnd(key) } });
  }
}
