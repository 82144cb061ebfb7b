import assert from "node:assert/strict";
import { test } from "node:test";
import { type AggregationDefinition, parseRules, validateRules } from "@quorate/rules";
import type { PlacedExpression } from "@quorate/rule-tools";
import { checkRules, type Conflict } from "../src/advice/conflicts.ts";
import { ReaderCheck } from "../src/readers/reader-check.ts";

function rulesOf(text: string): readonly AggregationDefinition[] {
  return parseRules(`rules: [${text}]`)[0]?.aggregationRules ?? [];
}

function placed(text: string, rule?: PlacedExpression["rule"]): PlacedExpression {
  return { file: "f", line: 1, place: "", text, ...(rule && { rule }) };
}

function inNamespace(aggregationRules: readonly AggregationDefinition[], namespace = "default") {
  return new Map([[namespace, { aggregationRules }]]);
}

function find(
  expressions: readonly PlacedExpression[],
  rules: readonly AggregationDefinition[],
): readonly Conflict[] {
  return checkRules(inNamespace(rules), expressions).conflicts;
}

const pods = "{ name: r, match: a, without: [node, pod] }";
const jobs = "{ name: r, match: a, by: [job] }";
const drop = (match: string): string => `{ name: d, match: '${match}', outputs: [] }`;
const all = drop('{__name__=~"a.*"}');

test("the check of readers finds what a reader needs of a rule, and the mend ends the conflict", () => {
  const cases: readonly (readonly [rules: string, text: string, ...found: string[]])[] = [
    [pods, "sum by (job) (a) / sum without (node, pod) (a) or absent(a) or b"],
    [pods, 'sum(a{pod=~".*"}) + count({job="api"})'],
    [pods, 'sum(a{pod="$pod"})', 'a labels pod: Let the rule "r" keep pod.'],
    [pods, "a > 1", 'a labels node,pod: Delete the rule "r".'],
    [pods, "max(a)", 'a labels node,pod: Delete the rule "r".'],
    [pods, "sum(rate(a[1m]))", 'a samples : Let the rule "r" send every 15s.'],
    [pods, "sum(rate(a[4m]))"],
    [pods, "sum(rate(a[2m]))", 'a samples : Let the rule "r" send every 30s.'],
    [pods, "sum(rate(a[$__rate_interval]))", 'a samples : Let the rule "r" send every 15s.'],
    [pods, "sum(irate(a[5m]))", 'a values : Let the rule "r" send every 15s.'],
    [pods, "sum(sum_over_time(a[5m]))", 'a values : Delete the rule "r".'],
    [
      "{ name: r, match: a, without: [pod], outputs: [avg] }",
      "sum(a)",
      'a values : Delete the rule "r".',
    ],
    [
      pods,
      "sum by (pod) (rate(a[90s]))",
      'a labels pod: Let the rule "r" keep pod and send every 22s.',
      'a samples : Let the rule "r" keep pod and send every 22s.',
    ],
    ["{ match: a, without: [pod], record: b }", "sum by (pod) (a)"],
    ["{ match: a, without: [pod], labels: { pod: all } }", 'sum(a{pod="all"})'],
    ["{ match: a, replicaLabel: replica }", "a"],
    [`{ match: 'a{job="db"}', without: [pod] }`, 'a{job=~"api|web"}'],
    [jobs, "sum by (job, pod) (a)", 'a labels pod: Let the rule "r" keep pod.'],
    [jobs, 'sum by (to) (label_replace(a, "to", "$1", "job", "(.*)"))'],
    [
      jobs,
      'sum by (to) (label_replace(a, "to", "$1", "pod", "(.*)"))',
      'a labels pod: Let the rule "r" keep pod.',
    ],
    [
      jobs,
      'sum by (to) (label_replace(a{to=~"$to"}, "to", "$1", "job", "(.*)"))',
      'a labels to: Delete the rule "r".',
    ],
    [jobs, "sum without (pod) (a)", 'a labels : Let the rule "r" keep the other labels.'],
    ["{ name: r, match: a or b, by: [] }", "a", 'a labels : Let the rule "r" leave out a.'],
    [drop("a"), 'a{code=~"5.."}', 'a metric : Delete the rule "d".'],
    [drop('a{env="dev"}'), "sum(a)", 'a series : Delete the rule "d".'],
    [drop('a{le=~"1|2"}'), 'a{le="0.5"}'],
    [all, "ab", 'ab metric : Let the rule "d" leave out ab.'],
    [all, '{__name__=~"ab.+"}', 'ab.+ metric : Let the rule "d" leave out ab.+.'],
    [`${all}, { match: a, record: "\${name}:sum" }, ${pods}`, "a:sum + sum(a)"],
    [`${all}, ${pods}`, "sum by (pod) (a)", 'a labels pod: Let the rule "r" keep pod.'],
    [
      `${all}, ${pods}`,
      "a",
      'a metric : Let the rule "d" leave out a.',
      'a labels node,pod: Delete the rule "r".',
    ],
    [
      "{ name: r, match: a, record: b, dropInputs: true }",
      "a + b",
      'a metric : Let the rule "r" pass its inputs on.',
    ],
  ];
  for (const [text, expression, ...expected] of cases) {
    const rules = rulesOf(text);
    const conflicts = find([placed(expression)], rules);
    assert.deepEqual(
      conflicts.map((c) => `${c.metric} ${c.loss} ${c.labels.join()}: ${c.mend.sentence}`),
      expected,
      `${text} and ${expression}`,
    );
    const mended = rules.flatMap(
      (rule) => (conflicts.find((each) => each.rule === rule)?.mend ?? { rule }).rule ?? [],
    );
    assert.deepEqual(find([placed(expression)], mended), [], `${text} mended`);
    const problems = validateRules({ aggregationRules: mended });
    assert.ok(!problems.some(({ severity }) => severity === "error"), `${text} mended`);
  }
});

