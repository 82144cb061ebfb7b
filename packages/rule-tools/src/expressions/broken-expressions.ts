/**
 * Finds the PromQL expressions that a change of rules would break.
 *
 * A selector sees each input series either directly, through output series, or not at all. The
 * check compares that before and after the change:
 *
 * ```text
 * before       after
 * something    nothing            the selector loses the input series
 * nothing      something          it gains one, which may be intended if it selected nothing before
 * something    that and more      the input series counts twice
 * the input    an output series   the expression around the selector decides whether its value changes
 * ```
 *
 * A selector that selects nothing is checked against hypothetical series: see `supposed-series.ts`.
 */
import {
  type AggregationDefinition,
  type LabelMatcher,
  type Metric,
  overflowLabel,
  routeOf,
} from "@quorate/rules";
import { type DelayCheck, describeDelay, type ExpressionDelay } from "../delay/delay-check.ts";
import { rawStream, type Stream } from "../delay/result-age.ts";
import type { Effect, Sent, SentResult } from "../effect.ts";
import { nameLabel } from "../labels.ts";
import type { PlacedExpression } from "./find-expressions.ts";
import { afterFolding, isFolded } from "./folding.ts";
import { Policy, waiverOfWhole, waiverTexts } from "./policy.ts";
import { counterAdvice, whyValueChanges, type Cadence, type Replacement } from "./replacement.ts";
import { labelOf, SelectorIndex } from "./selector-index.ts";
import { SupposedSeries } from "./supposed-series.ts";
import { type Analysis, analysisOf, type Use } from "./uses.ts";

/** An expression whose result the change of rules would alter, with the reasons. */
export interface BrokenExpression extends PlacedExpression {
  readonly reasons: readonly string[];
}

/** The outcome of checking expressions against a change of rules. */
export interface ExpressionReport {
  readonly broken: readonly BrokenExpression[];
  /** The expressions that would change, but may not prevent a rule. Each reason says why not. */
  readonly waived?: readonly BrokenExpression[];
  /**
   * Unbroken expressions with a selector that is empty now but not after the change, such as those
   * written for a new rule's output series.
   */
  readonly starting: readonly PlacedExpression[];
  /** The number of expressions that read some of the series, before or after the change. */
  readonly affected: number;
  /**
   * What the delay of results means for each expression that reads some after the change, and that
   * keeps its value in hindsight. An alert or recording rule that the change keeps from holding is
   * also in `broken`.
   */
  readonly delays?: readonly ExpressionDelay[];
  /** The expressions that could not be parsed as PromQL. */
  readonly unreadable: readonly (PlacedExpression & { readonly reason: string })[];
}

export interface CheckOptions extends Pick<Replacement, "scrapeIntervalMillis"> {
  readonly latenessMillis: number;
  /** Prometheus' `rule_query_offset`. @default 0 */
  readonly queryOffsetMillis?: number | undefined;
  /**
   * Whether input series pass through the aggregator. If not, the check assumes that the receiver
   * gets all of them by another path.
   */
  readonly passesOriginals: boolean;
  /** The aggregation rules of the change that is being checked. */
  readonly rules: readonly AggregationDefinition[];
}

/** The facts that the report needs, which are known only after all series have been added. */
export interface Findings extends Pick<Effect, "before" | "after"> {
  /** The timing of the input series' samples, keyed by metric name. */
  readonly cadences: ReadonlyMap<string, readonly Cadence[]>;
  /**
   * Predicts what the aggregator sends for a hypothetical series. Its metadata will come with it,
   * so `readAs`, the type that its reader expects, stands in where nothing else tells the type.
   */
  readonly predict: (
    input: Metric,
    readAs: "counter" | "gauge",
  ) => readonly [before: Sent, after: Sent];
}

/**
 * Checks expressions against a change of rules. Series are added one at a time, and only the
 * distinct ways in which they affect each selector are kept.
 */
