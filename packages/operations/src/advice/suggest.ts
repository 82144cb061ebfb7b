/** Suggests aggregation rules that save series and change the value of no known expression. */
import { predict, type Prediction, type SeriesType } from "@quorate/planner";
import {
  type Advice,
  type Drops,
  findDrops,
  loggedPlace,
  planThinning,
  rawStream,
  Readers,
  SeriesTable,
  type Stream,
  type SuggestOptions,
  suggestRules,
  type ThinningPlan,
} from "@quorate/rule-tools";
import { allRules, definitionsOf, type Metric } from "@quorate/rules";
import { OperationError } from "../io/operation-error.ts";
import { withSetAside } from "../readers/set-aside.ts";
import type { StoredRules } from "../rules/namespaces.ts";
import { externalLabelsOf } from "../series/prometheus.ts";
import type { RemoteSource } from "../series/remote-source.ts";
import { comparisonReporter, type SeriesSources, streamSeries } from "../series/stream-series.ts";
import type { AggregatorSettings } from "./aggregator-settings.ts";
import { firstOf } from "../text/listed.ts";
import { loadedQueryOffset, loadedRules } from "./loaded-rules.ts";
import { withReaders } from "./query-counts.ts";
import type { FoundExpressions } from "./read-expressions.ts";
import { receiverSight } from "./receivers.ts";
import { compileStored } from "./rule-source.ts";
import { type OpenSaving, StoredSavings } from "./stored-savings.ts";

/** A reason to trust the suggestions less. */
export interface SuggestWarning {
  readonly kind:
    | "unreadable"
    | "nameless"
    | "no-expressions"
    | "missing-series"
    | "drops-inputs"
    | "no-metadata";
  readonly message: string;
}

/** The expressions whose values the suggested rules must keep. */
export interface KnownReaders {
  readonly readers: Readers;
  /** Whether a server's alerts and recording rules are missing. No metric then counts as unread. */
  readonly lacksRules?: boolean;
  /** The files, URLs and servers that the expressions come from. */
  readonly origins?: readonly string[];
  /** A sentence for each receiver whose rules were not seen. A report begins with these. */
  readonly unseen?: readonly string[];
  readonly warnings: readonly SuggestWarning[];
}

/** The input of {@link suggest}. */
export interface SuggestRequest {
  readonly readers: KnownReaders;
  /** Metrics that a stored rule already replaces or drops get no suggestion. */
  readonly stored: StoredRules;
  readonly settings: AggregatorSettings;
  readonly sources: SeriesSources;
  /** Without `queryOffsetMillis`, that of a Prometheus source counts. */
  readonly options: Omit<SuggestOptions, "latenessMillis" | "scope">;
  /** The scrape interval to assume if the sources show none. @default samples are not counted */
  readonly assumedScrapeMillis?: number | undefined;
  /** Whether the result has `drops`. That needs `dropsUnread`. @default false */
  readonly listsDrops?: boolean;
  /** Further rules in force, which the suggestions may replace. */
  readonly own?: {
    /** Is shown each series. Returns the type that a rule states for it. */
    add(metric: Metric, type: SeriesType | undefined): string | undefined;
    /** Whether a metric was read behind its rule, so that its timing is not that of the scrapes. */
    isResult(name: string): boolean;
  };
}

/** The suggested rules, and why the other metrics get none. */
export interface Suggestions extends Advice {
  /** How many series were read. */
  readonly series: number;
  /** How many series would remain with all suggested rules. */
  readonly seriesAfter: number;
  /**
   * How many series would remain if the unread ones were dropped as well; absent if that is
   * unknown.
   */
  readonly seriesAfterDrops?: number;
  /** The whole metrics that a sender can drop by itself. */
  readonly drops?: Drops;
  /** The number of series of each metric. It comes with `drops`. */
  readonly counts?: ReadonlyMap<string, number>;
  readonly thinning?: ThinningPlan;
  /** The stored rules that would save more without further labels. */
  readonly openSavings: readonly OpenSaving[];
  /** How many expressions the rules were checked against. */
  readonly expressions: number;
  /** The `rule_query_offset` under which alerts and recording rules were judged. */
  readonly queryOffsetSeconds: number;
  /** The most by which an alert or recording rule follows its inputs later than over raw data. */
  readonly delaySeconds: number;
  readonly warnings: readonly SuggestWarning[];
}

const shownProblems = 20;
/** A time at which all stored changes are in force. */
const farFuture = Date.UTC(2200, 0);

/**
 * Analyzes the given expressions, and the rules that a Prometheus has loaded.
 *
 * @param found - Undefined if the user has given no dashboards.
 */
