/** What is to be proved: the rules of a file, or else the metrics whose series differ. */
import {
  admitsName,
  type Allowance,
  hasLabel,
  NameIndex,
  namesOf,
  type PlacedExpression,
  type Use,
} from "@quorate/rule-tools";
import {
  defaultLatenessMillis,
  type LabelMatcher,
  type Metric,
  parseSelector,
  SeriesSelector,
} from "@quorate/rules";
import type { RuleFile } from "../../rules/rule-file.ts";
import { selectorOfName } from "../../series/prometheus-forms.ts";
import type { RemoteSource } from "../../series/remote-source.ts";
import { dryRun } from "../dry-run.ts";
import type { RuleName } from "../rule-counts.ts";
import {
  type Census,
  type Counts,
  isChanged,
  probesOf,
  selectorOfNames,
  type Servers,
  sumOf,
} from "./census.ts";
import type { Reader } from "./readers.ts";
import type { SampleRates } from "./samples.ts";
import type { Subject } from "./subject.ts";
import { subjectOfThinning } from "./thinning.ts";

/** The input of {@link subjectsOfRules}. */
interface RulesRequest {
  readonly files: readonly RuleFile[];
  readonly expressions: readonly PlacedExpression[];
  readonly raw: RemoteSource;
  readonly servers: Servers;
  readonly census: Census;
  readonly samples: SampleRates | undefined;
  readonly range: Allowance;
}

/** The result of {@link subjectsOfRules}. */
interface RuleSubjects {
  readonly subjects: readonly Subject[];
  /** The census with what the rules leave of the spared metrics. */
  readonly census: Census;
  readonly warnings: readonly string[];
}

/** What the dry run has seen of a rule. */
interface Reach {
  readonly metrics: Set<string>;
  /** The labels that its results keep of their inputs, by the results' metric. */
  readonly labels: Map<string, Set<string>>;
  /** The labels of its inputs. */
  readonly inputLabels: Set<string>;
  /** The results, by their ids. */
  readonly results: Map<string, Metric>;
  /** The input series that are stored as well. */
  kept: number;
  /** The lowest limit on its results. */
  maxSeries: number;
  /** Whether a result takes the name of another metric that the raw side has. */
  joinsMetric: boolean;
}

/** Long enough for any result to arrive. `verify` looks at the past, where none is late. */
const queryOffsetMillis = 86_400_000;

