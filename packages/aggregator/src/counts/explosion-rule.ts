/**
 * Plans the change of rules that removes an exploding label. The plan depends only on the explosion
 * and on the stored rules with their history, so any instance that makes it again finds the work
 * done.
 *
 * - A rule that aggregates the metric and keeps the label gets the label added to its `without`.
 * - The job's series that no rule replaces or drops get a new rule. If the label's values are
 *   paths with ids, each route gets one instead, and keeps the label.
 */
import { compareUtf8 } from "@quorate/encoding";
import { automaticAuthor, type Explosion } from "@quorate/placement";
import {
  type AggregateOutput,
  type AggregationDefinition,
  definitionsOf,
  formatSelector,
  keepsLabel,
  type LabelMatcher,
  parseFilter,
  parseSelector,
  patternOfRoutes,
  type RuleChange,
  type RuleSet,
  sameName,
  validateRules,
} from "@quorate/rules";
import type { Cell } from "./cells.ts";
import type { Growth } from "./explosion-detector.ts";

/** What is known besides the explosion. */
export interface PlanContext {
  /** The rules of the namespace `default`, and those of the others. */
  readonly ruleSet: RuleSet | undefined;
  readonly otherRuleSets: readonly RuleSet[];
  readonly cells: readonly Cell[];
  readonly metrics: ReadonlySet<string>;
  /** Further labels and metrics that must stay as they are; metrics as regular expressions. */
  readonly protectLabel: readonly string[];
  readonly protectMetric: readonly string[];
  /** The type that the senders' metadata or its name gives a metric; undefined if neither does. */
  typeOf(metric: string): MetricType;
  /** The scrape interval of a metric in a job, in milliseconds. */
  intervalOf(metric: string, job: string): number;
  /** Why a new rule would harm a receiver. */
  objectionTo(rule: AggregationDefinition): string | undefined;
}

/** What to do about an explosion. Only the states `proposed` and `rolled-back` have changes. */
export interface Plan extends Pick<Explosion, "state" | "detail"> {
  readonly changes: readonly RuleChange[];
}

type MetricType = "counter" | "gauge" | undefined;
type Condition = Pick<LabelMatcher, "label" | "operator" | "value">;

const protectedLabels = [
  "job",
  "instance",
  "pod",
  "le",
  "quantile",
  "vmrange",
  "namespace",
  "cluster",
];
const protectedMetrics = ["up", "scrape_.*", "ALERTS.*", "target_info", "quorate_.*"];
const histogramParts = ["_bucket", "_count", "_sum"];
const opposites = { "=": "!=", "!=": "=", "=~": "!~", "!~": "=~" } as const;
const alternativesMax = 48;
/**
 * The instance that has written a rule may have another clock than the one that found the
 * explosion.
 */
const clockSlackMillis = 60_000;

/** The metrics that must lose a label together: all parts of a classic histogram or summary. */
export function familyOf(metric: string, metrics: ReadonlySet<string>): readonly string[] {
  const suffix = histogramParts.find((each) => metric.endsWith(each));
  const names = histogramParts.map((each) => metric.slice(0, -(suffix?.length ?? 0)) + each);
  const parts = suffix === undefined ? [] : names.filter((name) => metrics.has(name));
  return parts.length > 1 ? parts : [metric];
}