export async function findReaders(
  found: FoundExpressions | undefined,
  prometheus?: RemoteSource,
): Promise<KnownReaders> {
  const {
    expressions = [],
    problems = [],
    warnings: empty = ["No dashboards were given: these rules may break any of them."],
  } = found ?? {};
  // A query log repeats the expressions of rules without their names, so it goes last.
  const ruler = await loadedRules(prometheus, expressions);
  const { isComplete, unseen } = await receiverSight(prometheus, found);
  const loaded = withSetAside(ruler.expressions, found?.setAside).map((each) =>
    isComplete ? { ...each, isScraperOnly: true } : each,
  );
  const readers = new Readers(
    [...expressions, ...loaded].sort(
      (one, other) => Number(one.place === loggedPlace) - Number(other.place === loggedPlace),
    ),
  );
  const all = [
    ...ruler.problems,
    ...problems,
    ...readers.unreadable.map(({ place, problem }) => `${place}: ${problem}`),
  ];
  const nameless = readers.all.filter(
    ({ waiver, use }) => waiver === "nameless" && use.merge !== "presence",
  );
  const warnings = [
    ...firstOf(all, shownProblems).map((problem) =>
      warning("unreadable", `Not checked: ${problem}`),
    ),
    ...firstOf(
      [...new Set(nameless.map(({ place, use }) => `${place}: ${use.text}`))],
      shownProblems,
    ).map((each) => warning("nameless", `Names no metric, and so prevents no rule: ${each}`)),
    ...[...ruler.warnings, ...empty].map((message) => warning("no-expressions", message)),
  ];
  const origins = [...new Set([...loaded, ...expressions].map(({ file }) => file))];
  return { readers, warnings, origins, unseen, lacksRules: ruler.problems.length > 0 };
}

/** Reads the series and suggests rules, ordered by the series that they save. */
export async function suggest(request: SuggestRequest): Promise<Suggestions> {
  const {
    sources,
    settings,
    readers: { readers, warnings: doubts, lacksRules = false },
  } = request;
  if (lacksRules && (request.options.aggregatesUnread || request.options.dropsUnread === true))
    throw new OperationError(
      "invalid-input",
      "Cannot tell which metrics are unread: the credentials do not allow the list of alerts and recording rules; give the rule files with --expressions, or leave out --unread",
    );
  const stored = compileStored(request.stored).rules;
  const table = new SeriesTable();
  const covered = new Map<string, string>();
  const streams = new Map<string, Stream[]>();
  const savings = new StoredSavings();
  const eventually = {
    ...settings,
    storagePolicies: [],
    passesOriginals: true,
    atMillis: farFuture,
  };
  const found = await streamSeries(withReaders(sources, readers.expressions), (metric, type) => {
    const stated = request.own?.add(metric, type);
    table.add(metric, type ?? stated);
    if (stored.size === 0) return;
    const prediction = predict(stored, metric, eventually, type);
    savings.add(metric, prediction, type);
    noteStreams(streams, metric, prediction, settings.latenessMillis);
    const rule = covered.has(metric.name) ? undefined : coveringRule(metric, prediction);
    if (rule !== undefined) covered.set(metric.name, rule);
  });
  const { count, types, externalLabels, gaps } = found;
  readers.addStoredNames(table, types);
  const input = {
    table,
    types,
    externalLabels,
    readers,
    covered,
    streams,
    ruleNames: ruleNamesOf(request.stored),
    onCompared: comparisonReporter(sources),
  };
  const queryOffsetMillis =
    request.options.queryOffsetMillis ?? (await loadedQueryOffset(sources.prometheus));
  const options = {
    ...request.options,
    queryOffsetMillis,
    scope: sources.selector,
    latenessMillis: settings.latenessMillis,
    // Without expressions, every metric would count as unread.
    dropsUnread: request.options.dropsUnread === true && readers.count > 0,
  };
  // Measuring a metric's scrapes costs queries, so a first pass finds the metrics that could get a
  // rule.
  const first = suggestRules(input, options);
  const late = first.leftAlone.filter(({ cause }) => cause === "delay");
  const aggregated = first.suggestions.filter(({ seriesAfter }) => seriesAfter > 0);
  const cadences = await found.cadencesOf(
    [...aggregated, ...late]
      .flatMap(({ names = [] }) => names)
      .filter((name) => request.own?.isResult(name) !== true),
  );
  const advice = cadences.size === 0 ? first : suggestRules({ ...input, cadences }, options);
  const warnings = [...doubts, ...gaps.map((gap) => warning("missing-series", gap))];
  if (!settings.passesOriginals)
    warnings.push(
      warning(
        "drops-inputs",
        "With --originals drop, the aggregator passes on no series but these results.",
      ),
    );
  if (types.size === 0)
    warnings.push(
      warning("no-metadata", "The series came without metadata, so most types are unknown."),
    );
  const left = ({ suggestions }: Advice): number =>
    suggestions.reduce((rest, each) => rest - each.series + each.seriesAfter, count);
  const withDrops = (): Advice =>
    options.dropsUnread
      ? advice
      : suggestRules({ ...input, cadences }, { ...options, dropsUnread: true });
  const drops = async (): Promise<Pick<Suggestions, "drops" | "counts">> => {
    const external = sources.prometheus ? await externalLabelsOf(sources.prometheus) : [];
    const knowsLabel = (label: string): boolean =>
      gaps.length === 0 && external.every(({ name }) => name !== label);
    const counts = new Map(Array.from(table.metrics, ([name, { count }]) => [name, count]));
    return { drops: findDrops(advice, { table, readers, knowsLabel }), counts };
  };
  const further = suggestRules(
    { table: savings.results, types, externalLabels, readers, covered: new Map() },
    { ...options, dropsUnread: false, aggregatesUnread: false },
  );
  const thinning = async (): Promise<ThinningPlan> => {
    const measured = (await found.cadencesOf(["up"])).get("up") ?? [];
    const assumed = { job: "", everyMillis: request.assumedScrapeMillis, lateMillis: 0 };
    const scrapes = measured.some(({ everyMillis }) => everyMillis) ? measured : [assumed];
    const isThinned = [...request.stored.values()].some(
      ({ ruleSet }) => (definitionsOf(ruleSet).thinningRules ?? []).length > 0,
    );
    const mayThin = !isThinned && settings.passesOriginals && readers.count > 0 && !lacksRules;
    return planThinning({ ...input, ...advice, scrapes, mayThin }, options);
  };
  return {
    ...(request.listsDrops !== true && { thinning: await thinning() }),
    ...(request.listsDrops === true && (await drops())),
    series: count,
    seriesAfter: left(advice),
    ...(readers.count > 0 && !lacksRules && { seriesAfterDrops: left(withDrops()) }),
    expressions: readers.count,
    queryOffsetSeconds: queryOffsetMillis / 1_000,
    delaySeconds: (advice.delays ?? []).reduce(
      (most, each) => Math.max(most, each.delaySeconds),
      0,
    ),
    warnings,
    ...advice,
    ...savings.explain(advice, further),
  };
}

