import assert from "node:assert/strict";
import { test } from "node:test";
import { redactStatus } from "@quorate/placement/internal";
import type { LayoutWatch } from "../src/remote-write/layout-watch.ts";
import { Status } from "../src/status.ts";
import { type Instance, Replicas } from "./replicas.ts";

function reportOf({ options, clock, replica, matcher }: Instance) {
  const layout = {} as LayoutWatch;
  return new Status(options, { clock, replica, matcher, layout, writers: [] }).report([]);
}

test("the status says who is in sync, and why a replica is not", async () => {
  const world = new Replicas();
  const [a, b] = [await world.start("a"), await world.start("b")];
  const shown = (instance: Instance) => {
    const { state, inSync, leader, startProblem } = reportOf(instance);
    return [state, inSync?.join(), leader?.id, startProblem];
  };
  assert.deepEqual(shown(b), ["follower", "a,b", "a", undefined]);
  const files = b.kill();
  await world.wait(5);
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
  const { clock, replica } = instance;
  replica.senders.closingTimes.hold({ source: "10.0.0.7", oldestMillis: clock.wallMillis() });
  await world.wait(1);
  const status = reportOf(instance);
  assert.equal(status.windowsWaitFor, "a router has not confirmed samples of 10.0.0.7");
  assert.doesNotMatch(JSON.stringify(redactStatus(status, "hidden")), /10\.0\.0\.7/);
});

test("an instance that goes on with old rules says so", async (t) => {
  const instance = await new Replicas().start("a1");
  const { replica, matcher, logger } = instance;
  let silentMillis = 0;
  t.mock.getter(matcher, "silentMillis", () => silentMillis);
  const after = (millis: number) => {
    silentMillis = millis;
    const { storeProblem, oldRulesSeconds } = reportOf(instance);
    return [replica.isReady, storeProblem, oldRulesSeconds];
  };
  const logged = (pattern: RegExp) => logger.records.filter(({ message }) => pattern.test(message));

  assert.deepEqual(after(599_000), [false, "the store does not respond", undefined]);
  assert.deepEqual(after(601_000), [true, undefined, 601]);
  assert.deepEqual(after(700_000), [true, undefined, 700]);
  assert.deepEqual(after(0), [true, undefined, undefined]);
  assert.deepEqual([logged(/old rules/).length, logged(/rules again/).length], [1, 1]);
});
