/**
 * Proves rules: runs their readers on raw and on aggregated data, and has the dry run judge the
 * rest.
 */
import { type Allowance, type PlacedExpression, type Sides, weightOf } from "@quorate/rule-tools";
import { OperationError } from "../io/operation-error.ts";
import type { RuleFile } from "../rules/rule-file.ts";
import { externalLabelsOf, globalSettingsOf } from "../series/prometheus.ts";
import { paced, RangeQueries } from "../series/range-queries.ts";
import type { RemoteSource } from "../series/remote-source.ts";
import { counted } from "../text/counted.ts";
import { firstOf } from "../text/listed.ts";
import { formatInstant } from "../text/instant.ts";
import { type Census, isChanged, type Servers, sumOf, takeCensus } from "./proof/census.ts";
import { Judge, notRun, type Outcome, type RawSettings } from "./proof/judge.ts";
import { type NativeNames, nativeNamesOf, withNativeNames } from "./proof/native-names.ts";
import { type Reader, readersOf, renamed } from "./proof/readers.ts";
import { Readership } from "./proof/readership.ts";
import { allReadersOf } from "./proof/rule-readers.ts";
import { type SampleRates, sampleRatesOf } from "./proof/samples.ts";
import { type ServerDifference, serverDifferencesOf } from "./proof/server-differences.ts";
import { shareOf } from "./proof/share.ts";
import { Sizer } from "./proof/sizer.ts";
import type { Subject } from "./proof/subject.ts";
import { subjectsOfMetrics, subjectsOfRules } from "./proof/subjects.ts";
import {
  culpritsOf,
  reads,
  readsMetricOf,
  verdictOf,
  type VerifiedRule,
} from "./proof/verdicts.ts";
import type { FoundExpressions } from "./read-expressions.ts";

/** The input of {@link verify}. */
interface VerifyRequest extends Record<keyof Sides, RemoteSource> {
  /** The readers besides the rules that the two servers have loaded. */
  readonly found: FoundExpressions | undefined;
  /** The names of the readers that do not matter. @default those of `found` */
  readonly setAside?: readonly string[];
  /** The rules to prove. Without them, the metrics whose series differ take their place. */
  readonly files: readonly RuleFile[] | undefined;
  /** No query reads samples from before its start. */
  readonly allowance: Allowance;
  /** Whether the range begins later if the aggregated side's `up` does. */
  readonly findsStart: boolean;
  /** Whether the range ends now, so that a later run has a longer one. */
  readonly endsNow: boolean;
  readonly queriesPerSecond: number;
  readonly onProgress: (text: string) => void;
}

/** What became of one expression. */
export interface VerifiedQuery extends Outcome {
  readonly readers: readonly string[];
  /** If it differs, the rules that this counts against. */
  readonly rules: readonly string[];
  /** Whether it reads a metric of a rule. The others are no evidence, and are not run. */
  readonly isConcerned: boolean;
}

/** The result of {@link verify}. */
export interface Verification extends Allowance {
  readonly saving: {
    /** All series of the raw side, and how many of them the rules save. */
    readonly series: number;
    readonly saved: number;
    /** The samples a minute of all series; absent if a server refuses to count them. */
    readonly samples?: Record<"before" | "after", number>;
  };
  /** The worst is first. */
  readonly rules: readonly VerifiedRule[];
  readonly queries: readonly VerifiedQuery[];
  readonly serverDifferences: readonly ServerDifference[];
  readonly warnings: readonly string[];
}

/** The length of the default range. A reader that needs more is not waited for. */
const longestWaitMillis = 3_600_000;

const comparisonOnly =
  "Without -f, only the values of this range are compared. Give the rules to have them analyzed for other values too.";

const unmatched =
  "no rule matches its series: write_relabel_configs, or a rule that is in force but not in the file";

const noDashboards =
  "No dashboards were given, so the only readers are the servers' rules. Use --expressions or --grafana.";

