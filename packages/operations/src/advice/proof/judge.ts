/** Runs one reader's expression on both servers, and compares the responses. */
import {
  type Allowance,
  allowsFolding,
  compareAlerts,
  compareValues,
  type Curve,
  type Difference,
  type Episode,
  hasComparison,
  lookbackOf,
  openSelectorsOf,
  type Operands,
  operandsOf,
  type PlacedExpression,
  queryOf,
  type Sides,
  type Verdict,
  withChoices,
  withMatcher,
  withoutLabels,
} from "@quorate/rule-tools";
import { anyRoutePattern, patternOfRoutes, routeOf, type Tag } from "@quorate/rules";
import { OperationError } from "../../io/operation-error.ts";
import { refusalOf } from "../../series/range-queries.ts";
import { probesOf, type Servers } from "./census.ts";
import type { SizedQuery, Sizer } from "./sizer.ts";

/** What the comparison of an expression has shown. */
export interface Outcome {
  /** The cause of `not-run` is the query, and that of `failed` is a server. */
  readonly verdict: Verdict | "not-run" | "failed";
  readonly query: string;
  readonly reason?: string;
  /** If the range is too short for it, the end that would make it long enough. */
  readonly neededEndMillis?: number;
  /** How many series differ, and the worst of them. */
  readonly series?: number;
  readonly differences?: readonly Difference[];
  /** The episodes of an alert: those of one side, and the number of the others. */
  readonly alerts?: Record<"rawOnly" | "aggregatedOnly", readonly Episode[]> &
    Record<"both" | "near", number>;
  /** The sample, if only some of the query's series were compared. */
  readonly sample?: NonNullable<SizedQuery["sample"]>;
  /**
   * The routes whose lines were left out of the comparison, because rules have folded their paths.
   */
  readonly foldedRoutes?: readonly string[];
  /** The setting that is the likely cause, if the servers differ here whatever the rules do. */
  readonly serverSetting?: string;
}

/** What a {@link Judge} knows of the raw server's configuration. */
export interface RawSettings {
  /** Remote write adds these, and the raw side's own responses lack them. */
  readonly externalLabels: readonly Tag[];
  /** The step of a subquery that names none; undefined if the server does not say. */
  readonly evaluationInterval: string | undefined;
}

type Responses = Sides & Pick<Outcome, "sample">;

const keptDifferences = 10;
const failuresInRowMax = 5;
const thresholdOperators = [">", ">=", "<", "<="] as const;

export class Judge {
  readonly #servers: Servers;
  readonly #sizer: Sizer;
  readonly #settings: RawSettings;
  readonly #allowance: Allowance;
  /** The labels of one series of each selector that variables have needed. */
  readonly #examples = new Map<string, Curve["labels"]>();
  #failuresInRow = 0;

  constructor(servers: Servers, sizer: Sizer, settings: RawSettings, allowance: Allowance) {
    this.#servers = servers;
    this.#sizer = sizer;
    this.#settings = settings;
    this.#allowance = allowance;
  }

  async judge(expression: PlacedExpression): Promise<Outcome> {
    const { text, timing } = expression;
    const { startMillis, endMillis, stepMillis, delayMillis } = this.#allowance;
    const query = queryOf(text, stepMillis, timing, this.#settings.evaluationInterval);
    if (query === undefined) return notRun(text, "only Grafana knows the value of a variable");
    const lookback = lookbackOf(query);
    // Windows end at multiples of the step, and query frontends move other times there.
    const first = Math.ceil((startMillis + lookback) / stepMillis) * stepMillis;
    const neededEndMillis = first + Math.ceil((2 * delayMillis) / stepMillis) * stepMillis;
    if (first + 2 * delayMillis > endMillis) {
      const needed = Math.floor((lookback + 2 * delayMillis) / 60_000);
      const given = Math.floor((endMillis - startMillis) / 60_000);
      const reason = `it needs more than ${needed} minutes of data, and the range has ${given}`;
      return { ...notRun(text, reason), neededEndMillis };
    }
    if (this.#failuresInRow >= failuresInRowMax)
      return { verdict: "failed", query: text, reason: "too many queries before it have failed" };
    try {
      const outcome = await this.#tryVariables(query, expression, {
        ...this.#allowance,
        startMillis: first,
      });
      this.#failuresInRow = 0;
      return outcome;
    } catch (error) {
      if (!(error instanceof OperationError)) throw error;
      this.#failuresInRow += 1;
      return { verdict: "failed", query: text, reason: error.message };
    }
  }

