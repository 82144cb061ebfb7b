/** Finds the dashboards, alerts and queries that stored rules break, and the rules that do it. */
import {
  type Conflict,
  conflictsOf,
  type Harm,
  type PlacedExpression,
  placeOf,
} from "@quorate/rule-tools";
import { definitionsOf, type RuleDifference, type RuleSet, sameName } from "@quorate/rules";
import type { ReaderTiming } from "../readers/timing.ts";
import {
  advisedOffsetMillis,
  type BrokenReader,
  concernedBy,
  placedRules,
  ReaderCheck,
  type RulesByNamespace,
} from "../readers/reader-check.ts";
import type { LabelTest } from "../readers/supposed-inputs.ts";
import type { StoredRules } from "../rules/namespaces.ts";
import { type ThinningConflict, thinningConflictOf } from "./thinning-check.ts";

export type { Conflict };

const quicklyParsed = 10_000;

/** How the aggregation rules of a namespace are about to change. */
export interface NamespaceDifferences {
  readonly namespace: string;
  readonly differences: readonly RuleDifference[];
}

/** Finds the conflicts that changes add to those of the rules before. */
export type ConflictFinder = (
  ruleSets: readonly RuleSet[],
  changes: readonly NamespaceDifferences[],
) => Pick<CheckedReaders, "conflicts">;

/** What the rules take from readers, and the readers of which that is not known. */
export interface CheckedReaders {
  readonly conflicts: readonly Conflict[];
  /** Each as `place: reason`. */
  readonly unchecked: readonly string[];
}

/** The result of {@link checkReaders}. */
export interface CheckedStoredRules extends CheckedReaders {
  /** The readers that the thinning rule breaks, each as `place: reason`. */
  readonly thinned: readonly string[];
  readonly thinning: ThinningConflict | undefined;
}

/** Options of {@link checkReaders}. */
export interface ReaderCheckOptions {
  /**
   * Whether `unchecked` also has the expressions that no rule concerns.
   * @default true, unless there are so many that it would take more than some seconds
   */
  readonly parsesAll?: boolean;
  readonly timing?: ReaderTiming | undefined;
  /** Without it, series are supposed to lack the labels that readers only write. */
  readonly isSeen?: LabelTest | undefined;
}

/**
 * Finds the conflicts of the newest rules, and the expressions that cannot be checked. No series
 * are needed.
 */
export function checkReaders(
  stored: StoredRules,
  expressions: readonly PlacedExpression[],
  options: ReaderCheckOptions = {},
): CheckedStoredRules {
  const rules = rulesOf(Array.from(stored.values(), ({ ruleSet }) => ruleSet));
  const thinning = thinningConflictOf(rules, expressions, options.timing?.scrapeIntervalMillis);
  const thinned = (thinning?.readers ?? []).map((each) => `${placeOf(each)}: ${each.reasons[0]}`);
  return { ...checkRules(rules, expressions, options), thinned, thinning };
}

/** Finds what {@link checkReaders} does but for thinning, for rules that need not be stored. */
export function checkRules(
  rules: RulesByNamespace,
  expressions: readonly PlacedExpression[],
  { parsesAll = expressions.length <= quicklyParsed, timing, isSeen }: ReaderCheckOptions = {},
): CheckedReaders {
  const concerned = parsesAll ? expressions : concernedBy(placedRules(rules), expressions);
  const check = checkOf(concerned, timing, isSeen);
  const { harms, broken } = harmsUnder(check, rules);
  const first = conflictsOf(harms, broken, check.readers);
  if (first.length === 0) return { conflicts: [], unchecked: check.unchecked };
  // A reader that its mend would not satisfy needs the inputs themselves.
  const left = new Set(harmsUnder(check, mended(rules, first)).harms.map(keyOf));
  const judged = harms.map((each) => ({ ...each, needsInputs: left.has(keyOf(each)) }));
  return { conflicts: conflictsOf(judged, broken, check.readers), unchecked: check.unchecked };
}

/**
 * Checks several changes against explosions. Their rules have the interval of the scrapes, which so
 * need not be stored.
 */
