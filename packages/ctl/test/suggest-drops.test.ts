/** `quoratectl rules suggest --relabel`. No test here has a store. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { type Outcome, quoratectl } from "./host.ts";

const folder = mkdtempSync(join(tmpdir(), "quoratectl-"));
after(() => rmSync(folder, { recursive: true }));

function file(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const series = `
up{job="a"}
up{job="b"}
scrape_samples_scraped{job="a"}
ALERTS{job="a"}
pg_up{job="a"}
read{job="a"}
cart_items{job="a",shop="x"}
mail_queue{job="b"}
job:mail:sum{job="b"}
wait_bucket{job="a",le="1"}
wait_bucket{job="a",le="+Inf"}
wait_count{job="a"}
wait_sum{job="a"}
`;
const wait = ["wait_bucket", "wait_count", "wait_sum"];
const unread = ["cart_items", "job:mail:sum", "mail_queue", ...wait];

const panel = (expr: string): object => ({ panels: [{ title: "P", targets: [{ expr }] }] });
const variable = (query: string): object => ({
  templating: { list: [{ name: "v", type: "query", query }] },
});

function relabel(reader: object, flags: readonly string[] = [], text = series): Promise<Outcome> {
  return quoratectl([
    ...["rules", "suggest", `--series=${file("series.txt", text)}`],
    `--expressions=${file("base.json", JSON.stringify(panel("read")))}`,
    `--expressions=${file("reader.json", JSON.stringify(reader))}`,
    ...(flags.some((each) => each.startsWith("--relabel")) ? [] : ["--relabel=prometheus"]),
    ...flags,
  ]);
}

/** The names that the entries of an output drop. */
function droppedBy(output: string, names: readonly string[]): readonly string[] {
  const patterns = Array.from(
    output.matchAll(/^ +regex: '(.*)'$/gm),
    ([, pattern = ""]) => new RegExp(`^(?:${pattern.replaceAll("\\x{", "\\u{")})$`, "u"),
  );
  return names.filter((name) => patterns.some((each) => each.test(name)));
}

const cases: ReadonlyArray<readonly [object, readonly string[]]> = [
  [panel("read"), []],
  [panel('absent(mail_queue{job="gone"})'), ["mail_queue"]],
  [panel('wait_bucket{le="+Inf"}'), wait],
  [panel("wait_count"), ["wait_count", "wait_sum"]],
  [panel('{job="b"}'), ["job:mail:sum", "mail_queue"]],
  [panel('{cluster="added later"}'), unread],
  [panel("rate(${metric}[5m])"), unread],
  [panel("mail_$kind"), ["mail_queue"]],
  [panel("median_of(mail_queue) keep_metric_names"), ["mail_queue"]],
  [variable("label_values(mail_queue, job)"), ["mail_queue"]],
  [variable("label_values(job)"), []],
  [variable("label_values(shop)"), unread.filter((name) => name === "cart_items")],
  [variable("label_values(__name__)"), unread],
  [variable("metrics(cart)"), ["cart_items"]],
  [variable("metrics(.*)"), unread],
  [variable("query_result(topk(5, mail_queue))"), ["mail_queue"]],
  [
    { groups: [{ name: "g", rules: [{ record: "job:mail:sum", expr: "sum(mail_queue)" }] }] },
    ["mail_queue"],
  ],
];
for (const [reader, kept] of cases)
  test(`--relabel keeps only what is needed by ${JSON.stringify(reader)}`, async () => {
    const { stdout, stderr, code } = await relabel(reader);
    assert.equal(code, 0, stderr);
    const names = [...new Set(series.match(/^[\w:]+/gm))].sort();
    assert.deepEqual(
      droppedBy(stdout, names),
      unread.filter((name) => !kept.includes(name)),
    );
  });

test("--relabel matches odd names exactly, and keeps a title inside its comment", async () => {
  const odd = ["a.b", "it's", 'say "x"', "a|read", "(.*)", "back\\slash", "größe", "two\nlines"];
  const text = [...odd.map((name) => `{${JSON.stringify(name)}}`), 'kept{job="b"}'].join("\n");
  const reader = { panels: [{ title: "x\naction: keep", targets: [{ expr: '{job="b"}' }] }] };
  const { stdout } = await relabel(reader, ["--relabel=operator"], text);
  assert.deepEqual(droppedBy(stdout, [...odd, "a_b", "a", "read", "kept"]), odd);
  assert.match(stdout, /# 1 series stay because of x action: keep/);
  assert.match(stdout, /^ {6}writeRelabelConfigs:\n.*\n +- sourceLabels: \[__name__\]$/m);
});

test("--relabel needs few entries for thousands of metrics", async () => {
  const names = Array.from({ length: 3_000 }, (_, at) => `app${at % 300}_part${at}_total`);
  const { stdout } = await relabel(panel("read"), [], names.join("\n"));
  assert.deepEqual(droppedBy(stdout, names), names);
  assert.equal(stdout.match(/action: drop/g)?.length, 15);
  assert.ok(stdout.length < names.join("|").length);
});

test("--relabel refuses unless it knows what all readers need", async () => {
  const outcomes = [
    [await quoratectl(["rules", "suggest", "--relabel=prometheus"]), /has no readers/],
    [await relabel({ message: "Unauthorized" }), /error response.*Cannot tell/s],
    [await relabel(panel('median_of({job="b"}) x')), /may read any metric/],
    [await relabel({}, [`--expressions=${join(folder, "missing")}`]), /Cannot read/],
    [await relabel({}, ["--ignore-unreadable"]), /must know every reader/],
    [await relabel({}, ["--unread=keep"]), /expected --unread drop/],
    [await relabel({}, ['--match={job="a"}']), /expected no --match/],
  ] as const;
  for (const [{ code, stdout, stderr }, expected] of outcomes) {
    assert.match(stderr, expected);
    assert.notEqual(code, 0);
    assert.equal(stdout, "");
  }
});

test("--relabel prints what the example shows", async () => {
  const examples = join(import.meta.dirname, "../../../examples");
  const { stdout } = await quoratectl([
    ...["rules", "suggest", "--relabel=prometheus"],
    `--series=${examples}/drops/series.txt`,
    `--expressions=${examples}/rules/dashboards`,
  ]);
  assert.equal(
    stdout.replaceAll(examples, "examples"),
    readFileSync(`${examples}/drops/write-relabel-configs.txt`, "utf8"),
  );
});
