/**
 * Finds the readers that a change breaks by thinning out their series. Loading this file loads the
 * PromQL parser.
 */
import { predict, type Prediction } from "@quorate/planner";
import {
  type ExpressionReport,
  namesOf,
  type PlacedExpression,
  type Reader,
  Readers,
  seriesMatching,
  whyThinningBreaks,
} from "@quorate/rule-tools";
import {
  CompiledRules,
  defaultLatenessMillis,
  defaultNamespace,
  formatSelector,
  LabelMatcher,
  type Metric,
  parseSelector,
  planChanges,
  type ThinningDefinition,
} from "@quorate/rules";
import { type BrokenReader, placedRules, type RulesByNamespace } from "../readers/reader-check.ts";
import { alternativesOf, resultTest } from "../readers/supposed-inputs.ts";
import { changedRuleSet, emptyRuleSet } from "../rules/planned-change.ts";

type Thinned = Pick<Prediction, "thinnedMillis">;

const planOptions = { passesOriginals: true, latenessMillis: defaultLatenessMillis, atMillis: 1 };

/** Judges a reader by the real series that it selects, and without any by supposed ones. */
export class ThinningCheck {
  readonly #before: RulesByNamespace;
  readonly #after: RulesByNamespace;
  readonly #readers: Readers;
  /** The readers that would not survive the rule's interval, each with the reason. */
  readonly #frail = new Map<Reader, string>();
  readonly #frailByName = new Map<string, readonly Reader[]>();
  /** The frail readers that select a real series, and whether the change thins out any. */
  readonly #seen = new Map<Reader, boolean>();

  /** @returns Undefined if there is no thinning rule after the change. */
  static of(
    expressions: readonly PlacedExpression[],
    before: RulesByNamespace,
    after: RulesByNamespace,
    scrapeIntervalMillis: number | undefined,
  ): ThinningCheck | undefined {
    const [rule] = after.get(defaultNamespace)?.thinningRules ?? [];
    if (rule === undefined) return undefined;
    const check = new ThinningCheck(new Readers(expressions), before, after);
    for (const reader of check.#readers.all.filter(({ waiver }) => waiver === undefined)) {
      const why = whyThinningBreaks(reader.use, rule.thinning.intervalMillis, scrapeIntervalMillis);
      if (why !== undefined) check.#frail.set(reader, why);
    }
    return check;
  }

  private constructor(readers: Readers, before: RulesByNamespace, after: RulesByNamespace) {
    this.#readers = readers;
    this.#before = before;
    this.#after = after;
  }

  add(metric: Metric, before: Thinned, after: Thinned): void {
    const frail = this.#frailByName.getOrInsertComputed(metric.name, (name) =>
      this.#readers.of(name).filter((reader) => this.#frail.has(reader)),
    );
    const valueOf = (label: string): string =>
      metric.labels.find(({ name }) => name === label)?.value ?? "";
    for (const reader of frail) {
      const selects = reader.use.matchers.every((each) => each.matches(valueOf(each.label)));
      if (selects && this.#seen.get(reader) !== true)
        this.#seen.set(reader, isThinner(before, after));
    }
  }

  /** Adds the readers that thinning breaks to those that are broken otherwise. */
  withBroken(others: readonly BrokenReader[]): ExpressionReport["broken"] {
    const broken = new Map(others.map((each) => [keyOf(each), each]));
    for (const [reader, why] of this.#harmed()) {
      const reason = `${reader.use.text} ${why}; list it under "except" of the thinning rule`;
      for (const copy of this.#readers.copiesOf(reader.expression)) {
        const { reasons = [] } = broken.get(keyOf(copy)) ?? {};
        broken.set(keyOf(copy), { ...copy, reasons: [...new Set([...reasons, reason])] });
      }
    }
    return [...broken.values()];
  }

  /** The selectors under `except` that would give the broken readers their samples. */
  exceptions(): readonly string[] {
    const selectors = this.#harmed().map(([{ use }]) => formatSelector(use.matchers));
    return [...new Set(selectors)].sort();
  }

  #harmed(): readonly (readonly [Reader, string])[] {
    const isThinned = this.#supposer();
    return [...this.#frail].filter(([reader]) => this.#seen.get(reader) ?? isThinned(reader));
  }