export function newConflictFinder(
  expressions: readonly PlacedExpression[],
  timing?: ReaderTiming,
): ConflictFinder {
  const checks = new Map<number | undefined, ReaderCheck>();
  return (ruleSets, changes) => {
    const [written] = changes
      .flatMap(({ differences }) => differences)
      .flatMap((each) => (each.kind === "aggregation" ? (each.after ?? []) : []));
    const scrapeIntervalMillis = timing?.scrapeIntervalMillis ?? written?.aggregate.intervalMillis;
    const check =
      checks.get(scrapeIntervalMillis) ?? checkOf(expressions, { ...timing, scrapeIntervalMillis });
    checks.set(scrapeIntervalMillis, check);
    const before = rulesOf(ruleSets);
    const after = new Map(before);
    for (const { namespace, differences } of changes) {
      const own = differences.filter((each) => each.kind === "aggregation");
      const rules = after.get(namespace);
      const present = rules?.aggregationRules ?? [];
      const byName = new Map(present.map((rule) => [rule.name, rule]));
      for (const { before: old, after: rule } of own) {
        if (old !== undefined && old.name !== rule?.name) byName.delete(old.name);
        if (rule !== undefined) byName.set(rule.name, rule);
      }
      after.set(namespace, { ...rules, aggregationRules: [...byName.values()] });
    }
    const broken = check.brokenBy(before, after);
    if (broken.length === 0) return { conflicts: [] };
    const texts = new Set(broken.map(({ text }) => text));
    const harms = harmsUnder(check, after).harms.filter(({ reader }) =>
      texts.has(reader.expression.text),
    );
    return { conflicts: conflictsOf(harms, broken, check.readers) };
  };
}

/** Nobody is there to be asked for the query offset, so without a stored one it is the advised. */
function checkOf(
  expressions: readonly PlacedExpression[],
  timing: ReaderTiming = {},
  isSeen?: LabelTest,
): ReaderCheck {
  const { queryOffsetMillis = advisedOffsetMillis } = timing;
  return new ReaderCheck(expressions, { ...timing, queryOffsetMillis }, isSeen);
}

/** Pairs each broken selector with the rules that replace or drop its series. */
function harmsUnder(
  check: ReaderCheck,
  rules: RulesByNamespace,
): { readonly harms: readonly Harm[]; readonly broken: readonly BrokenReader[] } {
  const { broken, inputs } = check.brokenUnder(rules);
  const byText = Map.groupBy(broken, ({ text }) => text);
  const harms = [...Map.groupBy(inputs, ({ reader }) => reader.expression.text)].flatMap(
    ([text, own]) => {
      const reasons = byText.get(text)?.flatMap((each) => each.reasons) ?? [];
      const acting = own.filter(
        ({ rule, prediction: { isPassedOn, aggregations } }) =>
          !isPassedOn &&
          (!("aggregate" in rule) ||
            (rule.aggregate.dropsInputs &&
              aggregations.some(({ snapshot }) => snapshot.name === rule.name))),
      );
      // A reason begins with its selector, unless it is about the delay of the whole expression.
      const named = acting.filter(({ reader: { use } }) =>
        reasons.some((reason) => [" ", ","].some((end) => reason.startsWith(use.text + end))),
      );
      return [named, acting, own].find((each) => each.length > 0) ?? [];
    },
  );
  return {
    broken,
    harms: harms.map(({ prediction, ...harm }) => ({
      ...harm,
      scrapeIntervalMillis: check.timing.scrapeIntervalMillis,
      replacedBy: prediction.aggregations
        .map(({ snapshot }) => snapshot)
        .find(({ aggregate }) => aggregate.record === sameName && aggregate.outputs.length > 0),
    })),
  };
}

/** The rules after the mends of their conflicts. */
export function mended(rules: RulesByNamespace, conflicts: readonly Conflict[]): RulesByNamespace {
  const mends = new Map(conflicts.map(({ rule, mend }) => [rule, mend]));
  return new Map(
    Array.from(rules, ([namespace, own]) => {
      const { aggregationRules = [], mappingRules = [], rollupRules = [] } = own;
      const after = {
        ...own,
        aggregationRules: aggregationRules.flatMap(
          (rule) => (mends.get(rule) ?? { rule }).rule ?? [],
        ),
        mappingRules: mappingRules.filter((rule) => !mends.has(rule)),
        rollupRules: rollupRules.filter((rule) => !mends.has(rule)),
      };
      return [namespace, after];
    }),
  );
}

/** The rules of the namespaces that are not deleted. */
export function rulesOf(ruleSets: readonly RuleSet[]): RulesByNamespace {
  const live = ruleSets.filter(({ tombstoned }) => !tombstoned);
  return new Map(live.map((each) => [each.namespace, definitionsOf(each)]));
}

function keyOf({ namespace, rule, reader, series }: Harm): string {
  return JSON.stringify([namespace, rule.name, reader.expression.text, series.name]);
}
