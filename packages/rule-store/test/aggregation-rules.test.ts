import assert from "node:assert/strict";
import { test } from "node:test";

import { op } from "@quorate/client";
import { Matcher, RuleStore } from "@quorate/rule-store";
import {
  createNamespace,
  decodeRuleSet,
  definitionsOf,
  deleteNamespace,
  encodeNamespaces,
  encodeRuleSet,
  parseRules,
  planChanges,
  type RuleSet,
} from "@quorate/rules";

import { setRule, SimulatedStore } from "./simulated-store.ts";

const alice = { author: "alice", scheduled: "replace" } as const;

async function start() {
  const world = new SimulatedStore();
  const store = new RuleStore(world.connect(), { propagationDelayMillis: 100 });
  await world.settle(store.createNamespace("default", alice));
  const edit = (rules: string) => {
    const [document = {}] = parseRules(`rules: [${rules}]`);
    return store.change("default", (present) => planChanges(present, document), alice);
  };
  const apply = (rules: string) => world.settle(edit(rules));
  const names = async () => namesOf((await world.settle(store.get("default"))).ruleSet);
  return { world, store, edit, apply, names };
}

function namesOf(ruleSet: RuleSet | undefined): readonly string[] {
  return (ruleSet && definitionsOf(ruleSet).aggregationRules)?.map(({ name }) => name) ?? [];
}

test("aggregation rules have versions, and roll back to a time before them", async () => {
  const { world, store, apply, names } = await start();
  const { version } = await apply("{ match: a, by: [job] }");
  assert.equal((await apply("{ match: a, by: job, interval: 60s }")).version, version);
  await apply("{ match: b, by: [job] }");
  for (const [to, expected] of [
    [version, ["a"]],
    [1, []],
  ] as const) {
    await world.settle(store.rollback("default", { version: to }, alice));
    assert.deepEqual(await names(), expected);
  }
});

test("of two changes of one aggregation rule at the same time, the second is a conflict", async () => {
  const { world, edit, apply } = await start();
  await apply("{ match: a, by: [job] }");
  const changes = ["pod", "node"].map((label) => edit(`{ match: a, by: [${label}] }`));
  const [first, second] = await world.settle(Promise.allSettled(changes));
  assert.equal(first?.status, "fulfilled");
  assert.match(String(second?.status === "rejected" && second.reason), /else has changed "a"/);
});

test("the interval of an aggregation rule decides its cut-over, also for a change that follows", async () => {
  const { world, store, apply } = await start();
  const { cutoverNanos } = (await apply("{ match: a, by: [job], interval: 1h }")).ruleSet;
  assert.equal(cutoverNanos % 3_600_000_000_000n, 0n);
  assert.equal(
    (await apply("{ match: a, by: [job], interval: 1s }")).ruleSet.cutoverNanos,
    cutoverNanos,
  );
  assert.equal(await world.settle(store.longestWindowMillis()), 3_600_000);
});

test("a change that waits for an earlier one still takes effect at the start of its own window", async () => {
  const { world, apply } = await start();
  await apply("{ match: a, by: [job], interval: 30s }");
  const nowMillis = world.connect().runtime.clock.wallMillis();
  await world.scheduler.advanceAndDrain(121_000 - (nowMillis % 60_000));
  const secondOf = async (rules: string) =>
    ((await apply(rules)).ruleSet.cutoverNanos / 1_000_000_000n) % 60n;
  assert.equal(await secondOf(""), 30n);
  assert.equal(await secondOf("{ match: a, by: [job], interval: 20s }"), 40n);
});

test("aggregation rules count towards the size of a change", async () => {
  const { store, apply } = await start();
  const { ruleSet } = await apply(`{ name: ${"a".repeat(8_000)}, match: a, by: [job] }`);
  const small = new RuleStore(store.client, { maxRequestBytes: 10_000 });
  assert.throws(() => small.checkSize(ruleSet), { name: "RulesTooLargeError" });
});

