/**
 * Runs the dry run's check of expressions without real series: the planner predicts what becomes of
 * supposed inputs, and {@link ExpressionCheck} judges the readers. Loading this file loads the PromQL
 * parser.
 */
import { predict, type Prediction } from "@quorate/planner";
import {
  EffectTally,
  ExpressionCheck,
  type ExpressionReport,
  maySelect,
  NameIndex,
  namesOf,
  offsetFor,
  type PlacedExpression,
  readerNameOf,
  Readers,
  seriesMatching,
  waiverTexts,
} from "@quorate/rule-tools";
import {
  defaultLatenessMillis,
  CompiledRules,
  diffRules,
  type Metric,
  parseSelector,
  planChanges,
  type RuleDocument,
} from "@quorate/rules";
import { changedRuleSet, emptyRuleSet } from "../rules/planned-change.ts";
import {
  alternativesOf,
  type LabelTest,
  neighbourOf,
  type PlacedRule,
  resultTest,
  type SupposedInput,
  supposeInputs,
} from "./supposed-inputs.ts";
import { likelyTypeOf, oppositeOf, otherTypesOf, type SupposedType } from "./supposed-types.ts";
import type { ReaderTiming } from "./timing.ts";

export { readerNameOf };

/** The rules of each namespace. */
export type RulesByNamespace = ReadonlyMap<string, RuleDocument>;

/** An expression whose result the rules alter, with the dry run's reasons. */
export type BrokenReader = ExpressionReport["broken"][number];

type Sent = Pick<Prediction, "isPassedOn" | "results">;

/** The types to suppose in place of the likely ones, by metric name. */
type Types = ReadonlyMap<string, SupposedType>;

const latenessMillis = defaultLatenessMillis;
const planOptions = { passesOriginals: true, latenessMillis, storagePolicies: [], atMillis: 1 };
const unchanged = { isPassedOn: true, results: [] };
const noRules = { aggregationRules: [], mappingRules: [], rollupRules: [] };

/** The `rule_query_offset` that the manual advises. */
export const advisedOffsetMillis: number = offsetFor(latenessMillis);

/** Judges a set of readers under different rules. */
export class ReaderCheck {
  readonly readers: Readers;
  readonly timing: ReaderTiming;
  readonly #planOptions: typeof planOptions;
  readonly #expressions: readonly PlacedExpression[];
  /** The names that Prometheus' recording rules make. They are no inputs of the aggregator. */
  readonly #recorded: ReadonlySet<string>;
  readonly #isSeen: LabelTest | undefined;