export class ExpressionCheck {
  readonly #options: CheckOptions;
  readonly #read: Array<{ expression: PlacedExpression; uses: Array<[Use, Selection]> }> = [];
  readonly #unreadable: Array<ExpressionReport["unreadable"][number]> = [];
  readonly #index: SelectorIndex<Selection>;
  readonly #forms = new Map<string, Form>();
  readonly #supposed: SupposedSeries;
  /** What the rules fold labels into, such as `path=/users/:id`. */
  readonly #folds = new Set<string>();
  readonly #policy: Policy;
  readonly #delayCheck: DelayCheck;

  /** @param similar - A check that has parsed many of the same texts. */
  constructor(
    expressions: readonly PlacedExpression[],
    options: CheckOptions,
    similar?: DelayCheck,
  ) {
    this.#options = options;
    this.#supposed = new SupposedSeries(options.rules);
    for (const rule of options.rules)
      for (const { name, value } of rule.tags)
        if (isFolded(rule, name)) this.#folds.add(`${name}=${value}`);
    this.#policy = new Policy(expressions, similar);
    this.#delayCheck = this.#policy.delayCheck;
    const selections = new Map<string, Selection>();
    // Large accounts have many copies of a dashboard.
    const analyses = new Map<string, Analysis>();
    for (const expression of expressions.filter(({ isFragment }) => !isFragment)) {
      const key = JSON.stringify([expression.text, expression.timing]);
      const analysis =
        analyses.get(key) ?? analysisOf(this.#delayCheck.parse(expression.text), expression.timing);
      analyses.set(key, analysis);
      if ("uses" in analysis) {
        const uses = analysis.uses.map((use): [Use, Selection] => [
          use,
          selectionOf(use, selections),
        ]);
        this.#read.push({ expression, uses });
      } else if (waiverOfWhole(expression) === undefined)
        this.#unreadable.push({ ...expression, reason: analysis.problem });
    }
    this.#index = new SelectorIndex(selections.values());
  }

  add(input: Metric, before: Sent, after: Sent): void {
    const items = this.#itemsOf(input, before, after);
    const changed = items.filter(({ isBefore, isAfter }) => isBefore !== isAfter);
    this.#supposed.add(input, changed.map(({ result }) => result?.meaning.text ?? "input").join());
    const selected = new Map<Selection, Item[]>();
    for (const item of items) {
      for (const selection of this.#index.select(item.metric)) {
        selected.getOrInsert(selection, []).push(item);
      }
    }
    for (const [selection, own] of selected) this.#compare(selection, input, own, items);
  }

  report(effect: Findings): ExpressionReport {
    const broken: BrokenExpression[] = [];
    const starting: PlacedExpression[] = [];
    let affected = 0;
    const delays: ExpressionDelay[] = [];
    const bySelector = new Map<string, Selection>();
    const waived: BrokenExpression[] = [];
    const checkedAll = this.#read.map(({ expression, uses }) => {
      const excused: string[] = [];
      const reasons = uses.flatMap(([use, selection]) => {
        const isEmpty = selection.inputs === 0 && !selection.hasAny;
        const checked = isEmpty ? this.#suppose(selection, use, effect.predict) : selection;
        bySelector.set(selectorKeyOf(use), checked);
        const reason = this.#whyBroken(use, expression, checked, effect);
        const text = isEmpty ? `${use.text}, once it has series,` : use.text;
        if (reason === undefined) return [];
        const waiver = this.#policy.waiverOf(expression, use);
        if (waiver === undefined) return [`${text} ${reason}`];
        if (!isEmpty) excused.push(`${text} ${reason} (${waiverTexts[waiver]})`);
        return [];
      });
      if (excused.length > 0) waived.push({ ...expression, reasons: [...new Set(excused)] });
      return { expression, uses, reasons };
    });
    const judge = this.#judgeOf(bySelector);
    for (const { expression, uses, reasons } of checkedAll) {
      const counts = uses.some(([use]) => this.#policy.waiverOf(expression, use) === undefined);
      const { delay, isNew } = (counts && reasons.length === 0 && judge(expression, uses)) || {};
      if (delay !== undefined) delays.push(delay);
      if (delay !== undefined && isNew === true) reasons.push(describeDelay(delay));
      if (reasons.length > 0 || uses.some(([, { inputs, hasAny }]) => inputs > 0 || hasAny))
        affected += 1;
      if (reasons.length > 0) broken.push({ ...expression, reasons: [...new Set(reasons)] });
      else if (uses.some(([, { inputs, hasAny }]) => inputs === 0 && hasAny))
        starting.push(expression);
    }
    const unreadable = this.#unreadable;
    return { broken, ...(waived.length > 0 && { waived }), starting, affected, delays, unreadable };
  }

