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
 */
import { placementProblems } from "./check-placement.ts";
import { groupShards } from "./group-shards.ts";
import { parseRanges } from "./id-ranges.ts";
import { JsonFields } from "./json-fields.ts";
import type { Instance, Placement, Shard } from "./placement.ts";

/** Writes a placement as text. */
export function encodePlacement(placement: Placement): string {
  const instances = placement.instances.map((instance) => {
    const shards = groupShards(instance.shards).map(
      ({ ids, cutoverMillis, cutoffMillis, source }) => {
        return { ids, cutoverMillis: cutoverMillis || undefined, cutoffMillis, source };
      },
    );
    return { ...instance, shards };
  });
  return JSON.stringify({ ...placement, instances });
}

/** Reads what {@link encodePlacement} wrote. @throws `SyntaxError` with all that is wrong. */
export function decodePlacement(text: string): Placement {
  const fields = new JsonFields(JSON.parse(text));
  const shardCount = fields.number("shardCount");
  const placement = {
    shardCount,
    replicas: fields.number("replicas"),
    windowMillis: fields.number("windowMillis"),
    lastShardSet: fields.number("lastShardSet"),
    instances: fields.objects("instances").map((instance) => toInstance(instance, shardCount)),
  };
  const problems = placementProblems(placement);
  if (problems.length > 0) throw new SyntaxError(problems.join("; "));
  return placement;
}

function toInstance(fields: JsonFields, shardCount: number): Instance {
  const shards = fields.objects("shards").flatMap((group) => {
    const ids = parseRanges(group.text("ids"), shardCount) ?? [Number.NaN];
    const cutoff = group.get("cutoffMillis");
    const source = group.text("source");
    const times = {
      cutoverMillis: group.number("cutoverMillis", 0),
      ...(cutoff !== undefined && { cutoffMillis: group.number("cutoffMillis") }),
      ...(source !== "" && { source }),
    };
    return ids.map((id): Shard => ({ id, state: "available", ...times }));
  });
  shards.sort((one, other) => one.id - other.id || one.cutoverMillis - other.cutoverMillis);
  return {
    id: fields.text("id"),
    url: fields.text("url"),
    isolationGroup: fields.text("isolationGroup"),
    weight: fields.number("weight"),
    shardSet: fields.number("shardSet"),
    shards,
  };
}
