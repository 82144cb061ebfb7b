/**
 * Proves rules: runs their readers on raw and on aggregated data, and has the dry run judge the
 * rest.
 */
import {
  type Allowance,
  type PlacedExpression,
  ruleKeyOf,
  type Sides,
  weightOf,
} from "@quorate/rule-tools";
import { OperationError } from "../io/operation-error.ts";
import { withSetAside } from "../readers/set-aside.ts";
import type { RuleFile } from "../rules/rule-file.ts";
import { externalLabelsOf, globalSettingsOf } from "../series/prometheus.ts";
import { paced, RangeQueries } from "../series/range-queries.ts";
import type { RemoteSource } from "../series/remote-source.ts";
import { firstOf } from "../text/listed.ts";
import { formatInstant } from "../text/instant.ts";
import { loadedRules } from "./loaded-rules.ts";
import { type Census, type Servers, sumOf, takeCensus } from "./proof/census.ts";
import { Judge, notRun, type Outcome, type RawSettings } from "./proof/judge.ts";
import { type Reader, readersOf } from "./proof/readers.ts";
import { type ServerDifference, serverDifferencesOf } from "./proof/server-differences.ts";
import { Sizer } from "./proof/sizer.ts";
import { type Subject, subjectsOfMetrics, subjectsOfRules } from "./proof/subjects.ts";
import { culpritsOf, reads, verdictOf, type VerifiedRule } from "./proof/verdicts.ts";
import type { FoundExpressions } from "./read-expressions.ts";

/** The input of {@link verify}. */
interface VerifyRequest extends Record<keyof Sides, RemoteSource> {
  /** The readers besides the rules that the raw side has loaded. */
  readonly found: FoundExpressions | undefined;
  /** The rules to prove. Without them, the metrics whose series differ take their place. */
  readonly files: readonly RuleFile[] | undefined;
  /** No query reads samples from before its start. */
  readonly allowance: Allowance;
  /** Whether the range begins later if the aggregated side's `up` does. */
  readonly findsStart: boolean;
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
  /** All series of the raw side, and how many of them the rules save. */
  readonly saving: { readonly series: number; readonly saved: number };
  /** The worst is first. */
  readonly rules: readonly VerifiedRule[];
  readonly queries: readonly VerifiedQuery[];
  readonly serverDifferences: readonly ServerDifference[];
  readonly warnings: readonly string[];
}

const comparisonOnly =
  "Without -f, only the values of this range are compared. Give the rules to have them analyzed for other values too.";

const noDashboards =
  "No dashboards were given, so the only readers are the raw server's rules. Use --expressions or --grafana.";

/** @throws {@link OperationError} if a server cannot be queried at all. */
export async function verify(request: VerifyRequest): Promise<Verification> {
  const { files, found, onProgress } = request;
  const ruler = await loadedRules(request.raw, found?.expressions);
  const expressions = expressionsOf(found, ruler);
  const settings = await settingsOf(request.raw);
  const raw = paced(request.raw, request.queriesPerSecond);
  const aggregated = paced(request.aggregated, request.queriesPerSecond);
  const servers = {
    raw: new RangeQueries(raw, settings.externalLabels),
    aggregated: new RangeQueries(aggregated, settings.externalLabels),
  };
  const range = await rangeOf(request, servers);

  onProgress("Counting the series");
  const census = await takeCensus(servers, range);
  if (sumOf(census, census.keys()).raw === 0)
    throw new OperationError(
      "invalid-input",
      `The raw server has no series from ${formatInstant(range.startMillis)} to ${formatInstant(range.endMillis)}: ` +
        "expected a range, and a tenant, with data",
    );
  onProgress("Reading the series of the rules");
  const ruled =
    files && (await subjectsOfRules({ files, expressions, raw, servers, census, range }));
  const outputs = ruled?.subjects.flatMap(({ metrics }) => [...metrics]) ?? [];
  const readers = readersOf(expressions, [...new Set([...census.keys(), ...outputs])]);
  const subjects = ruled?.subjects ?? (await subjectsOfMetrics(servers, census, readers, range));
  const serverDifferences = await serverDifferencesOf(servers, census, subjects, range);

  const judge = new Judge(servers, new Sizer(servers.raw, census), settings, range);
  const concerned = readers.filter((reader) => subjects.some((each) => reads(reader, each)));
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
    outcomes.set(reader, withoutServerDifference(outcome, reader, serverDifferences));
  }

  const problems = [...ruler.problems, ...(found?.problems ?? [])];
  if (found?.expressions.length === 0) problems.push("the given readers have no expression");
  const findings = { subjects, readers, outcomes, unexplained, lacksReaders: problems.length > 0 };
  const rules = subjects.map((each) => verdictOf(each, findings));
  const changed = sumOf(census, new Set(subjects.flatMap(({ metrics }) => [...metrics])));
  const isDifferent = [...outcomes.values()].some(({ verdict }) => verdict === "differs");
  return {
    ...range,
    saving: { series: sumOf(census, census.keys()).raw, saved: changed.raw - changed.aggregated },
    rules: rules.sort(worstRuleFirst),
    queries: readers.map((each) => queryOf(each, outcomes.get(each), subjects)).sort(worstFirst),
    serverDifferences,
    warnings: [
      ...problems.map((problem) => `Not checked: ${problem}`),
      ...(files ? [] : [comparisonOnly]),
      ...(found ? [] : [noDashboards]),
      ...namelessWarnings(readers),
      ...ruler.warnings,
      ...(found?.warnings ?? []),
      ...(ruled?.warnings ?? []),
      ...(isDifferent ? await compareVersions(servers) : []),
      ...servers.raw.warnings,
      ...servers.aggregated.warnings,
    ],
  };
}

function expressionsOf(
  found: FoundExpressions | undefined,
  ruler: FoundExpressions,
): readonly PlacedExpression[] {
  const { expressions = [], setAside } = found ?? {};
  const given = new Set(expressions.filter(({ rule }) => rule).map(ruleKeyOf));
  const loaded = withSetAside(ruler.expressions, setAside);
  return [...expressions, ...loaded.filter((each) => !given.has(ruleKeyOf(each)))];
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
  await servers.raw.ask("vector(1)", allowance);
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
  const result = [...metrics].find((name) => census.get(name)?.raw === 0);
  return result && `only the aggregated side has ${result}`;
}

/** A difference that the servers explain is no evidence, for a rule or against it. */
function withoutServerDifference(
  outcome: Outcome,
  { metrics }: Reader,
  differences: readonly ServerDifference[],
): Outcome {
  if (outcome.verdict !== "differs") return outcome;
  const own = differences.find(({ metric }) => metrics.has(metric));
  const serverSetting = outcome.serverSetting ?? (own && `${own.metric}: ${own.setting}`);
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
  subjects: readonly Subject[],
): VerifiedQuery {
  const culprits = outcome?.verdict === "differs" ? culpritsOf(reader, subjects) : [];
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