function ruleNamesOf(stored: StoredRules): ReadonlySet<string> {
  const rules = [...stored.values()].flatMap(({ ruleSet }) => allRules(definitionsOf(ruleSet)));
  return new Set(rules.map(({ rule }) => rule.name));
}

/** Adds the timing of what the stored rules send for one series to `streams`, by metric name. */
function noteStreams(
  streams: Map<string, Stream[]>,
  input: Metric,
  { isPassedOn, results }: Prediction,
  latenessMillis: number,
): void {
  const note = (name: string, stream: Stream): void => {
    const known = streams.get(name) ?? [];
    const isSame = (each: Stream): boolean =>
      each.intervalMillis === stream.intervalMillis &&
      each.latenessMillis === stream.latenessMillis;
    if (!known.some(isSame)) streams.set(name, [...known, stream]);
  };
  if (isPassedOn) note(input.name, rawStream);
  for (const { metric, meaning } of results) {
    const { intervalMillis, delayMillis } = meaning;
    note(metric.name, {
      metric: metric.name,
      intervalMillis,
      latenessMillis: latenessMillis + delayMillis,
    });
  }
}

function warning(kind: SuggestWarning["kind"], message: string): SuggestWarning {
  return { kind, message };
}

/**
 * Names the stored rule that drops a series, or that produces outputs with the same metric name.
 * A rule that only adds other metrics does not count.
 */
function coveringRule(
  metric: Metric,
  { isPassedOn, results, aggregations, passedDespite }: Prediction,
): string | undefined {
  // Such a rule will replace the series once their metadata has come.
  const waiting = passedDespite.find(({ cause }) => cause === "unknown_type");
  if (waiting !== undefined) return `the stored rule "${waiting.rule}"`;
  if (isPassedOn && results.every((each) => each.metric.name !== metric.name)) return undefined;
  const rule = aggregations.find(({ snapshot }) => snapshot.aggregate.dropsInputs);
  return rule === undefined ? "a stored rule" : `the stored rule "${rule.snapshot.name}"`;
}