export function planRemoval(growth: Growth, context: PlanContext): Plan {
  const { metric, job } = growth;
  const names = familyOf(metric, context.metrics);
  const stop = (state: Plan["state"], detail: string): Plan => ({ state, detail, changes: [] });
  const isProtected = protectionOf(context);
  const kept = growth.labels.find(isProtected.label);
  if (names.some(isProtected.metric)) return stop("protected", "the metric is protected");
  if (kept !== undefined) return stop("protected", `the label ${kept} is protected`);

  const stored = context.ruleSet && definitionsOf(context.ruleSet).aggregationRules;
  const overlapping = (stored ?? []).filter(({ filter }) => overlaps(filter, names, job));
  // The rules for routes leave all other paths, so they must not count as replacing the series.
  const folds = overlapping.filter(({ name }) => name.startsWith(`${nameOf(growth, names)}: /`));
  const matching = overlapping.filter((rule) => !folds.includes(rule));
  const amended = matching.filter((rule) => lets(rule, growth.labels));
  const alternatives = names.flatMap((name) => unreplaced(name, job, matching));
  const routes = amended.length === 0 ? routesOf(growth, context) : undefined;
  const added = newRules(growth, names, alternatives, routes, context).filter(
    (rule) => !folds.some(({ name }) => name === rule.name),
  );
  if (amended.length === 0 && added.length === 0)
    return stop(
      "removed",
      `by the rule ${overlapping.map(({ name }) => JSON.stringify(name)).join(", ")}`,
    );
  if (folds.length > 0 && amended.length > 0)
    return stop("manual", "other rules replace a part of its series");

  const obstacle =
    amended.map((rule) => obstacleIn(rule, growth, names, context)).find(Boolean) ??
    (alternatives.length > 0 ? obstacleToNewRule(growth, names, alternatives, context) : undefined);
  if (obstacle !== undefined) return stop("manual", obstacle);
  // If the other paths explode too, one rule for all series takes the place of those for routes.
  const outgrown = routes === undefined ? folds : [];
  const after = [...matching, ...folds.filter((rule) => !outgrown.includes(rule))];
  const changes = amended.map((rule): RuleChange => {
    const labels = [...new Set([...rule.aggregate.labels, ...growth.labels])].sort(compareUtf8);
    const aggregate = { ...rule.aggregate, labels };
    after[matching.indexOf(rule)] = { ...rule, aggregate };
    return { kind: "aggregation", op: "change", id: rule.id ?? "", rule: { ...rule, aggregate } };
  });
  for (const { id = "" } of outgrown) changes.push({ kind: "aggregation", op: "delete", id });
  for (const rule of added) {
    if (stored?.some(({ name }) => name === rule.name) === true)
      return stop(
        "manual",
        `the rule ${JSON.stringify(rule.name)} no longer matches all its series`,
      );
    const objection = context.objectionTo(rule);
    if (objection !== undefined) return stop("manual", objection);
    changes.push({ kind: "aggregation", op: "add", rule });
    after.push(rule);
  }
  const known = problemsOf(overlapping);
  const problem = problemsOf(after).find((each) => !known.includes(each));
  if (problem !== undefined) return stop("manual", problem);
  return wasWritten(growth, names, folds, context.ruleSet)
    ? {
        state: "rolled-back",
        detail: "its rule was undone, and is not written again for this explosion",
        changes,
      }
    : { state: "proposed", detail: "a rule is proposed", changes };
}

/**
 * The regular expression of a protected metric, as a selector.
 * @throws RuleTextError if it is invalid.
 */
export function metricSelector(pattern: string): ReturnType<typeof parseSelector> {
  return parseSelector(formatSelector([{ label: "__name__", operator: "=~", value: pattern }]));
}

/** The errors and warnings that `quoratectl rules apply` would print. */
function problemsOf(aggregationRules: readonly AggregationDefinition[]): readonly string[] {
  return validateRules({ aggregationRules }).map(({ rule, message }) => `${rule}: ${message}`);
}

function protectionOf({ protectLabel, protectMetric }: PlanContext): {
  readonly label: (label: string) => boolean;
  readonly metric: (metric: string) => boolean;
} {
  const selectors = [...protectedMetrics, ...protectMetric].map(metricSelector);
  return {
    label: (label) =>
      label.startsWith("__") || [...protectedLabels, ...protectLabel].includes(label),
    metric: (metric) => selectors.some((selector) => selector.admitsName(metric)),
  };
}

/**
 * For each alternative of a selector that can match a metric of a job, its conditions on other
 * labels.
 */
function conditionsOf(
  filter: string,
  name: string,
  job: string,
): readonly (readonly Condition[])[] {
  const fixed = new Map([
    ["__name__", name],
    ["job", job],
  ]);
  return parseSelector(filter)
    .alternatives.filter((all) =>
      all.every((each) => !fixed.has(each.label) || each.matches(fixed.get(each.label) ?? "")),
    )
    .map((all) => all.filter(({ label }) => !fixed.has(label)));
}

function overlaps(filter: string, names: readonly string[], job: string): boolean {
  return names.some((name) => conditionsOf(filter, name, job).length > 0);
}

/** Whether a rule lets the labels multiply its output series. */
function lets({ aggregate, tags }: AggregationDefinition, labels: readonly string[]): boolean {
  if (aggregate.outputs.length === 0 || aggregate.maxSeries !== undefined) return false;
  return labels.some(
    (label) => keepsLabel(aggregate, label) && !tags.some(({ name }) => name === label),
  );
}

