/** How often each rule has matched a metric. */
import {
  allRules,
  definitionsOf,
  type MatchingRule,
  type RuleKind,
  type RuleSet,
} from "@quorate/rules";

/** A rule that is not deleted, and how often it has matched. */
export interface RuleCount {
  readonly kind: RuleKind;
  readonly uuid: string;
  readonly name: string;
  /** The number of matches since this process loaded the rule. */
  readonly matched: number;
}

/** A number that grows. */
export interface Tally {
  matched: number;
}

/** The numbers of one namespace. They outlive changes of the rules. */
export class RuleCounts {
  readonly #byRule = new Map<string, Tally>();
  readonly #byMatch = new WeakMap<readonly MatchingRule[], readonly Tally[]>();

  /** What to add one to whenever a metric is found that these rules match. */
  talliesOf(matching: readonly MatchingRule[]): readonly Tally[] {
    let tallies = this.#byMatch.get(matching);
    if (tallies === undefined) {
      const live = matching.filter(({ snapshot }) => !snapshot.tombstoned);
      tallies = live.map(({ uuid }) => this.tallyOf(uuid));
      this.#byMatch.set(matching, tallies);
    }
    return tallies;
  }

  /** The numbers of all rules, those that match nothing included. */
  list(ruleSet: RuleSet): readonly RuleCount[] {
    return allRules(definitionsOf({ ...ruleSet, budgets: [], thinningRules: [] })).map(
      ({ kind, rule: { id = "", name } }) => {
        return { kind, uuid: id, name, matched: this.#byRule.get(id)?.matched ?? 0 };
      },
    );
  }

  /** Forgets rules that are no longer stored. */
  retain(ruleSet: RuleSet): void {
    if (this.#byRule.size === 0) return;
    const present = new Set(allRules(ruleSet).map(({ rule }) => rule.uuid));
    for (const uuid of this.#byRule.keys()) if (!present.has(uuid)) this.#byRule.delete(uuid);
  }

  /** The number of one rule. */
  tallyOf(uuid: string): Tally {
    const tally = this.#byRule.get(uuid) ?? { matched: 0 };
    this.#byRule.set(uuid, tally);
    return tally;
  }
}
