/**
 * The history of a rule set: what its rules say of it, joined with the notes of why.
 *
 * M3's own tools write no notes. Their changes get the versions in between, counted back from the
 * next one that is known:
 *
 *   in the rules           notes                     history
 *   carol at 15:00                                   version 4 by carol
 *   bob at 14:00           3: "too many series"      version 3 by bob: too many series
 *   alice at 13:00                                   version 2 by alice
 *                          1: "first rules"          version 1: the namespace was created
 */
import { historyOf, ruleSetAt, type RuleHistoryEntry, type RuleSet } from "@quorate/rules";

import { VersionNotFoundError } from "./errors.ts";
import type { ChangeNote } from "./notes.ts";
import type { StoredRuleSet } from "./stored-rules.ts";

/** A state of the rules: what a version has left, or the last change until an instant. */
export type Moment = { readonly version: number } | { readonly atNanos: bigint };

/** One change of a rule set. */
export interface RuleSetChange {
  /** Version that it made; undefined if that is no longer known. */
  readonly version: number | undefined;
  readonly atNanos: bigint;
  readonly author: string;
  /** The reason that the author gave; empty if none. */
  readonly reason: string;
  /** When the change takes effect. */
  readonly cutoverNanos: bigint;
  /** What it did to each rule; nothing if it created or deleted an empty namespace. */
  readonly rules: readonly RuleHistoryEntry[];
}

/**
 * Lists all known changes, newest first. A change without a note gets its version by counting back.
 */
export function listChanges(
  { ruleSet, version: newest }: StoredRuleSet,
  notes: ReadonlyMap<number, ChangeNote>,
): readonly RuleSetChange[] {
  const noted = new Map([...notes].map(([version, note]) => [note.atNanos, { version, note }]));
  const changes = historyOf(ruleSet).map(({ by, ...change }) => ({ ...change, author: by }));
  const known = new Set(changes.map(({ atNanos }) => atNanos));
  for (const { atNanos, author } of notes.values()) {
    if (known.has(atNanos) || atNanos > ruleSet.lastUpdatedAtNanos) continue;
    changes.push({ atNanos, author, cutoverNanos: atNanos, rules: [] });
  }
  changes.sort((one, other) => Number(other.atNanos - one.atNanos));
  let next = newest;
  return changes.map((change) => {
    const { version = next, note } = noted.get(change.atNanos) ?? {};
    next = version - 1;
    return { ...change, version: version > 0 ? version : undefined, reason: note?.reason ?? "" };
  });
}

/** @throws {@link VersionNotFoundError} if the history does not reach back so far. */
export function findRuleSet(
  { ruleSet }: StoredRuleSet,
  changes: readonly RuleSetChange[],
  moment: Moment,
): RuleSet {
  const change = changes.find(({ version, atNanos }) =>
    "version" in moment ? version === moment.version : atNanos <= moment.atNanos,
  );
  if (change === undefined) {
    const versions = changes.flatMap(({ version }) => version ?? []);
    throw new VersionNotFoundError(ruleSet.namespace, versions);
  }
  const none = {
    mappingRules: [],
    rollupRules: [],
    ...(ruleSet.aggregationRules && { aggregationRules: [] }),
    ...(ruleSet.budgets && { budgets: [] }),
    ...(ruleSet.thinningRules && { thinningRules: [] }),
  };
  const empty = { ...ruleSet, ...none, tombstoned: false };
  return ruleSetAt(ruleSet, change.atNanos) ?? empty;
}
