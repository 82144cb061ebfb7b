import { RE2JS } from "re2js";
import type { Literals } from "../filter/pattern.ts";
import type { IndexedClause } from "../match/filter-index.ts";

/** The operators of PromQL's selectors. */
export type MatchOperator = "=" | "!=" | "=~" | "!~";

/** One condition of a selector, such as `code=~"5.."`. Matching takes time linear in the value. */
export class LabelMatcher {
  readonly label: string;
  readonly operator: MatchOperator;
  readonly value: string;
  /** Operator and value. The blank in it sets it apart from every pattern of M3. */
  readonly text: string;
  /** What the value stands for, if that is a few texts. */
  readonly #values: ReadonlySet<string> | undefined;
  readonly #regexp: RE2JS | undefined;

  /** @throws Error of `re2js` if the value is no regular expression and should be. */
  constructor(label: string, operator: MatchOperator, value: string) {
    this.label = label;
    this.operator = operator;
    this.value = value;
    this.text = `${operator} ${value}`;
    if (!operator.endsWith("~")) this.#values = new Set([value]);
    else if (/^[\w:|/ -]*$/.test(value)) this.#values = new Set(value.split("|"));
    else this.#regexp = RE2JS.compile(value, RE2JS.DOTALL);
  }

  /** @param value - Empty for a label that is absent, as in PromQL. */
  matches(value: string): boolean {
    const fits = this.#values?.has(value) ?? this.#regexp?.testExact(value);
    return fits !== this.operator.startsWith("!");
  }

  /** All values that match, if they can be listed. */
  literals(): Extract<Literals, { readonly kind: "values" }> | undefined {
    if (this.#values === undefined || this.operator.startsWith("!")) return undefined;
    return { kind: "values", values: [...this.#values] };
  }

  /** Conditions that follow from this one, and that an index can look up. @internal */
  clauses(): readonly IndexedClause[] {
    if (this.operator.startsWith("!") || this.#values?.has("")) return [];
    const parts = partsOf(this.#regexp?.re2().prefilter).map((values) => ({
      kind: "parts" as const,
      values,
    }));
    return (this.#values ? [this.literals()] : parts).map((each) => ({
      tag: this.label,
      pattern: { literals: () => each },
    }));
  }
}

/**
 * What `re2js` knows each match to contain: with type 1 a text, with 2 all of `subs`, with 3 one of
 * them.
 */
type Prefilter = { readonly type: number; readonly str: string; readonly subs: Prefilter[] };

/** Lists of texts. Each match contains a text of every list. */
function partsOf(needed: Prefilter | null | undefined): readonly (readonly string[])[] {
  if (needed?.type === 1) return [[needed.str]];
  if (needed?.type === 2) return needed.subs.flatMap(partsOf);
  return needed?.type === 3 ? [needed.subs.flatMap((each) => partsOf(each)[0] ?? "")] : [];
}