  /** Tries the values of one real series, and then "All" where a matcher can take that. */
  async #tryVariables(
    query: string,
    expression: PlacedExpression,
    range: Allowance,
  ): Promise<Outcome> {
    const choices = await this.#choose(query, range);
    // "All" alone would not do: it also matches series that have lost the label.
    const chosen = withChoices(query, (matcher) => choices.get(matcher));
    const one = await this.#compare(chosen, expression, range);
    const wide = withChoices(query, (matcher, _, operator) =>
      operator === "=" ? choices.get(matcher) : undefined,
    );
    if (wide === chosen || one.verdict === "differs") return one;
    const all = await this.#compare(wide, expression, range);
    return all.verdict === "differs" || all.verdict === "agrees" ? all : one;
  }

  /**
   * Only the aggregated side has the external labels, and there they can keep series from matching.
   * So a query that differs is compared again without them.
   */
  async #compare(query: string, expression: PlacedExpression, range: Allowance): Promise<Outcome> {
    const outcome = await this.#compareUnfolded(query, expression, range);
    const { externalLabels } = this.#settings;
    if (outcome.verdict !== "differs" || externalLabels.length === 0) return outcome;
    const names = externalLabels.map(({ name }) => name).join(", ");
    const serverSetting = `external_labels: only the aggregated side has ${names}`;
    // The raw side has nothing to show for a selector that asks for such a label.
    const isSelected = ({ name, value }: Tag): boolean =>
      [`${name}="${value}"`, `${name}=~"${value}"`].some((matcher) => query.includes(matcher));
    const lacksRaw = outcome.differences?.every(({ raw }) => raw === undefined) ?? false;
    if (lacksRaw && externalLabels.some(isSelected)) return { ...outcome, serverSetting };
    const plain = withoutLabels(outcome.query, externalLabels);
    const again = plain && (await this.#compareOnce(plain, expression, range));
    const isAlike = again && (again.verdict === "agrees" || again.verdict === "empty");
    return isAlike ? { ...again, query, serverSetting } : outcome;
  }

  /**
   * A panel by path has one line for a folded route, where the raw side has one for each id. So a
   * panel that differs there is compared again without those routes, and its outcome has that
   * query.
   */
  async #compareUnfolded(
    query: string,
    expression: PlacedExpression,
    range: Allowance,
  ): Promise<Outcome> {
    const outcome = await this.#compareOnce(query, expression, range);
    if (expression.rule !== undefined) return outcome;
    const [label] =
      (outcome.differences ?? [])
        .flatMap(({ labels }) => Object.entries(labels))
        .find(([name, value]) => routeOf(value) !== undefined && allowsFolding(query, name)) ?? [];
    const folded = label && withMatcher(query, label, "=~", anyRoutePattern);
    if (!label || !folded) return outcome;
    const lines = await this.#servers.aggregated.ask(folded, probesOf(range)).catch(refusalOf);
    if (typeof lines === "string" || lines.length === 0) return outcome;
    const routes = [...new Set(lines.flatMap(({ labels }) => labels[label] ?? []))];
    const others = withMatcher(query, label, "!~", patternOfRoutes(routes));
    if (others === undefined) return outcome;
    return { ...(await this.#compareOnce(others, expression, range)), foldedRoutes: routes };
  }

  async #compareOnce(
    query: string,
    expression: PlacedExpression,
    range: Allowance,
  ): Promise<Outcome> {
    if (expression.rule?.kind === "alert") return this.#compareAlert(query, expression, range);
    const responses = await this.#askBoth(query, range);
    return "verdict" in responses ? responses : this.#outcomeOf(query, responses, range);
  }

  /**
   * A quiet alert has no values, and noise decides near a threshold. So its operands are judged.
   */
  async #compareAlert(
    query: string,
    { timing }: PlacedExpression,
    range: Allowance,
  ): Promise<Outcome> {
    const operands = operandsOf(query);
    const outcomes: Outcome[] = [];
    let values: Sides | undefined;
    for (const operand of operands.queries) {
      const responses = await this.#askBoth(operand, range);
      if ("verdict" in responses) return { ...responses, query };
      outcomes.push(this.#outcomeOf(query, responses, range));
      values = responses;
    }
    const whole = await this.#askBoth(query, range);
    if ("verdict" in whole) return whole;
    // Without a comparison, as in the query of a Grafana alert, its own values count.
    if (!hasComparison(query)) outcomes.push(this.#outcomeOf(query, whole, range));
    const isFiring = whole.raw.length + whole.aggregated.length > 0;
    const threshold = isFiring && values && (await this.#thresholdOf(operands, values, range));
    const forMillis = timing?.pendingMillis ?? 0;
    const fired = compareAlerts(whole, { forMillis, threshold: threshold || undefined }, range);
    const { both, near, rawOnly, aggregatedOnly } = fired;
    const alerts = { both: both.length, near: near.length, rawOnly, aggregatedOnly };
    const different = outcomes.find(({ verdict }) => verdict === "differs");
    if (different !== undefined) return { ...different, alerts };
    const sample = whole.sample ?? outcomes.find((each) => each.sample)?.sample;
    const outcome = { query, series: 0, differences: [], alerts, ...(sample && { sample }) };
    if (fired.verdict === "differs") return { ...outcome, verdict: "differs" };
    const isJudged =
      (operands.isComplete || !hasComparison(query)) &&
      outcomes.length > 0 &&
      outcomes.every(({ verdict }) => verdict === "agrees");
    return { ...outcome, verdict: isJudged ? "agrees" : "empty" };
  }

  async #thresholdOf({ threshold }: Operands, values: Sides, range: Allowance) {
    const operator = thresholdOperators.find((each) => each === threshold?.operator);
    if (threshold === undefined || operator === undefined) return undefined;
    let value = Number(threshold.constant);
    if (Number.isNaN(value)) {
      const found = await this.#servers.raw
        .ask(threshold.constant, probesOf(range))
        .catch(refusalOf);
      value = (typeof found === "string" ? undefined : found[0]?.points[0]?.[1]) ?? Number.NaN;
    }
    return { ...values, operator, value };
  }

  #outcomeOf(query: string, responses: Responses, range: Allowance): Outcome {
    const { verdict, differences } = compareValues(responses, range);
    return {
      verdict,
      query,
      series: differences.length,
      differences: differences.slice(0, keptDifferences),
      ...(responses.sample && { sample: responses.sample }),
    };
  }

  async #askBoth(whole: string, range: Allowance): Promise<Responses | Outcome> {
    if (!this.#servers.aggregated.canAsk(whole))
      return notRun(whole, "it cannot be parsed, and so would read other senders' series too");
    const sized = await this.#sizer.fit(whole, range);
    if (typeof sized === "string") return notRun(whole, sized);
    const { query, stepsMax, sample } = sized;
    const [raw, aggregated] = await Promise.all([
      this.#servers.raw.ask(query, range, stepsMax).catch(refusalOf),
      this.#servers.aggregated.ask(query, range, stepsMax).catch(refusalOf),
    ]);
    if (typeof raw === "string") return notRun(whole, raw);
    if (typeof aggregated !== "string") return { raw, aggregated, ...(sample && { sample }) };
    const refused = { verdict: "differs", query: whole, reason: aggregated } as const;
    if (!/\bparse error\b/.test(aggregated)) return refused;
    return { ...refused, serverSetting: "the aggregated side is another program, or an older one" };
  }

  /** Gives the variables of each selector the values of a large raw series, by matcher. */
  async #choose(query: string, range: Allowance): Promise<ReadonlyMap<string, string | undefined>> {
    const choices = new Map<string, string | undefined>();
    for (const open of openSelectorsOf(query)) {
      const labels = await this.#exampleOf(
        withChoices(open, (matcher) => choices.get(matcher)),
        range,
      );
      withChoices(open, (matcher, label) => {
        const value = Object.hasOwn(labels, label) ? labels[label] : undefined;
        choices.set(matcher, choices.get(matcher) ?? value);
        return undefined;
      });
    }
    return choices;
  }

  async #exampleOf(selector: string, range: Allowance): Promise<Curve["labels"]> {
    const known = this.#examples.get(selector);
    if (known !== undefined) return known;
    const atEnd = { ...range, startMillis: range.endMillis };
    const part = await this.#sizer.partOf(selector, range);
    const found = await this.#servers.raw.ask(`topk(1, ${part})`, atEnd).catch(refusalOf);
    const labels = typeof found === "string" ? {} : (found[0]?.labels ?? {});
    this.#examples.set(selector, labels);
    return labels;
  }
}

export function notRun(query: string, reason: string): Outcome {
  return { verdict: "not-run", query, reason };
}
