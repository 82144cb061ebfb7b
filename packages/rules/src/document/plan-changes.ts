import { type ChangeOf, type RuleChange, type RuleKind } from "../change/rule-change.ts";
import {
  definitionsOf,
  type RuleDefinition,
  type RuleDocument,
} from "../change/rule-definition.ts";
import { type RuleSet } from "../model.ts";
import { diffRules, type DifferenceOf } from "./diff-rules.ts";

/**
 * Finds the changes that make stored rules what a document says. Rules are matched by id if the
 * document has it, else by name; those that it does not have are deleted, but a kind of rule that
 * it leaves out altogether stays as it is.
 *
 * @returns Nothing if the rules are as they should be.
 */
export function planChanges(current: RuleSet, document: RuleDocument): RuleChange[] {
  return diffRules(definitionsOf(current), document).map((difference) => {
    // Each branch has another type.
    if (difference.kind === "mapping") return toChange(difference);
    if (difference.kind === "budget") return toChange(difference);
    if (difference.kind === "thinning") return toChange(difference);
    return difference.kind === "rollup" ? toChange(difference) : toChange(difference);
  });
}

function toChange<Kind extends RuleKind, Definition extends RuleDefinition>({
  kind,
  before,
  after,
}: DifferenceOf<Kind, Definition>): ChangeOf<Kind, Definition> {
  const id = before?.id ?? "";
  if (after === undefined) return { kind, op: "delete", id };
  return before === undefined
    ? { kind, op: "add", rule: after }
    : { kind, op: "change", id, rule: after };
}
