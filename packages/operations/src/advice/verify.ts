/** Runs readers' expressions on raw and on aggregated data, and says where the responses differ. */
import { isDeepStrictEqual } from "node:util";
import { analyzeExpression, type PlacedExpression } from "@quorate/rule-tools";
import {
  type Allowance,
  compareAlerts,
  compareValues,
  comparisonOf,
  type Difference,
  type Episode,
  hasComparison,
  lookbackOf,
  openSelectorsOf,
  Policy,
  queryOf,
  ruleKeyOf,
  type Sides,
  type Verdict,
  waiverOfWhole,
  waiverTexts,
  weightOf,
  withChoices,
  wordsOf,
} from "@quorate/rule-tools/internal";
import { formatMillis, parseSelector, type RuleDefinition } from "@quorate/rules";
import { OperationError } from "../io/index.ts";
import { withSetAside } from "../readers/index.ts";
import { externalLabelsOf } from "../series/prometheus.ts";
import { RangeQueries } from "../series/range-queries.ts";
import type { RemoteSource } from "../series/remote-source.ts";
import { expressionSource } from "../text/index.ts";
import { loadedRules } from "./loaded-rules.ts";
import type { FoundExpressions } from "./read-expressions.ts";

/** The input of {@link verify}. */
interface VerifyRequest extends Record<keyof Sides, RemoteSource> {
  /** The readers besides the rules that the raw side has loaded. */
  readonly found: FoundExpressions | undefined;
  /** The aggregation rules. They are only named, and have no part in a verdict. */
  readonly rules: readonly RuleDefinition[];
  /** No query reads samples from before its start. */
  readonly allowance: Allowance;
  /** Whether the range begins later if the aggregated side's `up` does. */
  readonly findsStart: boolean;
  readonly queriesPerSecond: number;
  readonly onProgress: (done: number, total: number) => void;
}

interface Outcome {
  /** The cause of `not-run` is the query, and that of `failed` is a server. */
  readonly verdict: Verdict | "not-run" | "failed";
  readonly query: string;
  readonly reason?: string;
  /** How many series differ, and the worst of them. */
  readonly series?: number;
  readonly differences?: readonly Difference[];
  /** The episodes of an alert: those of one side, and the number of the others. */
  readonly alerts?: Record<"rawOnly" | "aggregatedOnly", readonly Episode[]> &
    Record<"both" | "near", number>;
}

/** What became of one expression. */
export interface VerifiedQuery extends Outcome {
  readonly readers: readonly string[];
  /** If it differs, the rules for the metrics that it names. */
  readonly rules: readonly string[];
}

/** The result of {@link verify}. */
interface Verification extends Allowance {
  /** The worst is first. */
  readonly queries: readonly VerifiedQuery[];
  readonly warnings: readonly string[];
}

const keptDifferences = 10;
const failuresInRowMax = 5;