  constructor(expressions: readonly PlacedExpression[], timing: ReaderTiming, isSeen?: LabelTest) {
    this.#isSeen = isSeen;
    this.#expressions = expressions;
    this.timing = timing;
    this.#planOptions = { ...planOptions, latenessMillis: timing.latenessMillis ?? latenessMillis };
    this.readers = new Readers(expressions);
    this.#recorded = new Set(
      expressions.flatMap(({ rule }) => (rule?.kind === "record" ? rule.name : [])),
    );
  }

  /**
   * The readers that a change breaks, with either type of the metrics whose type is in doubt. One
   * that the rules before had broken counts only if the change gives it a new reason, so that it
   * blocks neither its own repair nor another change of its rule.
   */
  brokenBy(before: RulesByNamespace, after: RulesByNamespace): readonly BrokenReader[] {
    const inputs = this.#suppose(changedRules(before, after), [before, after]);
    const broken = this.#newlyBroken(inputs, before, after);
    const written = new Set(placedRules(after).map(({ rule }) => rule));
    const coming = inputs.filter(({ rule }) => written.has(rule));
    const types = otherTypesOf(coming, this.readers);
    if (types.size === 0) return broken;
    const others = this.#newlyBroken(inputs, before, after, types);
    const likely = new Map(Array.from(types, ([name, type]) => [name, oppositeOf(type)]));
    const byText = Map.groupBy(inputs, ({ reader }) => reader.expression.text);
    const [first, second] = [new Set(broken.map(keyOf)), new Set(others.map(keyOf))];
    return [
      ...broken.map((each) => (second.has(keyOf(each)) ? each : withDoubt(each, byText, likely))),
      ...others.flatMap((each) => (first.has(keyOf(each)) ? [] : withDoubt(each, byText, types))),
    ];
  }

  #newlyBroken(
    inputs: readonly SupposedInput[],
    before: RulesByNamespace,
    after: RulesByNamespace,
    types?: Types,
  ): readonly BrokenReader[] {
    const broken = this.#judge(inputs, before, after, types);
    if (broken.length === 0) return broken;
    const reasonsUnder = (rules: RulesByNamespace): ReadonlyMap<string, readonly string[]> =>
      new Map(
        this.#judge(inputs, new Map(), rules, types).map((each) => [keyOf(each), each.reasons]),
      );
    const old = reasonsUnder(before);
    if (!broken.some((each) => old.has(keyOf(each)))) return broken;
    const coming = reasonsUnder(after);
    return broken.flatMap((each) => {
      const known = old.get(keyOf(each));
      if (known === undefined) return each;
      const reasons = (coming.get(keyOf(each)) ?? []).filter((reason) => !known.includes(reason));
      return reasons.length === 0 ? [] : { ...each, reasons };
    });
  }

  /** The readers that differ from what they would be without rules, and the inputs concerned. */
  brokenUnder(rules: RulesByNamespace): {
    readonly broken: readonly BrokenReader[];
    readonly inputs: readonly (SupposedInput & { readonly prediction: Prediction })[];
  } {
    const inputs = this.#suppose(placedRules(rules), [rules]);
    const broken = this.#judge(inputs, new Map(), rules);
    const texts = new Set(broken.map(({ text }) => text));
    const compiled = compile(rules);
    return {
      broken,
      inputs: inputs
        .filter(({ reader }) => texts.has(reader.expression.text))
        .map((each) => ({ ...each, prediction: this.#predict(compiled, each.series) })),
    };
  }

  /** The expressions that rules could break unseen, each as `place: reason`. */
  get unchecked(): readonly string[] {
    const unreadable = this.readers.unreadable.filter(({ isLoggedOnce }) => !isLoggedOnce);
    return [
      ...unreadable.map(({ place, problem }) => `${place}: it is no PromQL: ${problem}`),
      ...new Set(this.#nameless().map(({ place }) => `${place}: ${waiverTexts.nameless}`)),
    ];
  }

  /** The {@link unchecked} expressions that may read inputs which a change no longer passes on. */
  uncheckedBy(before: RulesByNamespace, after: RulesByNamespace): readonly string[] {
    const written = new Set(placedRules(after).map(({ rule }) => rule));
    const alternatives = changedRules(before, after).flatMap(({ rule }) =>
      written.has(rule) && "aggregate" in rule && rule.aggregate.dropsInputs
        ? parseSelector(rule.filter).alternatives
        : [],
    );
    const places = alternatives.flatMap((matchers) => [
      ...(namesOf({ matchers }) ?? []).flatMap((name) =>
        this.readers
          .mentioning(name)
          .map((place) => `${place}: it mentions ${name}, and cannot be read`),
      ),
      ...this.#nameless()
        .filter(({ use }) => seriesMatching([...use.matchers, ...matchers], undefined))
        .map(({ place }) => `${place}: ${waiverTexts.nameless}`),
    ]);
    return [...new Set(places)];
  }

  /** A selector that only lists label values, as `label_values(job)`, needs no certain metric. */
  #nameless(): Readers["all"] {
    return this.readers.all.filter(
      ({ waiver, use }) => waiver === "nameless" && use.merge !== "presence",
    );
  }

  #suppose(
    rules: readonly PlacedRule[],
    known: readonly RulesByNamespace[],
  ): readonly SupposedInput[] {
    const readers = this.readers.all.filter(({ waiver }) => waiver === undefined);
    return supposeInputs(rules, readers, this.#recordedUnder(known), this.#isSeen);
  }

  #recordedUnder(known: readonly RulesByNamespace[]): (name: string) => boolean {
    const isResult = resultTest(known.flatMap(placedRules));
    return (name) => this.#recorded.has(name) || isResult(name);
  }

  #judge(
    inputs: readonly SupposedInput[],
    before: RulesByNamespace,
    after: RulesByNamespace,
    types?: Types,
  ): readonly BrokenReader[] {
    if (inputs.length === 0) return [];
    const texts = new Set(inputs.map(({ reader }) => reader.expression.text));
    const concerned = this.#expressions.filter(({ rule, text }) => rule ?? texts.has(text));
    const rules = [...after.values()].flatMap(({ aggregationRules = [] }) => aggregationRules);
    const { scrapeIntervalMillis = 15_000, queryOffsetMillis } = this.timing;
    const options = { ...this.#planOptions, scrapeIntervalMillis, queryOffsetMillis, rules };
    const check = new ExpressionCheck(concerned, options, this.readers.delayCheck);
    const [old, current] = [compile(before), compile(after)];
    const names = new Set(inputs.map(({ series }) => series.name));
    // The check supposes series of its own for empty selectors, also for recorded metrics.
    const both = (metric: Metric): readonly [Sent, Sent] =>
      names.has(metric.name)
        ? [this.#predict(old, metric, types), this.#predict(current, metric, types)]
        : [unchanged, unchanged];
    const tally = new EffectTally(0);
    const all = inputs.flatMap((each) => [
      each.series,
      neighbourOf(each, this.#isSeen) ?? each.series,
    ]);
    for (const metric of new Map(all.map((each) => [each.id, each])).values()) {
      const sent = both(metric);
      tally.add(metric, ...sent);
      check.add(metric, ...sent);
    }
    return check.report({ ...tally.finish(), cadences: new Map(), predict: both }).broken;
  }

  #predict(rules: ReadonlyMap<string, CompiledRules>, metric: Metric, types?: Types): Prediction {
    const type = types?.get(metric.name) ?? likelyTypeOf(metric.name, this.readers);
    return predict(rules, metric, this.#planOptions, type);
  }
}

/** Says of a reader that it breaks only with these types, and what to write. */
function withDoubt(
  reader: BrokenReader,
  byText: ReadonlyMap<string, readonly SupposedInput[]>,
  types: Types,
): BrokenReader {
  const own = byText.get(reader.text) ?? [];
  const doubts = [...new Set(own.map(({ series }) => series.name))].flatMap((name) => {
    const type = types.get(name);
    if (type === undefined) return [];
    const other = oppositeOf(type);
    return (
      `that holds if the sender of ${name} declares it a ${type}: ` +
      `if it is a ${other}, write "type: ${other}" in a rule that names it`
    );
  });
  return { ...reader, reasons: [...reader.reasons, ...doubts] };
}

/**
 * Leaves out the panels and queries that read neither inputs nor results of some rules. Parsing
 * 10,000 dashboards takes most of a minute.
 */
export function concernedBy(
  rules: readonly PlacedRule[],
  expressions: readonly PlacedExpression[],
): readonly PlacedExpression[] {
  const index = new NameIndex<PlacedRule>();
  for (const rule of rules)
    for (const matchers of alternativesOf(rule)) index.add({ matchers }, rule);
  const isResult = resultTest(rules);
  const known = new Map<string, boolean>();
  const isConcerned = (name: string): boolean => {
    const verdict = known.get(name) ?? (index.admitting(name).length > 0 || isResult(name));
    known.set(name, verdict);
    return verdict;
  };
  return expressions.filter(
    ({ rule, text, isFragment }) => rule ?? isFragment ?? maySelect(text, isConcerned),
  );
}

/** The rules that a change touches, as they are before and after it. */
export function changedRules(
  before: RulesByNamespace,
  after: RulesByNamespace,
): readonly PlacedRule[] {
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((namespace) =>
    diffRules({ ...noRules, ...before.get(namespace) }, { ...noRules, ...after.get(namespace) })
      .flatMap((each) =>
        each.kind === "budget" || each.kind === "thinning" ? [] : [each.before, each.after],
      )
      .flatMap((rule) => (rule === undefined ? [] : { namespace, rule })),
  );
}

/** All rules but the budgets, which drop series only while there are too many. */
export function placedRules(rules: RulesByNamespace): readonly PlacedRule[] {
  return [...rules].flatMap(([namespace, own]) => {
    const { aggregationRules = [], mappingRules = [], rollupRules = [] } = own;
    return [...aggregationRules, ...mappingRules, ...rollupRules].map((rule) => ({
      namespace,
      rule,
    }));
  });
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
