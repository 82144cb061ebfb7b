/** Says whether alerts, recording rules and panels stay true although results arrive late. */
import { formatMillis } from "@quorate/rules";
import type { PlacedExpression } from "../expressions/find-expressions.ts";
import { NameIndex } from "../expressions/name-index.ts";
import { durationMillis } from "../expressions/replacement.ts";
import { namesOf, type ParsedExpression, parseExpression, type Use } from "../expressions/uses.ts";
import { errorOf, type Estimate, numberOf } from "./estimate.ts";
import { Evaluation, type Fault } from "./evaluation.ts";
import { offsetFor, sendingMillis, type Stream } from "./result-age.ts";

/** What the delay of results means for one expression. */
export interface ExpressionDelay extends Pick<
  PlacedExpression,
  "file" | "line" | "place" | "text"
> {
  /** `panel` also stands for any other query that is not a rule. */
  readonly kind: "alert" | "record" | "panel";
  /** The name of the alert, or of the recorded metric. */
  readonly name?: string;
  /**
   * Whether it stays true under the settings in force. A panel's verdict is that of its newest
   * point.
   */
  readonly verdict: "holds" | "needs-offset" | "needs-range" | "breaks";
  /** The most by which it follows the inputs later than over raw data without a query offset. */
  readonly delaySeconds: number;
  /** How far its value can be off on steady traffic. An alert's is 0, because it has no value. */
  readonly errorPercent: number;
  /** The query offset with which it holds, if it needs one. */
  readonly queryOffsetSeconds?: number;
  /**
   * The range with which it holds, if it needs a longer one or can take one in place of the offset.
   */
  readonly rangeSeconds?: number;
  readonly reasons: readonly string[];
}

/** The state of the rules and of Prometheus under which expressions are judged. */
export interface DelaySettings {
  /** The streams that a selector reads; at least one. */
  readonly streamsOf: (use: Use) => readonly Stream[];
  /** Prometheus' `rule_query_offset`. */
  readonly queryOffsetMillis: number;
  readonly scrapeIntervalMillis: number;
}

/** A verdict, with the streams that keep the expression from holding. */
export interface Judgement {
  readonly delay: ExpressionDelay;
  readonly culprits: readonly Stream[];
}

/** The longest chain of recording rules that is followed. */
const maxRecordingDepth = 8;

/** How to give a query offset to a rule that does not take Prometheus' own, by who evaluates it. */
const offsetRemedies = {
  prometheus: (span: string) => `raise the rule group's own offset to ${span}`,
  grafana: (span: string) => `end the query's time range in Grafana at now-${span}`,
  controller: (span: string) => `write "offset ${span}" after each selector`,
};

/** Judges expressions, and follows their selectors into the recording rules that write them. */
export class DelayCheck {
  /** The alerts and recording rules. */
  readonly rules: readonly PlacedExpression[];
  readonly #records = new Map<string, PlacedExpression[]>();
  readonly #parsed: Map<string, ParsedExpression>;
  /** The place of each rule in `rules`, by its selectors, and by each name that these list. */
  readonly #bySelector = new NameIndex<number>();
  readonly #byListedName = new Map<string, number[]>();

  /** @param similar - A check with many of the same texts, which need not be parsed again. */
  constructor(expressions: readonly PlacedExpression[], similar?: DelayCheck) {
    this.#parsed = similar === undefined ? new Map() : similar.#parsed;
    const rules = new Map<string, PlacedExpression>();
    for (const expression of expressions) {
      const { rule, text, place, timing } = expression;
      const key = JSON.stringify([place, text, timing, rule]);
      if (rule === undefined || rules.has(key)) continue;
      if ("problem" in this.parse(text)) continue;
      rules.set(key, expression);
      if (rule.kind === "record") this.#records.getOrInsert(rule.name, []).push(expression);
    }
    this.rules = [...rules.values()];
    for (const [place, rule] of this.rules.entries()) {
      for (const use of this.usesOf(rule)) {
        this.#bySelector.add(use, place);
        for (const name of namesOf(use) ?? []) this.#byListedName.getOrInsert(name, []).push(place);
      }
    }
  }

