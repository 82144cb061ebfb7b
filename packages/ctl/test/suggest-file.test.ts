/** `quoratectl rules suggest -f`. No test here has a store. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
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

interface World {
  readonly series: string;
  readonly panels: readonly string[];
  readonly flags?: readonly string[];
}

/** The series of 40 pods in 20 nodes. `#` stands for a pod's number, and `%` for its node's. */
function pods(...patterns: readonly string[]): string {
  const lines = patterns.flatMap((pattern) =>
    Array.from({ length: 40 }, (_, pod) =>
      pattern.replaceAll("#", String(pod)).replaceAll("%", String(pod % 20)),
    ),
  );
  return [...new Set(lines), 'up{job="shop"}'].join("\n");
}

function suggest({ series, panels, flags = [] }: World, ...more: string[]): Promise<Outcome> {
  const dashboard = { panels: panels.map((expr) => ({ title: "P", targets: [{ expr }] })) };
  return quoratectl([
    ...["rules", "suggest", `--series=${file("series.txt", series)}`, ...flags, ...more],
    `--expressions=${file("shop.json", JSON.stringify(dashboard))}`,
  ]);
}

async function first(world: World): Promise<string> {
  return (await suggest(world, "--ignore-stored")).stdout;
}

/** Makes the next version, and checks that a second run leaves that as it is. */
async function next(text: string, world: World, findings = 0): Promise<Outcome> {
  const outcome = await suggest(world, `--file=${file("now.yaml", text)}`, "--exit-code");
  assert.equal(outcome.code, outcome.stdout === text && findings === 0 ? 0 : 1, outcome.stderr);
  const again = await suggest(world, `--file=${file("next.yaml", outcome.stdout)}`, "--exit-code");
  assert.equal(again.stdout, outcome.stdout, again.stderr);
  assert.equal(again.code, findings === 0 ? 0 : 1, again.stderr);
  return outcome;
}

const total = "sum(rate(orders_total[5m]))";
const by = (label: string): string => `sum by (${label}) (rate(orders_total[5m]))`;
const raw = pods('orders_total{job="shop",node="n%",pod="p#"}');
const summed = pods('orders_total{job="shop"}');
const shop = { series: raw, panels: [total] };

test("a file stays as it is, before and behind its rules, and whatever its ends of lines", async () => {
  const text = `# Ours.\u00a0\n${await first(shop)}\n\n#   The   end`;
  for (const each of [text, text.replaceAll("\n", "\r\n"), `\ufeff${text}`])
    for (const series of [raw, summed, pods()])
      assert.equal((await next(each, { ...shop, series })).stdout, each);
});

test("a panel that writes a label breaks a rule only if the series have that label", async () => {
  const panels = ['sum by (to) (label_replace(rate(orders_total[5m]), "to", "$1", "job", "(.*)"))'];
  const text = await first({ series: raw, panels });
  assert.match(text, /without: \[node, pod\]/);
  assert.equal((await next(text, { series: raw, panels })).stdout, text);
  const series = pods('orders_total{job="shop",node="n%",pod="p#",to="%"}');
  assert.notEqual((await next(text, { series, panels })).stdout, text);
});

test("a new label tightens the rule, which also keeps removing what the receiver does not show", async () => {
  const text = await first(shop);
  for (const labels of ['node="n%",pod="p#",pod_ip="#"', 'pod_ip="#"']) {
    const series = pods(`orders_total{job="shop",${labels}}`);
    const { stdout, stderr } = await next(text, { ...shop, series });
    assert.match(stdout, /without: \[node, pod, pod_ip\]/);
    assert.match(stderr, /Tighten "orders_total": no known reader needs pod_ip\. Saves 39 series/);
  }
});

test("a new panel loosens the rule, and a deleted one tightens it again", async () => {
  const text = await first(shop);
  for (const [series, cost] of [
    [raw, "Costs 19 series"],
    [summed, "do not show the cost"],
  ] as const) {
    const { stdout, stderr } = await next(text, { series, panels: [total, by("node")] });
    assert.match(stdout, /without: \[pod\]/);
    assert.match(stderr, new RegExp(`Loosen "orders_total": P .* needs node\\..*${cost}`));
    assert.match((await next(stdout, shop)).stdout, /without: \[node, pod\]/);
  }
});

