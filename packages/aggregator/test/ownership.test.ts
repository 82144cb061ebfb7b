import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createPlacement,
  type Placement,
  settle,
  shardOf,
  splitHistogramsWarning,
  upgradePlacement,
} from "@quorate/placement";
import { parseMetric } from "@quorate/rules";
import { encodeLabels } from "@quorate/samples";
import { decodePlacement, encodePlacement } from "../../placement/src/stored-form.ts";
import { Ownership } from "../src/model/ownership.ts";

const ids = ["a", "b", "c"];
const created = createPlacement(
  ids.map((id) => ({ id, url: `http://${id}:7206`, isolationGroup: id })),
  { replicas: 1 },
);
const { wholeHistogramsMillis: _, ...earlier } = created;

/** Sixty histograms, each with the keys of its series. */
const histograms = ["", ":sum", "_by_job"].flatMap((ending) =>
  Array.from({ length: 20 }, (_each, job) =>
    [
      ["_bucket", ',le="1"'],
      ["_bucket", ',le="+Inf"'],
      ["_bucket", ',vmrange="0...1"'],
      ["", ',quantile="0.9"'],
      ["_sum", ""],
      ["_count", ""],
    ].map(([part, label]) =>
      encodeLabels(parseMetric(`latency${part}${ending}{job="${job}"${label}}`).labels),
    ),
  ),
);

function ownershipOf(id: string, placement: Placement): Ownership {
  const ownership = new Ownership();
  const shardSet = placement.instances.find((each) => each.id === id)?.shardSet;
  ownership.update(decodePlacement(encodePlacement(placement)), shardSet);
  return ownership;
}

/** The instances that aggregate and send each series of each histogram. */
function ownersAt(placement: Placement, startMillis: number): string[][] {
  const all = ids.map((id) => ({ id, ownership: ownershipOf(id, placement) }));
  const ownersOf = (key: string) =>
    all.filter(({ ownership }) => ownership.has(key) && ownership.owns(key, startMillis));
  return histograms.map((keys) =>
    keys.map((key) =>
      ownersOf(key)
        .map(({ id }) => id)
        .join(),
    ),
  );
}

test("a new placement gives each histogram to one shard set", () => {
  const owners = ownersAt(created, 0).map((each) => [...new Set(each)].join());
  assert.deepEqual([...new Set(owners)].sort(), ids);
});

test("a placement of an earlier release keeps its shards until its upgrade takes effect", () => {
  const bySeries = histograms.map((keys) =>
    keys.map(
      (key) =>
        earlier.instances.find(({ shards }) => shards.some(({ id }) => id === shardOf(key, 1024)))
          ?.id,
    ),
  );
  const upgraded = upgradePlacement(earlier, { nowMillis: 60_000 });
  assert.deepEqual(ownersAt(earlier, 120_000), bySeries);
  assert.deepEqual(ownersAt(upgraded, 60_000), bySeries);
  assert.deepEqual(ownersAt(upgraded, 120_000), ownersAt(created, 0));
  assert.deepEqual(
    ownershipOf("a", upgraded).formerOwners,
    [2, 3].map((shardSet) => ({ shardSet, cutoverMillis: 120_000 })),
  );
  assert.deepEqual(upgradePlacement(upgraded, { nowMillis: 300_000 }), upgraded);
  assert.deepEqual(settle(upgraded, 3_600_000), created);
  assert.match(splitHistogramsWarning(earlier) ?? "", /placement upgrade/);
  assert.equal(splitHistogramsWarning(upgraded), undefined);
});

test("only a placement that is sharded by series has the field that earlier releases require", () => {
  const isReadable = (placement: Placement) =>
    Object.hasOwn(JSON.parse(encodePlacement(placement)) as object, "shardCount");
  assert.deepEqual([earlier, created].map(isReadable), [true, false]);
});
