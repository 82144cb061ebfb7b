import { createHash } from "node:crypto";
import { type Matched, matchSeries } from "@quorate/planner";
import {
  type AggregationVersion,
  CandidateIndex,
  type CompiledRules,
  type FilterClause,
  keepsLabel,
  type LabelMatcher,
  type Metric,
  namespaceOf,
  type Rollup,
  type Version,
} from "@quorate/rules";
import { typeLabel } from "./series-type.ts";

/**
 * A time range between two cut-overs, in which the rules that can match one metric name do not
 * change.
 */
export interface Scope {
  readonly fromMillis: number;
  readonly untilMillis: number;
  /**
   * Until when windows of the previous rules stay open for late samples; -Infinity if that is not
   * after `fromMillis`.
   */
  readonly waitedMillis: number;
  /** Whether no rule can match the name in this range, and none could earlier. */
  readonly isEmpty: boolean;
  /** Whether one aggregation rule is in force, which sets no label. Its results cannot collide. */
  readonly isSimple: boolean;
  /**
   * A hash of the rules in force, the same in every process that has the same rules and settings.
   */
  readonly signature: string;
}

/** One version of a mapping, rollup or aggregation rule. */
export type AnyVersion = Version | AggregationVersion;

/** A pattern for one label's value, from an M3 filter or a PromQL selector. */
type Condition = FilterClause | LabelMatcher;

/** The rules of all namespaces, indexed by the labels and patterns that they match on. */
export class RuleIndex {
  readonly #namespaces: ReadonlyMap<string, CompiledRules>;
  readonly #salt: string;
  /** The patterns that rules have for each label name. */
  readonly #patterns = new Map<string, PatternSet>();
  /** All versions of mapping and rollup rules. */
  readonly #all: readonly Version[];
  readonly #bySnapshot = new Map<object, Version>();
  /** When each version of an aggregation rule ends, by rule id and cut-over. */
  readonly #ends = new Map<string, number>();
  readonly #namespaceOf = new Map<AnyVersion, string>();
  /**
   * The last scope for each number of candidates. Rules that name no metric are the candidates of
   * all names.
   */
  readonly #scopes = new Map<number, readonly [Scope, readonly AnyVersion[]]>();

  /**
   * @param salt - The settings that also affect plans. They become part of each scope's signature.
   */
  constructor(namespaces: ReadonlyMap<string, CompiledRules>, salt: string) {
    this.#namespaces = namespaces;
    this.#salt = JSON.stringify([salt, [...namespaces.keys()].sort()]);
    const add = (label: string, pattern: Condition): void => {
      this.#patterns.set(label, (this.#patterns.get(label) ?? new PatternSet()).add(pattern));
    };
    for (const [namespace, { versions, aggregations }] of namespaces) {
      for (const version of versions) {
        this.#namespaceOf.set(version, namespace);
        this.#bySnapshot.set(version.snapshot, version);
        for (const clause of version.filter.clauses) add(clause.tag, clause);
      }
      for (const version of aggregations.versions) {
        this.#namespaceOf.set(version, namespace);
        this.#ends.set(`${version.uuid} ${version.fromMillis}`, version.untilMillis);
        // Patterns for `__name__` are not needed here, because series of different names never
        // share a selection.
        for (const matcher of version.selector.alternatives.flat())
          if (matcher.label !== "__name__") add(matcher.label, matcher);
      }
    }
    this.#all = [...namespaces.values()].flatMap(({ versions }) => versions);
  }

  /**
   * When a version of an aggregation rule stops being in force; -Infinity if there is no such
   * version.
   */
  endOf(rule: string, fromMillis: number): number {
    return this.#ends.get(`${rule} ${fromMillis}`) ?? -Infinity;
  }

  /** Whether any rule has a pattern for this label. */
  asksFor(label: string): boolean {
    return this.#patterns.has(label);
  }

  /** Whether the value of a label can decide which rules match, or the series' type. */
  reads(label: string): boolean {
    if (label === typeLabel) return true;
    return namespaceLabels.includes(label) || this.#patterns.get(label)?.isTrivial === false;
  }

  /** A string that is equal for all values of a label that no rule tells apart. */
  classOf(label: string, value: string): string {
    const isNamespace = namespaceLabels.includes(label) && this.#namespaces.has(value);
    const matching = this.#patterns.get(label)?.matching(label, value) ?? [];
    const isType = label === typeLabel && (value === "counter" || value === "gauge");
    return JSON.stringify([(isNamespace || isType) && value, ...matching]);
  }

  /**
   * The versions of rules that can match series with this metric name.
   *
   * @param hasNameLabel - Whether the series have a label `name`. If not, M3's filters on `name`
   *   see the metric name.
   */
  candidates(name: string, hasNameLabel: boolean): readonly AnyVersion[] {
    const fitting = (tag: string): ReadonlySet<string> =>
      new Set(this.#patterns.get(tag)?.matching(tag, name));
    const inName = fitting("__name__");
    const inLabel = fitting("name");
    const ofM3 = this.#all.filter(({ filter }) =>
      filter.clauses.every(({ tag, pattern: { text } }) => {
        if (tag === "__name__") return inName.has(text);
        return tag !== "name" || hasNameLabel || inLabel.has(text);
      }),
    );
    const others = [...this.#namespaces.values()].flatMap(({ aggregations }) =>
      aggregations.candidates(name),
    );
    return [...ofM3, ...others];
  }

