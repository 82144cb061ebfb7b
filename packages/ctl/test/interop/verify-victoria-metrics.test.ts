/** `quoratectl rules verify` soon after a saving has begun, at a VictoriaMetrics with its defaults. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { Verification } from "@quorate/operations";
import { startVictoriaMetrics } from "../../../../test/scenarios/metric-days/victoria-metrics.ts";
import { Prometheus, remoteWrite } from "../../../../test/support/prometheus.ts";
import { encodeSamples, type Sample } from "../../../../test/support/traffic/write-request.ts";
import { quoratectl } from "../host.ts";

test("a short range counts the series with a sample a minute, and proves no rule that is not in force", async () => {
  await using raw = await Prometheus.start({});
  await using store = await startVictoriaMetrics([]);
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-verify-"));
  const beginMillis = Date.UTC(2026, 0);
  const samples = { raw: new Array<Sample>(), store: new Array<Sample>() };
  for (let millis = 0; millis <= 600_000; millis += 15_000) {
    const add = (side: "raw" | "store", labels: Sample["labels"], value: number): void =>
      void samples[side].push({ labels, atMillis: beginMillis + millis, value });
    add("raw", { __name__: "up" }, 1);
    for (const pod of ["a", "b"])
      for (const name of ["open", "lost"]) add("raw", { __name__: name, pod }, 1);
    for (const path of ["/a", "/b"]) {
      add("raw", { __name__: "busy", path, pod: "a" }, 1);
      // The store got the inputs before the saving began.
      if (millis < 60_000) add("store", { __name__: "busy", path, pod: "a" }, 1);
    }
    if (millis % 60_000 !== 0) continue;
    add("store", { __name__: "up" }, 1);
    add("store", { __name__: "open" }, 2);
    // The rule in force removes `path` too.
    add("store", { __name__: "busy" }, 2);
  }
  await remoteWrite(raw.url, encodeSamples(samples.raw));
  await remoteWrite(store.url, encodeSamples(samples.store));
  await store.flush();
  const dashboard = join(folder.path, "shop.json");
  const targets = [{ expr: "sum(open)" }];
  writeFileSync(dashboard, JSON.stringify({ title: "shop", panels: [{ targets }] }));
  const rule = { without: ["pod"], interval: "1m", type: "gauge" };

  const { stdout, stderr } = await quoratectl(
    [
      ...["rules", "verify", `--raw=${raw.url}`, `--aggregated=${store.url}`, "--output=json"],
      ...[`--from=${beginMillis + 330_000}`, `--to=${beginMillis + 585_000}`, "--rate=9999"],
      ...[`--expressions=${dashboard}`, "--file=-"],
    ],
    {
      input: JSON.stringify({
        rules: ["open", "lost", "busy"].map((match) => ({ match, ...rule })),
      }),
    },
  );

  assert.notEqual(stdout, "", stderr);
  const { rules, serverDifferences } = JSON.parse(stdout) as Verification;
  assert.deepEqual(
    rules.map(({ name, verdict, before, after }) => [name, verdict, before, after]),
    [
      ["lost", "unproved", 2, 0],
      ["busy", "unproved", 2, 1],
      ["open", "proved", 2, 1],
    ],
  );
  assert.deepEqual(serverDifferences, []);
});
