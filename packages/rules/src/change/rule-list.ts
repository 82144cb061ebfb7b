import { type Rule, type RuleSnapshot } from "../model.ts";
import { type RuleDefinition } from "./rule-definition.ts";

/** The rules of one kind while changes are applied to them. Rules are found without a search. */
export class RuleList<Snapshot extends RuleSnapshot> {
  readonly rules: Rule<Snapshot>[] = [];
  readonly #byId = new Map<string, number>();
  readonly #deletedByName = new Map<string, Set<number>>();
  /** The versions of rules that have been changed here, which may therefore grow in place. */
  readonly #copies = new Map<number, Snapshot[]>();

  constructor(rules: readonly Rule<Snapshot>[]) {
    for (const rule of rules) this.add(rule);
  }

  /** @returns Its index. */
  add(rule: Rule<Snapshot>): number {
    const index = this.rules.push(rule) - 1;
    if (!this.#byId.has(rule.uuid)) this.#byId.set(rule.uuid, index);
    this.#namesakesIfDeleted(rule)?.add(index);
    return index;
  }

  /** Appends a version to a rule. */
  append(index: number, snapshot: Snapshot): void {
    const before = this.rules[index];
    if (before === undefined) return;
    this.#namesakesIfDeleted(before)?.delete(index);
    const snapshots = this.#copies.getOrInsert(index, [...before.snapshots]);
    snapshots.push(snapshot);
    const after = { ...before, snapshots };
    this.rules[index] = after;
    this.#namesakesIfDeleted(after)?.add(index);
  }

  /** The index of the rule with an id, unless it is deleted; else -1. */
  findLive(id: string): number {
    const index = this.#byId.get(id) ?? -1;
    return isLive(this.rules[index]) ? index : -1;
  }

  /** The index of the deleted rule that a new one revives: that with its id, else with its name. */
  findDeleted({ id, name }: RuleDefinition): number | undefined {
    const sameId = id === undefined ? undefined : this.#byId.get(id);
    if (sameId !== undefined && !isLive(this.rules[sameId])) return sameId;
    let first: number | undefined;
    for (const index of this.#deletedByName.get(name) ?? [])
      first = Math.min(first ?? index, index);
    return first;
  }

  #namesakesIfDeleted({ snapshots }: Rule<Snapshot>): Set<number> | undefined {
    const newest = snapshots.at(-1);
    if (newest?.tombstoned !== true) return undefined;
    return this.#deletedByName.getOrInsert(newest.name, new Set());
  }
}

/** Whether there is such a rule, and it is not deleted. */
export function isLive(rule: Rule<RuleSnapshot> | undefined): boolean {
  return rule?.snapshots.at(-1)?.tombstoned === false;
}
