/** The thinning rule of `quoratectl rules suggest`, and its samples a minute. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { parseRules } from "@quorate/rules";
import { type Outcome, quoratectl } from "./host.ts";

const folder = mkdtempSync(join(tmpdir(), "quoratectl-"));
after(() => rmSync(folder, { recursive: true }));

function file(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const series = ["fast_total", "slow_total", "open_carts"]
  .flatMap((name) => Array.from({ length: 20 }, (_, pod) => `${name}{job="a",pod="${pod}"} 1`))
  .join("\n");
const patient = ["rate(slow_total[5m])", "open_carts"];
const hasty = [...patient, "rate(fast_total[1m])"];

async function suggest(queries: readonly string[], ...flags: readonly string[]): Promise<Outcome> {
  const panels = queries.map((expr) => ({ title: "Shop", targets: [{ expr }] }));
  const outcome = await quoratectl([
    ...["rules", "suggest", "--ignore-stored", "--scrape-interval=15s"].filter(
      (word) => !flags.some((flag) => flag.split("=")[0] === word.split("=")[0]),
    ),
    `--series=${file("series.txt", `# TYPE open_carts gauge\n${series}`)}`,
    `--expressions=${file("shop.json", JSON.stringify({ panels }))}`,
    ...flags,
  ]);
  assert.equal(outcome.code, 0, outcome.stderr);
  return outcome;
}

const next = (text: string, queries: readonly string[], ...flags: string[]): Promise<Outcome> =>
  suggest(queries, `--file=${file("rules.yaml", text)}`, ...flags);

function exceptionsIn(text: string): readonly string[] | undefined {
  const [rule] = parseRules(text).flatMap(({ thinningRules = [] }) => thinningRules);
  return rule?.thinning.except.toSorted();
}

test("thinning leaves out what has a short range, and names its reader", async () => {
  const { stdout, stderr } = await suggest(hasty);
  assert.deepEqual(exceptionsIn(stdout), ["fast_total"]);
  assert.match(stdout, /# Needed by .*Shop.*fast_total has a range of 60s.*\n +- fast_total\n/);
  assert.match(stderr, /240 samples a minute become 120\. Thinning saves 120 of them/);
});

test("the inputs of a suggested rule are not saved twice", async () => {
  const { stderr } = await suggest(["sum(open_carts)"]);
  assert.match(stderr, /240 samples a minute become 41\. Thinning saves 120 of them/);
});

test("scrapes of a minute get no thinning", async () => {
  const { stdout, stderr } = await suggest(patient, "--scrape-interval=1m");
  assert.equal(exceptionsIn(stdout), undefined);
  assert.match(stderr, /60 samples a minute become 60\.\n/);
});

test("a shorter --interval rules thinning out", async () => {
  assert.equal(exceptionsIn((await suggest(patient, "--interval=30s")).stdout), undefined);
});

test("a reader that prevents all thinning is named", async () => {
  const { stdout, stderr } = await suggest([...patient, 'rate({__name__=~"[fso].+"}[1m])']);
  assert.equal(exceptionsIn(stdout), undefined);
  assert.match(stderr, /with 180 samples a minute: .*Shop/);
});

test("a second run changes nothing, also behind the thinning", async () => {
  for (const { stdout } of [await suggest(hasty), await next("rules: []\n", hasty)]) {
    assert.deepEqual(exceptionsIn(stdout), ["fast_total"]);
    assert.equal((await next(stdout, hasty, "--exit-code")).stdout, stdout);
  }
  const { stdout } = await suggest(hasty);
  assert.equal((await next(stdout, hasty, "--scrape-interval=1m")).stdout, stdout);
});

test("the exceptions follow the readers, and what people have written stays", async () => {
  const first = (await suggest(hasty)).stdout
    .replace("- fast_total\n", "- fast_total\n      - mine # for the night shift\n")
    .replace("interval: 1m", "interval: 2m");
  const readers = ["rate(fast_total[1h])", "rate(slow_total[5m])"];
  const { stdout, stderr } = await next(first, readers);
  assert.deepEqual(exceptionsIn(stdout), ["mine", "slow_total"]);
  assert.match(stdout, /for the night shift[^]*interval: 2m/);
  assert.match(stderr, /Loosen "thinning": .*Shop.*no reader needs all samples of fast_total/);
  assert.doesNotMatch(stderr, /hand-written/);
  assert.equal((await next(stdout, readers, "--exit-code")).stdout, stdout);
});

test("a hand-written thinning rule stays, and so does the wish for none", async () => {
  for (const text of ["rules: []\nthinning:\n  - interval: 30s\n", "rules: []\nthinning: []\n"])
    assert.equal((await next(text, patient)).stdout, text);
});
