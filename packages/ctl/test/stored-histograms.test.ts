/** `dry-run` and the names under which a store keeps a native histogram. */
import assert from "node:assert/strict";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { atStore } from "./at-store.ts";

test("dry-run judges a reader of x_bucket, x_count or x_sum as one of the native histogram x", async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), "quoratectl-"));
  await using store = await startMemberInProcess();
  const { run } = atStore(() => store.endpoints.join());
  const [series, dashboard] = [join(folder.path, "series.txt"), join(folder.path, "shop.json")];
  const native = '# STATED wait counter-histogram\nwait{job="a",pod="1"}\nwait{job="a",pod="2"}\n';
  const breaks = async (rule: string, expr: string, others = ""): Promise<boolean> => {
    await writeFile(series, native + others);
    await writeFile(dashboard, JSON.stringify({ panels: [{ targets: [{ expr }] }] }));
    const { code, stdout, stderr } = await run(
      `rules dry-run -f - --series ${series} --expressions ${dashboard} --exit-code`,
      { input: `rules: [{ match: wait, ${rule} }]` },
    );
    assert.equal(code, Number(/shop\.json:1: .*may keep/.test(stdout)), stdout + stderr);
    return code === 1;
  };
  const [drop, sum] = ["outputs: []", "without: [pod], interval: 15s"];
  const quantile = "histogram_quantile(0.9, sum by (vmrange) (rate(wait_bucket[5m])))";
  assert.equal(await breaks(drop, quantile), true);
  assert.equal(await breaks(sum, quantile), false);
  assert.equal(await breaks(sum, "sum by (pod) (rate(wait_count[5m]))"), true);
  assert.equal(await breaks(sum, "sum(rate(wait_sum[5m])) / sum(rate(wait_count[5m]))"), false);
  assert.equal(await breaks(drop, "sum(wait_count)", 'wait_count{job="a"}\n'), false, "classic");
});
