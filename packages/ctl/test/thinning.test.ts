/** What `dry-run`, `apply` and `explain` say of a thinning rule. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect } from "@quorate/client";
import { saveReaders } from "@quorate/operations";
import { parseRules } from "@quorate/rules";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { atStore } from "./at-store.ts";

const folder = mkdtempSync(join(tmpdir(), "quoratectl-"));
const store = await startMemberInProcess();
const client = connect({ endpoints: store.endpoints });
const { run, ok } = atStore(() => store.endpoints.join());
after(async () => {
  client.close();
  await store[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

const surviving = ["rate(long_total[3m])", "gauge", "max_over_time(gauge[5m])", "absent(gauge)"];
const frail = [
  "rate(short_total[2m])",
  "rate(short_total[$__rate_interval])",
  "count_over_time(counted[1h])",
  "max_over_time(stepped[5m:15s])",
  'rate(missing_total{job=~"a|b"}[1m])',
];
const expressions = [...surviving, ...frail].map((text, line) => {
  return { file: `${line}.json`, line, place: text, text };
});
const source = { kind: "files", name: "all", readMillis: 1, problems: [] } as const;
await saveReaders(client, { ...source, expressions });
const series = join(folder, "series.txt");
writeFileSync(series, "long_total 1\nshort_total 1\ngauge 1\ncounted 1\nstepped 1\n");

const needed = ["short_total", "counted", "stepped", "missing_total"];
const fileOf = (except: readonly string[]) => ({
  input: JSON.stringify({ thinning: [{ interval: "1m", except }] }),
});
const namedIn = (output: string): readonly string[] =>
  [...surviving, ...frail].filter((text) => output.includes(`: ${text}: `));

test("dry-run counts the thinned series, and names the readers that need an exception", async () => {
  const command = `rules dry-run -f - --series ${series} --exit-code`;
  const { code, stdout } = await run(command, fileOf([]));
  assert.deepEqual([code, namedIn(stdout)], [1, frail]);
  assert.match(stdout, /has a range of 120s, but needs 180s once it is thinned/);
  assert.match(await ok(command, fileOf(needed)), /would thin out 2 of them/);
});

test("apply refuses to thin out what a stored reader needs, and explain names the rule", async () => {
  const refusal = async (except: readonly string[]) =>
    (await run("rules apply -f -", fileOf(except))).stderr;
  assert.match(await refusal([]), /would break 5 stored readers/);
  const some = needed.with(-1, 'missing_total{job="a"}');
  assert.match(await refusal(some), /would break 1 stored reader:\n.*missing_total/);
  await ok("rules apply -f -", fileOf(needed));
  assert.match(await refusal(needed.slice(1)), /would break 2 stored readers/);

  const explain = (id: string) => ok(`rules explain ${id} --at 2100-01-01T00:00:00Z`);
  assert.match(await explain("gauge"), /thinned to a sample every 1m\n.*matches +thinning rule/);
  assert.match(await explain("counted"), /passed on\n.*almost .* the exception counted/);
});

test("deleting a rule names the readers of the series that are thinned out from then on", async () => {
  const rules = [{ name: "own", match: "short_total", interval: "15s" }];
  const input = JSON.stringify({ rules, thinning: [{ interval: "1m", except: needed.slice(1) }] });
  await ok("rules apply -f -", { input });
  const { stderr } = await run("rules delete default own");
  assert.match(stderr, /short_total has a range of 120s, but needs 180s/);
});

test("refresh and the doctor name a reader that comes after the thinning rule", async () => {
  await ok("rules apply -f - --prune", {
    input: JSON.stringify({ rules: [], thinning: [{ interval: "1m", except: needed }] }),
  });
  const path = join(folder, "late.json");
  const reports = async (expr: string): Promise<readonly string[]> => {
    writeFileSync(path, JSON.stringify({ panels: [{ title: "Late", targets: [{ expr }] }] }));
    return [await ok(`rules readers refresh --expressions ${path}`), (await run("doctor")).stdout];
  };
  for (const text of await reports("rate(late_total[2m])"))
    assert.match(text, /the thinning rule takes away.*Late.*late_total has a range of 120s/s);
  for (const text of await reports("rate(late_total[5m])"))
    assert.doesNotMatch(text, /late_total|takes away/);
});

test("rules mend gives a reader its samples, and keeps the other exceptions", async () => {
  const text = 'rate(later_total{job="a"}[2m])';
  const late = [{ file: "later.json", line: 1, place: "Later", text }];
  await saveReaders(client, { ...source, name: "later", expressions: late });
  assert.match((await run("doctor")).stdout, /later_total.*\$ quoratectl rules mend default/s);
  await ok("rules mend default");
  const [{ thinningRules = [] } = {}] = parseRules(await ok("rules get default"));
  assert.deepEqual(thinningRules[0]?.thinning.except, [...needed, 'later_total{job="a"}']);
  assert.match((await run("rules mend default")).stderr, /Nothing to mend/);
});
