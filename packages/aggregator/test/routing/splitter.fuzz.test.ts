import assert from "node:assert/strict";
import { addInstances, createPlacement } from "@quorate/placement";
import { prometheusMetric } from "@quorate/rules";
import { rereadBatch } from "@quorate/samples";
import * as fc from "fast-check";
import { fuzz } from "../../../../test/support/fuzz.ts";
import { Ownership } from "../../src/model/ownership.ts";
import { Splitter } from "../../src/routing/splitter.ts";
import { uncompress } from "../../src/storage/state-format.ts";
import { batchOf, gaugesIn, type Given, type Harness } from "../aggregate/harness.ts";
import { harnessOf } from "../aggregate/passing-harness.ts";
import { names, ruleFile, values } from "../aggregate/random-rules.ts";
import { rulesOf } from "../aggregate/rules-of.ts";

const instanceOf = (id: string) => ({ id, url: `http://${id}`, isolationGroup: id });
const first = createPlacement(["a", "b"].map(instanceOf), { replicas: 1, shards: 12 });

/** Random rules may write one series twice, which the harness reports by an error. */
function resultsOf(harness: Harness, seconds: number): unknown {
  try {
    return harness.close(seconds);
  } catch (error) {
    fc.pre(!String(error).endsWith("has two values"));
    throw error;
  }
}

fuzz(
  "shard sets that get only their parts send what they would with all samples, while rules change and shards move",
  {
    inputs: fc.tuple(
      fc.tuple(ruleFile, ruleFile, fc.constantFrom(120, 180, 240)),
      fc.subarray(names),
      fc.array(values, { minLength: 12, maxLength: 12 }),
      // When the sender's metadata arrives: with its first samples, or never.
      fc.constantFrom(20, 20, Infinity),
    ),
    runs: 10,
  },
  ([[before, after, seconds], present, all, typedAt]) => {
    const rules = rulesOf(after, rulesOf(before), seconds);
    const placement = addInstances(first, [instanceOf("c")], { nowMillis: 125_000 });
    const splitter = new Splitter(new Map([["default", rules]]), placement);
    const [routed = [], direct = []] = [0, 1].map(() =>
      placement.instances.map(({ shardSet }) => {
        const ownership = new Ownership();
        ownership.update(placement, shardSet);
        return harnessOf(rules, { ownership });
      }),
    );
    const alone = harnessOf(rules);
    const series = all.map(([name, ...chosen], pod) => {
      const labels = names.map((each, place) => ({ name: each, value: chosen[place] ?? "" }));
      return prometheusMetric([
        { name: "__name__", value: name },
        { name: "instance", value: String(pod) },
        ...labels.filter((label) => present.includes(label.name)),
      ]).id;
    });
    // Each request has two scrapes, so that some span a cut-over.
    for (let at = 20; at < 330; at += 30) {
      const samples = series.flatMap((id, pod) =>
        [at, at + 15].map((time): Given => [id, time, 1_000 + time * pod]),
      );
      const arrival = { tenant: "", receivedMillis: 1_000 * (at + 16), canRepeat: true };
      if (at === typedAt) {
        const metadata = batchOf([], ...gaugesIn(samples));
        for (const each of [...direct, alone]) each.ingest(metadata, arrival);
        for (const part of splitter.split(metadata, true, arrival.receivedMillis))
          routed[part.shardSet - 1]?.ingest(metadata, arrival, part);
      }
      for (const each of [...direct, alone]) each.ingest(batchOf(samples), arrival);
      const parts = splitter.split(batchOf(samples), true, arrival.receivedMillis);
      const sets = parts.filter(({ use }) => use === "results").map(({ shardSet }) => shardSet);
      assert.deepEqual(sets, [...new Set(sets)], "two parts could overtake each other");
      for (const part of parts)
        routed[part.shardSet - 1]?.ingest(rereadBatch(uncompress(part.compressed)), arrival, part);
      assert.deepEqual(
        routed.map((each) => resultsOf(each, at)),
        direct.map((each) => resultsOf(each, at)),
      );
    }
    // A series that a rule has dropped gets another staleness marker when its shard moves.
    const passedBy = (sets: readonly Harness[]) => {
      const all = sets.flatMap(({ passed }) => Object.entries(passed));
      const stale = all.filter(([, value]) => value === "stale").map(([id]) => id.split(" @")[0]);
      return [all.filter(([, value]) => value !== "stale").sort(), new Set(stale)];
    };
    assert.deepEqual(passedBy(routed), passedBy([alone]));
  },
);
