/**
 * Finds, for each metric, the rule that saves the most series without changing any known expression's
 * value.
 *
 * 1. The labels that no expression needs are candidates for removal.
 * 2. Only candidates that vary among the merged series are removed, since keeping the others costs
 * nothing.
 * 3. The intervals are found at which all expressions keep their values in hindsight.
 * 4. Among those, `intervals.ts` chooses the longest at which alerts and recording rules stay true live.
 */
import { compareUtf8 } from "@quorate/encoding";
import {
  type Aggregate,
  type AggregationDefinition,
  defaultRuleName,
  formatSelector,
  keepsLabel,
  type LabelMatcher,
  sameName,
  type SeriesSelector,
} from "@quorate/rules";
import type { ExpressionDelay } from "../delay/delay-check.ts";
import { offsetFor, type Stream } from "../delay/result-age.ts";
import { hasLabel } from "../expressions/label-set.ts";
import {
  type Cadence,
  type Replacement,
  whyTooLate,
  whyValueChanges,
} from "../expressions/replacement.ts";
import type { FamilyTypes } from "../family-types.ts";
import { nameLabel } from "../labels.ts";
import { familiesOf, type Family } from "./families.ts";
import { type Candidate, chooseIntervals } from "./intervals.ts";
import type { Reader, Readers } from "./readers.ts";
import type { SeriesTable } from "./series-table.ts";

/** The series, metadata and expressions on which suggestions are based. */
export interface SuggestInput {
  readonly table: SeriesTable;
  readonly types: FamilyTypes;
  readonly readers: Readers;
  /** Maps a metric name to a stored rule that already replaces or drops some of its series. */
  readonly covered: ReadonlyMap<string, string>;
  /** The timing of samples, keyed by metric name. @default none is known */
  readonly cadences?: ReadonlyMap<string, readonly Cadence[]>;
  /** The timing of the stored rules' output series, keyed by metric name. @default there are none */
  readonly streams?: ReadonlyMap<string, readonly Stream[]>;
}

export interface SuggestOptions {
  /** The longest interval that a suggested rule may have. */
  readonly intervalMillis: number;
  /** The scrape interval: the shortest interval that a rule may have, and the basis of `$__rate_interval`. */
  readonly scrapeIntervalMillis: number;
  /** The aggregator's default lateness. */
  readonly latenessMillis: number;
  /** Prometheus' `rule_query_offset`. @default 0 */
  readonly queryOffsetMillis?: number | undefined;
  /** Labels that must never be removed, in addition to `le` and the replica labels of HA pairs. */
  readonly keptLabels: readonly string[];
  /** The fewest series that a rule must save to be suggested. */
  readonly leastSaving: number;
  /**
   * Whether to suggest removing labels such as `pod` from counters and histograms that no expression
   * reads.
   */
  readonly aggregatesUnread: boolean;
  /** The selector by which the table was filled. Suggested rules are restricted to it. @default all series */
  readonly scope?: SeriesSelector | undefined;
}

/** A suggested rule, with the number of observed series before and after it. */
export interface Suggestion {
  readonly metric: string;
  readonly series: number;
  readonly seriesAfter: number;
  /** The metric names that the rule matches. A histogram has several. */
  readonly names: readonly string[];
  /** The locations of the expressions that read the metric. */
  readonly readBy: readonly string[];
  /** The reason why the rule's interval is shorter than the longest allowed. */
  readonly intervalReason?: string;
  readonly rule: AggregationDefinition;
}

/** A metric for which no rule is suggested, with the reason. */
export interface LeftAlone {
  readonly metric: string;
  readonly series: number;
  readonly cause: "read" | "delay" | "unread" | "type" | "stored" | "small";
  readonly reason: string;
  /** The metric names that a rule would match; given with the cause `delay`. */
  readonly names?: readonly string[];
}

/** The suggested rules, greatest saving first, and the metrics without a rule, most series first. */
export interface Advice {
  readonly suggestions: readonly Suggestion[];
  readonly leftAlone: readonly LeftAlone[];
  /** The verdicts on the alerts and recording rules that would read results. */
  readonly delays?: readonly ExpressionDelay[];
  /** What a larger `rule_query_offset` would gain; absent if nothing. */
  readonly withOffset?: OffsetGain;
}