test("a changed rule loses its old figures, also where the new ones cannot be counted", async () => {
  const text = await first(shop);
  const savingsAfter = async (old: string, world: World): Promise<unknown> =>
    (await next(old, world)).stdout.match(/(?<=^ +# )Saves [^:.]+/gm);
  assert.match(text, /# Saves 39/);
  const panels = [total, by("node")];
  assert.deepEqual(await savingsAfter(text, { series: raw, panels }), ["Saves 20"]);
  assert.deepEqual(await savingsAfter(text, { series: summed, panels }), ["Saves series"]);
  const series = pods('orders_total{job="shop",pod_ip="%"}');
  for (const old of [text, text.replace(/match: orders_total/, "$& or carts_total")])
    assert.deepEqual(await savingsAfter(old, { ...shop, series }), ["Saves series"], old);
});

test("a rule goes if a panel needs all its series, and comes back without that panel", async () => {
  const { stdout, stderr } = await next(await first(shop), { ...shop, panels: [by("pod")] });
  assert.match(stdout, /^rules: \[\]$/m);
  assert.match(stderr, /Remove "orders_total": P .* needs pod\. Costs 39 series/);
  assert.match((await next(stdout, shop)).stderr, /Add "orders_total": .* Saves 39 series/);
});

test("a rule goes if it merges nothing, but not because one pod is left", async () => {
  const text = await first(shop);
  const series = pods('orders_total{job="shop",node="n%",pod="p#",ip="#"}');
  assert.match((await next(text, { series, panels: [by("ip")] })).stderr, /Remove .* merges no/);
  const night = pods('orders_total{job="shop",node="n",pod="p"}');
  assert.equal((await next(text, { ...shop, series: night })).stdout, text);
});

test("a panel on one job takes only that job out of the rule", async () => {
  const series = pods('orders_total{job="shop",pod="p#"}', 'orders_total{job="mail",pod="m%"}');
  const panels = [total, 'rate(orders_total{job="mail"}[5m])'];
  const text = await first({ series, panels: [total] });
  const { stdout, stderr } = await next(text, { series, panels });
  assert.match(stdout, /match: orders_total\{job!="mail"\}/);
  assert.match(stderr, /Loosen .* Costs 19 series/);
  const behind = pods('orders_total{job="shop"}', 'orders_total{job="mail",pod="m%"}');
  assert.match((await next(stdout, { ...shop, series: behind })).stdout, /match: orders_total\n/);
});

test("the rules for routes stay if the receiver shows a further route", async () => {
  const route = (path: string): string => `orders_total{job="shop",path="${path}"}`;
  const panels = [by("path")];
  const text = await first({ series: pods(route("/users/10#")), panels });
  const series = pods(route("/users/:id"), route("/carts/10#"));
  assert.match((await next(text, { series, panels })).stdout, /\/users\/:id.*\/carts\/:id/s);
});

test("a dropped metric is not missing, and comes back for a panel", async () => {
  const flags = ["--unread=drop"];
  const text = await first({ series: raw, panels: ["up"], flags });
  assert.equal((await next(text, { series: pods(), panels: ["up"], flags })).stdout, text);
  for (const panel of [total, "sum(rate(orders_total_bucket[5m]))"])
    assert.match((await next(text, { series: pods(), panels: [panel], flags })).stderr, /Remove/);
  const summing = (await next(text, { ...shop, flags })).stdout;
  assert.match(summing, /without: \[node, pod\]/);
  const unread = { series: raw, panels: ["up"], flags: [...flags, "--min-saving=1"] };
  const dropping = await next(summing, unread);
  assert.match(dropping.stdout, /outputs: \[\]/);
});

test("hand-written rules and comments stay, and their faults are reported", async () => {
  const mine = `rules:
- {match: carts_total,   without: [ pod ], interval: 60s, type: counter}  # mine
`;
  const own = `# Ask Kim.
# Saves 39: 40 series become 1.
- match: orders_total # the shop's
  without: [node, pod]
  maxSeries: 500
  interval: 1m
  type: counter
`;
  const tail = "\n# Later.\n---\nnamespace: web\nrules:   []\n";
  const series = pods(...["orders", "carts", "mails"].map((n) => `${n}_total{pod="p#",ip="#"}`));
  const panels = [total, "sum(rate(carts_total[5m]))", "sum(rate(mails_total[5m]))"];
  const { stdout, stderr } = await next(mine + own + tail, { series, panels }, 1);
  assert.ok(stdout.startsWith(`${mine}# Ask Kim.\n# Saves 39`) && stdout.endsWith(tail), stdout);
  assert.match(stdout, /# the shop's\n {2}without: \[ip, node, pod\]\n {2}maxSeries: 500/);
  assert.match(stdout, /^- match: mails_total$/m);
  assert.match(stderr, /hand-written rule "carts_total" would save 39 more series without ip/);
  const broken = await next(
    mine + own,
    { series: pods(), panels: ["carts_total", by("pod,node")] },
    1,
  );
  assert.equal(broken.stdout, `${mine}# Ask Kim.\n# the shop's\n`);
  assert.match(broken.stderr, /hand-written rule "carts_total" breaks a reader: P /);
});

test("what a hand-written rule records gets no rule, although the receiver has it", async () => {
  const text =
    "rules:\n  - { match: orders_total, by: [pod], outputs: [max], record: top, interval: 1m }\n";
  const world = { series: pods('top{pod="#"}'), panels: ["up"], flags: ["--unread=drop"] };
  assert.equal((await next(text, world)).stdout, text);
});

test("a hand-written thinning rule is reported if it breaks a reader", async () => {
  const text = "rules: []\nthinning:\n  - interval: 1m\n";
  const world = { series: summed, panels: ["rate(orders_total[1m])"] };
  assert.match((await next(text, world, 1)).stderr, /thinning rule breaks a reader: in P /);
  await next(`${text}    except: [orders_total]\n`, world);
});

for (const spelling of ["prometheus", "operator", "vmagent", "alloy"]) {
  test(`the drops for ${spelling} follow the readers, before and behind them`, async () => {
    const flags = [`--relabel=${spelling}`];
    const series = pods('a_x{pod="#"}', 'a_y{pod="#"}', 'b{pod="#"}');
    const behind = pods('b{pod="#"}');
    const text = await first({ series, panels: ["b"], flags });
    for (const each of [series, behind]) {
      assert.equal((await next(text, { series: each, panels: ["b"], flags })).stdout, text);
      const { stdout, stderr } = await next(text, { series: each, panels: ["a_x"], flags });
      assert.match(stdout, /regex\W+a_y\W.*regex\W+b\W/s);
      assert.match(stderr, /Loosen "a_x": P .*Add "b": nothing known reads .* Saves 40 series/s);
    }
    const none = (await next(text, { series, panels: ["a_x", "a_y", "b"], flags })).stdout;
    assert.doesNotMatch(none, /regex/);
    assert.match((await next(none, { series, panels: ["b"], flags })).stdout, /a_\(\?:x\|y\)/);
  });
}

test("a hand-written drop stays, and is reported if it breaks a reader", async () => {
  const text = "- {source_labels: [__name__], regex: 'orders_.*', action: drop}\n";
  const flags = ["--relabel=vmagent"];
  assert.equal((await next(text, { series: raw, panels: ["up"], flags })).stdout, text);
  const { stdout, stderr } = await next(text, { series: pods(), panels: [total], flags }, 1);
  assert.equal(stdout, text);
  assert.match(stderr, /drop in line 1 breaks a reader: P .* reads orders_total/);
});

test("a file that cannot be maintained is refused, and nothing is printed", async () => {
  const cases = [
    ["", [], /is empty: .* another file/],
    ["rules: [{ match: 'a{' }]", [], /now\.yaml:1/],
    ['{ "rules": [] }', [], /it is JSON/],
    ["write_relabel_configs: []", [], /expected --relabel prometheus/],
    ["write_relabel_configs: []", ["--relabel=alloy"], /not written for alloy/],
    ["rules: []", ["--relabel=alloy"], /is no list of drops/],
  ] as const;
  for (const [text, flags, message] of cases) {
    const { code, stdout, stderr } = await suggest(
      shop,
      `--file=${file("now.yaml", text)}`,
      ...flags,
    );
    assert.deepEqual([code, stdout], [3, ""], stderr);
    assert.match(stderr, message);
  }
  assert.match((await suggest(shop, "--exit-code")).stderr, /expected them with -f FILE/);
});

test("without a store, no command that needs one is recommended", async () => {
  assert.doesNotMatch((await suggest(shop, "--ignore-stored")).stderr, /dry-run/);
});