  /**
   * The time range around `atMillis` in which none of these rule versions begins or ends.
   *
   * @param candidates - The result of {@link RuleIndex.candidates}.
   */
  scopeAt(candidates: readonly AnyVersion[], atMillis: number): Scope {
    const [last, same] = this.#scopes.get(candidates.length) ?? [];
    const isSame = last !== undefined && candidates.every((each, at) => each === same?.[at]);
    if (isSame && last.fromMillis <= atMillis && atMillis < last.untilMillis) return last;
    let fromMillis = -Infinity;
    let untilMillis = Infinity;
    const hash = createHash("sha256").update(this.#salt);
    for (const version of candidates) {
      if (version.fromMillis > atMillis) {
        untilMillis = Math.min(untilMillis, version.fromMillis);
        continue;
      }
      fromMillis = Math.max(fromMillis, version.fromMillis);
      if (atMillis >= version.untilMillis) continue;
      untilMillis = Math.min(untilMillis, version.untilMillis);
      hash.update(`${this.#namespaceOf.get(version)}\n${textOf(version)}`);
    }
    let waitedMillis = -Infinity;
    for (const { untilMillis: ended, snapshot } of candidates) {
      if (ended > atMillis) continue;
      // The end of a version is a boundary too, since the rule's next version may not match this
      // metric name.
      fromMillis = Math.max(fromMillis, ended);
      waitedMillis = Math.max(waitedMillis, ended + (snapshot.options?.latenessMillis ?? 0));
    }
    if (waitedMillis > fromMillis) hash.update(`${fromMillis} ${waitedMillis}`);
    else waitedMillis = -Infinity;
    const signature = hash.digest("base64").slice(0, 22);
    const isEmpty = fromMillis === -Infinity;
    const [only, other] = candidates.filter(
      (version) => version.fromMillis <= atMillis && atMillis < version.untilMillis,
    );
    const setsNoLabel = only !== undefined && "selector" in only && only.snapshot.tags.length === 0;
    const isSimple = setsNoLabel && other === undefined;
    const scope = { fromMillis, untilMillis, waitedMillis, isEmpty, isSimple, signature };
    this.#scopes.set(candidates.length, [scope, candidates]);
    return scope;
  }

  match(metric: Metric, atMillis: number): Matched {
    return matchSeries(this.#namespaces, metric, atMillis);
  }

  /** Tells for each label of a metric, by position, whether its value can affect the outputs. */
  keptBy(metric: Metric, atMillis: number): readonly boolean[] {
    const rollups = this.#rollupsOf(metric, atMillis);
    const { aggregations } = this.match(metric, atMillis);
    return metric.labels.map(
      ({ name }) =>
        name === typeLabel ||
        aggregations.some(({ snapshot }) => keepsLabel(snapshot.aggregate, name)) ||
        rollups.some(({ op, tags }) => tags.includes(name) === (op.by === "group")),
    );
  }

  /** Whether a matching rule sets a label that the metric already has. */
  setsLabelOf(metric: Metric, atMillis: number): boolean {
    const added = [
      ...this.#rollupsOf(metric, atMillis).flatMap(({ ruleTags }) => ruleTags),
      ...this.match(metric, atMillis).aggregations.flatMap(({ snapshot }) => snapshot.tags),
    ];
    return added.some(({ name }) => metric.labels.some((label) => label.name === name));
  }

  #rollupsOf(metric: Metric, atMillis: number): readonly Rollup[] {
    const matching = this.#rulesOf(metric)?.matchingRules(metric, atMillis) ?? [];
    return matching.flatMap(({ snapshot }): Rollup[] => {
      const version = this.#bySnapshot.get(snapshot);
      if (version?.kind !== "rollup") return [];
      const steps = version.targets.flatMap(({ first, rest }) => [first, ...rest]);
      return steps.filter((step) => step?.type === "rollup");
    });
  }

  #rulesOf(metric: Metric): CompiledRules | undefined {
    return this.#namespaces.get(namespaceOf(metric, (name) => this.#namespaces.has(name)));
  }
}

/** The labels from which `namespaceOf` takes a series' namespace. */
export const namespaceLabels: readonly string[] = ["namespace", "__m3_namespace__"];

/** The distinct patterns that rules have for one label. */
class PatternSet {
  /** Whether all patterns are `*`, so that the label's value never matters. */
  isTrivial = true;
  readonly #byText = new Map<string, Condition>();
  #index: CandidateIndex<Condition> | undefined;

  add(condition: Condition): this {
    const { text } = patternOf(condition);
    this.#byText.set(text, condition);
    this.isTrivial &&= text === "*";
    return this;
  }

  /** The texts of the patterns that match a value of the label. All must have been added. */
  matching(name: string, value: string): readonly string[] {
    this.#index ??= new CandidateIndex([...this.#byText.values()], (each) => [[each]]);
    const found = this.#index.find([{ name, value }]).map(patternOf);
    return found.filter((pattern) => pattern.matches(value)).map(({ text }) => text);
  }
}

function patternOf(condition: Condition): Pick<LabelMatcher, "text" | "matches"> {
  return "pattern" in condition ? condition.pattern : condition;
}

const texts = new WeakMap<AnyVersion, string>();

function textOf(version: AnyVersion): string {
  let text = texts.get(version);
  text ??= JSON.stringify(version.snapshot, (_, value: unknown) =>
    typeof value === "bigint" ? String(value) : value,
  );
  texts.set(version, text);
  return text;
}
