/**
 * Keeps the last rules when a store has lost them, until stored rules take effect again.
 *
 * Rules count as lost when the store is read anew, has no rules at all, and shows no sign that they
 * were deleted on purpose: it was wiped, or restored to a time before them. A deletion leaves a
 * newer version of the same rule set, or comes through the watch.
 *
 *   12:00   the store is empty                    the last rules stay
 *   12:10   rules are stored, to hold from 12:11  the last rules are marked as deleted from 12:11 on
 */
import { CompiledRules, type Rule, type RuleSet, type RuleSnapshot } from "@quorate/rules";

import type { MirroredRuleSet, RuleView } from "./rule-mirror.ts";

/** Rules that are in use although the store no longer has them. */
export interface LostRules {
  readonly namespaces: readonly string[];
  /** Milliseconds since 1970. */
  readonly sinceMillis: number;
}

interface Kept {
  readonly ruleSet: MirroredRuleSet;
  /**
   * The revision of the rule set that the store had instead when the loss was noticed; undefined if
   * none.
   */
  readonly foundRevision: number | undefined;
  /** When the kept rules end; Infinity while no stored rules replace them. */
  untilMillis: number;
}

/** Adds the last known rules to the view of a store that has lost its rules. @internal */
export class LostRuleKeeper {
  readonly #wallMillis: () => number;
  readonly #kept = new Map<string, Kept>();
  #sinceMillis = 0;
  #stored: RuleView | undefined;

  constructor(wallMillis: () => number) {
    this.#wallMillis = wallMillis;
  }

  /** The rules in force that the store no longer has; undefined if there are none. */
  get lost(): LostRules | undefined {
    const now = this.#wallMillis();
    const namespaces = [...this.#kept].flatMap(([name, kept]) =>
      kept.untilMillis > now ? [name] : [],
    );
    return namespaces.length === 0 ? undefined : { namespaces, sinceMillis: this.#sinceMillis };
  }

  /**
   * @param isReload - The store was read anew, so what happened in between is not known.
   * @returns The stored rules, with those that are kept.
   */
  follow(stored: RuleView, isReload: boolean): RuleView {
    const now = this.#wallMillis();
    const before = this.#stored;
    this.#stored = stored;
    for (const [name, kept] of this.#kept) if (kept.untilMillis <= now) this.#kept.delete(name);
    const starts = startsOf(stored, now);
    if (isReload && starts.size === 0 && before !== undefined) this.#keep(before, stored, now);
    if (this.#kept.size === 0) return stored;
    const ruleSets = new Map(stored.ruleSets);
    const namespaces = [...stored.namespaces.namespaces];
    for (const [name, kept] of this.#kept) {
      const present = stored.ruleSets.get(name);
      const isErased = !isReload && present === undefined && before?.ruleSets.has(name) === true;
      const isDeleted =
        present?.rules.ruleSet.tombstoned === true && present.revision !== kept.foundRevision;
      if (isErased) kept.untilMillis = now;
      else if (isDeleted)
        kept.untilMillis = Number(present.rules.ruleSet.cutoverNanos / 1_000_000n);
      else kept.untilMillis = starts.get(name) ?? Math.min(...starts.values());
      if (kept.untilMillis <= now) continue;
      ruleSets.set(name, kept.untilMillis === Infinity ? kept.ruleSet : handOver(kept, present));
      if (!namespaces.some((each) => each.name === name)) namespaces.push({ name, snapshots: [] });
    }
    return { revision: stored.revision, namespaces: { namespaces }, ruleSets };
  }

  #keep(before: RuleView, stored: RuleView, now: number): void {
    if (this.#kept.size === 0) this.#sinceMillis = now;
    for (const name of startsOf(before, now).keys()) {
      const ruleSet = before.ruleSets.get(name);
      const found = stored.ruleSets.get(name);
      if (ruleSet === undefined || this.#kept.has(name)) continue;
      const isNewer =
        found?.rules.ruleSet.uuid === ruleSet.rules.ruleSet.uuid && found.version > ruleSet.version;
      if (isNewer) continue;
      this.#kept.set(name, { ruleSet, foundRevision: found?.revision, untilMillis: Infinity });
    }
  }
}

/** The earliest cut-over among the current and future rules of each namespace that has any. */
function startsOf({ namespaces, ruleSets }: RuleView, now: number): ReadonlyMap<string, number> {
  const starts = new Map<string, number>();
  for (const { name } of namespaces.namespaces) {
    const {
      versions = [],
      aggregations,
      budgets = [],
      thinning = [],
    } = ruleSets.get(name)?.rules ?? {};
    for (const { snapshot, fromMillis, untilMillis } of [
      ...versions,
      ...(aggregations?.versions ?? []),
      ...budgets,
      ...thinning,
    ]) {
      if (snapshot.tombstoned || untilMillis <= now) continue;
      starts.set(name, Math.min(starts.get(name) ?? Infinity, fromMillis));
    }
  }
  return starts;
}

/** The kept rules until their end, beside those that follow them. */
function handOver(kept: Kept, next: MirroredRuleSet | undefined): MirroredRuleSet {
  const cutoverNanos = BigInt(kept.untilMillis) * 1_000_000n;
  const end = <Snapshot extends RuleSnapshot>(rule: Rule<Snapshot>, cleared: Partial<Snapshot>) => {
    const tombstones = rule.snapshots
      .slice(-1)
      .map((last) => ({ ...last, ...cleared, tombstoned: true, cutoverNanos }));
    return { ...rule, snapshots: [...rule.snapshots, ...tombstones] };
  };
  const old = kept.ruleSet.rules.ruleSet;
  const { mappingRules = [], rollupRules = [], aggregationRules = [] } = next?.rules.ruleSet ?? {};
  const ruleSet: RuleSet = {
    ...(next?.rules.ruleSet ?? old),
    mappingRules: [...old.mappingRules.map((rule) => end(rule, {})), ...mappingRules],
    rollupRules: [
      ...old.rollupRules.map((rule) => end(rule, { targets: [], keepOriginal: false })),
      ...rollupRules,
    ],
    aggregationRules: [
      ...(old.aggregationRules ?? []).map((rule) => end(rule, {})),
      ...aggregationRules,
    ],
    budgets: [
      ...(old.budgets ?? []).map((rule) => end(rule, {})),
      ...(next?.rules.ruleSet.budgets ?? []),
    ],
    thinningRules: [
      ...(old.thinningRules ?? []).map((rule) => end(rule, {})),
      ...(next?.rules.ruleSet.thinningRules ?? []),
    ],
  };
  return { ...(next ?? kept.ruleSet), rules: new CompiledRules(ruleSet) };
}
