/** Judges shard sets behind routers: a replica keeps only the input series of results that it has owned (R9). */
import { shardOf } from "@quorate/placement";
import { decodeRuleSet } from "@quorate/rules";
import { encodeLabels } from "@quorate/samples";

import { shardKeyOf } from "../../../packages/aggregator/src/model/ownership.ts";
import { decodePlacement } from "../../../packages/placement/src/stored-form.ts";
import type { Coverage } from "../coverage.ts";
import { seriesOf } from "../history/aggregator-history.ts";
import type { Truth } from "../history/truth.ts";
import { fromLatin1 } from "../workloads/pacing.ts";
import { type AggregatorHistory, rulesOf } from "./aggregator-checker.ts";
import { check } from "./check-failure.ts";

export interface SharesHistory extends AggregatorHistory {
  /** The number of input series that each replica keeps at the end, by its name. */
  readonly kept: ReadonlyMap<string, number>;
}

/** @throws CheckFailure with the promise that is broken. */
export function checkShares(
  { samples, keys, kept }: SharesHistory,
  truth: Truth,
  coverage: Coverage,
): void {
  const valuesOf = (wanted: string): readonly string[] =>
    truth.revisions.flatMap(({ events }) =>
      events.flatMap(({ key, value }) => (key === wanted ? value : [])),
    );
  const placements = valuesOf(keys.placement).map((value) => decodePlacement(value));
  const instances = placements.flatMap((placement) => placement.instances);
  // A version that was replaced before its cut-over has had its samples routed too.
  const versions = valuesOf(keys.rules).flatMap((value) =>
    [...rulesOf(decodeRuleSet(fromLatin1(value))).values()].flat(),
  );
  const inputs = [...new Map(samples.map((sample) => [seriesOf(sample), sample.labels])).values()];
  const shardsOfInputs = inputs.map(({ __name__: metric = "", service = "" }) =>
    versions
      .filter((rule) => rule.metric === metric)
      .map(({ name }) => {
        const labels = [
          { name: "__name__", value: name },
          { name: "service", value: service },
        ];
        return shardOf(shardKeyOf(encodeLabels(labels)), placements[0]?.shardCount ?? 1);
      }),
  );
  for (const [name, count] of kept) {
    // An instance takes its series along into another shard set, where its replicas copy them.
    const [ids, sets] = [new Set([name]), new Set<number>()];
    for (const { id, shardSet } of [...instances, ...instances, ...instances]) {
      if (!ids.has(id) && !sets.has(shardSet)) continue;
      ids.add(id);
      sets.add(shardSet);
    }
    const owned = new Set(
      instances.flatMap(({ shardSet, shards }) =>
        sets.has(shardSet) ? shards.map(({ id }) => id) : [],
      ),
    );
    const share = shardsOfInputs.filter((shards) =>
      shards.some((shard) => owned.has(shard)),
    ).length;
    check(
      count <= share,
      "R9",
      () => `${name} keeps ${count} input series, expected at most ${share}`,
    );
  }
  coverage.checked("R9", kept.size);
}
