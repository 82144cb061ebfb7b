/** Who may begin a term, and what the replicas of a shard set count. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { addInstances, PlacementStore } from "@quorate/placement";
import { SeededRandom } from "../../../test/support/sim/index.ts";
import type { Peers } from "../src/replication/peers.ts";
import { batchOf } from "./aggregate/harness.ts";
import { type Instance, Replicas } from "./replicas.ts";

/** The leader `a` and its follower `b`, which have sent some windows of a total. */
async function createPair(launch: Parameters<Replicas["launch"]>[1] = {}) {
  const world = new Replicas();
  await world.setRules("rules: [{ match: [x_total, hits], without: [pod], interval: 10s }]");
  const a = await world.start("a", launch);
  const b = await world.start("b", launch);
  /** Writes a counter that rises by 1 every five seconds, for a while. */
  const feed = async (instance: Instance, seconds: number) => {
    for (; seconds > 0; seconds -= 5) {
      const now = Math.floor(instance.clock.wallMillis() / 1_000);
      await world.settle(instance.write([['x_total{pod="1"}', now, Math.floor(now / 5)]]));
      await world.wait(5);
    }
  };
  await feed(b, 30);
  return { world, a, b, feed };
}

const leads = (...all: readonly Instance[]) =>
  all.map(({ replica }) => replica.shardSet?.isLeading === true);
const hasLost = ({ replica }: Instance) => replica.shardSet?.lostStateMillis !== undefined;
const problemOf = ({ replica }: Instance) => replica.shardSet?.problem ?? "";
const ttlSeconds = 12;

test("a follower that is in sync takes over from a dead leader, and the total goes on", async () => {
  const { world, a, b, feed } = await createPair();
  assert.deepEqual(leads(a, b), [true, false]);
  a.kill();
  await world.wait(ttlSeconds);
  assert.deepEqual([leads(b), hasLost(b)], [[true], false]);
  await feed(b, 60);
  const totals = [...(world.received.get("x_total")?.values() ?? [])];
  assert.deepEqual(
    totals,
    totals.toSorted((one, other) => one - other),
  );
  assert.ok((totals.at(-1) ?? 0) >= 16, String(totals));
});

test("beside a collector, windows wait after the death of a replica that nobody wrote to, but not after its clean stop", async () => {
  for (const [idleId, ending] of [
    ["a", "dies"],
    ["b", "dies"],
    ["a", "stops"],
    ["b", "stops"],
  ] as const) {
    const world = new Replicas();
    await world.setRules("rules: [{ match: x_total, without: [pod], interval: 10s }]");
    const a = await world.start("a");
    const b = await world.start("b");
    const [idle, { replica, clock }] = idleId === "a" ? [a, b] : [b, a];
    const reasons = new Set<string | undefined>();
    for (let second = 0; second < 40; second++) {
      if (second === 10 && ending === "dies") idle.kill();
      if (second === 10 && ending === "stops") await world.settle(idle.replica.close());
      const receivedMillis = clock.wallMillis();
      const { bytes } = batchOf([["x_total", Math.floor(receivedMillis / 1_000), second]]);
      const input = { source: "s", sender: "collector", format: "prometheus-1" } as const;
      await world.settle(replica.write({ ...input, receivedMillis, bytes }).catch(() => undefined));
      await world.wait(1);
      reasons.add(replica.leadership?.waitsFor);
    }
    assert.equal(reasons.has(`${idleId} is silent`), ending === "dies", `${idleId} ${ending}`);
  }
});

test("a series with a hole waits for a hanging request only if a replica has fallen silent", async () => {
  for (const [ended, other] of [
    ["a", "b"],
    ["b", "a"],
  ] as const)
    for (const isSilent of [true, false]) {
      const world = new Replicas();
      await world.setRules("rules: []");
      const pair = { a: await world.start("a"), b: await world.start("b") };
      const scrape = async ({ replica, clock }: Instance) => {
        const receivedMillis = clock.wallMillis();
        const { bytes } = batchOf([["up", Math.floor(receivedMillis / 1_000), 1]]);
        const input = { source: "s", sender: "vmagent", format: "prometheus-1" } as const;
        await world.settle(replica.write({ ...input, receivedMillis, bytes }));
        await world.wait(2);
      };
      for (let count = 0; count < 9; count++) await scrape(pair[ended]);
      if (isSilent) pair[ended].kill();
      else await world.settle(pair[ended].replica.close());
      await world.wait(ttlSeconds);
      await scrape(pair[other]);
      await world.wait(60);
      assert.equal(world.received.get("up")?.size, isSilent ? 9 : 10, ended);
      await world.wait(15);
      assert.equal(world.received.get("up")?.size, 10, ended);
    }
});