/** @throws {@link OperationError} if a server cannot be queried at all. */
export async function verify(request: VerifyRequest): Promise<Verification> {
  const { expressions = [], problems = [], warnings = [], setAside } = request.found ?? {};
  const given = new Set(expressions.filter(({ rule }) => rule).map(ruleKeyOf));
  const loaded = withSetAside(await loadedRules(request.raw), setAside);
  const all = [...expressions, ...loaded.filter((each) => !given.has(ruleKeyOf(each)))];
  // Remote write adds the external labels, which the raw side's own responses lack.
  const external = await externalLabelsOf(request.raw);
  const raw = new RangeQueries(request.raw, request.queriesPerSecond, external);
  const aggregated = new RangeQueries(request.aggregated, request.queriesPerSecond, external);
  let { allowance } = request;
  await raw.ask("vector(1)", allowance);
  const firstMillis = (await aggregated.ask("count(up)", allowance))[0]?.points[0]?.[0] ?? 0;
  if (request.findsStart && firstMillis > allowance.startMillis)
    allowance = { ...allowance, startMillis: firstMillis + allowance.delayMillis };
  const lackingMillis = allowance.startMillis + 2 * allowance.delayMillis - allowance.endMillis;
  if (lackingMillis > 0)
    throw new OperationError(
      "invalid-input",
      `Cannot compare yet: the aggregated data has only just begun; wait for ${formatMillis(lackingMillis)} plus the range of your queries`,
    );

  const judge = new Judge({ raw, aggregated }, allowance);
  const rules = request.rules.map(({ name, filter }) => ({ name, match: parseSelector(filter) }));
  const distinct = distinctOf(all.filter(({ isFragment }) => isFragment !== true));
  const queries: VerifiedQuery[] = [];
  for (const { expression, reason, readers } of distinct) {
    request.onProgress(queries.length, distinct.length);
    const outcome = reason ? notRun(expression.text, reason) : await judge.judge(expression);
    request.raw.signal.throwIfAborted();
    const words = outcome.verdict === "differs" ? [...wordsOf(outcome.query)] : [];
    const own = rules.filter(({ match }) => words.some((word) => match.admitsName(word)));
    queries.push({ ...outcome, readers, rules: own.map(({ name }) => name) });
  }
  const isSame = !judge.hasSeenChange && queries.some(({ verdict }) => verdict === "agrees");
  return {
    ...allowance,
    queries: queries.sort(worstFirst),
    warnings: [
      ...problems.map((problem) => `Not checked: ${problem}`),
      ...warnings,
      ...raw.warnings,
      ...aggregated.warnings,
      ...(isSame ? ["Both sides gave exactly the same values. Are the rules in force?"] : []),
    ],
  };
}

class Judge {
  hasSeenChange = false;
  readonly #servers: Record<keyof Sides, RangeQueries>;
  readonly #allowance: Allowance;
  #failuresInRow = 0;

  constructor(servers: Record<keyof Sides, RangeQueries>, allowance: Allowance) {
    this.#servers = servers;
    this.#allowance = allowance;
  }

  async judge(expression: PlacedExpression): Promise<Outcome> {
    const { text, timing } = expression;
    const { startMillis, endMillis, stepMillis, delayMillis } = this.#allowance;
    const query = queryOf(text, stepMillis, timing);
    if (query === undefined) return notRun(text, "only Grafana knows the value of a variable");
    const lookback = lookbackOf(query);
    // Windows end at multiples of the step, and query frontends move other times there.
    const first = Math.ceil((startMillis + lookback) / stepMillis) * stepMillis;
    if (first + 2 * delayMillis > endMillis)
      return notRun(text, `it needs more than ${formatMillis(lookback + 2 * delayMillis)} of data`);
    if (this.#failuresInRow >= failuresInRowMax)
      return { verdict: "failed", query: text, reason: "too many queries before it have failed" };
    const range = { ...this.#allowance, startMillis: first };
    try {
      let outcome = await this.#compare(withChoices(query), expression, range);
      // "All" also matches series that have lost the label, so one real choice is tried as well.
      if (outcome.verdict === "agrees" || outcome.verdict === "not-run") {
        const chosen = await this.#choose(query, range);
        const other =
          chosen === outcome.query ? outcome : await this.#compare(chosen, expression, range);
        if (other.verdict === "differs" || outcome.verdict === "not-run") outcome = other;
      }
      this.#failuresInRow = 0;
      return outcome;
    } catch (error) {
      if (!(error instanceof OperationError)) throw error;
      this.#failuresInRow += 1;
      return { verdict: "failed", query: text, reason: error.message };
    }
  }

  async #compare(
    query: string,
    { rule, timing }: PlacedExpression,
    range: Allowance,
  ): Promise<Outcome> {
    // A quiet alert has no values, and noise decides near a threshold. So what it compares is judged.
    const comparison = comparisonOf(query);
    const values = await this.#askBoth(comparison?.left ?? query, range);
    if ("verdict" in values) return { ...values, query };
    const isAlert = rule?.kind === "alert";
    const isFiltered = isAlert && hasComparison(comparison?.left ?? query);
    const { verdict, differences } = compareValues(
      isFiltered ? { raw: [], aggregated: [] } : values,
      range,
    );
    const worst = differences.slice(0, keptDifferences);
    const outcome = { verdict, query, series: differences.length, differences: worst };
    if (!isAlert) return outcome;

    const whole = comparison ? await this.#askBoth(query, range) : values;
    if ("verdict" in whole) return whole;
    const operator = ([">", ">=", "<", "<="] as const).find((it) => it === comparison?.operator);
    const threshold = comparison && operator && { ...values, operator, value: comparison.value };
    const fired = compareAlerts(whole, { forMillis: timing?.pendingMillis ?? 0, threshold }, range);
    const { both, near, rawOnly, aggregatedOnly } = fired;
    return {
      ...outcome,
      verdict: isFiltered || fired.verdict === "differs" ? fired.verdict : verdict,
      alerts: { both: both.length, near: near.length, rawOnly, aggregatedOnly },
    };
  }

  async #askBoth(query: string, range: Allowance): Promise<Sides | Outcome> {
    const raw = await this.#servers.raw.ask(query, range).catch(refusalOf);
    if (typeof raw === "string") return notRun(query, raw);
    const aggregated = await this.#servers.aggregated.ask(query, range).catch(refusalOf);
    if (typeof aggregated === "string") return { verdict: "differs", query, reason: aggregated };
    this.hasSeenChange ||= !isDeepStrictEqual(raw, aggregated);
    return { raw, aggregated };
  }