test("the check of readers names equal expressions, and the alerts behind recording rules", () => {
  const text = "sum by (pod) (a)";
  const expressions = [
    placed(text),
    placed(text, { kind: "record", name: "a:pods" }),
    placed("a:pods > 1", { kind: "alert", name: "Busy" }),
    placed("sum(a) > 1", { kind: "alert", name: "Unharmed" }),
  ];
  const [conflict] = find(expressions, rulesOf(pods));
  assert.deepEqual([conflict?.readers.length, conflict?.alerts], [2, ["Busy"]]);
});

test("the check of readers leaves out what was broken before, and the series of other namespaces", () => {
  const check = new ReaderCheck([placed('sum by (pod) (a{namespace="shop"})')], {});
  const count = (namespace: string, after: string, before = ""): number =>
    check.brokenBy(inNamespace(rulesOf(before), namespace), inNamespace(rulesOf(after), namespace))
      .length;
  assert.deepEqual([count("shop", pods), count("bank", pods)], [1, 0]);
  assert.equal(count("default", pods, "{ match: a, without: [pod] }"), 0);
  assert.deepEqual([count("default", drop("a"), pods), count("default", pods, drop("a"))], [1, 0]);
});

test("the check of readers lists the expressions that it cannot check", () => {
  const texts = ["sum(a) default 0", "sum by (pod) (rate($metric[5m]))", "a", 'group({job="a"})'];
  assert.deepEqual(
    new ReaderCheck(
      texts.map((text) => placed(text)),
      {},
    ).unchecked,
    ['f:1: it is no PromQL: unexpected "default 0"', "f:1: it names no metric"],
  );
});

test("the check of readers obeys the policy for who may prevent a rule", () => {
  const text = "sum by (pod) (a)";
  const nameless = 'sum by (pod) ({job="mail"})';
  const alert = { kind: "alert", name: "A" } as const;
  const record = placed(nameless, { kind: "record", name: "r:x" });
  const mendFor = (expressions: readonly PlacedExpression[], rules = pods): string | undefined =>
    find(expressions, rulesOf(rules))[0]?.mend.sentence;
  assert.equal(mendFor([{ ...placed(text), isLoggedOnce: true }]), undefined);
  assert.equal(mendFor([{ ...placed(text, alert), setAside: true }]), undefined);
  assert.equal(mendFor([placed(nameless), record]), undefined);
  assert.equal(mendFor([placed(nameless, alert)]), 'Let the rule "r" keep pod.');
  assert.equal(mendFor([record, placed("r:x > 1", alert)]), 'Let the rule "r" keep pod.');
  assert.equal(
    mendFor([placed(nameless, alert)], drop("a")),
    'Let the rule "d" leave out {job="mail"}.',
  );
  assert.equal(mendFor([placed(nameless, alert)], drop('a{job!="mail"}')), undefined);
  const check = new ReaderCheck(
    [placed(nameless), placed("sum(a) default 0"), placed("sum(ab")],
    {},
  );
  assert.deepEqual(check.uncheckedBy(new Map(), inNamespace(rulesOf(pods))), [
    "f:1: it mentions a, and cannot be read",
    "f:1: it names no metric",
  ]);
});

test("a label that a reader only writes is not supposed, unless the series are seen to have it", () => {
  const replaced = (source: string) =>
    placed(`sum by (to) (label_replace(a, "to", "$1", "${source}", "(.).*"))`);
  const joined = placed('sum by (to) (label_join(a, "to", "-", "job", "code"))');
  const rules = rulesOf(pods);
  assert.deepEqual(find([replaced("job"), joined], rules), []);
  for (const source of ["pod", "to"])
    assert.equal(find([replaced(source)], rules).length, 1, source);
  const seen = checkRules(inNamespace(rules), [joined], { isSeen: () => true });
  assert.equal(seen.conflicts.length, 1);
});

test("a label that a join copies is not supposed, unless the series are seen to have it", () => {
  const joined = (selector: string) =>
    placed(`sum by (workload) (${selector} * on (pod) group_left (workload) owner)`);
  const mirrored = placed("sum by (workload) (owner * on (pod) group_right (workload) a)");
  const rules = rulesOf("{ name: r, match: a, without: [node] }");
  assert.deepEqual(find([joined("a"), mirrored], rules), []);
  assert.deepEqual(find([joined("a")], rulesOf("{ name: r, match: a, by: [pod] }")), []);
  assert.deepEqual(find([joined("a")], rulesOf(pods))[0]?.labels, ["pod"]);
  assert.equal(find([joined('a{workload=~"$workload"}')], rules).length, 1);
  const seen = checkRules(inNamespace(rules), [joined("a")], { isSeen: () => true });
  assert.equal(seen.conflicts.length, 1);
});