  /**
   * Returns a function that judges an expression's delay. `isNew` means that it is an alert or
   * recording rule that fails because of results that this change puts in place of other series.
   */
  #judgeOf(bySelector: ReadonlyMap<string, Selection>) {
    const { queryOffsetMillis = 0, scrapeIntervalMillis = 15_000 } = this.#options;
    const streamsOf = (use: Use): readonly Stream[] => {
      const streams = [...(bySelector.get(selectorKeyOf(use))?.streams.values() ?? [])];
      return streams.length === 0 ? [rawStream] : streams;
    };
    const changed = [...bySelector.values()].filter(({ changes }) => changes.size > 0);
    const replacing = new Set(changed.flatMap(({ streams }) => [...streams.values()]));
    const mayBeLate = ([use]: readonly [Use, Selection]): boolean =>
      streamsOf(use).some((each) => each.intervalMillis > 0) ||
      this.#delayCheck.recordsOf(use).length > 0;
    return (
      expression: PlacedExpression,
      uses: ReadonlyArray<readonly [Use, Selection]>,
    ): { delay: ExpressionDelay; isNew: boolean } | undefined => {
      const settings = { streamsOf, queryOffsetMillis, scrapeIntervalMillis };
      const found = uses.some(mayBeLate) ? this.#delayCheck.judge(expression, settings) : undefined;
      if (found === undefined) return undefined;
      const isNew = found.culprits.some((each) => replacing.has(each));
      return { delay: found.delay, isNew: isNew && expression.rule !== undefined };
    };
  }

  #itemsOf(input: Metric, before: Sent, after: Sent): readonly Item[] {
    const items: Item[] = [];
    const [wasPassed, isPassed] = [before, after].map(
      ({ isPassedOn }) => isPassedOn || !this.#options.passesOriginals,
    );
    if (wasPassed || isPassed)
      items.push({ metric: input, isBefore: wasPassed === true, isAfter: isPassed === true });
    for (const result of before.results)
      items.push({ metric: result.metric, result, isBefore: true, isAfter: false });
    for (const result of after.results) {
      const same = items.find(
        (each) =>
          each.result?.meaning.text === result.meaning.text && each.metric.id === result.metric.id,
      );
      if (same === undefined)
        items.push({ metric: result.metric, result, isBefore: false, isAfter: true });
      else same.isAfter = true;
    }
    return items;
  }

  /** Evaluates a selector that is empty now against hypothetical series that it would match. */
  #suppose({ matchers }: Selection, use: Use, predict: Findings["predict"]): Selection {
    const selection = selectionOf(use, new Map());
    const labels = use.labels.kind === "only" ? [...use.labels.names] : [];
    const type = /^(?:i?rate|increase|resets)$/.test(use.reading.function ?? "")
      ? "counter"
      : "gauge";
    for (const input of this.#supposed.of({ matchers, labels })) {
      // If no value could be guessed for a label's matcher, the input's placeholder value counts as
      // a match.
      const isSelected = ({ metric }: Item): boolean =>
        matchers.every((each) => {
          const value = labelOf(metric, each.label);
          return each.matches(value) || (value !== "" && value === labelOf(input, each.label));
        });
      const items = this.#itemsOf(input, ...predict(input, type));
      const own = items.filter(isSelected);
      if (own.length > 0) this.#compare(selection, input, own, items);
    }
    return selection;
  }

  #compare(selection: Selection, input: Metric, own: readonly Item[], all: readonly Item[]): void {
    const { groups } = selection;
    let wasSelected = false;
    let isSelected = false;
    let isChanged = false;
    for (const { metric, result, isBefore, isAfter } of own) {
      wasSelected ||= isBefore;
      isSelected ||= isAfter;
      if (isAfter) selection.names.add(metric.name);
      if (isAfter) this.#noteStream(selection, result);
      isChanged ||= isBefore !== isAfter;
      if (groups === undefined) continue;
      const group = JSON.stringify(groups.labels.map((label) => labelOf(metric, label)));
      if (isBefore) groups.before.add(group);
      if (isAfter) groups.after.add(group);
    }
    if (wasSelected) selection.inputs += 1;
    selection.hasAny ||= isSelected;
    if (!isChanged) return;
    const gone = own.filter(({ isAfter }) => !isAfter);
    const come = own.filter(({ isBefore }) => !isBefore);
    if (!wasSelected) {
      selection.gained += 1;
      selection.gainsSumOfGauges ||= come.some(({ result }) => {
        const { output, type, over } = result?.meaning.simple ?? {};
        return output === "sum" && type === "gauge" && over === "values";
      });
      const isExcluded = (each: LabelMatcher): boolean => !each.matches(labelOf(input, each.label));
      const isGone = ({ label }: LabelMatcher): boolean =>
        come.some(({ metric }) => labelOf(metric, label) === "");
      const excluding = selection.matchers.filter(isExcluded);
      if (excluding.every(isGone)) selection.excludingLabel ??= excluding[0]?.label;
    } else if (come.length === 0) {
      selection.lost += 1;
      const successor = all.find(
        ({ isAfter, metric }) => isAfter && metric.name === gone[0]?.metric.name,
      );
      selection.goneLabel ??=
        successor &&
        selection.matchers.find(({ label }) => labelOf(successor.metric, label) === "")?.label;
    } else {
      const formsOf = (items: readonly Item[]): readonly Form[] =>
        items.map((item) => (item.form ??= this.#formOf(input, item)));
      const isRenamed = own.some(({ metric }) => metric.name !== own[0]?.metric.name);
      const change = { gone: formsOf(gone), come: formsOf(come), isRenamed };
      const key = [change.gone, change.come].map((forms) => forms.map(({ id }) => id)).join(" ");
      if (isRenamed || !selection.changes.has(key)) selection.changes.set(key, change);
    }
  }

  #noteStream({ streams }: Selection, result: SentResult | undefined): void {
    if (result === undefined) return void streams.set("", streams.get("") ?? { ...rawStream });
    const { intervalMillis, delayMillis } = result.meaning;
    const key = `${intervalMillis} ${delayMillis} ${result.metric.name}`;
    const latenessMillis = this.#options.latenessMillis + delayMillis;
    if (!streams.has(key))
      streams.set(key, { metric: result.metric.name, intervalMillis, latenessMillis });
  }

  #formOf(input: Metric, { metric, result }: Item): Form {
    const removedLabels: string[] = [];
    const keptLabels: string[] = [];
    for (const { name, value } of input.labels)
      if (name !== nameLabel)
        (labelOf(metric, name) === value ? keptLabels : removedLabels).push(name);
    for (const { name } of metric.labels) if (labelOf(input, name) === "") removedLabels.push(name);
    // Only ids are folded. A rule that merges other paths takes lines from a panel.
    const foldedLabels = removedLabels.filter(
      (label) =>
        this.#folds.has(`${label}=${labelOf(metric, label)}`) &&
        routeOf(labelOf(input, label)) !== undefined,
    );
    const { meaning, cap } = result ?? {};
    const parts = [
      input.name,
      metric.name,
      meaning?.text,
      meaning?.delayMillis,
      cap?.group,
      removedLabels,
      keptLabels,
      foldedLabels,
    ];
    const key = JSON.stringify(parts);
    const known = this.#forms.get(key);
    if (known !== undefined) return known;
    const form = {
      id: this.#forms.size,
      inputName: input.name,
      result,
      removedLabels,
      keptLabels,
      foldedLabels,
    };
    this.#forms.set(key, form);
    return form;
  }

  #whyBroken(
    use: Use,
    expression: PlacedExpression,
    selection: Selection,
    effect: Findings,
  ): string | undefined {
    const { inputs, lost, gained, goneLabel, excludingLabel, groups } = selection;
    const takesIn =
      excludingLabel === undefined
        ? `takes in ${gained} more input series`
        : `takes in series that it leaves out now: label ${excludingLabel} is gone`;
    const { function: reader = "" } = use.reading;
    if (inputs === 0 && selection.gainsSumOfGauges && /^(?:i?rate|increase)$/.test(reader))
      return `is a sum of gauges, so ${reader}() jumps when an input series goes stale or resets; ${counterAdvice}`;
    if (inputs === 0) return excludingLabel === undefined ? undefined : takesIn;
    if (!selection.hasAny)
      return `selects nothing: ${goneLabel === undefined ? "no such series is stored any more" : `label ${goneLabel} is gone`}`;
    const hasSameGroups =
      groups !== undefined &&
      groups.before.size === groups.after.size &&
      [...groups.before].every((group) => groups.after.has(group));
    if (lost > 0 && !hasSameGroups) return `misses ${lost} of its ${inputs} input series`;
    // Removing `__name__` causes no collision if all selected series have the same name.
    const overwrittenLabels = use.overwrittenLabels.filter(
      (label) => label !== nameLabel || selection.names.size > 1,
    );
    for (const { gone, come, isRenamed } of selection.changes.values()) {
      const why = (form: Form, { overflowing }: Effect["after"]): string | undefined => {
        const renamed = isRenamed ? [nameLabel] : [];
        // A matcher that names an old value shows as a lost or gained series.
        const folded = form.foldedLabels.reduce(
          (rest, label) => afterFolding(rest, expression, label, () => false),
          use,
        );
        return this.#whyUnlikeInput(
          { ...folded, overwrittenLabels },
          { ...form, cadences: effect.cadences.get(form.inputName) },
          overflowing,
          renamed,
        );
      };
      const [reason] = come.flatMap((form) => why(form, effect.after) ?? []);
      const isRepeatable = ["presence", "min", "max"].includes(use.merge) && reason === undefined;
      if (come.length > gone.length && !isRepeatable) {
        const where = this.#options.passesOriginals
          ? ""
          : " where the receiver has the inputs, too";
        return `selects inputs and their results, so that values count twice${where}`;
      }
      if (reason !== undefined) return `changes its value: it ${reason}`;
      const old = gone.find((form) => why(form, effect.before) !== undefined);
      if (old !== undefined || come.length < gone.length)
        return `changes its value: it no longer reads the ${old?.result?.meaning.text ?? "inputs beside their results"}`;
    }
    return gained > 0 && !hasSameGroups ? takesIn : undefined;
  }

  /**
   * Explains why an expression gives a different value for an output series than for its inputs;
   * else undefined.
   */
  #whyUnlikeInput(
    use: Use,
    { result, removedLabels, keptLabels, cadences }: Form & Pick<Replacement, "cadences">,
    overflowing: ReadonlyMap<string, number>,
    renamed: readonly string[],
  ): string | undefined {
    if (result === undefined) return undefined;
    const { meaning, cap } = result;
    if (meaning.simple === undefined && use.merge !== "presence")
      return `becomes the ${meaning.text}`;
    const replacement: Replacement = {
      ...this.#options,
      ...(meaning.simple ?? { output: "last", type: "gauge" }),
      removedLabels: [...removedLabels, ...renamed],
      keptLabels,
      cadences,
      intervalMillis: meaning.intervalMillis,
      latenessMillis: this.#options.latenessMillis + meaning.delayMillis,
    };
    const reason = whyValueChanges(use, replacement);
    if (reason !== undefined || cap === undefined || !overflowing.has(cap.group)) return reason;
    const capped = keptLabels.filter((label) => labelOf(cap.overflow, label) === "");
    const beyond = whyValueChanges(use, {
      ...replacement,
      removedLabels: [...capped, overflowLabel],
    });
    return beyond && `${beyond}, but results beyond ${cap.maxSeries} go into an overflow series`;
  }
}

