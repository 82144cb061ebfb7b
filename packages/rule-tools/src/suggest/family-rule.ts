/**
 * Finds, for one metric, the rule that saves the most series without changing any known
 * expression's value in hindsight.
 *
 * 1. The labels that no expression needs are candidates for removal.
 * 2. Only candidates that vary among the merged series are removed, since keeping the others costs
 * nothing.
 * 3. The intervals are found at which all expressions keep their values.
 */
import { compareUtf8 } from "@quorate/encoding";
import {
  type Aggregate,
  type AggregationDefinition,
  formatSelector,
  keepsLabel,
  type LabelMatcher,
  parseRules,
  sameName,
  usualReplicaLabels,
} from "@quorate/rules";
import { hasLabel } from "../expressions/label-set.ts";
import {
  type Cadence,
  type Replacement,
  waitsForResults,
  whyTooLate,
  whyValueChanges,
} from "../expressions/replacement.ts";
import { nameLabel } from "../labels.ts";
import type { LeftAlone, SuggestInput, Suggestion, SuggestOptions } from "./advice.ts";
import { type Family, valuesOf } from "./families.ts";
import type { Candidate } from "./intervals.ts";
import { jobOf, ownMetric } from "./parts.ts";
import type { Reader } from "./readers.ts";
import { doubtfulReplicaLabel, senderLabel } from "./sender-labels.ts";

interface Refusal extends Pick<LeftAlone, "cause" | "reason"> {
  /** The place of the expression whose value a rule would change. */
  readonly objector?: string;
}
/** The intervals that suit a metric's expressions in hindsight, and why no longer one does. */
interface Search extends Pick<Candidate, "intervalsMillis"> {
  readonly replacement: Omit<Replacement, "intervalMillis">;
  readonly intervalReason: string | undefined;
}
/** A rule whose interval is still to be chosen. */
export type Draft = Search & Candidate & Pick<Suggestion, "seriesAfter" | "readBy" | "caveats">;
/** A metric to drop. */
type Drop = Pick<Suggestion, "names" | "caveats"> & { readonly isDropped: true };
export type Verdict = Draft | Drop | Refusal;
/** The input of the advice, and what all its series together show. */
export interface Known extends SuggestInput {
  /** The jobs that scrape Quorate's own programs. */
  readonly ownJobs: ReadonlySet<string>;
  /** The labels that tell the scrapers of an HA pair apart. */
  readonly replicaLabels: readonly string[];
}
type Method = Pick<Replacement, "output" | "over">;

/** The smallest share of a metric's series that a rule must save to be worth losing labels. */
const leastShare = 0.2;
/**
 * The intervals to try. All divide an hour, so that the windows of different rules often begin
 * together.
 */
const usualIntervalsMillis = [120, 60, 30, 20, 15, 10, 5, 2, 1].map((seconds) => seconds * 1_000);
/** Matches the labels that usually identify a process or machine, such as `instance` and `pod`. */
export const processLabel: RegExp =
  /^(?:(?:exported|kubernetes|k8s|service)[_.])?(?:instance|pod|node|host|container_id)(?:[_.]?(?:name|id|uid|ip))?$/;

/**
 * Matches the metrics that Prometheus itself makes for each target or alert. They never get a rule.
 */
export const prometheusMetric: RegExp = /^(?:up|scrape_\w+|ALERTS\w*)$/;
/**
 * Matches the metrics by which exporters say whether their target works. They are never dropped.
 */
export const healthMetric: RegExp = /^(?:\w+_up|probe_success)$/;

const fewerBuckets =
  "Only the buckets that no threshold reads are dropped. A later histogram_quantile() would be coarser.";

const fewerSeries = "Other series of this metric are read, and are not dropped.";

const unfitRoles: Readonly<Partial<Record<NonNullable<Family["role"]>, string>>> = {
  quantile: "quantiles of a summary cannot be merged",
  info: "an info metric is there for its labels",
  created: "the times at which counters began cannot be merged",
  mixed: "its senders disagree on its type",
  events: "a timer or set of StatsD has no series to replace",
  "gauge-histogram": "it is a gauge histogram",
};