/**
 * The alternatives of a selector for those series of a metric and a job that no rule replaces or
 * drops.
 */
function unreplaced(
  name: string,
  job: string,
  rules: readonly AggregationDefinition[],
): readonly (readonly Condition[])[] {
  let left: readonly (readonly Condition[])[] = [
    [
      { label: "__name__", operator: "=", value: name },
      { label: "job", operator: "=", value: job },
    ],
  ];
  const replacing = rules.filter(({ aggregate }) => aggregate.dropsInputs);
  for (const taken of replacing.flatMap(({ filter }) => conditionsOf(filter, name, job))) {
    const negated = taken.map(({ label, operator, value }) => ({
      label,
      operator: opposites[operator],
      value,
    }));
    left = left
      .flatMap((all) => negated.map((each) => [...all, each]))
      .filter(isPossible)
      .slice(0, alternativesMax + 1);
  }
  return left;
}

/** Whether no condition is the opposite of another. */
function isPossible(conditions: readonly Condition[]): boolean {
  return !conditions.some(({ label, operator, value }) =>
    conditions.some(
      (other) =>
        other.label === label && other.value === value && other.operator === opposites[operator],
    ),
  );
}

/** Why a stored rule must not be changed without the operator. */
function obstacleIn(
  { name, filter, aggregate }: AggregationDefinition,
  { job, labels }: Growth,
  names: readonly string[],
  context: PlanContext,
): string | undefined {
  const rule = `the rule ${JSON.stringify(name)}`;
  if (aggregate.grouping === "by") return `${rule} keeps the label on purpose`;
  if (aggregate.outputs.some(({ type }) => type === "last")) return `${rule} cannot merge series`;
  const selector = parseSelector(filter);
  const { metric: isProtected } = protectionOf(context);
  const guarded = [...context.metrics].find(
    (each) => selector.admitsName(each) && isProtected(each),
  );
  if (guarded !== undefined) return `${rule} also matches the protected metric ${guarded}`;
  const bystander = context.cells.find(
    (cell) =>
      !(cell.job === job && names.includes(cell.metric)) &&
      labels.some((label) => cell.labels.has(label) && !isExploded(cell, label)) &&
      overlaps(filter, [cell.metric], cell.job),
  );
  return bystander && `${rule} would also take the label from ${selectorOf(bystander)}`;
}

/** Whether a label has so many values that it is worth losing. */
function isExploded({ labels }: Cell, label: string): boolean {
  return (labels.get(label) ?? 0) >= 1_000;
}

function obstacleToNewRule(
  { metric, job, labels }: Growth,
  names: readonly string[],
  alternatives: readonly (readonly Condition[])[],
  context: PlanContext,
): string | undefined {
  const { ruleSet, otherRuleSets, cells } = context;
  if (
    cells.some((cell) => cell.metric === metric && cell.job === job && cell.labels.has("quantile"))
  )
    return "the quantiles of a summary cannot be merged: drop them";
  if (
    alternatives.length > alternativesMax ||
    alternatives.flat().some(({ label }) => labels.includes(label))
  )
    return "other rules replace a part of its series";
  const type = typeOfFamily(names, context);
  if (type === undefined && outputOf(metric, type) === "sum")
    return `no metadata says whether it is a counter or a gauge: write a rule with "without: [${labels.join(", ")}]", an interval, and "type: counter" or "type: gauge"`;
  const series = names.map((value) => [
    { name: "__name__", value },
    { name: "job", value: job },
  ]);
  for (const each of [ruleSet ?? [], otherRuleSets].flat()) {
    const { mappingRules, rollupRules, aggregationRules = [] } = definitionsOf(each);
    const rival =
      [...mappingRules, ...rollupRules].find(({ filter }) =>
        series.some((tags) => parseFilter(filter).matches(tags)),
      ) ??
      (each === ruleSet ? [] : aggregationRules).find(
        ({ filter, aggregate }) => aggregate.dropsInputs && overlaps(filter, names, job),
      );
    if (rival !== undefined)
      return `the rule ${JSON.stringify(rival.name)} of namespace ${each.namespace} matches it too`;
  }
  return undefined;
}