/** @throws {@link OperationError} if a server cannot be queried at all. */
export async function verify(request: VerifyRequest): Promise<Verification> {
  const { files, found, onProgress } = request;
  const all = await allReadersOf(request, found, request.setAside ?? found?.setAside);
  const { expressions, problems } = all;
  const settings = await settingsOf(request.raw);
  const raw = paced(request.raw, request.queriesPerSecond);
  const aggregated = paced(request.aggregated, request.queriesPerSecond);
  const whole = {
    raw: new RangeQueries(raw, settings.externalLabels),
    aggregated: new RangeQueries(aggregated, settings.externalLabels),
  };
  await whole.raw.ask("vector(1)", request.allowance);
  const share = await shareOf(whole, settings.externalLabels, request.allowance);
  const servers = {
    ...whole,
    aggregated: new RangeQueries(aggregated, settings.externalLabels, share),
  };
  const range = await rangeOf(request, servers);

  onProgress("Counting the series");
  const thinning = files?.flatMap(({ rules }) => rules.thinningRules ?? [])[0]?.thinning;
  const taken = await takeCensus(servers, expressions, range, thinning?.intervalMillis ?? 0);
  if (sumOf(taken, taken.keys()).raw === 0)
    throw new OperationError(
      "invalid-input",
      `The raw server has no series from ${formatInstant(range.startMillis)} to ${formatInstant(range.endMillis)}: ` +
        "expected a range, and a tenant, with data",
    );
  if (sumOf(taken, taken.keys()).aggregated === 0)
    throw new OperationError(
      "invalid-input",
      `The aggregated server has no series of the raw one from ${formatInstant(range.startMillis)} to ${formatInstant(range.endMillis)}: ` +
        "expected the store, and the tenant, that gets them with their external labels",
    );
  const native = await nativeNamesOf(servers, taken, expressions, range);
  const { census } = native;
  const rewrite = (each: PlacedExpression): PlacedExpression => withNativeNames(each, native);
  onProgress("Counting the samples");
  const rates = await sampleRatesOf(servers, census, range);
  const samples = typeof rates === "string" ? undefined : rates;
  onProgress("Reading the series of the rules");
  const seen = { raw, servers, census, samples, range };
  const ruled =
    files && (await subjectsOfRules({ ...seen, files, expressions: expressions.map(rewrite) }));
  const outputs = ruled?.subjects.flatMap(({ metrics }) => [...metrics]) ?? [];
  const names = new Set([...census.keys(), ...outputs, ...native.histograms.keys()]);
  const readers = readersOf(expressions, [...names], rewrite).map((each) =>
    withHistograms(each, native),
  );
  // What the receiver's own rules write is no change, and no difference between the servers.
  const sent = new Map(
    [...census].filter(
      ([name, counts]) => !all.written.has(name) || counts.aggregated <= counts.raw,
    ),
  );
  const subjects =
    ruled?.subjects ?? (await subjectsOfMetrics(servers, sent, samples, readers, range));
  const serverDifferences = await serverDifferencesOf(servers, sent, subjects, range);

  const judge = new Judge(servers, new Sizer(servers.raw, census), settings, range);
  const readership = new Readership(subjects, readers);
  const concerned = readers.filter((reader) =>
    readership.subjectsOf(reader).some((each) => readsMetricOf(reader, each)),
  );
  const outcomes = new Map<Reader, Outcome>();
  const unexplained = new Set<Reader>();
  for (const reader of concerned) {
    onProgress(`${outcomes.size} of ${concerned.length} expressions are compared`);
    const { expression } = reader;
    const reason = reader.reason ?? whyOneSided(reader, census);
    const outcome = reason ? notRun(expression.text, reason) : await judge.judge(expression);
    request.raw.signal.throwIfAborted();
    // Without one of its metrics, a query has nothing to compare.
    const lacksMetric = [...reader.metrics].some((name) => census.get(name)?.aggregated === 0);
    if (outcome.verdict === "differs" && outcome.serverSetting === undefined && !lacksMetric)
      unexplained.add(reader);
    const isReached = readership.subjectsOf(reader).some((each) => reads(reader, each));
    outcomes.set(reader, withoutServerDifference(outcome, reader, serverDifferences, isReached));
  }

  const findings = {
    readership,
    hasReaders: readers.some(({ expression }) => !expression.isScraperOnly),
    outcomes,
    unexplained,
    lacksReaders: problems.length > 0,
    lacksReceiver: all.unseen.length > 0,
    waitsUntilMillis: request.endsNow ? range.startMillis + longestWaitMillis : -Infinity,
  };
  const rules = subjects.map((each) => verdictOf(each, findings));
  const isDifferent = [...outcomes.values()].some(({ verdict }) => verdict === "differs");
  return {
    ...range,
    saving: savingOf(ruled?.census ?? census, samples, subjects),
    rules: rules.sort(worstRuleFirst),
    queries: readers.map((each) => queryOf(each, outcomes.get(each), readership)).sort(worstFirst),
    serverDifferences,
    warnings: [
      ...all.unseen,
      ...problems.map((problem) => `Not checked: ${problem}`),
      ...(files ? [] : [comparisonOnly]),
      ...(found ? [] : [noDashboards]),
      ...namelessWarnings(readers),
      ...all.warnings,
      ...sparedWarnings(census),
      ...(typeof rates === "string" ? [`The samples were not counted: ${rates}`] : []),
      ...(ruled?.warnings ?? []),
      ...(isDifferent ? await compareVersions(servers) : []),
      ...servers.raw.warnings,
      ...servers.aggregated.warnings,
    ],
  };
}