/**
 * Finds a metric's rule, or the reason why it gets none.
 * @param readers - The selectors that read it.
 */
export function adviseOn(
  family: Family,
  readers: readonly Reader[],
  input: Known,
  options: SuggestOptions,
): Verdict {
  const names = family.members.map(({ name }) => name).sort(compareUtf8);
  if (family.count <= options.leastSaving) return { cause: "small", reason: "it has few series" };
  const [stored] = names.flatMap((name) => input.covered.get(name) ?? []);
  if (stored !== undefined) return { cause: "stored", reason: `${stored} covers it` };
  if (prometheusMetric.test(family.name))
    return { cause: "type", reason: "Prometheus makes it for each target or alert" };
  const [unreadable] = names.flatMap((name) => input.readers.mentioning(name));
  if (unreadable !== undefined)
    return { cause: "read", reason: `${unreadable} names it, and cannot be read` };
  if (readers.length === 0 && options.dropsUnread === true)
    return healthMetric.test(family.name)
      ? { cause: "type", reason: "it says whether a target works" }
      : {
          names,
          isDropped: true,
          ...(family.matchers && {
            caveats: [
              family.matchers.some(({ label }) => label === "le") ? fewerBuckets : fewerSeries,
            ],
          }),
        };
  const labels = labelsOf(family);
  const type = typeOf(family, labels, readers);
  if (typeof type !== "string")
    return readers.length > 0 || healthMetric.test(family.name)
      ? type
      : { cause: "unread", reason: `nothing known reads it; ${type.reason}` };
  if (readers.length === 0 && type === "gauge")
    return {
      cause: "unread",
      reason: "nothing known reads it, so nothing says how to merge this gauge",
    };

  // Whoever mends a cluster must be able to tell its members apart.
  const isOwn =
    ownMetric.test(family.name) ||
    (input.ownJobs.size > 0 && valuesOf(family, "job").every((job) => input.ownJobs.has(job)));
  const { removed, count, free } = removalOf(family, labels, readers, {
    ...options,
    keptLabels: [
      ...options.keptLabels,
      ...(input.externalLabels ?? []),
      ...(isOwn ? ["instance"] : []),
    ],
  });
  const shortfall = whySavesLittle(family.count, count, options);
  if (shortfall !== undefined) return refusalOf(family, free, readers, shortfall, options);
  if (readers.length === 0 && !options.aggregatesUnread) {
    const saving = `without ${removed.join(", ")} it would have ${count}`;
    return { cause: "unread", reason: `nothing known reads it; ${saving}` };
  }
  // A rule counts the two scrapers of an HA pair once, and its results lose their label.
  const replicas = labels.filter((label) => input.replicaLabels.includes(label));
  const wanted = replicas.find((label) => options.keptLabels.includes(label));
  if (wanted !== undefined)
    return { cause: "type", reason: `its results would lose ${wanted}, which is to be kept` };
  const removedLabels = [...removed, ...replicas];
  const keptLabels = labels.filter((label) => !removedLabels.includes(label));
  const cadences = cadencesOf(family, input);
  const late = whyTooLate({ cadences, latenessMillis: options.latenessMillis });
  if (late !== undefined) return { cause: "type", reason: `it ${late}` };
  const base = { removedLabels, keptLabels, type, cadences };
  const found = search(family, readers, base, options);
  if ("cause" in found) return found;
  const readBy = [...new Set(readers.map(({ place }) => place))];
  const caveats = caveatsOf(family, readers, base, options);
  const seriesAfter = replicas.length === 0 ? count : countWithout(family, new Set(removedLabels));
  const draft = { ...found, seriesAfter, names, matchers: family.matchers, readBy };
  return { ...draft, ...(caveats.length > 0 && { caveats }) };
}

/** The series that a family has under a verdict. */
export function seriesLeft(family: Family, verdict: Verdict): number {
  return "isDropped" in verdict ? 0 : "seriesAfter" in verdict ? verdict.seriesAfter : family.count;
}

