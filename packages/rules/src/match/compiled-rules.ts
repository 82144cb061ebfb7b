/**
 * A rule set that is ready to match metrics.
 *
 * Between two cut-overs nothing changes but the metric. For the cut-overs that a question covers, a
 * window is made once: the versions of rules that hold in it, with an index over their filters.
 *
 * ```text
 *                         12:00           15:00
 * "cpu"      cpu_*        10s:2d -------> 1m:40d ----->     window of 14:00: cpu 10s:2d
 * "host a"   host:a                       10s:2d ----->     window of 14:00 to 16:00: all three
 * ```
 */
import { AggregationIndex } from "../aggregation/aggregation-index.ts";
import type { Metric } from "../metric/metric.ts";
import type { RuleSet, RuleSnapshot } from "../model.ts";
import { explainVersions, type ExplainOptions, type Explanation } from "./explain.ts";
import type { MatchResult, Stage } from "./match-result.ts";
import { reverseMatch, type StoredValues } from "./reverse-match.ts";
import {
  type BudgetVersion,
  compileAggregations,
  compileBudgets,
  compileThinning,
  compileVersions,
  type ThinningVersion,
  type Version,
} from "./version.ts";
import { MatchWindow } from "./match-window.ts";

/** A version of a rule that matches a metric. */
export interface MatchingRule {
  readonly kind: "mapping" | "rollup";
  readonly uuid: string;
  readonly snapshot: RuleSnapshot;
}

/** Rules of one namespace, compiled once to match many metrics. */
export class CompiledRules {
  readonly ruleSet: RuleSet;
  /** All that ever hold: of mapping rules, then of rollup rules, in stored order. */
  readonly versions: readonly Version[];
  /** The aggregation rules. The methods of this class are about M3's rules alone. */
  readonly aggregations: AggregationIndex;
  /** The versions of budgets, of any time. */
  readonly budgets: readonly BudgetVersion[];
  /** The versions of thinning rules, of any time. */
  readonly thinning: readonly ThinningVersion[];
  /** Instants at which something may change, ascending. */
  readonly #cutovers: readonly number[];
  readonly #windows = new Map<number, MatchWindow>();

  /** @throws {@link FilterError} that names the rule, if a filter cannot be read. */
  constructor(ruleSet: RuleSet) {
    this.ruleSet = ruleSet;
    this.versions = compileVersions(ruleSet);
    this.aggregations = new AggregationIndex(compileAggregations(ruleSet));
    this.budgets = compileBudgets(ruleSet);
    this.thinning = compileThinning(ruleSet);
    const cutovers = new Set(this.versions.map(({ fromMillis }) => fromMillis));
    this.#cutovers = [...cutovers].toSorted((a, b) => a - b);
  }

  /**
   * Says what holds for samples of a metric that arrive from one instant until another.
   *
   * @param toMillis - Exclusive. @default fromMillis, for that instant alone
   */
  match(metric: Metric, fromMillis: number, toMillis: number = fromMillis): MatchResult {
    return this.#window(fromMillis, toMillis).match(metric);
  }

  /** The same for one instant, for a caller with a cache of its own: the result is not kept. */
  matchOnce(metric: Metric, atMillis: number): MatchResult {
    return this.#window(atMillis, atMillis).matchOnce(metric);
  }

  /**
   * Lists the rules that match a metric at an instant, deleted ones included.
   *
   * @returns The same object for all metrics that the same rules match.
   */
  matchingRules(metric: Metric, atMillis: number): readonly MatchingRule[] {
    return this.#window(atMillis, atMillis).versionsFor(metric);
  }

  /** Says what holds for a metric at an instant, and which rules are the reason. */
  explain(metric: Metric, atMillis: number, options: ExplainOptions = {}): Explanation {
    return {
      result: this.match(metric, atMillis),
      rules: explainVersions(this.versions, metric, atMillis, options),
    };
  }

  /**
   * Says which storage policies a stored metric was kept at, at an instant.
   *
   * @returns Undefined if no rule keeps such values.
   */
  reverseMatch(metric: Metric, values: StoredValues, atMillis: number): Stage | undefined {
    const inForce = this.versions.filter(
      ({ fromMillis, untilMillis }) => fromMillis <= atMillis && atMillis < untilMillis,
    );
    return reverseMatch(inForce, metric, values);
  }

  #window(fromMillis: number, toMillis: number): MatchWindow {
    const cutovers = this.#cutovers;
    const first = countBefore(cutovers, fromMillis + 1);
    const last = Math.max(first, countBefore(cutovers, toMillis));
    const key = first * (cutovers.length + 1) + last;
    let window = this.#windows.get(key);
    if (window !== undefined) return window;
    const instants = [cutovers[first - 1] ?? 0, ...cutovers.slice(first, last)];
    window = new MatchWindow(this.versions, instants, cutovers[last]);
    // Those of the past are not asked for again.
    for (const oldest of this.#windows.keys())
      if (this.#windows.size >= windowsMax) this.#windows.delete(oldest);
    this.#windows.set(key, window);
    return window;
  }
}

/** Most windows that are kept. Usual questions need two: for now, and for now and soon. */
const windowsMax = 4;

/** How many of the ascending numbers are less than `bound`. */
function countBefore(ascending: readonly number[], bound: number): number {
  let low = 0;
  let high = ascending.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((ascending[middle] ?? bound) < bound) low = middle + 1;
    else high = middle;
  }
  return low;
}