test("aggregation rules stay deleted when M3 deletes their namespace and creates it again", async () => {
  const { world, store, apply, names } = await start();
  const matcher = new Matcher(world.connect());
  await apply("{ match: a, by: [job] }");
  const asM3 = async (isDeletion: boolean) => {
    const [namespaces, { ruleSet, version }] = await world.settle(
      Promise.all([store.namespaces(), store.get("default")]),
    );
    const stored = { ruleSet: decodeRuleSet(encodeRuleSet(ruleSet)), version };
    const stamp = { nowNanos: 0n, cutoverNanos: 0n, author: "m3", newId: () => "" };
    const next = isDeletion
      ? deleteNamespace(namespaces, stored, stamp)
      : createNamespace(namespaces, "default", stored, stamp);
    const writes = [
      op.put(store.keys.namespaces, encodeNamespaces(next.namespaces)),
      op.put(`${store.keys.ruleSetPrefix}default`, encodeRuleSet(next.ruleSet)),
    ];
    await world.settle(
      store.client
        .txn()
        .then(...writes)
        .commit(),
    );
    await world.scheduler.advanceAndDrain(100);
    return [...(await names()), ...namesOf(matcher.rules.get("default")?.ruleSet)];
  };
  assert.deepEqual([await asM3(true), await asM3(false)], [[], []]);
  await world.settle(store.change("default", setRule("cpu"), alice));
  assert.deepEqual(await names(), []);
  await apply("{ match: a, by: [job] }");
  assert.deepEqual(await names(), ["a"]);
});

test("a matcher counts aggregation rules from their cut-over on, those of default for all series", async () => {
  const { world, store, apply } = await start();
  await world.settle(store.createNamespace("shop", alice));
  const matcher = new Matcher(world.connect());
  await world.settle(matcher.ready);
  const series = 'a{namespace="shop"}';
  matcher.match(series);
  const { ruleSet } = await apply("{ match: a, by: [job] }, { match: b, by: [job] }");
  await world.scheduler.advanceAndDrain(50);
  const cutoverMillis = Number(ruleSet.cutoverNanos / 1_000_000n);
  for (const offset of [-1, 0, 1]) matcher.match(series, cutoverMillis + offset);
  const counts = matcher
    .ruleCounts("default")
    .map(({ kind, name, matched }) => [kind, name, matched]);
  assert.deepEqual(counts, [
    ["aggregation", "a", 2],
    ["aggregation", "b", 0],
  ]);
});

test("a matcher names the aggregation rules of a series, and predicts their results", async () => {
  const { world, apply } = await start();
  const matcher = new Matcher(world.connect());
  const { ruleSet } = await apply(
    "{ match: a, by: [job], interval: 20s, type: gauge, name: jobs }",
  );
  await world.scheduler.advanceAndDrain(50);
  const series = 'a{job="j",pod="p"}';
  const atMillis = Number(ruleSet.cutoverNanos / 1_000_000n);
  const named = [atMillis - 1, atMillis].map((at) => matcher.match(series, at).aggregationRules);
  assert.deepEqual(named, [undefined, ["jobs"]]);
  assert.deepEqual(matcher.predict(series).results, []);
  const { isPassedOn, results } = matcher.predict(series, { atMillis });
  const made = results.map(({ metric, plans }) => [metric.id, plans[0].windowMillis]);
  assert.deepEqual([isPassedOn, made], [false, [['a{job="j"}', 20_000]]]);
});

test("a wiped store ends no aggregation rule until stored rules take effect again", async () => {
  const { world, store, apply } = await start();
  const matcher = new Matcher(world.connect());
  await apply("{ match: a, by: [job], name: old }");
  await world.scheduler.advanceAndDrain(70_000);
  world.store.restart();
  await world.scheduler.advanceAndDrain(10_000);
  assert.deepEqual(matcher.status.lost?.namespaces, ["default"]);
  await world.settle(store.createNamespace("default", alice));
  const { ruleSet } = await apply("{ match: a, by: [job], name: new }");
  await world.scheduler.advanceAndDrain(50);
  const cutoverMillis = Number(ruleSet.cutoverNanos / 1_000_000n);
  const inForce = [cutoverMillis - 1, cutoverMillis].map((millis) =>
    matcher.rules
      .get("default")
      ?.aggregations.match({ name: "a", labels: [] }, millis)
      .map(({ snapshot }) => snapshot.name),
  );
  assert.deepEqual(inForce, [["old"], ["new"]]);
});
