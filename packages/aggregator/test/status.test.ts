import assert from "node:assert/strict";
import { test } from "node:test";
import { redactStatus } from "@quorate/placement";
import type { LayoutWatch } from "../src/remote-write/layout-watch.ts";
import { Status } from "../src/status.ts";
import { type Instance, Replicas } from "./replicas.ts";

function reportOf({ options, clock, replica, matcher }: Instance) {
  const layout = {} as LayoutWatch;
  return new Status(options, { clock, replica, matcher, layout, writers: [] }).report([]);
}

test("the status says who is in sync, and why a replica is not", async () => {
  const world = new Replicas();
  const a = await world.start("a");
  const b = await world.start("b");
  const shown = (instance: Instance) => {
    const { state, inSync, leader, startProblem } = reportOf(instance);
    return [state, inSync?.join(), leader?.id, startProblem];
  };
  assert.deepEqual(shown(b), ["follower", "a,b", "a", undefined]);
  await world.wait(1);
  world.store.stop();
  const again = await world.start("b", { files: b.kill() });
  await world.wait(8);
  assert.deepEqual(shown(again), ["follower", "a,b", "a", undefined]);
  world.store.start();
  await world.wait(15);
  const files = again.kill();
  await world.wait(15);
  assert.deepEqual(shown(a), ["leader", "a", "a", undefined]);
  a.kill();
  const problem = "this replica is out of sync, and waits for a";
  const stranded = await world.start("b", { files });
  assert.deepEqual(shown(stranded), ["waiting for the leader", "a", undefined, problem]);
});

test("the status says why windows wait, and only users see the sender's address in that", async () => {
  const world = new Replicas();
  const instance = await world.start("a");
  await world.wait(5);
  const watermark = { entrance: "the router at 10.0.0.7/1", sentMillis: 0, heldMillis: 5_000 };
  instance.replica.senders.watermarks.hear(watermark);
  await world.wait(1);
  const status = reportOf(instance);
  assert.equal(status.windowsWaitFor, "the router at 10.0.0.7 has not passed samples on");
  const freshness = [{ kind: "results", overdueSeconds: 1, cause: status.windowsWaitFor }] as const;
  const receivers = [{ url: "r", isFailing: false, freshness }];
  const all = { ...status, receivers, lateSenders: [{ sender: "10.0.0.7", behindSeconds: 1 }] };
  assert.doesNotMatch(JSON.stringify(redactStatus(all, "hidden")), /10\.0\.0\.7/);
});

test("an instance that goes on with old rules says so, and stops if a peer knows newer ones", async () => {
  const world = new Replicas();
  const instance = await world.start("a1");
  const { replica, logger } = instance;
  const after = async (seconds: number) => {
    await world.wait(seconds);
    const { storeProblem, oldRulesSeconds } = reportOf(instance);
    return [replica.isReady, storeProblem, oldRulesSeconds];
  };
  const logged = (pattern: RegExp) => logger.records.filter(({ message }) => pattern.test(message));

  world.store.stop();
  assert.deepEqual(await after(8), [true, undefined, 8]);
  replica.watch.hear([1_000, 0]);
  assert.deepEqual(await after(591), [false, "the store does not respond", undefined]);
  assert.deepEqual(await after(2), [true, undefined, 601]);
  world.store.start();
  assert.deepEqual(await after(10), [true, undefined, undefined]);
  assert.deepEqual([logged(/old rules/).length, logged(/rules again/).length], [1, 1]);
});

test("an instance stays ready while a store that is back has confirmed only the rules", async (t) => {
  const world = new Replicas();
  const { replica, matcher, clock } = await world.start("a1");
  await world.wait(10);
  // The rules and the placement are confirmed in turn. Here the rules were last confirmed earlier.
  let confirmedMillis = clock.monotonicMillis() - 3_000;
  t.mock.getter(matcher, "silentMillis", () => clock.monotonicMillis() - confirmedMillis);
  world.store.stop();
  await world.wait(60);
  confirmedMillis = clock.monotonicMillis();
  await world.wait(1);
  assert.equal(replica.isReady, true);
});

test("the leader's status counts the series that a rule leaves alone, and hides the rule", async () => {
  const world = new Replicas();
  await world.setRules("rules: [{ name: secret, match: open, without: [pod], interval: 1m }]");
  const a = await world.start("a");
  const b = await world.start("b");
  const now = a.clock.wallMillis() / 1_000;
  await world.settle(b.write([1, 2, 3].map((pod) => [`open{pod="${pod}"}`, now, 1])));
  const passed = [
    { rule: "secret", cause: "unknown_type", series: 3, metrics: ["open"], isMissing: false },
  ];
  assert.deepEqual([reportOf(a).passed, reportOf(b).passed], [passed, undefined]);
  assert.doesNotMatch(JSON.stringify(redactStatus(reportOf(a), "hidden")), /secret|"open"/);
  await world.wait(301);
  assert.deepEqual(reportOf(a).passed, []);
});