/** The further rules that keep all alerts true once Prometheus has a larger `rule_query_offset`. */
export interface OffsetGain {
  readonly queryOffsetSeconds: number;
  readonly rules: number;
  readonly savedSeries: number;
  /** The metrics of those rules. */
  readonly metrics: readonly string[];
}

/**
 * Suggests an aggregation rule for each metric where one saves enough series and breaks no known
 * expression.
 */
export function suggestRules(input: SuggestInput, options: SuggestOptions): Advice {
  const all = familiesOf(input.table, input.types)
    .toSorted((one, other) => other.count - one.count || compareUtf8(one.name, other.name))
    .map((family) => ({
      metric: family.name,
      series: family.count,
      ...adviseOn(family, input, options),
    }));
  const drafts = all.filter((each) => "replacement" in each);
  const { queryOffsetMillis = 0 } = options;
  const choose = (offsetMillis: number): ReturnType<typeof chooseIntervals> =>
    chooseIntervals(drafts, input.readers.delayCheck, {
      ...options,
      queryOffsetMillis: offsetMillis,
      stored: input.streams ?? new Map(),
    });
  const { choices, delays } = choose(queryOffsetMillis);
  const decided = all.map((each): Suggestion | LeftAlone => {
    if ("cause" in each) return each;
    const { metric, series, seriesAfter, names, readBy, replacement } = each;
    const { intervalMillis, objection = each.intervalReason } = choices.get(each) ?? {};
    if (intervalMillis === undefined)
      return { metric, series, names, cause: "delay", reason: objection ?? "" };
    return {
      metric,
      series,
      seriesAfter,
      names,
      readBy,
      ...(objection !== undefined && { intervalReason: objection }),
      rule: ruleOf(names, { ...replacement, intervalMillis }, options),
    };
  });
  const saved = ({ series, seriesAfter }: Pick<Suggestion, "series" | "seriesAfter">): number =>
    series - seriesAfter;
  const declined = drafts.filter((each) => choices.get(each)?.intervalMillis === undefined);
  const offsetMillis = offsetFor(options.latenessMillis);
  const isWorthTrying = declined.length > 0 && offsetMillis > queryOffsetMillis;
  const later = isWorthTrying ? choose(offsetMillis).choices : choices;
  const gained = declined.filter((each) => later.get(each)?.intervalMillis !== undefined);
  const withOffset = {
    queryOffsetSeconds: offsetMillis / 1000,
    rules: gained.length,
    savedSeries: gained.reduce((sum, each) => sum + saved(each), 0),
    metrics: gained.map(({ metric }) => metric),
  };
  return {
    suggestions: decided
      .filter((each) => "rule" in each)
      .sort((one, other) => saved(other) - saved(one)),
    leftAlone: decided.filter((each) => "cause" in each),
    delays,
    ...(gained.length > 0 && { withOffset }),
  };
}

type Refusal = Pick<LeftAlone, "cause" | "reason">;
/** The intervals that suit a metric's expressions in hindsight, and why no longer one does. */
interface Search extends Pick<Candidate, "intervalsMillis"> {
  readonly replacement: Omit<Replacement, "intervalMillis">;
  readonly intervalReason: string | undefined;
}
type Verdict = (Search & Pick<Suggestion, "seriesAfter" | "names" | "readBy">) | Refusal;
type Method = Pick<Replacement, "output" | "over">;

/** The smallest share of a metric's series that a rule must save to be worth losing labels. */
const leastShare = 0.2;
/** The intervals to try. All divide an hour, so that the windows of different rules often begin together. */
const usualIntervalsMillis = [120, 60, 30, 20, 15, 10, 5, 2, 1].map((seconds) => seconds * 1_000);
/** Matches the labels that usually identify a process or machine, such as `instance` and `pod`. */
const processLabel =
  /^(?:(?:exported|kubernetes|k8s|service)[_.])?(?:instance|pod|node|host|container_id)(?:[_.]?(?:name|id|uid|ip))?$/;

const unfitRoles: Readonly<Partial<Record<NonNullable<Family["role"]>, string>>> = {
  quantile: "quantiles of a summary cannot be merged",
  info: "an info metric is there for its labels",
  created: "the times at which counters began cannot be merged",
  mixed: "its senders disagree on its type",
  events: "a timer or set of StatsD has no series to replace",
  "gauge-histogram": "it is a gauge histogram",
  "native-histogram": "it is a native histogram, whose sum takes a rule of your own",
};