  /** The selectors of one of the rules. */
  usesOf({ text }: PlacedExpression): readonly Use[] {
    return [...(this.#parsed.get(text)?.uses.values() ?? [])];
  }

  /** The recording rules that write what a selector reads. */
  recordsOf(use: Use): readonly PlacedExpression[] {
    return (namesOf(use) ?? []).flatMap((name) => this.#records.get(name) ?? []);
  }

  /** The names of the alerts that may read a selector's metrics, also through recording rules. */
  alertsReading(selectors: readonly Pick<Use, "matchers">[]): readonly string[] {
    return this.#alertsFrom(selectors.flatMap((each) => this.#bySelector.meeting(each)));
  }

  /** The names of the alerts that read what some recording rules write, also through further ones. */
  alertsBehind(records: readonly PlacedExpression[]): readonly string[] {
    return this.#alertsFrom(records.flatMap((each) => this.#readersOf(each)));
  }

  /** Parses a text, and keeps the result for {@link judge}. */
  parse(text: string): ReturnType<typeof parseExpression> {
    const parsed = this.#parsed.get(text) ?? parseExpression(text);
    if (!("problem" in parsed)) this.#parsed.set(text, parsed);
    return parsed;
  }

  /** Returns undefined if the expression reads no results, or is not PromQL. */
  judge(expression: PlacedExpression, settings: DelaySettings): Judgement | undefined {
    const { file, line, place, text, rule } = expression;
    const { value, faults, delayMillis } = this.#evaluate(expression, settings, 0);
    if (delayMillis === 0) return undefined;
    const culprits = [...new Set(faults.flatMap(({ streams }) => streams))];
    const offsetMillis = offsetFor(
      culprits.reduce((most, each) => Math.max(most, each.latenessMillis), 0),
    );
    const isMendedByOffset =
      rule !== undefined &&
      faults.length > 0 &&
      this.#evaluate(expression, settings, offsetMillis).faults.length === 0;
    const reasons = [...new Set(faults.map(({ reason }) => reason))];
    const withOffset = { ...settings, queryOffsetMillis: offsetMillis };
    if (isMendedByOffset && this.#evaluate(expression, withOffset, 0).faults.length > 0) {
      const remedy = offsetRemedies[rule.evaluator ?? "prometheus"](`${offsetMillis / 1000}s`);
      reasons.push(`rule_query_offset does not apply here, so ${remedy}`);
    }
    const rangeMillis = faults.reduce((most, each) => Math.max(most, each.rangeMillis ?? NaN), 0);
    const isMendedByRange = rangeMillis > 0;
    const otherwise = isMendedByRange ? "needs-range" : faults.length > 0 ? "breaks" : "holds";
    const rangeStep = rangeMillis > 120_000 ? 60 : 5;
    const delay: ExpressionDelay = {
      file,
      line,
      place,
      text,
      kind: rule?.kind ?? "panel",
      ...(rule && { name: rule.name }),
      verdict: isMendedByOffset ? "needs-offset" : otherwise,
      delaySeconds: delayMillis / 1000,
      errorPercent: Math.ceil(100 * errorOf(value) - 1e-9) || 0,
      ...(isMendedByOffset && { queryOffsetSeconds: offsetMillis / 1000 }),
      ...(isMendedByRange && {
        rangeSeconds: Math.ceil(rangeMillis / 1000 / rangeStep) * rangeStep,
      }),
      reasons,
    };
    return { delay, culprits };
  }

  #alertsFrom(places: readonly number[]): readonly string[] {
    const found = new Set(places);
    // The iterator of a set also visits what is added meanwhile.
    for (const place of found)
      for (const reader of this.#readersOf(this.rules[place])) found.add(reader);
    const rules = [...found].sort((one, other) => one - other).map((at) => this.rules[at]?.rule);
    return [...new Set(rules.flatMap((rule) => (rule?.kind === "alert" ? rule.name : [])))];
  }

  /** The places of the rules that read what a recording rule writes. */
  #readersOf(expression: PlacedExpression | undefined): readonly number[] {
    const { rule } = expression ?? {};
    return (rule?.kind === "record" && this.#byListedName.get(rule.name)) || [];
  }

  /** @param leastOffsetMillis - A query offset to try for all rules that have a smaller one. */
  #evaluate(
    top: PlacedExpression,
    { streamsOf, queryOffsetMillis, scrapeIntervalMillis }: DelaySettings,
    leastOffsetMillis: number,
  ): { value: Estimate; faults: readonly Fault[]; delayMillis: number } {
    const faults: Fault[] = [];
    const known = new Map<PlacedExpression, Estimate>();
    let delayMillis = 0;
    const estimate = (expression: PlacedExpression, depth: number): Estimate => {
      const { text, rule, timing } = expression;
      const parsed = this.parse(text);
      if ("problem" in parsed || depth > maxRecordingDepth) return numberOf(NaN);
      // A recording rule that reads its own metric gets this placeholder.
      known.set(expression, numberOf(NaN));
      const offsetMillis =
        rule === undefined
          ? 0
          : Math.max(leastOffsetMillis, rule.queryOffsetMillis ?? queryOffsetMillis);
      const evaluation = new Evaluation({
        ...parsed,
        // A controller acts on the value itself.
        isAlert: rule?.kind === "alert" && rule.evaluator !== "controller",
        scrapeIntervalMillis,
        faults,
        streamsOf,
        recordedOf: (use) =>
          this.recordsOf(use).map((each) => known.get(each) ?? estimate(each, depth + 1)),
        millisOf: (duration) => durationMillis(duration, timing, scrapeIntervalMillis),
      });
      const value = evaluation.visit(parsed.syntax.root, offsetMillis);
      if (depth === 0) evaluation.checkValue(value);
      for (const { intervalMillis, latenessMillis } of value.streams) {
        const waitMillis = Math.max(latenessMillis + sendingMillis, offsetMillis);
        if (intervalMillis > 0) delayMillis = Math.max(delayMillis, intervalMillis + waitMillis);
      }
      known.set(expression, value);
      return value;
    };
    const value = estimate(top, 0);
    const pendingMillis = top.timing?.pendingMillis ?? 0;
    const lasting = faults.filter(({ lastsMillis = Infinity }) => lastsMillis > pendingMillis);
    return { value, faults: lasting, delayMillis };
  }
}

/** Puts a verdict into words, as a phrase to follow the expression's place. */
export function describeDelay(delay: ExpressionDelay): string {
  const { kind, verdict, delaySeconds, errorPercent, queryOffsetSeconds, rangeSeconds } = delay;
  const span = (seconds: number): string => formatMillis(Math.round(seconds * 1000));
  const reasons = delay.reasons.join("; ");
  if (kind === "panel") {
    const off = errorPercent > 0 ? ` and ${errorPercent} % off` : "";
    const why = verdict === "holds" ? "" : `: ${reasons}`;
    return `its newest point is up to ${span(delaySeconds)} old${off}${why}`;
  }
  if (verdict === "holds") return `holds, up to ${span(delaySeconds)} later`;
  const needs = [
    ...(queryOffsetSeconds === undefined ? [] : [`a query offset of ${span(queryOffsetSeconds)}`]),
    ...(rangeSeconds === undefined ? [] : [`a range of ${span(rangeSeconds)}`]),
  ];
  return `${verdict === "breaks" ? verdict : `needs ${needs.join(" or ")}`}: ${reasons}`;
}
