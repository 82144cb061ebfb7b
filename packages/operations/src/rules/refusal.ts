/**
 * Refuses a change of rules that breaks a stored reader. The PromQL parser loads only if there are
 * any.
 */
import { hash } from "node:crypto";
import { type RuleStore, RuleStoreError } from "@quorate/rule-store";
import {
  definitionsOf,
  diffRules,
  formatRules,
  type RuleDocument,
  type RuleSet,
} from "@quorate/rules";
import { OperationError } from "../io/operation-error.ts";
import { foundOf, loadReaders } from "../readers/stored-readers.ts";
import { type ReaderTiming, withTiming } from "../readers/timing.ts";
import type { BrokenReader, RulesByNamespace } from "../readers/reader-check.ts";
import { counted } from "../text/counted.ts";
import { expressionSource } from "../text/expression-source.ts";
import { oneLine, shellWord } from "../text/untrusted.ts";
import { isDenied } from "./broken-readers.ts";
import { findNamespace } from "./namespaces.ts";
import type { SideEffect } from "./side-effects.ts";

/** All rules of a namespace, before and after a change. */
export interface NamespaceChange {
  readonly namespace: string;
  readonly before: RuleDocument;
  readonly after: RuleDocument;
}

const shownReaders = 20;

/** An aggregator tries its refused rules file every second, and judging holds its event loop. */
const lastVerdicts = new WeakMap<RuleStore, { key: string; effects: readonly SideEffect[] }>();

/**
 * One side effect for each stored reader that changes break. There is none for a user who may not
 * read the readers.
 *
 * @param given - Settings to use in place of the stored ones.
 */
export async function brokenReaderEffects(
  store: RuleStore,
  changes: readonly NamespaceChange[],
  given?: ReaderTiming,
): Promise<readonly SideEffect[]> {
  if (changes.length === 0) return [];
  const readers = await loadReaders(store).catch(unlessDenied);
  if (readers === undefined || readers.sources.length === 0) return [];
  const { expressions } = foundOf(readers);
  const timing = withTiming(readers.timing, given);
  const before = await otherRules(store, changes);
  const after = new Map(before);
  for (const change of changes) {
    before.set(change.namespace, change.before);
    after.set(change.namespace, change.after);
  }
  const key = hash("sha256", JSON.stringify([expressions, timing, textOf(before), textOf(after)]));
  const last = lastVerdicts.get(store);
  if (last?.key === key) return last.effects;
  const { changedRules, concernedBy, ReaderCheck, readerNameOf } =
    await import("../readers/reader-check.ts");
  const { ThinningCheck } = await import("../advice/thinning-check.ts");
  const concerned = concernedBy(changedRules(before, after), expressions);
  const check = new ReaderCheck(concerned, timing);
  const broken = check.brokenBy(before, after);
  // A change of the thinning rule can concern every reader.
  const judged = changes.some(changesThinning) ? expressions : concerned;
  const thinning = ThinningCheck.of(judged, before, after, timing.scrapeIntervalMillis);
  const effects = [
    ...(thinning?.withBroken(broken) ?? broken).map((each) => effectOf(each, readerNameOf(each))),
    ...uncheckedEffects(check.uncheckedBy(before, after)),
  ];
  lastVerdicts.set(store, { key, effects });
  return effects;
}

/** @throws {@link OperationError} `conflict` if one of the effects is a broken reader. */
export function refuseBreaking(effects: readonly SideEffect[]): void {
  const broken = effects.filter(({ kind }) => kind === "breaks-readers");
  if (broken.length === 0) return;
  const more = broken.length - shownReaders;
  const lines = [
    `The change is refused, because it would break ${counted(broken.length, "stored reader")}:`,
    ...broken.slice(0, shownReaders).map(({ message }) => `  - ${message}`),
    ...(more > 0 ? [`  - and ${more} more`] : []),
    "Change the rule or the reader. If a reader does not matter:",
    ...[...new Set(broken.map(({ reader = "" }) => shellWord(reader, "NAME")))]
      .slice(0, shownReaders)
      .map((name) => `  quoratectl rules readers set-aside ${name} --reason TEXT`),
    "If your scrape interval is not 15s, or you have set a rule_query_offset, store them:",
    "  quoratectl rules readers refresh --scrape-interval 1m --rule-query-offset 35s",
  ];
  throw new OperationError("conflict", lines.join("\n"));
}

/** Checks a rule set that is about to be written. @throws As {@link refuseBreaking}. */
export async function refuseBreakingRuleSet(
  store: RuleStore,
  before: RuleSet | undefined,
  after: RuleSet,
): Promise<void> {
  const change = {
    namespace: after.namespace,
    before: before === undefined ? {} : definitionsOf(before),
    after: definitionsOf(after),
  };
  refuseBreaking(await brokenReaderEffects(store, [change]));
}

/** The rules of the other namespaces, as far as the user can read them. */
async function otherRules(
  store: RuleStore,
  changes: readonly NamespaceChange[],
): Promise<Map<string, RuleDocument>> {
  const rules = new Map<string, RuleDocument>();
  for (const { name } of (await store.namespaces()).namespaces) {
    if (changes.some(({ namespace }) => namespace === name)) continue;
    const stored = await findNamespace(store, name).catch((error: unknown) =>
      error instanceof RuleStoreError ? undefined : unlessDenied(error),
    );
    if (stored?.ruleSet.tombstoned === false) rules.set(name, definitionsOf(stored.ruleSet));
  }
  return rules;
}

function changesThinning({ before, after }: NamespaceChange): boolean {
  return diffRules(before, after).some(({ kind }) => kind === "thinning");
}

function unlessDenied(error: unknown): undefined {
  if (!isDenied(error)) throw error;
}

/** The rules without their ids, which each plan draws anew. */
function textOf(rules: RulesByNamespace): readonly string[] {
  return Array.from(rules, ([namespace, own]) => formatRules({ ...own, namespace }));
}

function effectOf(reader: BrokenReader, name: string): SideEffect {
  const { rule, place, text, reasons } = reader;
  const title =
    rule?.kind === "alert"
      ? `the alert ${JSON.stringify(rule.name)}`
      : `${JSON.stringify(place || text)} (${expressionSource(reader)})`;
  const message = oneLine(`That breaks ${title}: ${reasons.join("; ")}.`);
  return { kind: "breaks-readers", message, reader: name };
}

function uncheckedEffects(unchecked: readonly string[]): readonly SideEffect[] {
  if (unchecked.length === 0) return [];
  const more = unchecked.length > 3 ? `; and ${unchecked.length - 3} more` : "";
  const message = oneLine(`The change may also affect ${unchecked.slice(0, 3).join("; ")}${more}.`);
  return [{ kind: "unknown", message }];
}
