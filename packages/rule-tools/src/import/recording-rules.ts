/**
 * Converts Prometheus recording rules. The aggregator never ingests its own output series, so a
 * rule B that reads the output of a rule A is imported in one of two ways:
 *
 * ```text
 * A stays in Prometheus    B is imported unchanged, and Prometheus keeps sending A's output
 * A is imported too        A and B become one aggregation of A's inputs, if that is exact
 * ```
 */
import { formatSelector, parseMillis, SeriesSelector } from "@quorate/rules";
import { type Conversion, type PlainRule, problemOf, readRules, Refusal } from "./conversion.ts";
import { checkFields, type Fields, fieldsOf, listOf, textOf } from "./fields.ts";
import type { Section } from "./find-sections.ts";
import { type Aggregation, canSelect, compose, parseAggregation } from "./promql-aggregation.ts";

interface Recording {
  readonly record: string;
  readonly rule: Fields;
  readonly group: Fields;
  /** Whether the rule is evaluated by vmalert, and so is MetricsQL. */
  readonly isMetricsql: boolean;
}

/** The keys allowed in a rule group, including those of vmalert that do not affect the values. */
const groupKeys = [
  ...["name", "rules", "interval", "labels", "limit", "query_offset", "partial_response_strategy"],
  ...["type", "concurrency", "eval_delay", "eval_alignment", "debug", "notifier_headers"],
];
const ruleKeys = ["record", "expr", "labels", "annotations", "debug", "update_entries_limit"];
const maxChainLength = 100;

/**
 * Converts the recording rules of all groups. Only rules that aggregate a single selector can be
 * converted.
 */
export function convertRecordingRules(sections: readonly Section[], conversion: Conversion): void {
  const all = sections.flatMap(({ value, owners }) => {
    const isMetricsql = owners.some(({ kind }) => kind === "VMRule");
    return listOf(value)
      .map(fieldsOf)
      .flatMap((group) => listOf(group["rules"]).map((rule) => ({ rule: fieldsOf(rule), group })))
      .map((each) => ({ ...each, record: textOf(each.rule["record"]), isMetricsql }));
  });
  // The keys of a group with rules are checked for each of its rules.
  for (const group of sections.flatMap(({ value }) => listOf(value).map(fieldsOf))) {
    if (listOf(group["rules"]).length === 0)
      conversion.attempt(`group "${textOf(group["name"])}"`, () => checkFields(group, groupKeys));
  }
  const recordings = all.filter(({ rule }) => rule["alert"] === undefined);
  const resolver = new Resolver(recordings);
  for (const recording of recordings) {
    const { record, group } = recording;
    const place = `recording rule "${record}"`;
    conversion.attempt(place, () => {
      const aggregation = resolver.resolve(recording);
      const rule = plainRuleOf(recording, aggregation);
      const isShared = resolver.makersOf(record).length > 1;
      conversion.add({ ...rule, name: isShared ? `${record} of ${rule.match}` : record });
      if (Number(group["limit"] ?? 0) > 0)
        conversion.remark(place, "it has results also when they are more than its group's limit");
      for (const name of new SeriesSelector([aggregation.matchers]).names() ?? []) {
        const makers = resolver.makersOf(name);
        if (makers.length > 0 && makers.every((each) => resolver.isImported(each)))
          conversion.remark(place, `it selects none of the results of ${name}, so it has none`);
        else if (makers.length > 0 || name.includes(":"))
          conversion.remark(
            place,
            `it reads ${name}, which Prometheus must go on recording and sending`,
          );
      }
    });
  }
  const alerts = all.length - recordings.length;
  if (alerts > 0) conversion.remark("alerts", `${alerts} stay in Prometheus`);
  if (recordings.some((each) => resolver.isImported(each))) {
    conversion.remark(
      "recording rules",
      "results begin when a whole range has passed; then remove the imported rules from Prometheus, and send it the results if its other rules or alerts read them",
    );
  }
  if (
    recordings.some((each) => resolver.isImported(each) && resolver.resolve(each).grouping === "by")
  ) {
    conversion.remark(
      "external labels",
      "Prometheus adds them to what it records and sends; list them in by, or results lack them and merge the series of several servers",
    );
  }
}

/**
 * Resolves chains of recording rules, so that each rule reads only series that the aggregator
 * ingests.
 */
class Resolver {
  readonly #byRecord = new Map<string, Recording[]>();
  /** Each rule's resolved aggregation, or a string with the reason it cannot be imported. */
  readonly #resolved = new Map<Recording, Aggregation | string>();
  #depth = 0;

