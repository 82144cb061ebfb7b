import assert from "node:assert/strict";
import { after, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { SimFileSystem } from "../../../test/support/sim/index.ts";
import { renderMetrics } from "@quorate/telemetry";
import { createNodeMetrics } from "../src/node/node-metrics.ts";

let nowMillis = 0;
const clock = { monotonicMillis: () => nowMillis, wallMillis: () => nowMillis };
const metrics = createNodeMetrics([], false, clock);
after(() => metrics.close());

async function linesOf(name: string): Promise<readonly string[]> {
  const text = await renderMetrics(metrics.registry, "text-0.0.4");
  return text.split("\n").flatMap((line) => (line.startsWith(name) ? line.slice(name.length) : []));
}

test("recent syncs are those of the last five minutes", async () => {
  metrics.wal.syncSeconds?.observe(0.2);
  nowMillis += 299_000;
  metrics.wal.syncSeconds?.observe(0.1);
  assert.deepEqual(await linesOf("quorate_wal_recent_syncs"), [
    '{speed="normal"} 1',
    '{speed="slow"} 1',
  ]);
  nowMillis += 1_000;
  assert.deepEqual(await linesOf("quorate_wal_recent_syncs"), [
    '{speed="normal"} 1',
    '{speed="slow"} 0',
  ]);
});

test("a mass deletion has 100 keys, or 10 that are a tenth of the store; the last ten are kept", async () => {
  const deletions = [
    [9, 0],
    [10, 91],
    [99, 1e6],
    [10, 90],
    [100, 1e6],
  ] as const;
  for (const [revision, [deletedKeys, keptKeys]] of deletions.entries())
    metrics.massDeletions.add({ revision, deletedKeys, keptKeys });
  assert.deepEqual(await linesOf("quorate_mass_deletion_keys"), [
    '{revision="3"} 10',
    '{revision="4"} 100',
  ]);
  for (let revision = 10; revision < 20; revision++)
    metrics.massDeletions.add({ revision, deletedKeys: 100, keptKeys: 0 });
  for (const name of ["quorate_mass_deletion_keys", "quorate_mass_deletion_timestamp_seconds"])
    assert.match((await linesOf(name)).join(), /^(\{revision="1\d"\} \d+,?){10}$/);
});

test("mass deletions outlast a restart, with their times", async () => {
  const files = new SimFileSystem();
  await metrics.massDeletions.keepIn(files, "/deletions");
  for (const revision of [7, 8])
    metrics.massDeletions.add({ revision, deletedKeys: 100, keptKeys: 0 });
  const before = await linesOf("quorate_mass_deletion");
  await turn();
  nowMillis += 1_000;
  await metrics.massDeletions.keepIn(files, "/deletions");
  assert.deepEqual([before.length, await linesOf("quorate_mass_deletion")], [4, before]);
});
