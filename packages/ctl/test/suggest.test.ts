/** `quoratectl rules top` and `rules suggest`; rule-tools has the tests of what they compute. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { quoratectl } from "./host.ts";

const folder = mkdtempSync(join(tmpdir(), "quoratectl-"));
after(() => rmSync(folder, { recursive: true }));

function file(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const lines = Array.from(
  { length: 20 },
  (_, pod) => `open{job="a",instance="i${pod}",pod="p${pod}"}`,
);
// As with remote write, the type comes last.
const series = `--series=${file("series.txt", [...lines, "# TYPE open gauge"].join("\n"))}`;
const expressionsOf = (name: string, text: string): string =>
  `--expressions=${file(name, `groups: [{ name: g, rules: [{ alert: A, expr: "${text}" }] }]`)}`;
const alerts = expressionsOf("alerts.yaml", "sum(open) > 9");

test("rules top shows what labels cost", async () => {
  assert.equal(
    (await quoratectl(["rules", "top", series])).stdout,
    `20 series of 1 metric.

METRIC  SERIES  SHARE    WITHOUT        SAVES
open    20      100.0 %  instance, pod  19
`,
  );
});

test("rules suggest prints a file that applies, and then leaves the metric alone", async () => {
  await using store = await startMemberInProcess();
  const flags = [`--endpoints=${store.endpoints.join()}`, "--command-timeout=10m"];
  const { stdout: input } = await quoratectl(["rules", "suggest", series, alerts, ...flags]);
  assert.match(
    input,
    /^# 1 rule would save 19 of 20 series .*without: \[instance, pod\].*type: gauge/s,
  );
  const applied = await quoratectl(["rules", "apply", "-f", "-", ...flags], { input });
  assert.equal(applied.code, 0, applied.stderr);
  const { stdout } = await quoratectl(["rules", "suggest", series, alerts, ...flags]);
  assert.match(stdout, /rules: \[\].*open, 20 series: the stored rule "open" covers it/s);

  const labelled = lines.map((line, pod) => line.replace("}", `,pod_ip="${pod}"}`));
  const later = `--series=${file("later.txt", labelled.join("\n"))}`;
  const stale = await quoratectl(["rules", "suggest", later, alerts, ...flags]);
  assert.match(stale.stdout, /"open" no longer saves any of them; without pod_ip it would save 19/);
  assert.match(stale.stderr, /would save 19 more series without pod_ip: see suggest -f/);
});

test("rules suggest says if aggregating saves little, and what drops would add", async () => {
  const unread = lines.map((line) => line.replace("open", "closed"));
  const both = file("both.txt", ["# TYPE open gauge", ...lines, ...unread].join("\n"));
  const flags = [`--series=${both}`, expressionsOf("each.yaml", "open > 9"), "--ignore-stored"];
  const { stderr } = await quoratectl(["rules", "suggest", ...flags]);
  assert.match(
    stderr,
    /Little is to be had .* need 50\.0 % .*would save 20 further series, 50\.0 % in all/s,
  );
});

test("rules suggest fails without expressions, and names those that it cannot read", async () => {
  const broken = expressionsOf("broken.yaml", "sum(");
  const cases = [
    [[], 128, /--expressions is missing/],
    [["--unread=aggregate"], 0, /Warning: No dashboards were given/],
    [[`--expressions=${file("empty.yaml", "a: b")}`], 3, /PromQL/],
    [[broken], 3, /broken\.yaml:1.*no valid PromQL/s],
    [[alerts, broken], 0, /Warning: Not checked: .*broken\.yaml:1/],
    [[alerts, broken, "--ignore-unreadable"], 0, /Warning: Not checked: .*broken\.yaml:1/],
    [[alerts, "--interval=5s"], 128, /no shorter than/],
  ] as const;
  for (const [flags, expected, message] of cases) {
    const { code, stderr } = await quoratectl([
      "rules",
      "suggest",
      series,
      "--ignore-stored",
      ...flags,
    ]);
    assert.match(stderr, message);
    assert.equal(code, expected, stderr);
  }
});