  /** Gives the variables of each selector the values of its largest raw series. */
  async #choose(query: string, range: Allowance): Promise<string> {
    const choices = new Map<string, string | undefined>();
    const chosen = (text: string): string => withChoices(text, (matcher) => choices.get(matcher));
    const atEnd = { ...range, startMillis: range.endMillis };
    for (const selector of openSelectorsOf(query)) {
      const found = await this.#servers.raw
        .ask(`topk(1, ${chosen(selector)})`, atEnd)
        .catch(refusalOf);
      const labels = new Map(
        typeof found === "string" ? [] : Object.entries(found[0]?.labels ?? {}),
      );
      withChoices(
        selector,
        (matcher, label) => void choices.set(matcher, choices.get(matcher) ?? labels.get(label)),
      );
    }
    return chosen(query);
  }
}

interface Distinct {
  readonly expression: PlacedExpression;
  /** Why `suggest` does not protect it. Without a metric name, a query may also read a whole server. */
  readonly reason: string | undefined;
  readonly readers: string[];
}

function distinctOf(expressions: readonly PlacedExpression[]): readonly Distinct[] {
  const policy = new Policy(expressions);
  const all = new Map<string, Distinct>();
  for (const expression of expressions) {
    const { text, timing, rule, place } = expression;
    const analysis = analyzeExpression(text);
    const uses = "uses" in analysis ? analysis.uses : [];
    const waiver =
      waiverOfWhole(expression) ??
      uses.map((use) => policy.waiverOf(expression, use)).find(Boolean);
    const key = JSON.stringify([text, timing, rule?.kind, waiver]);
    const own = all.get(key) ?? { expression, reason: waiver && waiverTexts[waiver], readers: [] };
    own.readers.push(`${place} (${expressionSource(expression)})`.trim());
    all.set(key, own);
  }
  return [...all.values()];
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

function notRun(query: string, reason: string): Outcome {
  return { verdict: "not-run", query, reason };
}

/** Returns the message of a server's refusal, and throws any other error. */
function refusalOf(error: unknown): string {
  if (error instanceof OperationError && error.code === "invalid-input") return error.message;
  throw error;
}
