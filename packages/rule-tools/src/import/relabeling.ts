/** Converts those relabeling steps of vmagent that an aggregation rule can express exactly. */
import { LabelMatcher } from "@quorate/rules";
import { literalPattern } from "../verify/query-parts.ts";
import { Refusal } from "./conversion.ts";
import {
  checkFields,
  type Fields,
  fieldsOf,
  listOf,
  otherFields,
  textOf,
  textsOf,
} from "./fields.ts";

/** All keys of a step in vmagent, and the two that its operator also takes in camel case. */
const stepKeys = [
  ...["action", "source_labels", "separator", "target_label", "regex", "modulus", "replacement"],
  ...["if", "match", "labels", "sourceLabels", "targetLabel"],
];

/** The combined effect of vmagent's `input_relabel_configs`. */
export interface InputRelabeling {
  /** Additional matchers that a series must satisfy to be aggregated. */
  readonly matchers: readonly LabelMatcher[];
  readonly dropped: readonly string[];
  /** The steps that replace values by a constant, in their order. All concern the same label. */
  readonly folds: readonly Fold[];
}

/** A constant that takes the place of some values of a label. */
export interface Fold {
  /** Accepts those values, and the constant itself, whose series join the same result. */
  readonly matcher: LabelMatcher;
  readonly value: string;
}

/**
 * Converts `input_relabel_configs`. Supports `keep` and `drop` on one label, `labeldrop` of listed
 * names, and `replace` of one label's values by constants.
 *
 * @param before - The labels that are already dropped before relabeling starts.
 * @throws {@link Refusal} for any other step.
 */
export function readInputRelabeling(entry: Fields, before: readonly string[]): InputRelabeling {
  const matchers: LabelMatcher[] = [];
  const dropped = new Set(before);
  const folds: Fold[] = [];
  for (const [index, step] of listOf(entry["input_relabel_configs"]).map(fieldsOf).entries()) {
    checkFields(step, stepKeys, `step ${index + 1} of input_relabel_configs`);
    const action = textOf(step["action"]).toLowerCase();
    const regex = textsOf(step, "regex").join("|");
    const [label, second] = textsOf(step, "source_labels");
    const isPlain =
      regex !== "" && otherFields(step, ["action", "regex", "source_labels"]).length === 0;
    const isOfOne = label !== undefined && second === undefined && !dropped.has(label);
    const names = regex.replace(/^\((.*)\)$/, "$1");
    const fold = isOfOne ? foldOf(step, label, regex) : undefined;
    const isFolded = folds.some(({ matcher }) => matcher.label === label);
    if (fold !== undefined) {
      checkIsIndependent(fold, folds, index);
      folds.push(fold);
    } else if (isPlain && action === "labeldrop" && /^[\w|]+$/.test(names))
      for (const name of names.split("|")) dropped.add(name);
    else if (isPlain && isOfOne && !isFolded && (action === "keep" || action === "drop"))
      matchers.push(matcherOf(label, action === "keep" ? "=~" : "!~", regex));
    else {
      throw new Refusal(
        `step ${index + 1} of input_relabel_configs has no counterpart; there is one for keep and drop by one label, for labeldrop of listed names, and after these for replacing the values of a label by a constant`,
      );
    }
  }
  return { matchers, dropped: [...dropped], folds };
}

/** Reads a step that replaces some values of a label by a constant; undefined for any other. */
function foldOf(step: Fields, label: string, regex: string): Fold | undefined {
  const keys = ["action", "source_labels", "regex", "target_label", "replacement"];
  const value = textOf(step["replacement"]);
  const isFold =
    otherFields(step, keys).length === 0 &&
    /^(replace)?$/i.test(textOf(step["action"])) &&
    textOf(step["target_label"]) === label &&
    label !== "__name__" &&
    regex !== "" &&
    !/^$|\$|\{\{/.test(value);
  if (!isFold) return undefined;
  const matcher = matcherOf(label, "=~", regex);
  if (matcher.matches(value)) return { matcher, value };
  return { matcher: matcherOf(label, "=~", `(?:${regex})|${literalPattern(value)}`), value };
}

/** Refuses a step whose values cannot be told from those of the earlier steps by a selector. */
function checkIsIndependent(fold: Fold, earlier: readonly Fold[], index: number): void {
  const step = `step ${index + 1} of input_relabel_configs`;
  for (const { matcher, value } of earlier) {
    if (matcher.label !== fold.matcher.label)
      throw new Refusal(`${step} replaces the values of a second label; only one can be folded`);
    if (fold.matcher.matches(value) || matcher.matches(fold.value))
      throw new Refusal(
        `${step} and the step that writes "${value}" take in each other's values; give each replacement one step, whose regex matches no other replacement`,
      );
  }
}

/**
 * The combined effect of `output_relabel_configs`: the name of the output series, and the labels
 * added.
 */
export interface OutputRelabeling {
  readonly record: string;
  readonly labels: Readonly<Record<string, string>>;
}

/**
 * Converts `output_relabel_configs`. Supports steps that set a label to a constant, and steps that
 * change every metric name in the same way.
 *
 * @param given - The output name before relabeling, as a rule's `record` template.
 * @throws {@link Refusal} for any other step.
 */
export function readOutputRelabeling(entry: Fields, given: string): OutputRelabeling {
  let record = given;
  const labels = new Map<string, string>();
  const keys = ["action", "source_labels", "regex", "target_label", "replacement"];
  for (const [index, step] of listOf(entry["output_relabel_configs"]).map(fieldsOf).entries()) {
    checkFields(step, stepKeys, `step ${index + 1} of output_relabel_configs`);
    const target = textOf(step["target_label"]);
    const source = textsOf(step, "source_labels").join();
    const regex = textsOf(step, "regex").join("|") || "(.*)";
    const parts = textOf(step["replacement"] ?? "$1").split(/\$1(?!\w)|\$\{1\}/);
    const isPlain =
      otherFields(step, keys).length === 0 &&
      /^(replace)?$/i.test(textOf(step["action"])) &&
      target !== "" &&
      !/\$|\{\{/.test(parts.join(""));
    const isConstant = source === "" && regex === "(.*)";
    const isOfName = source === "__name__" && target === "__name__";
    const group = isConstant ? "" : isOfName ? groupOf(regex, record) : undefined;
    if (!isPlain || group === undefined) {
      throw new Refusal(
        `step ${index + 1} of output_relabel_configs has no counterpart; there is one for a constant label, and for a name made of "(.+)" or "(.+):.+"`,
      );
    }
    if (target === "__name__") record = parts.join(group);
    else labels.set(target, parts.join(group));
  }
  return { record, labels: Object.fromEntries(labels) };
}

/**
 * Returns the part of a `record` template that the regex's first group captures; undefined if that
 * is uncertain.
 */
function groupOf(regex: string, record: string): string | undefined {
  if (/^\(\.[*+]\)$/.test(regex)) return record;
  if (!/^\(\.[*+]\):\.[*+]$/.test(regex)) return undefined;
  return /^(.+):(?!.*\$\{name\})[^:]+$/.exec(record)?.[1];
}

function matcherOf(label: string, operator: "=~" | "!~", regex: string): LabelMatcher {
  try {
    return new LabelMatcher(label, operator, regex);
  } catch (error) {
    throw new Refusal(`"${regex}" is not a regular expression`, { cause: error });
  }
}
