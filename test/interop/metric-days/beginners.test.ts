import assert from "node:assert/strict";
import { test } from "node:test";
import { Prometheus } from "../../support/prometheus.ts";
import { drawCase } from "../../scenarios/metric-days/beginners/draw.ts";
import { metrics } from "../../scenarios/metric-days/beginners/fleet.ts";
import { Judge } from "../../scenarios/metric-days/beginners/judge.ts";
import { play } from "../../scenarios/metric-days/beginners/play.ts";

const firstSeed = Number(process.env["BEGINNERS_SEED"] ?? 1);
const files = Number(process.env["BEGINNERS_FILES"] ?? 32);

test("a rule file without options is refused, or keeps sums, rates and quantiles", async () => {
  await using prometheus = await Prometheus.start();
  const judge = await Judge.start(prometheus.url);
  const faults: string[] = [];
  const summed = new Set<string | undefined>();
  for (let seed = firstSeed; seed < firstSeed + files; seed++) {
    const drawn = drawCase(seed);
    const samples = await play(drawn);
    if (samples === undefined) continue;
    const found = await judge.faultsOf(drawn, samples);
    if (found.length > 0) faults.push([JSON.stringify(drawn), ...found].join("\n  "));
    for (const { labels } of samples)
      if (labels["instance"] === undefined) summed.add(labels["__name__"]);
  }
  assert.ok(faults.length === 0, `${faults.length} of ${files} files:\n${faults.join("\n")}`);

  // An aggregator that refuses every file, or passes every series through, must not pass.
  const summable = metrics.filter(
    ({ name, reading }) => reading !== "quantile" && !name.startsWith("old_"),
  );
  assert.deepEqual(summed, new Set(summable.map(({ name }) => name)));
});