/**
 * Tracks how the change affects the series of one selector. Selectors with equal matchers share an
 * entry.
 */
interface Selection {
  readonly matchers: readonly LabelMatcher[];
  /**
   * The label values seen before and after the change. Set only if the expression just tests which
   * groups exist.
   */
  readonly groups:
    | {
        readonly labels: readonly string[];
        readonly before: Set<string>;
        readonly after: Set<string>;
      }
    | undefined;
  readonly changes: Map<string, Change>;
  /** The number of input series that the selector sees before the change. */
  inputs: number;
  lost: number;
  gained: number;
  gainsSumOfGauges: boolean;
  hasAny: boolean;
  /**
   * A label that the selector matches on, but that the output series of a lost input no longer has.
   */
  goneLabel: string | undefined;
  /**
   * A label by which the selector excludes an input series, but that the input's output series no
   * longer has.
   */
  excludingLabel: string | undefined;
  /** The metric names that the selector selects after the change. */
  readonly names: Set<string>;
  /** The timing of the series that the selector selects after the change. */
  readonly streams: Map<string, Stream>;
}

/**
 * The forms of one input series that a selector stops reading (`gone`) and starts reading (`come`).
 */
interface Change {
  readonly gone: readonly Form[];
  readonly come: readonly Form[];
  /** Whether these forms have more than one metric name among them. */
  readonly isRenamed: boolean;
}