test("results do not pause after a clean stop of a replica that senders wrote to", async () => {
  for (const [stopped, other] of [
    ["a", "b"],
    ["b", "a"],
  ] as const) {
    const { world, ...pair } = await createPair();
    const ages = [];
    for (let second = 0; second < 80; second++) {
      if (second === 60) await world.settle(pair[stopped].replica.close());
      const now = Math.floor(pair.a.clock.wallMillis() / 1_000);
      await world.settle(
        pair[second < 60 ? stopped : other].write([['x_total{pod="1"}', now, now]]),
      );
      await world.wait(1);
      ages.push(now - Math.max(...(world.received.get("x_total")?.keys() ?? [])) / 1_000);
    }
    assert.ok(
      Math.max(...ages.slice(60)) <= 12,
      `after ${stopped} stops: ${ages.slice(50).join()}`,
    );
  }
});

test("without the store a pair goes on, also after restarts, and its total stays exact", async () => {
  for (const stops of [false, true]) {
    const { world, feed, ...pair } = await createPair();
    const expectFresh = () => {
      const results = [...(world.received.get("x_total") ?? [])].slice(1);
      const [firstMillis, first] = results.at(0) ?? assert.fail();
      const [lastMillis, last] = results.at(-1) ?? assert.fail();
      assert.ok(pair.a.clock.wallMillis() - lastMillis <= 13_000, "the newest result is fresh");
      assert.equal(last - first, (lastMillis - firstMillis) / 5_000);
    };
    world.store.stop();
    await feed(pair.b, 40);
    expectFresh();
    for (const ids of [["b"], ["a"], ["b", "a"]] as const) {
      const disks = [];
      for (const id of ids) {
        if (stops) await world.settle(pair[id].replica.close());
        disks.push(pair[id].kill());
        // The leader gets an entry that its follower lacks.
        if (id === "b") await assert.rejects(world.settle(pair.a.write([["up", 1, 1]])));
        if (id === "b") assert.match(pair.a.replica.storeProblem ?? "", /neither the store nor b/);
      }
      for (const id of ids) pair[id] = world.launch(id, { files: disks.shift() ?? assert.fail() });
      await world.wait(9);
      await feed(pair.b, 30);
      expectFresh();
    }
    world.store.start();
    await feed(pair.b, 30);
    expectFresh();
    assert.deepEqual(leads(pair.a, pair.b), [true, false]);
    await world.settle(resign(pair.a));
  }
});

test("a leader that was replaced, and restarts without the store, confirms nothing", async () => {
  const { world, a, b, feed } = await createPair();
  const files = a.kill();
  await world.wait(ttlSeconds);
  world.store.stop();
  const back = await world.start("a", { files, send: () => assert.fail("it sends") });
  await feed(b, 30);
  await assert.rejects(world.settle(back.write([["up", 1, 1]])));
  assert.equal(back.replica.isReady, false);
  world.store.start();
  await feed(b, 20);
  assert.deepEqual([leads(back, b), back.replica.isReady], [[false, true], true]);
});

test("a follower that has only just copied the state keeps the term that it is offered", async () => {
  const world = new Replicas();
  const a = await world.start("a");
  const b = await world.start("b");
  await world.settle(resign(a));
  await world.wait(3);
  assert.deepEqual(leads(a, b), [false, true]);
});

test("leaders that resign give each replica its turn", async () => {
  const world = new Replicas();
  const all = [await world.start("a"), await world.start("b"), await world.start("c")];
  for (const each of all) {
    await world.wait(2);
    await world.settle(resign(each));
  }
});

test("a replica that is out of sync never leads, and waits for the one that was in sync", async () => {
  const { world, a, b, feed } = await createPair();
  const outdated = b.kill();
  await world.wait(5);
  await feed(a, 5);
  const current = a.kill();
  const stranded = await world.start("b", { files: outdated });
  await world.wait(120);
  assert.deepEqual([leads(stranded), stranded.replica.isReady], [[false], false]);
  await assert.rejects(world.settle(stranded.write([])), /out of sync, and waits for a/);
  const back = await world.start("a", { files: current });
  await world.wait(3);
  assert.deepEqual(leads(back, stranded), [true, false]);
  assert.deepEqual([stranded.replica.isReady, problemOf(stranded)], [true, ""]);
});