/** Has the dry run go through the raw series of the metrics that the rules match. */
export async function subjectsOfRules(request: RulesRequest): Promise<RuleSubjects> {
  const { files, range } = request;
  const census = new Map(request.census);
  const aggregations = files.flatMap(({ rules }) => rules.aggregationRules ?? []);
  const selectors = new Map(aggregations.map(({ name, filter }) => [name, parseSelector(filter)]));
  // The filters of M3's rules do not say which metrics they match.
  const hasFilters = files.some(
    ({ rules: { mappingRules = [], rollupRules = [] } }) =>
      mappingRules.length + rollupRules.length > 0,
  );
  const matching = new NameIndex<string>();
  for (const [name, { alternatives }] of selectors)
    for (const matchers of alternatives) matching.add({ matchers }, name);
  const inputs = [...census.keys()].filter(
    (name) => hasFilters || matching.admitting(name).length > 0,
  );
  const reaches = new Map<string, Reach>();
  /** For each metric, how many of its series do not pass through. */
  const replaced = new Map<string, number>();
  let previous: Metric | undefined;
  const atMillis = probesOf(range).endMillis;
  const result = await dryRun({
    stored: new Map(),
    // Thinning changes no series, and is judged apart.
    files: files.map((file) => ({ ...file, rules: { ...file.rules, thinningRules: [] } })),
    prune: false,
    // Whether a store accepts the rules is not the question here.
    validation: { maxRollupLevels: Infinity, maxTransformationDerivativeOrder: Infinity },
    settings: { passesOriginals: true, latenessMillis: defaultLatenessMillis },
    sources: {
      prometheus: { ...request.raw, atMillis },
      selector: hasFilters ? undefined : parseSelector(selectorOfNames(["-", ...inputs])),
      limit: Infinity,
      mayBeEmpty: true,
    },
    expressions: { expressions: request.expressions, problems: [], warnings: [] },
    hasLoadedRules: true,
    scrapeIntervalMillis: range.stepMillis,
    queryOffsetMillis,
    maxIds: 0,
    nowMillis: atMillis,
    onMatch: (rule, input, { results, isPassedOn }) => {
      const key = ruleKeyOf(rule);
      const reach = reaches.get(key) ?? {
        metrics: new Set(),
        labels: new Map(),
        inputLabels: new Set(),
        results: new Map(),
        kept: 0,
        maxSeries: Infinity,
        joinsMetric: false,
      };
      reaches.set(key, reach);
      reach.metrics.add(input.name);
      for (const { name } of input.labels) reach.inputLabels.add(name);
      for (const { metric, cap } of results) {
        reach.metrics.add(metric.name);
        reach.results.set(metric.id, metric);
        if (cap !== undefined) reach.results.set(cap.overflow.id, cap.overflow);
        const labels = reach.labels.get(metric.name) ?? new Set();
        reach.labels.set(metric.name, labels);
        for (const { name } of metric.labels)
          if (input.labels.some((each) => each.name === name)) labels.add(name);
        reach.maxSeries = Math.min(reach.maxSeries, cap?.maxSeries ?? Infinity);
        reach.joinsMetric ||= metric.name !== input.name && Boolean(census.get(metric.name)?.raw);
      }
      if (isPassedOn) reach.kept += 1;
      else if (input !== previous) replaced.set(input.name, (replaced.get(input.name) ?? 0) + 1);
      previous = input;
    },
  });
  if (census.values().some(({ isSpared }) => isSpared))
    await countSpared(census, [...reaches.values()], replaced, request);
  const gaps = result.unchecked.filter(({ kind }) => kind === "missing-series");
  const broken = new Map(result.expressions?.broken.map((each) => [keyOf(each), each.reasons]));
  const lacking = new Map<Reach | undefined, string | undefined>();
  for (const reach of reaches.values())
    lacking.set(reach, await lackingLabelOf(reach, { ...request, census }));
  const sharers = Map.groupBy(
    [...reaches.values()].flatMap(({ metrics }) => [...metrics]),
    (name) => name,
  );
  const subjects = result.rules.map((rule): Subject => {
    const { name, matches, makes } = rule;
    const reach = reaches.get(ruleKeyOf(rule));
    const metrics = reach?.metrics ?? new Set<string>();
    const isShared = [...metrics].some((each) => (sharers.get(each)?.length ?? 0) > 1);
    const measured = sumOf(census, metrics);
    const predicted = makes + (reach?.kept ?? 0);
    // The servers do not show which of several rules has saved a series.
    // Nor do they show whether a missing series is one that the rule does not match.
    const least = measured.raw > matches ? predicted : 0;
    const after = isShared
      ? predicted
      : Math.max(least, matches - measured.raw + measured.aggregated);
    const hasChanged = [...metrics].some((each) => isChanged(census.get(each)));
    const results = [...(reach?.results.values() ?? [])];
    const lacksResults =
      results.length > 0 && results.every((each) => !census.get(each.name)?.aggregated);
    // The dry run has not seen the other metric's series, nor those that will pass a limit.
    const isForeseen = reach === undefined || (!reach.joinsMetric && makes < reach.maxSeries);
    // A rule can also break a reader whose metric has no series today.
    const mayMatch = (use: Use): boolean =>
      [...metrics].some((each) => admitsName(use, each)) ||
      (namesOf(use)?.some((each) => selectors.get(name)?.admitsName(each)) ?? metrics.size === 0);
    const selects = (use: Use): boolean => {
      if (!mayMatch(use)) return false;
      const alternatives = rule.kind === "aggregation" && selectors.get(name)?.alternatives;
      if (!alternatives || alternatives.some((each) => !excludes(each, use.matchers))) return true;
      const selector = new SeriesSelector([use.matchers]);
      return reach?.results.values().some((each) => selector.matches(each)) ?? false;
    };
    return {
      name,
      metrics,
      // The filters of M3's rules may match any metric.
      scope:
        rule.kind !== "aggregation" && metrics.size === 0
          ? [[]]
          : (selectors.get(name)?.alternatives ?? []),
      selects,
      before: matches,
      after,
      whyNotInForce: lacksResults
        ? noResults
        : whyNotInForce(predicted !== matches && !hasChanged, lacking.get(reach)),
      whyBroken: ({ expression, uses = [] }) =>
        broken
          .get(keyOf(expression))
          ?.find((reason) => uses.some((use) => isAbout(reason, use) && selects(use))),
      isAnalyzed: ({ uses }) => uses !== undefined && gaps.length === 0 && isForeseen,
    };
  });
  const matched = new Set(subjects.flatMap(({ metrics }) => [...metrics]));
  const taken = new Set(
    replaced.keys().filter((name) => (replaced.get(name) ?? 0) >= sumOf(census, [name]).raw),
  );
  for (const rule of files.flatMap(({ rules }) => rules.thinningRules ?? []))
    subjects.push(subjectOfThinning(rule, { ...request, census, matched, taken }));
  return { subjects, census, warnings: gaps.map(({ message }) => message) };
}

