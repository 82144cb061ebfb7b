import assert from "node:assert/strict";
import { test } from "node:test";
import { SimFileSystem } from "@quorate/platform/sim";
import { RecordingLogger } from "@quorate/platform/testing";
import { Matcher } from "@quorate/rule-store";
import { SimulatedStore } from "../../rule-store/test/simulated-store.ts";
import { commandLine } from "../src/options.ts";
import type { LayoutWatch } from "../src/remote-write/layout-watch.ts";
import { Replica } from "../src/replica/replica.ts";
import { Status } from "../src/status.ts";

test("an instance that goes on with old rules says so, and its status does not wait for the store", async (t) => {
  const world = new SimulatedStore();
  const client = world.connect();
  const logger = new RecordingLogger();
  const matcher = new Matcher(client);
  const parsed = commandLine.parse(["--id=a1", "--remote-write-url=none"], {});
  assert.ok(parsed.kind === "run");
  const alone = () => assert.fail("There is no other replica");
  const replica = new Replica(parsed.options, {
    ...{ client, logger, matcher, files: new SimFileSystem() },
    ...{ fetchState: alone, fetchTotals: alone, askToResign: alone },
    receivers: [{ name: "r", send: () => Promise.resolve() }],
  });
  await world.settle(replica.start("http://a1"));
  const { clock } = client.runtime;
  const layout = {} as LayoutWatch;
  const status = new Status(parsed.options, { clock, replica, matcher, layout, writers: [] });
  const leader = t.mock.method(replica, "leader");
  let silentMillis = 0;
  t.mock.getter(matcher, "silentMillis", () => silentMillis);
  const after = async (millis: number) => {
    silentMillis = millis;
    const { storeProblem, oldRulesSeconds } = await world.settle(status.report([]));
    return [replica.isReady, storeProblem, oldRulesSeconds];
  };
  const logged = (pattern: RegExp) => logger.records.filter(({ message }) => pattern.test(message));

  assert.deepEqual(await after(599_000), [false, "the store does not respond", undefined]);
  assert.deepEqual(await after(601_000), [true, undefined, 601]);
  assert.deepEqual(await after(700_000), [true, undefined, 700]);
  assert.equal(leader.mock.callCount(), 0);
  assert.deepEqual(await after(0), [true, undefined, undefined]);
  assert.deepEqual([logged(/old rules/).length, logged(/rules again/).length], [1, 1]);
  await world.settle(replica.close());
  matcher.close();
});