/** The timing of the jobs that a family has. */
export function cadencesOf(
  { members, matchers = [] }: Family,
  input: SuggestInput,
): readonly Cadence[] {
  return members
    .flatMap(({ name }) => input.cadences?.get(name) ?? [])
    .filter(({ job }) => matchers.every((each) => each.label !== "job" || each.matches(job)));
}

/** The names of all labels of a family's series. */
export function labelsOf({ members }: Family): readonly string[] {
  return [...new Set(members.flatMap((each) => [...each.labels().keys()]))];
}

/** The number of series that a family has without some labels. */
function countWithout({ members }: Family, labels: ReadonlySet<string>): number {
  return members.reduce((sum, each) => sum + each.groupsWithout(labels).count, 0);
}

function caveatsOf(
  { role, fold }: Family,
  readers: readonly Reader[],
  { keptLabels, cadences = [] }: Pick<Replacement, "keptLabels" | "cadences">,
  { scrapeIntervalMillis, latenessMillis }: SuggestOptions,
): readonly string[] {
  const hasIrate = readers.some(({ use }) => use.reading.function === "irate");
  return [
    fold !== undefined &&
      `Panels by ${fold.label} show one line, ${fold.route}, in place of one for each id.`,
    role === undefined &&
      "No metadata gives its type. It is taken for a counter, because its name ends in _total.",
    readers.some(({ use }) => waitsForResults(use, latenessMillis)) &&
      "A selector with an offset reads the last result before that time, which can be an interval older.",
    hasIrate &&
      cadences.length === 0 &&
      `irate() keeps its value only if the metric is scraped every ${scrapeIntervalMillis / 1000}s.`,
    keptLabels.includes(doubtfulReplicaLabel) &&
      'If the label replica names the scrapers of an HA pair, add "replicaLabel: replica".',
    role === "native-histogram" &&
      "A sum of native histograms is as coarse as its coarsest input, as with sum() in PromQL.",
  ].filter((each) => each !== false);
}

function typeOf(
  { name, role }: Family,
  labels: readonly string[],
  readers: readonly Reader[],
): Replacement["type"] | Refusal {
  const refusal = (reason: string): Refusal => ({ cause: "type", reason });
  const hint = name.endsWith("_info") ? "info" : labels.includes("quantile") ? "quantile" : role;
  const unfit = hint && unfitRoles[hint];
  if (unfit !== undefined) return refusal(unfit);
  if (role !== undefined) return role === "gauge" ? "gauge" : "counter";
  // An expression that reads the plain value suggests a gauge, whatever the name says.
  const fitsCounter = ({ use }: Reader): boolean =>
    use.merge === "presence" || /^(?:i?rate|increase)$/.test(use.reading.function ?? "");
  if (name.endsWith("_total") && readers.every(fitsCounter)) return "counter";
  return refusal(
    'no metadata says whether it is a counter or a gauge; a rule for it needs "type: counter" or "type: gauge"',
  );
}

/**
 * Returns the labels to remove, the number of series that then remain, and the labels that no
 * option protects.
 */
function removalOf(
  { members, matchers = [], fold }: Family,
  labels: readonly string[],
  readers: readonly Reader[],
  { keptLabels, scope }: SuggestOptions,
): {
  readonly removed: readonly string[];
  readonly count: number;
  readonly free: readonly string[];
} {
  // Keep the labels that the scope matches on; otherwise outputs could collide with series outside
  // the scope.
  const unfolded = matchers.filter(({ label }) => label !== fold?.label);
  const scoped = [...(scope?.alternatives.flat() ?? []), ...unfolded].map(({ label }) => label);
  // The copies of an HA pair are no saving: a receiver would deduplicate them too.
  const pair = [doubtfulReplicaLabel, ...usualReplicaLabels];
  const kept = new Set(["le", ...pair, ...keptLabels, ...scoped]);
  const free = labels.filter(
    (label) => !kept.has(label) && !senderLabel.test(label) && !label.startsWith("__"),
  );
  const candidates = free.filter((label) =>
    readers.length === 0
      ? processLabel.test(label) || label === fold?.label
      : !readers.some(({ use }) => hasLabel(use.labels, label)),
  );
  const aggregate = aggregateOf({ removedLabels: candidates, output: "sum", intervalMillis: 0 });
  const lost = new Set(labels.filter((label) => !kept.has(label) && !keepsLabel(aggregate, label)));
  const worthRemoving = new Set(readers.flatMap(({ use }) => use.overwrittenLabels));
  let count = 0;
  for (const series of members) {
    const groups = series.groupsWithout(lost);
    count += groups.count;
    for (const label of series.labelsWithin(groups)) worthRemoving.add(label);
  }
  const removed = candidates.filter((label) => worthRemoving.has(label)).sort(compareUtf8);
  return { removed, count, free };
}