/**
 * An input series or one of its output series, and whether the receiver has it before and after the
 * change.
 */
interface Item {
  readonly metric: Metric;
  readonly result?: SentResult;
  readonly isBefore: boolean;
  isAfter: boolean;
  form?: Form;
}

/**
 * The properties of an `Item` that decide whether an expression breaks. Most series of a metric
 * share one form.
 */
interface Form extends Pick<Replacement, "removedLabels" | "keptLabels"> {
  readonly id: number;
  readonly inputName: string;
  /** The removed labels that the output series has with another value. */
  readonly foldedLabels: readonly string[];
  /**
   * An example of an output series with this form; undefined if the form is the input series
   * itself.
   */
  readonly result: SentResult | undefined;
}

function selectorKeyOf({ matchers }: Pick<Use, "matchers">): string {
  return JSON.stringify(matchers.map(({ label, text }) => [label, text]));
}

function selectionOf({ matchers, merge, labels }: Use, all: Map<string, Selection>): Selection {
  const names = merge === "presence" && labels.kind === "only" ? [...labels.names] : undefined;
  const key = selectorKeyOf({ matchers }) + JSON.stringify(names ?? null);
  const selection = all.get(key) ?? {
    matchers,
    groups: names && { labels: names, before: new Set(), after: new Set() },
    changes: new Map(),
    inputs: 0,
    lost: 0,
    gained: 0,
    gainsSumOfGauges: false,
    hasAny: false,
    goneLabel: undefined,
    excludingLabel: undefined,
    names: new Set(),
    streams: new Map(),
  };
  all.set(key, selection);
  return selection;
}
