import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { RecordingLogger } from "../../../test/support/platform/index.ts";
import { Inheritance, type InheritanceDependencies } from "../src/replication/inheritance.ts";

test("a new owner asks the successor of a former leader that hangs", async () => {
  const scheduler = new SimScheduler();
  const stop = new AbortController();
  const leaders: string[] = ["hangs", "works"];
  const adopted: unknown[] = [];
  const client = {
    runtime: { timers: new SimTimers(scheduler) },
    range: () => {
      const url = leaders.shift() ?? "works";
      return Promise.resolve({ kvs: [{ text: () => JSON.stringify({ url }) }] });
    },
  };
  async function* fetch({ url }: { url: string }, _: unknown, signal: AbortSignal) {
    if (url === "hangs") await once(signal, "abort");
    yield { part: "places", url };
  }
  const ledger = {
    held: { passesDirect: true },
    adopt: (parts: unknown[]) => adopted.push(...parts),
    takeChanges: () => undefined,
  };
  const state = {
    budgets: { begin: () => undefined, ledger, nowMillis: 20_000 },
    ownership: { formerOwners: [{ shardSet: 1, cutoverMillis: 30_000 }] },
  };
  const dependencies = { client, logger: new RecordingLogger(), log: { state }, peers: { fetch } };
  void new Inheritance("a/", dependencies as unknown as InheritanceDependencies).run(stop.signal);
  await scheduler.advanceAndDrain(8_000);
  stop.abort();
  assert.deepEqual(adopted, [{ part: "places", url: "works" }]);
});