/** The series and samples of the subjects' metrics count; the servers may differ in others. */
function savingOf(
  census: Census,
  samples: SampleRates | undefined,
  subjects: readonly Subject[],
): Verification["saving"] {
  const names = subjects.flatMap(({ metrics, keepsSeries }) =>
    [...metrics].filter((name) => !keepsSeries || !isChanged(census.get(name))),
  );
  const changed = sumOf(census, new Set(names));
  const saving = {
    series: sumOf(census, census.keys()).raw,
    saved: changed.raw - changed.aggregated,
  };
  if (samples === undefined) return saving;
  const before = sumOf(samples, samples.keys()).raw;
  const { raw, aggregated } = sumOf(samples, new Set(names));
  const after = before - raw + aggregated;
  return { ...saving, samples: { before: Math.round(before), after: Math.round(after) } };
}

/** Gives a reader each histogram whose other names it selects by a pattern. */
function withHistograms(reader: Reader, { histograms }: NativeNames): Reader {
  const named = [...reader.metrics].flatMap((name) => histograms.get(name) ?? []);
  if (named.length === 0) return reader;
  const metrics = new Set([...reader.metrics, ...named]);
  return { ...reader, metrics, uses: undefined, reason: reader.reason ?? renamed };
}

function sparedWarnings(census: Census): readonly string[] {
  const spared = [...census.values()].filter(({ isSpared }) => isSpared).length;
  if (spared === 0) return [];
  return [
    `Not queried, because VictoriaMetrics would count that as a reader: ${counted(spared, "metric")} that no reader names. ` +
      "Their results are looked up in the index of the whole day, and their samples are not counted.",
  ];
}

/** A selector without a name may read any metric, and yet stands in no rule's way. */
function namelessWarnings(readers: readonly Reader[]): readonly string[] {
  const selectors = readers.flatMap(({ places, nameless }) =>
    nameless.map((selector) => `${places[0]}: ${selector}`),
  );
  return firstOf(selectors, 10).map((each) => `Names no metric, and so is not checked: ${each}`);
}

async function settingsOf(raw: RemoteSource): Promise<RawSettings> {
  const interval = (await globalSettingsOf(raw))["evaluation_interval"];
  return {
    externalLabels: await externalLabelsOf(raw),
    evaluationInterval: typeof interval === "string" ? interval : undefined,
  };
}

