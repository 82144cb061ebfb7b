import {
  type AggregationDefinition,
  type MappingDefinition,
  needsType,
  parseRules,
  parseSelector,
  type RollupDefinition,
  RuleDocumentError,
  RuleTextError,
  typeOfName,
  validateRules,
} from "@quorate/rules";

/**
 * A note for the user about an import: a rule that was not converted, or a caveat about one that
 * was.
 */
export interface Remark {
  /** The part of the imported file that the remark is about, such as `rollup rule "latency"`. */
  readonly place: string;
  /** The remark's text, in lower case and without a full stop. */
  readonly problem: string;
  /** Whether the remark reports a rule that was not converted. */
  readonly isRefusal: boolean;
}

/**
 * A rule cannot be converted, because no rule here gives the same numbers. The message becomes a
 * remark.
 */
export class Refusal extends Error {
  override readonly name = "Refusal";
}

/**
 * An aggregation rule with the same keys as in a rule file. Keys whose value is undefined are left
 * out.
 */
export type PlainRule = Readonly<Record<string, unknown>>;

const typeAdvice =
  'the file does not say whether it sums counters or gauges; add "type: counter" or "type: gauge", or its series pass through unless their metadata or name gives the type';

/** Collects the rules converted from another program's file, and the remarks about them. */
export class Conversion {
  readonly aggregationRules: AggregationDefinition[] = [];
  readonly mappingRules: MappingDefinition[] = [];
  readonly rollupRules: RollupDefinition[] = [];
  readonly remarks: Remark[] = [];
  /** Counts how often each rule name has been used, to make duplicates unique. */
  readonly #names = new Map<string, number>();
  readonly #seen = new Set<string>();

  /** Adds a remark, unless the same one has already been added. */
  remark(place: string, problem: string): void {
    if (this.#isNew([place, problem])) this.remarks.push({ place, problem, isRefusal: false });
  }

  /**
   * Runs the conversion of one rule, and records a remark if it fails.
   * @returns Whether it succeeded.
   */
  attempt(place: string, convert: () => void): boolean {
    const problem = problemOf(convert);
    if (problem !== undefined) this.remarks.push({ place, problem, isRefusal: true });
    return problem === undefined;
  }

  /**
   * Validates and adds rules, all or none. A duplicate of an earlier rule is skipped, because it
   * would count samples twice.
   *
   * @throws {@link Refusal} if a rule is invalid.
   */
  add(...rules: readonly PlainRule[]): void {
    for (const rule of readRules(rules)) {
      if (!this.#isNew({ ...rule, name: "" })) continue;
      const name = this.freeName("aggregation", rule.name);
      const typed = withKnownType(rule);
      this.aggregationRules.push({ ...(typed ?? rule), name });
      if (typed === undefined) this.remark(`rule "${name}"`, typeAdvice);
    }
  }

  /** Returns a unique rule name: `name`, or `name (2)` if a rule of this kind already uses it. */
  freeName(kind: string, name: string): string {
    const count = (this.#names.get(`${kind} ${name}`) ?? 0) + 1;
    this.#names.set(`${kind} ${name}`, count);
    return count === 1 ? name : this.freeName(kind, `${name} (${count})`);
  }

  #isNew(value: object): boolean {
    const { size } = this.#seen;
    return this.#seen.add(JSON.stringify(value)).size > size;
  }
}

/** States the type that a rule's sum depends on; undefined if its metrics' names do not prove it. */
function withKnownType(rule: AggregationDefinition): AggregationDefinition | undefined {
  const { aggregate, options, filter } = rule;
  const isNeeded = aggregate.outputs.some((output) => needsType(aggregate, output));
  if (!isNeeded || options?.inputType !== undefined) return rule;
  const names = [...(parseSelector(filter).names() ?? [""])];
  const areCounters = names.every((name) => typeOfName(name) === "counter");
  return areCounters ? { ...rule, options: { ...options, inputType: "counter" } } : undefined;
}

/**
 * Parses and validates rules as `quoratectl rules apply` does.
 * @throws {@link Refusal} if one is invalid.
 */
export function readRules(rules: readonly PlainRule[]): readonly AggregationDefinition[] {
  return rules.flatMap((rule) => {
    const aggregationRules =
      parseRules(JSON.stringify({ rules: [rule] }))[0]?.aggregationRules ?? [];
    const error = validateRules({ aggregationRules }).find(({ severity }) => severity === "error");
    if (error !== undefined) throw new Refusal(error.message);
    return aggregationRules;
  });
}

/** Runs a step of a conversion, and returns the reason it failed; undefined if it succeeded. */
export function problemOf(step: () => void): string | undefined {
  try {
    step();
    return undefined;
  } catch (error) {
    if (error instanceof RuleDocumentError) return error.problems[0]?.message ?? error.message;
    if (error instanceof Refusal || error instanceof RuleTextError) return error.message;
    throw error;
  }
}
