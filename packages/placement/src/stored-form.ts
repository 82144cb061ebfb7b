/**
 * The form in which a placement is stored: JSON that people can read, with ranges of shards.
 *
 * ```json
 * { "shardCount": 8, "replicas": 1, "windowMillis": 60000, "lastShardSet": 2, "instances": [
 *   { "id": "a", "url": "http://a:7206", "isolationGroup": "a", "weight": 1, "shardSet": 1,
 *     "shards": [{ "ids": "0-3" }, { "ids": "4-7", "cutoffMillis": 1769861040000 }] }, … ] }
 * ```
 *
 * States are left out: they follow from the times.
 *
 * A placement that keeps histograms whole has
 * `"sharding": { "shardCount": 8, "wholeHistogramsMillis": 0 }` instead of `shardCount`. Earlier
 * releases would ignore a new field and compute the wrong shards; without `shardCount` they report
 * the placement as unreadable.
 */
import { z } from "zod";
import { placementProblems } from "./check-placement.ts";
import { groupShards } from "./group-shards.ts";
import { parseRanges } from "./id-ranges.ts";
import type { Placement, Shard } from "./placement.ts";

/** Encodes a placement as the JSON that is stored. */
export function encodePlacement(placement: Placement): string {
  const instances = placement.instances.map((instance) => {
    const shards = groupShards(instance.shards).map(
      ({ ids, cutoverMillis, cutoffMillis, source }) => {
        return { ids, cutoverMillis: cutoverMillis || undefined, cutoffMillis, source };
      },
    );
    return { ...instance, shards };
  });
  const { shardCount, wholeHistogramsMillis, ...rest } = { ...placement, instances };
  if (wholeHistogramsMillis === undefined) return JSON.stringify({ shardCount, ...rest });
  return JSON.stringify({ sharding: { shardCount, wholeHistogramsMillis }, ...rest });
}

/**
 * A missing number becomes NaN, for which the placement's validation has a better message than zod.
 */
const number = z.number().default(Number.NaN);
const text = z.string().default("");
const shardGroup = z.object({
  ids: text,
  cutoverMillis: z.number().default(0),
  cutoffMillis: z.number().exactOptional(),
  source: z.string().exactOptional(),
});
const instance = z.object({
  id: text,
  url: text,
  isolationGroup: text,
  weight: number,
  shardSet: number,
  shards: z.array(shardGroup).default([]),
});
const stored = z.object({
  shardCount: number,
  sharding: z
    .strictObject({ shardCount: number, wholeHistogramsMillis: z.int().min(0) })
    .optional(),
  replicas: number,
  windowMillis: number,
  lastShardSet: number,
  instances: z.array(instance).default([]),
});

/** Parses and validates a stored placement. @throws `SyntaxError` that lists all problems. */
export function decodePlacement(json: string): Placement {
  const parsed = stored.safeParse(JSON.parse(json));
  if (parsed.error !== undefined) throw new SyntaxError(z.prettifyError(parsed.error));
  const { sharding, ...fields } = parsed.data;
  const data = { ...fields, ...sharding };
  const instances = data.instances.map((each) => {
    const shards = each.shards.flatMap(({ ids, ...times }) =>
      (parseRanges(ids, data.shardCount) ?? [Number.NaN]).map((id): Shard => ({
        id,
        state: "available",
        ...times,
      })),
    );
    shards.sort((one, other) => one.id - other.id || one.cutoverMillis - other.cutoverMillis);
    return { ...each, shards };
  });
  const problems = placementProblems({ ...data, instances });
  if (problems.length > 0) throw new SyntaxError(problems.join("; "));
  return { ...data, instances };
}
