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
const box = (query: string): object => ({
  templating: { list: [{ name: "v", type: "textbox", query }] },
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
  [variable("label_names(cart_items)"), ["cart_items"]],
  [variable("label_names()"), []],
  [{ ...variable("label_values(shop)"), ...panel("cart_items") }, ["cart_items"]],
  [{ ...variable("metrics(mail_q)"), ...panel('rate($v{job="b"}[5m]) + $v') }, ["mail_queue"]],
  [{ ...variable("metrics(mail_q)"), ...panel('{__name__=~"$v"}') }, ["mail_queue"]],
  [{ ...box("80"), ...panel("read > ($v / 100)") }, []],
  [{ ...box("read"), ...panel("$v") }, unread],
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

const census = 'count by (__name__) ({__name__=~".+"}) > 10000';
const alerts = (...names: string[]): object => ({
  groups: [{ name: "g", rules: names.map((alert) => ({ alert, expr: census })) }],
});

test("--relabel names each reader that keeps metrics, and takes that name to set it aside", async () => {
  const reader = alerts("Large", "Too large");
  const both = await relabel(reader);
  assert.deepEqual(droppedBy(both.stdout, unread), []);
  for (const text of [both.stdout, both.stderr]) {
    assert.match(text, /7 series stay because of g, Large .*\n.*--set-aside Large frees 0; other/);
    assert.match(text, /--set-aside 'Too large' frees 0/);
  }
  const one = await relabel(reader, ["--set-aside=Large"]);
  assert.match(one.stderr, /--set-aside 'Too large' frees 7\./);
  const none = await relabel(reader, ["--set-aside=Large", "--set-aside=Too large"]);
  assert.deepEqual(droppedBy(none.stdout, unread), unread);
  assert.match(none.stderr, /5 series stay that no reader needs: they say whether targets/);
});

test("--relabel counts a histogram's other parts as the cost of its reader", async () => {
  const { stderr } = await relabel(panel("wait_bucket"));
  assert.match(stderr, /4 series stay because of P .*: wait_bucket and 2 more/);
});

test("--set-aside takes a place as the report prints it, and tells of a name that is nobody's", async () => {
  const reader = panel('{job="b"}');
  const [, place = ""] = /stay because of (P \(.*?\))/.exec((await relabel(reader)).stderr) ?? [];
  const named = await relabel(reader, [`--set-aside=${place}`]);
  assert.deepEqual(droppedBy(named.stdout, unread), unread);
  assert.doesNotMatch(named.stderr, /names none/);
  const { stderr } = await relabel(reader, ["--set-aside=Erors"]);
  assert.match(stderr, /--set-aside "Erors" names none of the given readers: expected a file/);
});

test("--set-aside also takes a panel without a metric, and files that cannot be read", async () => {
  for (const reader of [
    panel('{job="b"}'),
    panel('median_of({job="b"}) x'),
    panel("median_of(mail_queue) x"),
    { message: "Unauthorized" },
  ]) {
    const { stdout, stderr } = await relabel(reader, ["--set-aside=reader.json"]);
    assert.deepEqual(droppedBy(stdout, unread), unread, stderr);
  }
});

test("suggest names the alert that keeps unread metrics, and sets it aside without a store", async () => {
  const slots = Array.from({ length: 30 }, (_, slot) => `slots{slot="${slot}"}`);
  const suggest = (...flags: string[]): Promise<Outcome> =>
    quoratectl([
      ...["rules", "suggest", "--ignore-stored", `--series=${file("s.txt", slots.join("\n"))}`],
      ...[`--expressions=${file("a.json", JSON.stringify(alerts("A", "B")))}`, ...flags],
      `--expressions=${file("base.json", JSON.stringify(panel("read")))}`,
    ]);
  assert.match((await suggest()).stdout, /# +A\n# +needs 30 series.*\n# +B\n# +needs 30 series/);
  const { stderr } = await suggest("--unread=drop", "--set-aside=A", "--set-aside=B");
  assert.match(stderr, /would save 30 of 30 series/);
});

test("a variable without a metric keeps only the smallest metric with a missing value", async () => {
  const text = 'read{shop="x"}\nsame{shop="x"}\nsmall{shop="y"}\nlarge{shop="y"}\nlarge{shop="x"}';
  const { stdout } = await relabel(variable("label_values(shop)"), [], text);
  assert.deepEqual(droppedBy(stdout, ["read", "same", "small", "large"]), ["same", "large"]);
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
