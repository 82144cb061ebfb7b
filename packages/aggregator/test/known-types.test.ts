import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom, SimFileSystem } from "../../../test/support/sim/index.ts";
import type { Emit } from "../src/aggregate/aggregation.ts";
import { configOf } from "../src/pipeline/config.ts";
import type { StateMachine } from "../src/pipeline/state-machine.ts";
import { typesCodec } from "../src/storage/entry.ts";
import { batchOf, type Given } from "./aggregate/harness.ts";
import { rulesOf } from "./aggregate/rules-of.ts";
import { createBed } from "./pipeline-bed.ts";

const rules = rulesOf(`rules: [{ match: '{__name__=~"x|h_count"}', by: [], interval: 10s }]`);
const scrape = (seconds: number, value: number): Given[] =>
  ["x", "h_count"].map((name) => [`${name}{pod="a"}`, seconds, value]);
const typesOf = ({ aggregation }: StateMachine) =>
  ["x", "h_count"].map((name) => aggregation.binder.types.typeOf("", name));

test("the log has the types from a series that no follower sees, and from metadata", async () => {
  const bed = createBed({ rules, wallMillis: 1_000_000, passesOriginals: true });
  const files = new SimFileSystem();
  const log = await bed.open(files);
  const { write } = await bed.lead(log);
  await bed.settle(write(batchOf([['h_bucket{le="1"}', 1_000, 1]])));
  await bed.settle(write(batchOf([], Uint8Array.of(0x08, 2, 0x12, 1, 0x78))));
  await bed.settle(write(batchOf(scrape(1_000, 1))));
  const { state } = await bed.open(files.clone(new SeededRandom(1n)));
  assert.deepEqual(typesOf(state), ["gauge", "counter"]);
  assert.equal(state.aggregation.seriesCount, 2);
});

test("what 0.6.0 has summed goes on, until metadata calls it untyped", async () => {
  const { state } = await createBed({ rules, wallMillis: 1_000_000 }).open(new SimFileSystem());
  const rest = { rules: new Map([["default", rules]]), placement: undefined, shardSet: 0 };
  const config = configOf(state.aggregation.options, { ...rest, receivers: [] });
  const ingest = (seconds: number, value: number) =>
    state.ingest(batchOf(scrape(seconds, value)), {
      tenant: "",
      receivedMillis: 1_000 * seconds,
      canRepeat: true,
    });
  state.apply({ kind: "config", config: { ...config, version: 4 } }, false);
  state.aggregation.tracker.beganMillis = 0;
  ingest(1_000, 1);
  assert.equal(state.aggregation.seriesCount, 2);
  state.apply({ kind: "config", config }, false);
  assert.deepEqual(typesOf(state), ["gauge", "counter"]);
  assert.equal(ingest(1_005, 8).passThrough.finish(), undefined);
  const { types } = state.aggregation.binder;
  types.restore(typesCodec.read(typesCodec.write(types.exceptions)));
  assert.deepEqual(typesOf(state), ["gauge", "counter"]);
  types.learn("", { name: "x", type: 0 });
  assert.deepEqual(typesOf(state), [undefined, "counter"]);
  const totals: unknown[] = [];
  const emit: Emit = (key, _, value) => void (key.includes("h_count") && totals.push(value));
  for (let endMillis; (endMillis = state.aggregation.nextEnd(10_000, 1_010_000));)
    Array.from(state.aggregation.close(10_000, endMillis, emit));
  assert.deepEqual(totals, [0, 7]);
});
