import { findConflicts } from "@quorate/operations/advice";
import { foundOf, loadReaders } from "@quorate/operations/readers";
import { changeOptionsOf, readStoredRules, versionOf } from "@quorate/operations/rules";
import { definitionsOf, diffRules, planChanges } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { changeRecords, changeText } from "./change-text.ts";
import { noteCutOver } from "./cut-over-notes.ts";
import { type ChangeFlags, changeRequestOf, noteVersion, openRules } from "./rule-access.ts";

/** Changes the rules of a namespace so that the stored readers get the labels and metrics that they need. */
export async function mend(
  context: Context,
  flags: ChangeFlags & { readonly "dry-run": boolean },
  [namespace = "", ...names]: readonly string[],
): Promise<void> {
  const { output } = context;
  const store = await openRules(context, flags);
  const present = await store.get(namespace);
  const { aggregationRules: rules = [] } = definitionsOf(present.ruleSet);
  const unknown = names.find((name) => !rules.some((rule) => rule.name === name));
  if (unknown !== undefined)
    throw new Failure("error", `Cannot mend "${unknown}": "${namespace}" has no such rule`);
  const { expressions } = foundOf(await loadReaders(store));
  if (expressions.length === 0)
    throw new Failure(
      "error",
      "Cannot mend rules: no readers are stored; see rules readers refresh",
    );
  const stored = new Map(await readStoredRules(store)).set(namespace, present);
  const mends = new Map(
    findConflicts(stored, expressions)
      .filter((each) => each.namespace === namespace)
      .filter(({ rule }) => names.length === 0 || names.includes(rule.name))
      .map((each) => [each.rule.name, each.mend]),
  );
  const after = {
    aggregationRules: rules.flatMap((rule) => (mends.get(rule.name) ?? { rule }).rule ?? []),
  };
  const differences = diffRules({ aggregationRules: rules }, after);
  if (differences.length === 0) output.note("Nothing to mend: the stored readers miss nothing.");
  await noteCutOver(context, store, {}, differences);
  await output.print({ namespace, changes: changeRecords(differences) }, () =>
    changeText(output, differences),
  );
  if (flags["dry-run"] || differences.length === 0) return;
  const request = changeRequestOf(context, { ...flags, reason: flags.reason ?? "readers need it" });
  const options = { ...changeOptionsOf(store, request, present.ruleSet), version: present.version };
  const changed = await store.change(namespace, (now) => planChanges(now, after), options);
  noteVersion(context, versionOf(changed));
}