/**
 * Gives the spared metrics, and so their unread results, the counts that the dry run predicts, as
 * far as the aggregated side's index has such results.
 */
async function countSpared(
  census: Map<string, NonNullable<ReturnType<Census["get"]>>>,
  reaches: readonly Reach[],
  replaced: ReadonlyMap<string, number>,
  request: RulesRequest,
): Promise<void> {
  const listed = new Set(await request.servers.aggregated.metricNames(request.range));
  const hasSpared = ({ metrics }: Reach): boolean =>
    [...metrics].some((name) => census.get(name)?.isSpared);
  for (const name of new Set(reaches.filter(hasSpared).flatMap(({ metrics }) => [...metrics]))) {
    const { raw, aggregated, isSpared } = census.get(name) ?? {
      raw: 0,
      aggregated: Number(listed.has(name)),
      isSpared: true,
    };
    if (!isSpared || aggregated === 0) continue;
    let count = Math.max(0, raw - (replaced.get(name) ?? 0));
    for (const reach of reaches.filter(({ labels }) => labels.has(name))) {
      const predicted = [...reach.results.values()].filter((each) => each.name === name).length;
      // The index has a native histogram under other names.
      const indexed = listed.has(name) ? await indexedResults(reach, name, [], request) : Infinity;
      count += Math.min(predicted, indexed);
    }
    census.set(name, { raw, aggregated: count, isSpared });
  }
}

/**
 * How many series of a metric in the aggregated side's index have none of the labels that a rule
 * removes. The others are inputs from before the rule.
 *
 * @param needed - Labels that they must have.
 */
async function indexedResults(
  { inputLabels, results }: Reach,
  metric: string,
  needed: readonly string[],
  { servers: { aggregated }, range }: RulesRequest,
): Promise<number> {
  const removed = new Set(inputLabels);
  for (const { labels } of results.values().filter(({ name }) => name === metric))
    for (const { name } of labels) removed.delete(name);
  removed.delete("__name__");
  const selector = selectorOfName(metric, [
    ...[...removed].map((label) => ({ label, operator: "=", value: "" }) as const),
    ...needed.map((label) => ({ label, operator: "!=", value: "" }) as const),
  ]);
  return (await aggregated.indexedSeries(selector, probesOf(range).endMillis)).get(metric) ?? 0;
}

/** Whether no series, today's or a later one, can meet both lists of conditions. */
function excludes(some: readonly LabelMatcher[], others: readonly LabelMatcher[]): boolean {
  const rejects = (one: LabelMatcher, other: LabelMatcher): boolean =>
    one.literals()?.values.every((value) => !other.matches(value)) ??
    (one.operator === "=~" && other.operator === "!~" && one.value === other.value);
  return some.some((one) =>
    others.some(
      (other) => one.label === other.label && (rejects(one, other) || rejects(other, one)),
    ),
  );
}

const noResults =
  "the aggregated side has none of its results; apply it, and let the range begin after they arrive";

function whyNotInForce(isUnchanged: boolean, lackingLabel: string | undefined): string | undefined {
  const advice = "apply it as it is in the file, and let the range begin after that";
  if (isUnchanged) return `both servers have the same series; ${advice}`;
  return lackingLabel && `it would keep ${lackingLabel}, so another rule is in force; ${advice}`;
}