/** Whether a saving is large enough to lose labels or their values for. */
export function isWorthSaving(series: number, saved: number, leastSaving: number): boolean {
  return saved >= Math.max(1, leastSaving, series * leastShare);
}

function whySavesLittle(
  before: number,
  after: number,
  { leastSaving }: SuggestOptions,
): string | undefined {
  const saved = before - after;
  if (isWorthSaving(before, saved, leastSaving)) return undefined;
  return saved === 0 ? "a rule would save nothing" : `a rule would save only ${saved}`;
}

/**
 * Explains why a metric gets no rule. If expressions prevent one, names the one whose labels have
 * the most combinations of values.
 */
function refusalOf(
  family: Family,
  free: readonly string[],
  readers: readonly Reader[],
  shortfall: string,
  options: SuggestOptions,
): Refusal {
  if (readers.length === 0)
    return { cause: "unread", reason: `nothing known reads it; ${shortfall}` };
  if (whySavesLittle(family.count, countWithout(family, new Set(free)), options) !== undefined)
    return { cause: "small", reason: shortfall };
  const values = new Map(family.members.flatMap((each) => [...each.labels()]));
  const costliest = free.toSorted(
    (one, other) => (values.get(other) ?? 0) - (values.get(one) ?? 0),
  );
  const needs = ({ use }: Reader): number =>
    free.reduce((all, each) => all * (hasLabel(use.labels, each) ? (values.get(each) ?? 1) : 1), 1);
  const reader = readers.reduce((one, other) => (needs(other) > needs(one) ? other : one));
  for (const label of costliest.filter((each) => hasLabel(reader.use.labels, each))) {
    const trial = { removedLabels: [label], keptLabels: [], intervalMillis: 0 };
    const objection = objectionOf([reader], { ...trial, output: "sum", type: "gauge" });
    if (objection !== undefined) return objection;
  }
  return { cause: "small", reason: shortfall };
}

function search(
  family: Family,
  readers: readonly Reader[],
  base: Pick<Replacement, "removedLabels" | "keptLabels" | "type" | "cadences">,
  { intervalMillis: longest, scrapeIntervalMillis, latenessMillis }: SuggestOptions,
): Search | Refusal {
  const shorter = [
    ...usualIntervalsMillis.filter((each) => each > scrapeIntervalMillis),
    scrapeIntervalMillis,
  ];
  const scrapes = (base.cadences ?? []).flatMap(({ everyMillis }) => everyMillis ?? []);
  const hasIrate = readers.some(({ use }) => use.reading.function === "irate");
  const measured = hasIrate ? scrapes.filter((each) => each % 1_000 === 0) : [];
  const intervals = [...new Set([longest, ...shorter, ...measured])]
    .filter((each) => each <= longest)
    .sort((one, other) => other - one);
  const method = methodOf(family, readers, base.type);
  const replacement = { ...base, ...method, scrapeIntervalMillis, latenessMillis };
  const objections = intervals.map((intervalMillis) =>
    objectionOf(readers, { ...replacement, intervalMillis }),
  );
  const first = objections.indexOf(undefined);
  if (first === -1) return objections.at(-1) ?? { cause: "read", reason: "" };
  const intervalsMillis = intervals.filter((_, index) => objections[index] === undefined);
  return { replacement, intervalsMillis, intervalReason: objections[first - 1]?.reason };
}

