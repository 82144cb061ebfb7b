/**
 * Decides who may prevent a rule. `suggest`, the dry run and the check for conflicts all ask here.
 *
 * Every selector may, for the series that it can select, unless it has a {@link Waiver}. An
 * expression that cannot be parsed protects the metrics that it mentions.
 */
import { DelayCheck } from "../delay/delay-check.ts";
import type { PlacedExpression } from "./find-expressions.ts";
import { admitsName, type Use } from "./uses.ts";

/** The reason why a selector may not prevent a rule. */
export type Waiver = keyof typeof waiverTexts;

/** Each waiver as a clause about the reader. */
export const waiverTexts = {
  "set-aside": "it is set aside",
  scraper: "only the scraper evaluates it",
  once: "it was logged only once",
  nameless: "it names no metric",
} as const;

/** Judges the selectors of a set of expressions. */
export class Policy {
  /** Judges the alerts and recording rules that may prevent a rule. */
  readonly delayCheck: DelayCheck;
  readonly #rules: DelayCheck;
  readonly #byText: ReadonlyMap<string, readonly PlacedExpression[]>;

  /** @param similar - A check that has parsed many of the same texts. */
  constructor(expressions: readonly PlacedExpression[], similar?: DelayCheck) {
    const all = new DelayCheck(
      expressions.filter((each) => !isExempt(each)),
      similar,
    );
    this.#byText = Map.groupBy(all.rules, ({ text }) => text);
    this.#rules = all;
    const isWaived = (rule: PlacedExpression, uses = all.usesOf(rule)): boolean =>
      uses.length > 0 && uses.every((use) => this.waiverOf(rule, use) !== undefined);
    const counting = all.rules.filter((rule) => !isWaived(rule));
    this.delayCheck = counting.length === all.rules.length ? all : new DelayCheck(counting, all);
  }

  /** Returns undefined if a selector may prevent a rule. */
  waiverOf(expression: PlacedExpression, use: Use): Waiver | undefined {
    // Only a selector without any part of a name admits a name that nobody would choose.
    const isNameless = admitsName(use, "zqx_kjv") && !this.#feedsAlert(expression);
    return waiverOfWhole(expression) ?? (isNameless ? "nameless" : undefined);
  }

  #feedsAlert({ rule, text }: PlacedExpression): boolean {
    if (rule?.kind !== "record") return rule !== undefined;
    return this.#rules.alertsBehind(this.#byText.get(text) ?? []).length > 0;
  }
}

/** The waiver that applies to all selectors of an expression, if any. */
export function waiverOfWhole(expression: PlacedExpression): Waiver | undefined {
  if (expression.setAside) return "set-aside";
  if (expression.isScraperOnly) return "scraper";
  return expression.isLoggedOnce ? "once" : undefined;
}

/** Whether an expression needs nothing of what is sent, so that it does not even prevent a drop. */
export function isExempt({ setAside, isScraperOnly }: PlacedExpression): boolean {
  return setAside === true || isScraperOnly === true;
}

/**
 * The name by which an operator sets a reader aside: that of a rule, a dashboard's file or URL, or
 * a logged query.
 */
export function readerNameOf({ rule, file, place, text }: PlacedExpression): string {
  return rule?.name ?? (place === loggedPlace ? text : file);
}

/** The `place` of the expressions from a query log. */
export const loggedPlace = "query log";