  constructor(recordings: readonly Recording[]) {
    for (const recording of recordings) {
      this.#byRecord.getOrInsert(recording.record, []).push(recording);
    }
  }

  makersOf(record: string): readonly Recording[] {
    return this.#byRecord.get(record) ?? [];
  }

  isImported(recording: Recording): boolean {
    return typeof this.#outcomeOf(recording) !== "string";
  }

  /**
   * Returns a rule's resolved aggregation. @throws {@link Refusal} if the rule cannot be imported.
   */
  resolve(recording: Recording): Aggregation {
    const outcome = this.#outcomeOf(recording);
    if (typeof outcome === "string") throw new Refusal(outcome);
    return outcome;
  }

  #outcomeOf(recording: Recording): Aggregation | string {
    if (!this.#resolved.has(recording)) {
      this.#resolved.set(recording, "");
      this.#depth += 1;
      const problem = problemOf(() => {
        const aggregation = this.#withoutChain(recording, aggregationOf(recording));
        readRules([plainRuleOf(recording, aggregation)]);
        this.#resolved.set(recording, aggregation);
      });
      this.#depth -= 1;
      if (problem !== undefined) this.#resolved.set(recording, problem);
    }
    return this.#resolved.get(recording) ?? "";
  }

  #withoutChain(recording: Recording, outer: Aggregation): Aggregation {
    const selector = new SeriesSelector([outer.matchers]);
    const names = selector.names();
    const records = names ?? [...this.#byRecord.keys()].filter((name) => selector.admitsName(name));
    const makers = records.flatMap((name) => this.makersOf(name));
    // An empty string marks a rule that is still being resolved, so meeting one means a cycle.
    if (this.#depth > maxChainLength || makers.some((each) => this.#resolved.get(each) === ""))
      throw new Refusal("it can read its own results");
    const read = makers.filter(
      (each) => !this.isImported(each) || canSelect(outer, this.resolve(each)),
    );
    const maker = read.find((each) => this.isImported(each));
    if (maker === undefined) return outer;
    const isAlone = read.length === 1 && names?.length === 1;
    const isInStep = parseMillis(intervalOf(maker)) === parseMillis(intervalOf(recording));
    const whole = isAlone && isInStep ? compose(outer, this.resolve(maker)) : undefined;
    if (whole !== undefined) return whole;
    throw new Refusal(
      `it reads ${maker.record}, which is imported, and the two cannot be one aggregation`,
    );
  }
}

function aggregationOf({ record, rule, group, isMetricsql }: Recording): Aggregation {
  checkFields(rule, ruleKeys);
  checkFields(group, groupKeys);
  if (record === "" || record.includes("${")) throw new Refusal("record is not a metric name");
  if (!["", "prometheus"].includes(textOf(group["type"])))
    throw new Refusal("its expression is not PromQL");
  const aggregation = parseAggregation(textOf(rule["expr"]));
  if (isMetricsql && /^(rate|increase|delta)\(/.test(aggregation.over ?? "")) {
    throw new Refusal(
      "MetricsQL does not extrapolate this function as PromQL does; to take PromQL's numbers, import the groups without the VMRule around them",
    );
  }
  const labels = Object.entries({ ...fieldsOf(group["labels"]), ...fieldsOf(rule["labels"]) });
  return { ...aggregation, added: new Map(labels.map(([name, value]) => [name, textOf(value)])) };
}

/** Returns the evaluation interval of a rule's group, or Prometheus' default of one minute. */
function intervalOf({ group }: Recording): string {
  return durationOf(group["interval"]) ?? "1m";
}

function durationOf(value: unknown): string | undefined {
  return /^(0[a-z]*)?$/.test(textOf(value)) ? undefined : textOf(value);
}

function plainRuleOf(
  recording: Recording,
  { operator = "sum", grouping, labels, over, matchers, added }: Aggregation,
): PlainRule & { readonly match: string } {
  const { record, group } = recording;
  return {
    match: formatSelector(matchers),
    [grouping]: labels.filter((label) => label !== "__name__"),
    interval: intervalOf(recording),
    outputs: [operator],
    over,
    record,
    dropInputs: false,
    labels: Object.fromEntries(added),
    // PromQL's `sum` adds the current values of counters, not their increases, so treat the inputs
    // as gauges.
    type: operator === "sum" && over === undefined ? "gauge" : undefined,
    lateness: durationOf(group["query_offset"] ?? group["eval_delay"]),
  };
}