/** The routes of the exploding label, if there is only one and it has any. */
function routesOf(
  { metric, job, labels }: Growth,
  { cells }: PlanContext,
): readonly string[] | undefined {
  const [label = "", other] = labels;
  const cell = cells.find((each) => each.metric === metric && each.job === job);
  return other === undefined ? cell?.routes?.get(label) : undefined;
}

/** One rule for each route, or else one for all series that no rule replaces. */
function newRules(
  growth: Growth,
  names: readonly string[],
  alternatives: readonly (readonly Condition[])[],
  routes: readonly string[] | undefined,
  context: PlanContext,
): readonly AggregationDefinition[] {
  if (alternatives.length === 0) return [];
  if (routes === undefined) return [newRule(growth, names, alternatives, context)];
  const [label = ""] = growth.labels;
  return routes.map((route) => {
    const condition = { label, operator: "=~", value: patternOfRoutes([route]) } as const;
    const narrowed = alternatives.map((all) => [...all, condition]);
    const rule = newRule(growth, names, narrowed, context);
    return { ...rule, name: `${rule.name}: ${route}`, tags: [{ name: label, value: route }] };
  });
}

function nameOf({ metric, job }: Growth, names: readonly string[]): string {
  const family = names.length > 1 ? metric.replace(/_[a-z]+$/, "") : metric;
  return `explosion of ${family}${job === "" ? "" : ` in ${job}`}`;
}

function newRule(
  growth: Growth,
  names: readonly string[],
  alternatives: readonly (readonly Condition[])[],
  context: PlanContext,
): AggregationDefinition {
  const { metric, job, labels } = growth;
  const inputType = typeOfFamily(names, context);
  return {
    name: nameOf(growth, names),
    filter: alternatives.map(formatSelector).join(" or "),
    tags: [],
    aggregate: {
      intervalMillis: context.intervalOf(metric, job),
      grouping: "without",
      labels: labels.toSorted(compareUtf8),
      outputs: [{ type: outputOf(metric, inputType) }],
      over: { type: "values" },
      record: sameName,
      dropsInputs: true,
    },
    ...(inputType !== undefined && { options: { inputType } }),
  };
}

/** The type of all parts of a family. Its buckets tell that of a histogram's sum and count. */
function typeOfFamily(names: readonly string[], context: PlanContext): MetricType {
  const [type, other] = new Set(names.flatMap((name) => context.typeOf(name) ?? []));
  return other === undefined ? type : undefined;
}

function outputOf(metric: string, type: MetricType): Exclude<AggregateOutput["type"], "quantiles"> {
  // Most series of an explosion appear with the value 1 and stay there. Only `total` counts that
  // first value.
  if (type === "counter") return "total";
  if (metric.endsWith("_min")) return "min";
  const hasNoSum = /_(info|created|max|ratio|percent|celsius|timestamp(_seconds)?)$/.test(metric);
  return hasNoSum ? "max" : "sum";
}

/**
 * Whether an aggregator has written a version of a rule that removes these labels, during this
 * explosion.
 */
function wasWritten(
  { job, labels, sinceMillis }: Growth,
  names: readonly string[],
  folds: readonly AggregationDefinition[],
  ruleSet: RuleSet | undefined,
): boolean {
  // A route that appears later gets its rule, although those of the others were written.
  const rules = ruleSet?.aggregationRules?.filter(
    ({ uuid }) => !folds.some(({ id }) => id === uuid),
  );
  return (rules ?? []).some(({ snapshots }) =>
    snapshots.some(({ lastUpdatedBy, lastUpdatedAtNanos, filter, aggregate }, index) => {
      if (Number(lastUpdatedAtNanos / 1_000_000n) < sinceMillis - clockSlackMillis) return false;
      const before = snapshots[index - 1];
      const isRemoved = (label: string): boolean =>
        !keepsLabel(aggregate, label) &&
        (before === undefined || before.tombstoned || keepsLabel(before.aggregate, label));
      return (
        lastUpdatedBy === automaticAuthor && labels.some(isRemoved) && overlaps(filter, names, job)
      );
    }),
  );
}

/** The selector of a metric in a job. */
export function selectorOf({ metric, job }: Pick<Cell, "metric" | "job">): string {
  return formatSelector([
    { label: "__name__", operator: "=", value: metric },
    ...(job === "" ? [] : [{ label: "job", operator: "=" as const, value: job }]),
  ]);
}