  /** Makes a test for whether the change thins out a series that a reader could select. */
  #supposer(): (reader: Reader) => boolean {
    const [before, after] = [compile(this.#before), compile(this.#after)];
    const isResult = resultTest(placedRules(this.#after));
    const sources = Map.groupBy(
      sourcesOfThinned(this.#before, this.#after).flatMap((matchers) =>
        (namesOf({ matchers }) ?? [undefined]).map((name) => ({ name, matchers })),
      ),
      ({ name }) => name,
    );
    const isThinned = (read: readonly LabelMatcher[], name: string | undefined): boolean =>
      [...new Set([undefined, name])]
        .flatMap((each) => sources.get(each) ?? [])
        .some(({ matchers }) => {
          const series = seriesMatching([...read, ...matchers], name);
          if (series === undefined || isResult(series.name)) return false;
          return isThinner(
            predict(before, series, planOptions),
            predict(after, series, planOptions),
          );
        });
    return ({ use }) =>
      (namesOf(use) ?? [undefined]).some((name) =>
        variantsOf(use.matchers).some((read) => isThinned(read, name)),
      );
  }
}

/** What the thinning rule takes from readers, and the rule that gives it back. */
export interface ThinningConflict {
  readonly readers: readonly BrokenReader[];
  /** The names of the alerts among them. */
  readonly alerts: readonly string[];
  /** The selectors that the mended rule adds to `except`. */
  readonly exceptions: readonly string[];
  readonly mended: ThinningDefinition;
}

/** Finds the conflict; undefined if no thinning rule breaks a reader. No series are needed. */
export function thinningConflictOf(
  rules: RulesByNamespace,
  expressions: readonly PlacedExpression[],
  scrapeIntervalMillis: number | undefined,
): ThinningConflict | undefined {
  const [rule] = rules.get(defaultNamespace)?.thinningRules ?? [];
  const check = ThinningCheck.of(expressions, new Map(), rules, scrapeIntervalMillis);
  const readers = check?.withBroken([]) ?? [];
  if (rule === undefined || check === undefined || readers.length === 0) return undefined;
  const exceptions = check.exceptions();
  const except = [...new Set([...rule.thinning.except, ...exceptions])];
  const alerts = new Set(
    readers.flatMap((each) => (each.rule?.kind === "alert" ? each.rule.name : [])),
  );
  return {
    readers,
    alerts: [...alerts],
    exceptions,
    mended: { ...rule, thinning: { ...rule.thinning, except } },
  };
}

function isThinner(before: Thinned, after: Thinned): boolean {
  return (after.thinnedMillis ?? 0) > (before.thinnedMillis ?? 0);
}

/** What the thinning rule matches, and what an exception or another rule has kept from it so far. */
function sourcesOfThinned(
  before: RulesByNamespace,
  after: RulesByNamespace,
): readonly (readonly LabelMatcher[])[] {
  const selectors = [
    ...(after.get(defaultNamespace)?.thinningRules ?? []).map(({ filter }) => filter),
    ...(before.get(defaultNamespace)?.thinningRules ?? []).flatMap((rule) => rule.thinning.except),
  ];
  return [
    ...selectors.flatMap((text) => parseSelector(text).alternatives),
    ...placedRules(before).flatMap(alternativesOf),
  ];
}

/** The matchers, and a copy for each value that one of them lists, since only some may be excepted. */
function variantsOf(matchers: readonly LabelMatcher[]): readonly (readonly LabelMatcher[])[] {
  const narrowed = matchers.flatMap((each, index) => {
    const values = each.label === "__name__" ? [] : (each.literals()?.values ?? []);
    return values
      .slice(1)
      .map((value) => matchers.with(index, new LabelMatcher(each.label, "=", value)));
  });
  return [matchers, ...narrowed];
}

function compile(rules: RulesByNamespace): ReadonlyMap<string, CompiledRules> {
  return new Map(
    Array.from(rules, ([namespace, own]) => {
      const none = emptyRuleSet(namespace);
      return [namespace, new CompiledRules(changedRuleSet(none, planChanges(none, own), 0n))];
    }),
  );
}

function keyOf({ file, line, place, text }: PlacedExpression): string {
  return JSON.stringify([file, line, place, text]);
}
