import {
  checkReaders,
  describeLoss,
  foundOf,
  readerNames,
  readStoredRules,
  shellWord,
  type StoredReaders,
} from "@quorate/operations";
import type { RuleStore } from "@quorate/rule-store";
import type { Context } from "../program/context.ts";

/** What a stored rule takes from the readers of one metric, and how to bring it back. */
export interface ConflictRecord {
  readonly namespace: string;
  readonly rule: string;
  readonly metric: string;
  readonly labels: readonly string[];
  readonly message: string;
  readonly readers: readonly string[];
  readonly mend: string;
}

const shownReaders = 10;

/** Warns of each reader of which nothing can be said. */
export function noteUnchecked({ output }: Context, unchecked: readonly string[]): void {
  for (const each of firstOf(unchecked)) output.note(`Warning: Not checked: ${each}`);
}

/** Compares readers with the stored rules. `thinned` has those that the thinning rule breaks. */
export async function conflictRecords(
  context: Context,
  store: RuleStore,
  readers: StoredReaders,
): Promise<{ readonly conflicts: readonly ConflictRecord[]; readonly thinned: readonly string[] }> {
  const checked = checkReaders(await readStoredRules(store), foundOf(readers).expressions, {
    parsesAll: true,
    timing: readers.timing,
  });
  noteUnchecked(context, checked.unchecked);
  const conflicts = checked.conflicts.map((each) => ({
    namespace: each.namespace,
    rule: each.rule.name,
    metric: each.metric,
    labels: each.labels,
    message: `Known readers need what a rule takes away: ${describeLoss(each)}.`,
    readers: readerNames(each),
    mend: each.mend.sentence,
  }));
  return { conflicts, thinned: checked.thinned };
}

/** A paragraph with the readers that the thinning rule breaks; empty if there are none. */
export function thinnedText(thinned: readonly string[]): string {
  if (thinned.length === 0) return "";
  const lines = firstOf(thinned).map((each) => `  - ${each}\n`);
  return `\nKnown readers need samples that the thinning rule takes away.\n${lines.join("")}`;
}

/** A paragraph with the readers, and the command that mends the rule. */
export function conflictText(conflict: ConflictRecord, environment: string | undefined): string {
  const { namespace, rule, message, readers, mend } = conflict;
  const flag = environment === undefined ? "" : ` --environment ${shellWord(environment, "NAME")}`;
  const command = `rules mend ${shellWord(namespace, "NAMESPACE")} ${shellWord(rule, "RULE")}${flag}`;
  const lines = [message, ...firstOf(readers).map((each) => `  - ${each}`), `  ${mend}`];
  return `\n${lines.join("\n")}\n  $ quoratectl ${command}\n`;
}

/** The first few of a list of readers, and how many more there are. */
export function firstOf(readers: readonly string[]): readonly string[] {
  const more = readers.length - shownReaders;
  return [...readers.slice(0, shownReaders), ...(more > 0 ? [`and ${more} more`] : [])];
}
