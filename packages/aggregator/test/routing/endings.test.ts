import assert from "node:assert/strict";
import { test } from "node:test";
import { createPlacement } from "@quorate/placement";
import { rereadBatch } from "@quorate/samples";
import { Ownership } from "../../src/model/ownership.ts";
import { Splitter } from "../../src/routing/splitter.ts";
import { uncompress } from "../../src/storage/state-format.ts";
import { batchOf, type Given, Harness, type Value } from "../aggregate/harness.ts";
import { rulesOf } from "../aggregate/rules-of.ts";

const cutover = 120;
const jobs = ["a", "b", "c", "d", "e", "f"];
const instances = ["a", "b"].map((id) => ({ id, url: `http://${id}`, isolationGroup: id }));
const placement = createPlacement(instances, { replicas: 1, shards: 12 });

/** The results of each shard set from the cut-over on, at which the rule is removed. */
function play(name: string, more: string): readonly Record<string, Value>[] {
  const before = rulesOf(`rules: [{ match: ${name}, by: [job], interval: 20s, ${more} }]`);
  const rules = rulesOf("rules: []", before, cutover);
  const splitter = new Splitter(new Map([["default", rules]]), placement);
  const sets = placement.instances.map(({ shardSet }) => {
    const ownership = new Ownership();
    ownership.update(placement, shardSet);
    const results: Record<string, Value> = {};
    return { harness: new Harness(rules, { ownership, passesOriginals: true }), results };
  });
  for (let at = 5; at < cutover + 60; at += 10) {
    const batch = batchOf(jobs.map((job): Given => [`${name}{job="${job}",pod="1"}`, at, at]));
    const arrival = { tenant: "", receivedMillis: 1_000 * at, canRepeat: true };
    for (const part of splitter.split(batch, true, arrival.receivedMillis)) {
      const routed = rereadBatch(uncompress(part.compressed));
      sets[part.shardSet - 1]?.harness.ingest(routed, arrival, part);
    }
    for (const { harness, results } of sets) {
      const closed = harness.close(at + 5);
      if (at + 5 >= cutover) Object.assign(results, closed);
    }
  }
  return sets.map(({ results }) => results);
}

for (const [name, more, result, last, markerSeconds] of [
  ["g", "type: gauge", "g", 115, 120.001],
  ["x_total", "type: counter", "x_total", 110, 120.001],
  ["g", "type: gauge, record: own", "own", 115, 140],
] as const)
  test(`behind a router, each result of a removed rule with "${more}" gets a marker`, () => {
    const sets = play(name, more);
    for (const results of sets) assert.notDeepEqual(results, {}, "each shard set has results");
    const expected = jobs.flatMap((job) => [
      [`${result}{job=${job}} @${cutover}`, last],
      [`${result}{job=${job}} @${markerSeconds}`, "stale"],
    ]);
    assert.deepEqual(sets.flatMap(Object.entries).sort(), expected.sort());
  });