function adviseOn(family: Family, input: SuggestInput, options: SuggestOptions): Verdict {
  const names = family.members.map(({ name }) => name).sort(compareUtf8);
  if (family.count <= options.leastSaving) return { cause: "small", reason: "it has few series" };
  const [stored] = names.flatMap((name) => input.covered.get(name) ?? []);
  if (stored !== undefined) return { cause: "stored", reason: `${stored} covers it` };
  const readers = names.flatMap((name) => input.readers.of(name));
  const labels = [...new Set(family.members.flatMap((each) => [...each.labels().keys()]))];
  const type = typeOf(family, labels, readers);
  if (typeof type !== "string") return type;
  const unreadable = input.readers.unreadable.find(({ text }) => text.includes(family.name));
  if (unreadable !== undefined)
    return { cause: "read", reason: `${unreadable.place} names it, and cannot be read` };
  if (readers.length === 0 && type === "gauge")
    return {
      cause: "unread",
      reason: "nothing known reads it, so nothing says how to merge this gauge",
    };

  const { removed, count, free } = removalOf(family, labels, readers, options);
  const shortfall = whySavesLittle(family.count, count, options);
  if (shortfall !== undefined) return refusalOf(family, free, readers, shortfall, options);
  if (readers.length === 0 && !options.aggregatesUnread) {
    const saving = `without ${removed.join(", ")} it would have ${count}`;
    return { cause: "unread", reason: `nothing known reads it; ${saving}` };
  }
  const keptLabels = labels.filter((label) => !removed.includes(label));
  const cadences = names.flatMap((name) => input.cadences?.get(name) ?? []);
  const late = whyTooLate({ cadences, latenessMillis: options.latenessMillis });
  if (late !== undefined) return { cause: "type", reason: `it ${late}` };
  const base = { removedLabels: removed, keptLabels, type, cadences };
  const found = search(family, readers, base, options);
  if ("cause" in found) return found;
  const readBy = [...new Set(readers.map(({ place }) => place))];
  return { ...found, seriesAfter: count, names, readBy };
}

function typeOf(
  { name, role }: Family,
  labels: readonly string[],
  readers: readonly Reader[],
): Replacement["type"] | Refusal {
  const refusal = (reason: string): Refusal => ({ cause: "type", reason });
  if (/^(?:up|scrape_\w+|ALERTS\w*)$/.test(name))
    return refusal("Prometheus makes it for each target or alert");
  const hint = name.endsWith("_info") ? "info" : labels.includes("quantile") ? "quantile" : role;
  const unfit = hint && unfitRoles[hint];
  if (unfit !== undefined) return refusal(unfit);
  if (role !== undefined) return role === "gauge" ? "gauge" : "counter";
  const isRated = ({ use }: Reader): boolean =>
    /^(?:rate|increase)$/.test(use.reading.function ?? "");
  if (name.endsWith("_total") && readers.length > 0 && readers.every(isRated)) return "counter";
  return refusal("no metadata says whether it is a counter or a gauge");
}

/**
 * Returns the labels to remove, the number of series that then remain, and the labels that no option
 * protects.
 */