/** @throws {@link OperationError} if the aggregated side has too little data yet. */
async function rangeOf(request: VerifyRequest, servers: Servers): Promise<Allowance> {
  let { allowance } = request;
  const up = await servers.aggregated.ask("count(up)", allowance);
  const firstMillis = up[0]?.points[0]?.[0] ?? 0;
  if (request.findsStart && firstMillis > allowance.startMillis)
    allowance = { ...allowance, startMillis: firstMillis + allowance.delayMillis };
  const lackingMillis = allowance.startMillis + 2 * allowance.delayMillis - allowance.endMillis;
  if (lackingMillis <= 0) return allowance;
  throw new OperationError(
    "invalid-input",
    `Cannot compare yet: the aggregated data has only just begun; wait until ${formatInstant(allowance.endMillis + lackingMillis)}, plus the range of your queries`,
  );
}

/** A reader that was written for a rule's results has nothing to be compared with. */
function whyOneSided({ metrics }: Reader, census: Census): string | undefined {
  if ([...metrics].some((name) => census.get(name)?.storedAs !== undefined)) return renamed;
  const result = [...metrics].find((name) => census.get(name)?.raw === 0);
  return result && `only the aggregated side has ${result}`;
}

/**
 * A difference that the servers explain is no evidence, for a rule or against it.
 *
 * @param isReached - Whether the reader selects a series of some rule.
 */
function withoutServerDifference(
  outcome: Outcome,
  { metrics }: Reader,
  differences: readonly ServerDifference[],
  isReached: boolean,
): Outcome {
  if (outcome.verdict !== "differs") return outcome;
  const own = differences.find(({ metric }) => metrics.has(metric));
  const serverSetting =
    outcome.serverSetting ??
    (own && `${own.metric}: ${own.setting}`) ??
    (isReached ? undefined : unmatched);
  if (serverSetting === undefined) return outcome;
  const reason = `the servers differ (${serverSetting})`;
  return { ...outcome, verdict: "not-run", reason, serverSetting };
}

/** Prometheus 2, Prometheus 3 and other programs compute a range in different ways. */
async function compareVersions(servers: Servers): Promise<readonly string[]> {
  const [raw, aggregated] = await Promise.all([
    servers.raw.version(),
    servers.aggregated.version(),
  ]);
  if (raw?.split(".")[0] === aggregated?.split(".")[0]) return [];
  return [
    `The servers have the versions ${raw ?? "unknown"} and ${aggregated ?? "unknown"}, and may compute the same data differently. ` +
      "Run the same program on both.",
  ];
}

function queryOf(
  reader: Reader,
  outcome: Outcome | undefined,
  readership: Readership,
): VerifiedQuery {
  const culprits = outcome?.verdict === "differs" ? culpritsOf(reader, readership) : [];
  const reason = reader.reason ?? "it reads nothing that has changed";
  return {
    ...(outcome ?? notRun(reader.expression.text, reason)),
    readers: reader.places,
    rules: culprits.map(({ name }) => name),
    isConcerned: outcome !== undefined,
  };
}

function worstRuleFirst(one: VerifiedRule, other: VerifiedRule): number {
  const rankOf = ({ verdict }: VerifiedRule): number =>
    ["harmful", "unproved", "proved"].indexOf(verdict);
  const savedBy = ({ before, after }: VerifiedRule): number => before - after;
  return rankOf(one) - rankOf(other) || savedBy(other) - savedBy(one);
}

function worstFirst(one: Outcome, other: Outcome): number {
  const [first = [], second = []] = [one, other].map(({ verdict, alerts, differences = [] }) => [
    ["agrees", "empty", "not-run", "failed", "differs"].indexOf(verdict),
    alerts?.rawOnly.length ?? 0,
    alerts?.aggregatedOnly.length ?? 0,
    Math.max(0, ...differences.map(weightOf)),
  ]);
  return second.map((rank, at) => rank - (first[at] ?? 0)).find(Boolean) ?? 0;
}
