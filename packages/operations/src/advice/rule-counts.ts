import { predict, type Prediction, type PredictOptions, type SeriesType } from "@quorate/planner";
import type { Arrivals } from "@quorate/rule-tools";
import {
  allRules,
  CompiledRules,
  namespaceOf,
  type Metric,
  type RuleKind,
  type RuleSet,
} from "@quorate/rules";

/** The rules of all namespaces, by name. */
export type Namespaces = ReadonlyMap<string, CompiledRules>;

/** How many series a rule matches. */
export interface RuleCount {
  readonly namespace: string;
  readonly kind: RuleKind;
  readonly name: string;
  readonly matches: number;
  /** How many series the rule matched before the change. */
  readonly matched: number;
  /** How many output series the rule produces. */
  readonly makes: number;
}

/** What identifies a rule. */
export type RuleName = Pick<RuleCount, "namespace" | "kind" | "name">;

interface Tally extends Omit<RuleCount, "matches" | "matched" | "makes"> {
  matches: number;
  matched: number;
  /**
   * The ids of possible output series, including overflow series. `finish` counts those that are
   * sent.
   */
  readonly made: Set<string>;
  /** A rule set with only this rule, compiled on first use. */
  alone?: Namespaces;
}

/** Counts the input and output series of each rule that is in force after a change. */
export class RuleCounts {
  readonly #before: Namespaces;
  readonly #after: Namespaces;
  readonly #options: PredictOptions;
  readonly #tallies = new Map<string, Tally>();

  constructor(before: Namespaces, after: Namespaces, options: PredictOptions) {
    this.#before = before;
    this.#after = after;
    this.#options = options;
    for (const [namespace, { ruleSet }] of after) {
      for (const { kind, rule } of allRules({ ...ruleSet, budgets: [], thinningRules: [] })) {
        const { name = "", tombstoned = true } = rule.snapshots.at(-1) ?? {};
        const tally = { namespace, kind, name, matches: 0, matched: 0, made: new Set<string>() };
        if (!tombstoned) this.#tallies.set(`${namespace} ${rule.uuid}`, tally);
      }
    }
  }

  /** @returns The rules that match the series after the change. */
  add(
    metric: Metric,
    type: SeriesType | undefined,
    before: Prediction,
    after: Prediction,
  ): readonly RuleName[] {
    for (const [, tally] of this.#matching(this.#before, metric, before)) tally.matched += 1;
    const matching = this.#matching(this.#after, metric, after);
    for (const [uuid, tally] of matching) {
      tally.matches += 1;
      if (after.results.length === 0 || tally.kind === "mapping") continue;
      // A prediction does not say which rule made an output, so overlapping rules are tried alone.
      const { results } =
        matching.length === 1
          ? after
          : predict(this.#alone(uuid, tally), metric, this.#options, type);
      for (const { metric: result, cap } of results) {
        tally.made.add(result.id);
        if (cap !== undefined) tally.made.add(cap.overflow.id);
      }
    }
    return matching.map(([, tally]) => tally);
  }

  /** @param arrivals - The series that a receiver gets after the change. */
  finish({ results }: Arrivals): readonly RuleCount[] {
    return [...this.#tallies.values()].map(({ namespace, kind, name, matches, matched, made }) => {
      const makes = [...made].filter((id) => results.has(id)).length;
      return { namespace, kind, name, matches, matched, makes };
    });
  }

  #matching(
    namespaces: Namespaces,
    metric: Metric,
    { aggregations }: Prediction,
  ): ReadonlyArray<readonly [uuid: string, tally: Tally]> {
    const namespace = namespaceOf(metric, (name) => namespaces.has(name));
    const others = namespaces.get(namespace)?.matchingRules(metric, this.#options.atMillis) ?? [];
    return [...aggregations, ...others].flatMap(({ uuid, snapshot }) => {
      const tally =
        this.#tallies.get(`${namespace} ${uuid}`) ?? this.#tallies.get(`default ${uuid}`);
      return tally === undefined || snapshot.tombstoned ? [] : [[uuid, tally] as const];
    });
  }

  #alone(uuid: string, tally: Tally): Namespaces {
    const whole = this.#after.get(tally.namespace)?.ruleSet;
    if (tally.alone !== undefined || whole === undefined) return tally.alone ?? new Map();
    const ruleSet: RuleSet = {
      ...whole,
      mappingRules: [],
      rollupRules: whole.rollupRules.filter((rule) => rule.uuid === uuid),
      aggregationRules: whole.aggregationRules?.filter((rule) => rule.uuid === uuid) ?? [],
    };
    return (tally.alone = new Map([[tally.namespace, new CompiledRules(ruleSet)]]));
  }
}
