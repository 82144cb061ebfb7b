/**
 * Says which of the stored readers rules concern. The PromQL parser loads only if there are any.
 */
import { type CallOptions, ServerError } from "@quorate/client";
import type { RuleStore } from "@quorate/rule-store";
import type { PlacedExpression } from "@quorate/rule-tools";
import type { RuleDifference } from "@quorate/rules";
import type { Conflict, ConflictFinder } from "../advice/conflicts.ts";
import type { FoundExpressions } from "../advice/read-expressions.ts";
import { foundOf, loadReaders } from "../readers/stored-readers.ts";
import { expressionSource } from "../text/expression-source.ts";
import { listed } from "../text/listed.ts";
import { type CutOverEffect, cutOverEffects } from "./cut-over-effects.ts";

/**
 * An explosion is answered in every round while it lasts, and parsing holds the aggregator's event
 * loop.
 */
const lastFinders = new WeakMap<RuleStore, { key: string; find: ConflictFinder | undefined }>();

/** The stored alerts and recording rules; none if the user may not read them. */
async function knownRules(
  store: RuleStore,
  call: CallOptions = {},
): Promise<Pick<FoundExpressions, "expressions" | "timing">> {
  try {
    return foundOf(await loadReaders(store, { ...call, onlyRules: true }));
  } catch (error) {
    if (isDenied(error)) return { expressions: [] };
    throw error;
  }
}

/**
 * Finds the conflicts of changes with the known alerts and recording rules; undefined if there are
 * none.
 */
export async function alertConflictFinder(
  store: RuleStore,
  call: CallOptions,
): Promise<ConflictFinder | undefined> {
  const rules = await knownRules(store, call);
  const key = JSON.stringify([rules.expressions, rules.timing]);
  const last = lastFinders.get(store);
  const find = last?.key === key ? last.find : await finderOf(rules);
  lastFinders.set(store, { key, find });
  return find;
}

/**
 * What queries see at a cut-over, with the alerts concerned among the stored readers and those
 * given.
 */
export async function cutOverEffectsOnAlerts(
  store: RuleStore,
  differences: readonly RuleDifference[],
  given?: readonly PlacedExpression[],
): Promise<readonly CutOverEffect[]> {
  const effects = cutOverEffects(differences);
  const known = effects.length > 0 ? (await knownRules(store)).expressions : [];
  if (given === undefined && known.length === 0) return effects;
  const { withConcernedAlerts } = await import("../advice/concerned-alerts.ts");
  return withConcernedAlerts(effects, [...(given ?? []), ...known]);
}

/** What the rule of a conflict does, as a phrase: `the rule "r" of "default" drops up`. */
export function describeLoss(conflict: Conflict): string {
  const { namespace, rule, metric, loss, labels, readers } = conflict;
  const removed = labels.length > 0 ? listed(labels) : "labels";
  const seconds = "aggregate" in rule ? rule.aggregate.intervalMillis / 1_000 : 0;
  const verbs = {
    metric: "drops",
    series: "drops series of",
    labels: `removes ${removed} from`,
    samples: `leaves only a sample every ${seconds}s of`,
    values: "changes the values of",
  };
  const name = `${JSON.stringify(rule.name)} of ${JSON.stringify(namespace)}`;
  const why = loss === "values" ? ` (${readers[0]?.reasons[0]})` : "";
  return `the rule ${name} ${verbs[loss]} ${metric}${why}`;
}

/** Names all alerts of a conflict, and its other readers by their dashboard, file or log. */
export function readerNames({
  alerts,
  readers,
}: Pick<Conflict, "alerts" | "readers">): readonly string[] {
  const byFile = new Map<string, PlacedExpression[]>();
  for (const reader of readers.filter(({ rule }) => rule?.kind !== "alert")) {
    if (!byFile.has(reader.file)) byFile.set(reader.file, []);
    byFile.get(reader.file)?.push(reader);
  }
  const others = Array.from(byFile, ([file, [first, ...rest]]) => {
    const title = JSON.stringify(first?.place || first?.text);
    const source = expressionSource({ file, line: first?.line ?? 0 });
    return `${title} (${source})${rest.length > 0 ? ` and ${rest.length} more there` : ""}`;
  });
  return [...alerts.map((name) => `the alert ${JSON.stringify(name)}`), ...others];
}

async function finderOf({
  expressions,
  timing,
}: Pick<FoundExpressions, "expressions" | "timing">): Promise<ConflictFinder | undefined> {
  if (expressions.length === 0) return undefined;
  return (await import("../advice/conflicts.ts")).newConflictFinder(expressions, timing);
}

export function isDenied(error: unknown): boolean {
  return error instanceof ServerError && error.code === "permission-denied";
}