test("an empty replica waits a minute for those that had the state, and then says that it is lost", async () => {
  const { world, a, b } = await createPair();
  for (const each of [a, b]) each.kill();
  await world.wait(ttlSeconds);
  const c = world.launch("c");
  await world.wait(55);
  assert.deepEqual(leads(c), [false]);
  assert.match(problemOf(c), /waits for the state of another replica/);
  await world.wait(7);
  assert.deepEqual([leads(c), hasLost(c)], [[true], true]);
});

test("an empty replica goes on waiting for a member that calls it, but has lost the store", async (t) => {
  const { world, a, b } = await createPair();
  t.mock.method(b.client, "put", () => Promise.reject(new Error("no route")));
  await world.settle(world.client.delete(b.replica.shardSet?.candidacy.own?.key ?? ""));
  a.kill();
  const wiped = world.launch("a");
  await world.wait(90);
  assert.deepEqual([leads(wiped), hasLost(wiped)], [[false], false]);
});

test("the only member begins anew if its disk is wiped, or older than what it has sent, and its partner stays away", async () => {
  for (const hasImage of [false, true]) {
    const { world, a, b, feed } = await createPair();
    await world.settle(b.replica.close());
    const image = a.files.clone(new SeededRandom(1n));
    await world.wait(5);
    await feed(a, 30);
    const sent = structuredClone(world.received);
    a.kill();
    await world.wait(ttlSeconds);
    const next = world.launch("a", hasImage ? { files: image } : {});
    await world.wait(55);
    assert.deepEqual(leads(next), [false]);
    await world.wait(7);
    assert.deepEqual([leads(next), hasLost(next)], [[true], true]);
    await feed(next, 30);
    for (const [at, value] of sent.get("x_total") ?? assert.fail("no results"))
      assert.equal(world.received.get("x_total")?.get(at), value);
  }
});

test("a leader that restarts offers the term to its follower, which may have more entries", async () => {
  const { world, a, b } = await createPair();
  const next = world.launch("a", { files: a.kill() });
  await world.wait(3);
  assert.deepEqual([leads(next, b), next.replica.isReady], [[false, true], true]);
});

test("after the first placement, a newcomer waits for the heir of the state, which sends only its own share", async () => {
  const { world, a, b } = await createPair({ send: (_, signal) => aborted(signal) });
  const now = a.clock.wallMillis() / 1_000;
  await world.settle(a.write([["up", now, 1]]));
  const disk = b.kill();
  const instances = ["a", "x", "b", "c"].map((id, at) => {
    return { id, url: `http://${id}:1`, isolationGroup: String(at % 2) };
  });
  await world.settle(new PlacementStore(world.client).create(instances, { replicas: 2 }));
  const c = world.launch("c");
  await world.wait(20);
  assert.notEqual(c.replica.shardSetNumber, a.replica.shardSetNumber);
  assert.deepEqual(leads(a, c), [true, false]);
  const heir = await world.start("b", { files: disk, send: (_, signal) => aborted(signal) });
  await world.wait(3);
  assert.deepEqual([leads(heir, c), hasLost(heir)], [[true, false], false]);
  assert.equal(c.replica.log?.state.aggregation.seriesCount, 1);
  const passing = [a, heir].filter(({ replica }) => replica.log?.queue.has(0, 0));
  assert.equal(passing.length, 1, "shard sets that keep the earlier pass-through samples");
});

test("a leader gives its state to no follower that has missed its move to another shard set", async () => {
  const { world, a, b } = await createPair();
  b.kill();
  const placed = [{ id: "a", url: "http://a:1", isolationGroup: "a" }];
  await world.settle(new PlacementStore(world.client).create(placed, { replicas: 1 }));
  await world.wait(5);
  assert.deepEqual([leads(a), a.replica.shardSetNumber], [[true], 1]);
  const report = { replica: "b/1", term: 0, index: 0, written: 0, synced: 0 };
  async function* hello() {
    yield { kind: "hello", leaderTerm: 1, shardSet: 0, ...report } as const;
  }
  const { value } = await world.settle(a.replica.serveLog(hello()).next());
  assert.deepEqual(value, [{ kind: "refused", reason: "it is not in shard set 0" }]);
});

for (const [version, advice] of [
  [3, /this replica runs a release before 0\.6\.0: a rolling upgrade goes from/],
  [4, /upgrade this replica too/],
] as const)
  test(`a leader refuses a follower with version ${version} of the log, and goes on without it`, async () => {
    const { world, a, b } = await createPair();
    const files = b.kill();
    const follow: Peers["follow"] = async (...given) => {
      const { write, messages } = await world.peers.follow(...given);
      return { messages, write: (message) => write({ ...message, version } as typeof message) };
    };
    const earlier = world.launch("b", { files, peers: { follow } });
    await world.wait(3);
    assert.deepEqual(a.replica.shardSet?.keys.stored?.members, [a.replica.log?.replica]);
    assert.deepEqual([a.replica.isReady, earlier.replica.isReady], [true, false]);
    assert.match(earlier.replica.shardSet?.problem ?? "", advice);
    const upgraded = await world.start("b", { files: earlier.kill() });
    assert.equal(upgraded.replica.isReady, true);
  });