/**
 * Chooses the rule's output. A metric name can have only one, so the first expression that uses
 * values decides.
 */
function methodOf({ role }: Family, readers: readonly Reader[], type: Replacement["type"]): Method {
  const use = readers.find((each) => each.use.merge !== "presence")?.use;
  if (use === undefined) return { output: type === "gauge" ? "max" : "sum" };
  const isPart = role === "histogram" || role === "summary" || role === "native-histogram";
  if (isPart || (use.merge !== "max" && use.merge !== "min")) return { output: "sum" };
  const isOverTime = use.reading.function === `${use.merge}_over_time`;
  return { output: use.merge, over: isOverTime ? "samples" : "values" };
}

function objectionOf(readers: readonly Reader[], replacement: Replacement): Refusal | undefined {
  for (const { use, place } of readers) {
    const why = whyValueChanges(use, replacement);
    if (why !== undefined)
      return { cause: "read", reason: `in ${place}, ${use.text} ${why}`, objector: place };
  }
  return undefined;
}

function aggregateOf({
  removedLabels: labels,
  output,
  over = "values",
  intervalMillis,
}: Method & Pick<Replacement, "removedLabels" | "intervalMillis">): Aggregate {
  return {
    intervalMillis,
    grouping: "without",
    labels,
    outputs: [{ type: output === "max" || output === "min" ? output : "sum" }],
    over: { type: over === "samples" ? over : "values" },
    record: sameName,
    dropsInputs: true,
  };
}

/** The rule that replaces the series of a family. */
export function ruleOf(
  family: Family,
  replacement: Replacement,
  options: SuggestOptions,
): AggregationDefinition {
  const isPair = replacement.removedLabels.includes(doubtfulReplicaLabel);
  const removedLabels = replacement.removedLabels.filter(
    (label) => label !== doubtfulReplicaLabel && !usualReplicaLabels.includes(label),
  );
  // The series of an id often appears with its only request. Only `total` counts that first value.
  const countsFirst =
    family.fold !== undefined && replacement.type === "counter" && replacement.output === "sum";
  return {
    ...selectionOf(family, options),
    tags: family.fold ? [{ name: family.fold.label, value: family.fold.route }] : [],
    aggregate: {
      ...aggregateOf({ ...replacement, removedLabels }),
      ...(countsFirst && { outputs: [{ type: "total" }] }),
      ...(isPair && { replicaLabel: doubtfulReplicaLabel }),
    },
    // With its type, the rule does not depend on a sender's metadata.
    options: { inputType: replacement.type },
  };
}

/** The rule that drops a metric. */
export function dropRuleOf(family: Family, options: SuggestOptions): AggregationDefinition {
  const [{ aggregationRules: [rule] = [] } = {}] = parseRules("rules: [{ match: a, outputs: [] }]");
  if (rule === undefined) throw new Error("The text has a rule");
  return { ...rule, ...selectionOf(family, options) };
}

/** The selector of a family within the scope, and a name for its rule: the selector can be long. */
function selectionOf(
  family: Family,
  { scope }: SuggestOptions,
): Pick<AggregationDefinition, "name" | "filter"> {
  const names = family.members.map(({ name }) => name).sort(compareUtf8);
  const alternatives: readonly (readonly LabelMatcher[])[] = scope?.alternatives ?? [[]];
  const selectors = names.flatMap((name) =>
    alternatives
      .filter((all) => all.every((each) => each.label !== nameLabel || each.matches(name)))
      .map((all) =>
        formatSelector([
          { label: nameLabel, operator: "=", value: name },
          ...all.filter(({ label }) => label !== nameLabel),
          ...(family.matchers ?? []),
        ]),
      ),
  );
  const part = family.fold?.route ?? jobOf(family);
  return { name: part ? `${family.name} of ${part}` : family.name, filter: selectors.join(" or ") };
}