/** A label that a rule keeps, and that its results on the aggregated side lack. */
async function lackingLabelOf(reach: Reach, request: RulesRequest): Promise<string | undefined> {
  const { labels, results } = reach;
  const { servers, census, range } = request;
  const { aggregated } = servers;
  const probes = probesOf(range);
  const lastProbe = {
    ...probes,
    startMillis: probes.endMillis,
    stepMillis: Math.max(range.stepMillis, range.delayMillis),
  };
  const hasFewer = sumOf(census, labels.keys()).aggregated < results.size;
  for (const [metric, kept] of labels) {
    const name = census.get(metric)?.storedAs ?? metric;
    const isSpared = census.get(metric)?.isSpared === true;
    const isInResults = async (label: string): Promise<boolean> => {
      if (isSpared) return (await indexedResults(reach, metric, [label], request)) > 0;
      const query = `count(${selectorOfName(name, [{ label, operator: "!=", value: "" }])})`;
      return (await aggregated.ask(query, lastProbe)).length > 0;
    };
    const listed = await aggregated.labelNames(name, range);
    // The index may have a spared histogram under other names.
    if (isSpared && listed.length === 0) continue;
    // VictoriaMetrics lists no label at all for a series that has only its name.
    for (const label of kept.difference(new Set(["__name__"]))) {
      // A store also lists the labels of the inputs that it got before the rule.
      const isLacking = !listed.includes(label) || (hasFewer && !(await isInResults(label)));
      if (isLacking) return `the label ${label} of ${metric}`;
    }
  }
  return undefined;
}

/** Without the rules, nothing is known of a metric but the labels and samples that it has lost. */
export async function subjectsOfMetrics(
  servers: Servers,
  census: Census,
  samples: SampleRates | undefined,
  readers: readonly Reader[],
  range: Allowance,
): Promise<readonly Subject[]> {
  const subjects: Subject[] = [];
  const read = new Set(readers.flatMap(({ metrics }) => [...metrics]));
  for (const [name, counts] of census) {
    const isRead = read.has(name);
    const lost =
      isRead && counts.aggregated > 0
        ? await lostLabelsOf(name, counts.storedAs, servers, range)
        : [];
    // A metric with one series keeps its count when it loses a label.
    const isSame = !isChanged(counts) && lost.length === 0;
    const rates = samples?.get(name);
    if (isSame && !(rates && isThinned(rates, counts))) continue;
    const whyBroken = ({ uses = [] }: Reader): string | undefined => {
      for (const use of uses.filter((each) => admitsName(each, name))) {
        if (counts.aggregated === 0) return `${use.text} selects nothing: the metric is gone`;
        const label = lost.find((each) => hasLabel(use.labels, each));
        if (label !== undefined) return `${use.text} needs the label ${label}, which is gone`;
      }
      return undefined;
    };
    subjects.push({
      name,
      metrics: new Set([name]),
      scope: [],
      before: counts.raw,
      after: counts.aggregated,
      ...(isSame && rates && { samples: rates }),
      selects: (use) => admitsName(use, name),
      whyNotInForce: undefined,
      whyBroken,
      isAnalyzed: () => false,
    });
  }
  return subjects;
}

/** Whether more samples are missing than the ends of the counted minutes explain. */
function isThinned(rates: Counts, series: Counts): boolean {
  return rates.aggregated < 0.6 * rates.raw && rates.raw > series.raw;
}

async function lostLabelsOf(
  name: string,
  storedAs: string | undefined,
  servers: Servers,
  range: Allowance,
): Promise<string[]> {
  const [raw, aggregated] = await Promise.all([
    servers.raw.labelNames(name, range),
    servers.aggregated.labelNames(storedAs ?? name, range),
  ]);
  const lost: string[] = [];
  // The raw server also lists the labels of series that ended before the trial.
  for (const label of raw.filter((each) => each !== "__name__" && !aggregated.includes(each))) {
    const selector = selectorOfName(name, [{ label, operator: "!=", value: "" }]);
    const found = await servers.raw.ask(`count(${selector})`, probesOf(range));
    if (found.length > 0) lost.push(label);
  }
  return lost;
}

/**
 * The dry run's reasons begin with their selector. The others are about the delay of live results.
 */
function isAbout(reason: string, { text }: Use): boolean {
  return reason.startsWith(`${text} `) || reason.startsWith(`${text},`);
}

function ruleKeyOf({ namespace, kind, name }: RuleName): string {
  return `${namespace} ${kind} ${name}`;
}

function keyOf({ text, timing, rule }: PlacedExpression): string {
  return JSON.stringify([text, timing, rule]);
}