function removalOf(
  { members }: Family,
  labels: readonly string[],
  readers: readonly Reader[],
  { keptLabels, scope }: SuggestOptions,
): {
  readonly removed: readonly string[];
  readonly count: number;
  readonly free: readonly string[];
} {
  // Keep the labels that the scope matches on; otherwise outputs could collide with series outside the
  // scope.
  const scoped = scope?.alternatives.flat().map(({ label }) => label) ?? [];
  // Keep the labels of HA pairs, so that the receiver can deduplicate. Summing both replicas doubles the
  // value.
  const pair = [
    "replica",
    "prometheus_replica",
    ...(labels.includes("__replica__") ? ["cluster"] : []),
  ];
  const kept = new Set(["le", ...pair, ...keptLabels, ...scoped]);
  const free = labels.filter((label) => !kept.has(label) && !label.startsWith("__"));
  const candidates = free.filter((label) =>
    readers.length === 0
      ? processLabel.test(label)
      : !readers.some(({ use }) => hasLabel(use.labels, label)),
  );
  const aggregate = aggregateOf({ removedLabels: candidates, output: "sum", intervalMillis: 0 });
  const lost = new Set(labels.filter((label) => !keepsLabel(aggregate, label)));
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

function whySavesLittle(
  before: number,
  after: number,
  { leastSaving }: SuggestOptions,
): string | undefined {
  const saved = before - after;
  if (saved >= Math.max(1, leastSaving, before * leastShare)) return undefined;
  return saved === 0 ? "a rule would save nothing" : `a rule would save only ${saved}`;
}

/**
 * Explains why a metric gets no rule. If expressions prevent one, names the one that needs the most
 * labels.
 */
function refusalOf(
  { members, count }: Family,
  free: readonly string[],
  readers: readonly Reader[],
  shortfall: string,
  options: SuggestOptions,
): Refusal {
  if (readers.length === 0)
    return { cause: "unread", reason: `nothing known reads it; ${shortfall}` };
  const least = members.reduce((sum, each) => sum + each.groupsWithout(new Set(free)).count, 0);
  if (whySavesLittle(count, least, options) !== undefined)
    return { cause: "small", reason: shortfall };
  const values = new Map(members.flatMap((each) => [...each.labels()]));
  const costliest = free.toSorted(
    (one, other) => (values.get(other) ?? 0) - (values.get(one) ?? 0),
  );
  const needs = ({ use }: Reader): number =>
    free.filter((label) => hasLabel(use.labels, label)).length;
  const reader = readers.reduce((one, other) => (needs(other) > needs(one) ? other : one));
  for (const label of costliest.filter((each) => hasLabel(reader.use.labels, each))) {
    const trial = { removedLabels: [label], keptLabels: [], intervalMillis: 0 };
    const reason = objectionOf([reader], { ...trial, output: "sum", type: "gauge" });
    if (reason !== undefined) return { cause: "read", reason };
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
  const intervals = [longest, ...shorter.filter((each) => each < longest)];
  const method = methodOf(family, readers, base.type);
  const replacement = { ...base, ...method, scrapeIntervalMillis, latenessMillis };
  const objections = intervals.map((intervalMillis) =>
    objectionOf(readers, { ...replacement, intervalMillis }),
  );
  const first = objections.indexOf(undefined);
  if (first === -1) return { cause: "read", reason: objections.at(-1) ?? "" };
  const intervalsMillis = intervals.filter((_, index) => objections[index] === undefined);
  return { replacement, intervalsMillis, intervalReason: objections[first - 1] };
}

/**
 * Chooses the rule's output. A metric name can have only one, so the first expression that uses values
 * decides.
 */
function methodOf({ role }: Family, readers: readonly Reader[], type: Replacement["type"]): Method {
  const use = readers.find((each) => each.use.merge !== "presence")?.use;
  if (use === undefined) return { output: type === "gauge" ? "max" : "sum" };
  const isPart = role === "histogram" || role === "summary";
  if (isPart || (use.merge !== "max" && use.merge !== "min")) return { output: "sum" };
  const isOverTime = use.reading.function === `${use.merge}_over_time`;
  return { output: use.merge, over: isOverTime ? "samples" : "values" };
}

function objectionOf(readers: readonly Reader[], replacement: Replacement): string | undefined {
  for (const { use, place } of readers) {
    const why = whyValueChanges(use, replacement);
    if (why !== undefined) return `in ${place}, ${use.text} ${why}`;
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

function ruleOf(
  names: readonly string[],
  replacement: Replacement,
  { scope }: SuggestOptions,
): AggregationDefinition {
  const alternatives: readonly (readonly LabelMatcher[])[] = scope?.alternatives ?? [[]];
  const selectors = names.flatMap((name) =>
    alternatives
      .filter((all) => all.every((each) => each.label !== nameLabel || each.matches(name)))
      .map((all) =>
        formatSelector([
          { label: nameLabel, operator: "=", value: name },
          ...all.filter(({ label }) => label !== nameLabel),
        ]),
      ),
  );
  const filter = selectors.join(" or ");
  const aggregate = aggregateOf(replacement);
  // Set the type unless the name implies it: until metadata arrives, the aggregator guesses from the
  // name.
  const isAsNamed = names.every(
    (name) => /_(?:total|sum|count|bucket)$/.test(name) === (replacement.type === "counter"),
  );
  return {
    name: defaultRuleName(filter, aggregate),
    filter,
    tags: [],
    aggregate,
    ...(!isAsNamed && { options: { inputType: replacement.type } }),
  };
}