for (const [version, isAdmitted] of [
  [3, false],
  [4, true],
] as const)
  test(`a follower ${isAdmitted ? "follows" : "refuses"} a leader with version ${version} of the log`, async () => {
    const { world, a, b } = await createPair();
    const config = a.replica.log?.state.config;
    assert.ok(config);
    a.replica.leadership?.leader.append({ kind: "config", config: { ...config, version } });
    await world.wait(8);
    assert.deepEqual([a.replica.isReady, b.replica.isReady], [true, isAdmitted]);
    assert.equal(
      /it runs a release before 0\.6\.0/.test(b.replica.shardSet?.problem ?? ""),
      !isAdmitted,
    );
  });

test("the next owner of a shard learns the types of metrics from the former one", async () => {
  const world = new Replicas();
  const store = new PlacementStore(world.client);
  const placed = (id: string) => [{ id, url: `http://${id}:1`, isolationGroup: id }];
  await world.settle(store.create(placed("a"), { replicas: 1 }));
  const typesOf = ({ replica }: Instance) => replica.log?.state.aggregation.binder.types;
  const a = await world.start("a");
  const b = await world.start("b");
  typesOf(a)?.learn("", { name: "items_count", type: 2 });
  await world.settle(store.change((present, times) => addInstances(present, placed("b"), times)));
  await world.wait(3);
  assert.equal(typesOf(b)?.typeOf("", "items_count"), "gauge");
});

test("StatsD lines count once, whether they are written to both replicas or to the follower alone", async () => {
  for (const [writesToBoth, event] of [
    [true, "none"],
    [true, "resign"],
    [true, "kill"],
    [false, "none"],
    [false, "resign"],
    [false, "kill"],
  ] as const) {
    const { world, a, b } = await createPair();
    const writes: Promise<unknown>[] = [];
    let targets = writesToBoth ? [a, b] : [b];
    await world.settle(b.writeLines("hits:0|c"));
    await world.wait(70);
    for (let count = 0; count < 40; count++) {
      if (count === 20 && event === "resign") writes.push(resign(a));
      if (count === 20 && event === "kill") [targets] = [[b], a.kill()];
      writes.push(...targets.map((each) => each.writeLines("hits:1|c")));
      await world.wait(0.5);
    }
    await world.settle(Promise.all(writes));
    await world.wait(60);
    const total = Math.max(...(world.received.get("hits")?.values() ?? []));
    const name = `${writesToBoth ? "both" : "follower"}, ${event}`;
    assert.deepEqual([total, leads(b)], [40, [event !== "none"]], name);
    if (event === "none")
      assert.equal(a.replica.senders.tally.rejected.repeated, writesToBoth ? 40 : 0, name);
  }
});

test("a lasting failure of the election is logged once", async (t) => {
  const world = new Replicas();
  const { logger, replica, client } = world.launch("a");
  t.mock.method(client, "put", () => Promise.reject(new Error("refused")));
  await world.wait(90);
  assert.equal(logger.records.filter(({ fields }) => fields["reason"] === "refused").length, 1);
  await world.settle(replica.close());
});

test("another instance with the same id is reported, but a key left by a crash is not", async () => {
  const world = new Replicas();
  (await world.start("a1", { url: "http://old" })).kill();
  const all = [world.launch("a1", { url: "http://first" }), world.launch("a2")];
  const errors = () =>
    all.map(({ logger }) =>
      logger.records.filter(({ level }) => level === "error").map(({ fields }) => fields["url"]),
    );
  await world.wait(30);
  assert.deepEqual(errors(), [[], []]);
  all.push(world.launch("a1", { url: "http://second" }));
  await world.wait(30);
  const expected = [["http://second"], [], ["http://first"]];
  assert.deepEqual(errors(), expected);
  assert.deepEqual(
    all.map(({ replica }) => replica.shardSet?.candidacy.sameIdAt),
    expected,
  );
});

async function resign({ replica }: Instance): Promise<void> {
  assert.equal(await replica.leadership?.resign(), true);
}

/** The response of a receiver that never responds. */
function aborted(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) =>
    signal.addEventListener("abort", () => reject(new Error("aborted"))),
  );
}
