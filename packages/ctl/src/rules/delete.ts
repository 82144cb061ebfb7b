import { brokenReaderEffects, changeOptionsOf, versionOf } from "@quorate/operations";
import { allRules, definitionsOf, diffRules, type RuleChange, type RuleSet } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { type AlertFlags, noteCutOver } from "./cut-over-notes.ts";
import { changeRequestOf, noteVersion, openRules, type ChangeFlags } from "./rule-access.ts";

/** Deletes rules by their names, or a namespace. */
export async function deleteRules(
  context: Context,
  flags: ChangeFlags & AlertFlags & { readonly all: boolean },
  [namespace = "", ...names]: readonly string[],
): Promise<void> {
  if (flags.all === names.length > 0) {
    throw new Failure(
      "badArguments",
      `Cannot tell what to delete in "${namespace}": expected names of rules, or --all for everything`,
    );
  }
  const store = await openRules(context, flags);
  const present = await store.get(namespace);
  const options = changeOptionsOf(store, changeRequestOf(context, flags), present.ruleSet);
  const before = definitionsOf(present.ruleSet);
  const { aggregationRules = [], mappingRules, rollupRules, thinningRules = [] } = before;
  const stays = ({ name }: { readonly name: string }): boolean =>
    !flags.all && !names.includes(name);
  const after = {
    aggregationRules: aggregationRules.filter(stays),
    mappingRules: mappingRules.filter(stays),
    rollupRules: rollupRules.filter(stays),
    thinningRules: thinningRules.filter(stays),
  };
  const deleted = aggregationRules.filter((rule) => !stays(rule));
  const differences = diffRules({ aggregationRules: deleted }, { aggregationRules: [] });
  // Deleting a rule must work in an emergency, so a broken reader is only named.
  for (const { message } of await brokenReaderEffects(store, [{ namespace, before, after }]))
    context.output.note(message);
  await noteCutOver(context, store, flags, differences);
  const changed = flags.all
    ? await store.deleteNamespace(namespace, options)
    : await store.change(
        namespace,
        (present) => names.flatMap((name) => deletionsOf(present, name)),
        options,
      );
  noteVersion(context, versionOf(changed));
}

/** The changes that delete every rule with a name. Rules of different kinds may share one. */
function deletionsOf(ruleSet: RuleSet, name: string): readonly RuleChange[] {
  const changes = allRules(definitionsOf(ruleSet))
    .filter(({ rule }) => rule.name === name)
    .map(({ kind, rule: { id = "" } }): RuleChange => ({ kind, op: "delete", id }));
  if (changes.length > 0) return changes;
  throw new Failure("error", `Cannot delete "${name}": "${ruleSet.namespace}" has no such rule`);
}
