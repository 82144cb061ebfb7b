import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedStore } from "../../../rule-store/test/simulated-store.ts";
import { BacklogMerger } from "../../src/replica/backlog-merger.ts";

/** The unit of the times of parts. */
const stepMillis = 15_000;

/** A merger for which routers `a` and `b` have marks. It lists each part by its time, with "!" if overtaken. */
function setUp() {
  const world = new SimulatedStore();
  const { clock, timers } = world.connect().runtime;
  const ingested: string[] = [];
  const replica = { isReady: true };
  const merger = new BacklogMerger({
    clock,
    timers,
    ingest: async ({ routedMillis }, isOvertaken) => {
      if (!replica.isReady) throw new Error("not ready");
      ingested.push(`${(routedMillis ?? 0) / stepMillis}${isOvertaken ? "!" : ""}`);
      return { isLeading: false };
    },
  });
  merger.setMarked(new Set(["a", "b"]));
  const samples = {
    use: "results",
    tenant: "",
    source: "",
    canRepeat: true,
    isPlain: true,
  } as const;
  const part = { shardSet: 1, samples, compressed: new Uint8Array() };
  const add = (router: string, times: readonly number[], isBacklog = true): void => {
    for (const routedMillis of times.map((time) => time * stepMillis))
      merger.add({ ...part, router, routedMillis, isBacklog }).catch(() => undefined);
  };
  const after = async (millis: number): Promise<string> => {
    await world.scheduler.advanceAndDrain(millis);
    return ingested.splice(0).join(" ");
  };
  return { merger, replica, add, after };
}

test("backlogs that arrive one after the other are ingested in the order of their times", async () => {
  const { merger, add, after } = setUp();
  add("a", [1, 3, 5, 7]);
  assert.equal(await after(9_000), "");
  add("b", [2, 4]);
  assert.equal(await after(9_000), "1 2 3 4");
  add("b", [6], false);
  assert.equal(await after(0), "5 6");
  merger.setMarked(new Set(["a"]));
  assert.equal(await after(250), "7");
});

test("a silent router is waited for once, and its backlog is then known to be overtaken", async () => {
  const { add, after } = setUp();
  add("a", [2]);
  assert.equal(await after(10_250), "2");
  add("a", [4]);
  assert.equal(await after(1), "4");
  add("b", [1, 3]);
  assert.equal(await after(1), "1! 3!");
  // The clock of b may be ahead.
  add("b", [4.5, 5]);
  assert.equal(await after(10_250), "4.5! 5");
});

test("a router without a backlog does not wait for others", async () => {
  const { add, after } = setUp();
  add("c", [9], false);
  assert.equal(await after(1), "9");
});

test("parts that the replica could not accept are waited for again", async () => {
  const { replica, add, after } = setUp();
  replica.isReady = false;
  add("a", [1, 3]);
  add("b", [2, 3]);
  await after(1_000);
  replica.isReady = true;
  add("a", [1, 3]);
  await after(1_000);
  add("b", [2, 3]);
  assert.equal(await after(1), "1 2 3 3!");
});
