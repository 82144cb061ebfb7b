/** Converts vmagent's stream aggregation rules, following `lib/streamaggr` in VictoriaMetrics. */
import {
  formatSelector,
  type LabelMatcher,
  parseMillis,
  parseSelector,
  sameName,
  streamOutputs,
} from "@quorate/rules";
import { negationOf } from "../expressions/uses.ts";
import { type Conversion, type PlainRule, Refusal } from "./conversion.ts";
import {
  checkFields,
  type Fields,
  fieldsOf,
  flagOf,
  isFields,
  listOf,
  textOf,
  textsOf,
} from "./fields.ts";
import { isStreamAggrConfig, type Section } from "./find-sections.ts";
import { type Fold, readInputRelabeling, readOutputRelabeling } from "./relabeling.ts";

/**
 * The outputs that vmagent computes over all samples of a window. Here they need `over: samples`.
 */
const sampleOperators = ["avg", "min", "max", "stddev", "stdvar"];
/** The outputs that track each input series separately, and so change if two series are mixed. */
const seriesOutputs = /^(total|increase|rate_|count_series)/;

/**
 * The vmagent settings that are not converted, each with a remark on what the aggregator does
 * instead.
 */
const notes: Readonly<Record<string, string>> = {
  staleness_interval: "a series is forgotten after the aggregator's --series-ttl instead",
  ignore_first_sample_interval: "first values count after the aggregator's --settling instead",
  ignore_first_intervals: "only the very first window is left out, and none after a restart",
  no_align_flush_to_interval: "windows always begin at a multiple of the interval",
};

const keys = [
  ...["name", "match", "interval", "by", "without", "outputs", "keep_metric_names"],
  ...["dedup_interval", "drop_input_labels", "input_relabel_configs", "output_relabel_configs"],
  ...["flush_on_shutdown", "enable_windows", "ignore_old_samples", ...Object.keys(notes)],
];

/** The settings that apply to a list of rules. Flags have them after `streamAggr.`. */
const settingKeys = [
  ...["keepInput", "dropInput", "dedupInterval", "dropInputLabels", "enableWindows"],
  ...["ignoreFirstIntervals", "ignoreFirstSampleInterval", "ignoreOldSamples"],
];

/**
 * Converts lists of vmagent rules, together with the settings beside them in a VMAgent resource or
 * Helm values.
 */
export function convertStreamAggregation(
  sections: readonly Section[],
  conversion: Conversion,
): void {
  const referrers = referrersOfConfigMaps(sections, conversion);
  let count = 0;
  for (const { value, owners } of sections.filter((each) => !isFields(each.value))) {
    const { metadata } = owners.find(({ kind }) => kind === "ConfigMap") ?? {};
    const settingOwners = referrers.get(textOf(fieldsOf(metadata)["name"])) ?? owners;
    const settings = settingsOf(settingOwners[0]);
    for (const entry of listOf(value).map(fieldsOf)) {
      count += 1;
      const name = textOf(entry["name"]);
      const place = name === "" ? `aggregation ${count}` : `aggregation "${name}"`;
      conversion.attempt(place, () => {
        checkIsFirst(owners);
        checkHasNoFlags(settingOwners);
        checkSettings(settingOwners);
        conversion.add(...rulesOf(entry, settings));
        for (const [key, note] of Object.entries(notes))
          if (!/^(false|0)?$/.test(textOf(entry[key]))) conversion.remark(place, `${key}: ${note}`);
        if (flagOf(settings, "dropInput"))
          conversion.remark("stream aggregation", dropInputAdviceOf(settings));
      });
    }
    if (owners.some((owner) => Object.keys(owner).some((key) => /relabelConfig$/i.test(key))))
      conversion.remark(
        "stream aggregation",
        "relabeling outside its rules is the sender's job now",
      );
    if (owners.some((owner) => listOf(owner["remoteWrite"]).length > 1))
      conversion.remark("remoteWrite", "the rules now apply to all receivers of an aggregator");
  }
}

/**
 * Reads settings such as `keepInput`, removing the prefix that Helm values give them
 * (`streamAggr.keepInput`).
 */
function settingsOf(owner: Fields = {}): Fields {
  return Object.fromEntries(
    Object.entries(owner).map(([key, value]) => [key.replace(/^.*streamAggr\./, ""), value]),
  );
}

/**
 * Collects each `streamAggrConfig` whose rules are in a ConfigMap, followed by the objects that
 * enclose it. The key is that ConfigMap's name.
 */
function referrersOfConfigMaps(
  sections: readonly Section[],
  conversion: Conversion,
): ReadonlyMap<string, readonly Fields[]> {
  const found = new Map<string, readonly Fields[]>();
  const present = sections.flatMap(({ owners }) =>
    owners.filter(({ kind }) => kind === "ConfigMap"),
  );
  const names = new Set(present.map(({ metadata }) => fieldsOf(metadata)["name"]));
  for (const { value: settings, owners } of sections) {
    if (!isFields(settings)) continue;
    const name = textOf(fieldsOf(settings["configmap"])["name"]);
    conversion.attempt("streamAggrConfig", () => {
      if (name === "") {
        checkSettings([settings, ...owners]);
        throw new Refusal("it has no rules, and only rules can deduplicate");
      }
      if (!names.has(name))
        throw new Refusal(`its rules are in the ConfigMap "${name}"; put both into one file`);
      found.set(name, [settings, ...owners]);
    });
  }
  return found;
}

/**
 * Refuses rules if a setting around them is not known: a misspelt `keepInput` would drop series.
 */
function checkSettings(owners: readonly Fields[]): void {
  const [own = {}, outer] = owners;
  const flagKeys = ["config", ...settingKeys];
  if (isStreamAggrConfig(owners))
    checkFields(own, ["rules", "configmap", ...settingKeys], "streamAggrConfig");
  if (outer?.["streamAggr"] === own) checkFields(own, flagKeys, "streamAggr");
  // These flags lie among other settings, and among the names of files.
  const flags = [own, ...owners.map(({ extraArgs }) => fieldsOf(extraArgs))]
    .flatMap((each) => Object.entries(each))
    .filter(([key]) => /streamAggr\.(?!(.*\.)?(ya?ml|json)$)/.test(key));
  checkFields(settingsOf(Object.fromEntries(flags)), flagKeys, "the flags of streamAggr");
}

/**
 * Refuses a receiver's rules if the VMAgent also has a global `streamAggrConfig`, which vmagent
 * runs first.
 */
function checkIsFirst([own, ...others]: readonly Fields[]): void {
  if (others.some(({ streamAggrConfig }) => isFields(streamAggrConfig) && streamAggrConfig !== own))
    throw new Refusal(
      "it reads what the VMAgent's own streamAggrConfig leaves, and rules have no order",
    );
}

/**
 * Refuses rules if `extraArgs` has stream aggregation flags, since it is unclear which rules they
 * apply to.
 */
function checkHasNoFlags([own, ...others]: readonly Fields[]): void {
  const flag = others
    .flatMap(({ extraArgs }) => (extraArgs === own ? [] : Object.keys(fieldsOf(extraArgs))))
    .find((key) => /streamAggr\.(?:keepInput|dropInput|dedupInterval)/.test(key));
  if (flag !== undefined)
    throw new Refusal(
      `extraArgs has ${flag}, which may change it; move that setting beside the rules`,
    );
}

function dropInputAdviceOf(settings: Fields): string {
  return flagOf(settings, "keepInput")
    ? "with keepInput and dropInput only input series pass through; send the aggregator nothing else"
    : "for dropInput, start the aggregator with --originals drop";
}

function rulesOf(entry: Fields, settings: Fields): readonly PlainRule[] {
  checkFields(entry, keys);
  if (JSON.stringify(entry).includes("%{"))
    throw new Refusal("it has a variable of the environment; put in its value");
  const outputs = outputsOf(entry);
  const listed =
    entry["drop_input_labels"] === undefined
      ? textsOf(settings, "dropInputLabels")
      : textsOf(entry, "drop_input_labels");
  const { matchers, dropped, folds } = readInputRelabeling(entry, listed);
  const { record, labels } = readOutputRelabeling(entry, recordOf(entry));
  if (record === "" || dropped.includes("__name__")) throw new Refusal("its results have no name");
  if (outputs.length > 1 && !record.includes("${output}"))
    throw new Refusal("its outputs would have the same name");
  const dropInputs = !flagOf(settings, "keepInput");
  if (record === sameName && !dropInputs)
    throw new Refusal("with keepInput, results cannot have the names of their inputs");
  const dedup = textOf(entry["dedup_interval"] ?? settings["dedupInterval"]);
  const dedupInterval = /^0?$/.test(dedup) || parseMillis(dedup) === 0 ? undefined : dedup;
  const replicaLabel = replicaLabelOf(dropped, dedupInterval !== undefined, outputs);
  const selected = textsOf(entry, "match").flatMap(alternativesOf);
  const matchOf = (more: readonly LabelMatcher[]): readonly string[] =>
    (selected.length === 0 ? [[]] : selected).map((each) => formatSelector([...each, ...more]));
  const rule = {
    name: textOf(entry["name"]) || undefined,
    match: matchOf(matchers),
    ...groupingOf(entry, dropped, replicaLabel),
    interval: textOf(entry["interval"]),
    outputs,
    record,
    dropInputs,
    labels,
    over: outputs.some((output) => sampleOperators.includes(output)) ? "samples" : undefined,
    replicaLabel,
    dedupInterval,
    // vmagent counts the whole increase of a counter that returns after a gap.
    gaps: outputs.some((output) => /^(total|increase)/.test(output)) ? "keep-total" : undefined,
  };
  checkMixesNoSeries(folds, dedupInterval !== undefined, outputs);
  const rules = foldedRules(rule, folds, (more) => matchOf([...matchers, ...more]));
  // vmagent also drops matched series that its relabeling excludes from aggregation, so add a drop
  // rule.
  return matchers.length > 0 && dropInputs
    ? [...rules, { match: matchOf([]), outputs: [] }]
    : rules;
}

/** Splits a rule into one for each constant that a label gets, and one for its other values. */
function foldedRules(
  rule: PlainRule,
  folds: readonly Fold[],
  matchOf: (more: readonly LabelMatcher[]) => readonly string[],
): readonly PlainRule[] {
  const label = folds[0]?.matcher.label;
  const by = textsOf(rule, "by");
  const without = textsOf(rule, "without");
  const labels = fieldsOf(rule["labels"]);
  if (label === undefined || Object.hasOwn(labels, label)) return [rule];
  const isBy = rule["by"] !== undefined;
  if (isBy ? !by.includes(label) : without.includes(label)) return [rule];
  const grouping = isBy
    ? { by: by.filter((each) => each !== label) }
    : { without: [...without, label] };
  const others = folds.map(({ matcher }) => negationOf(matcher));
  const own = folds.map(({ matcher, value }, index) => ({
    ...rule,
    ...grouping,
    name: rule["name"] === undefined ? undefined : `${textOf(rule["name"])} of ${value}`,
    match: matchOf([...others.slice(0, index), matcher]),
    labels: { ...labels, [label]: value },
  }));
  return [...own, { ...rule, match: matchOf(others) }];
}

/** Refuses what depends on vmagent's taking all series with one replacement for a single series. */
function checkMixesNoSeries(
  folds: readonly Fold[],
  removesDuplicates: boolean,
  outputs: readonly string[],
): void {
  const what = removesDuplicates
    ? "dedup_interval"
    : outputs.find((each) => seriesOutputs.test(each));
  if (folds.length > 0 && what !== undefined)
    throw new Refusal(
      `for ${what}, vmagent mixes the series whose label gets the same replacement; to keep them apart, write a rule for each route with "without" and "labels"`,
    );
}

function outputsOf(entry: Fields): readonly string[] {
  // YAML splits `[quantiles(0.5, 0.9)]` at the comma, so join the items and split outside
  // parentheses.
  const outputs =
    textsOf(entry, "outputs")
      .join()
      .match(/(?:[^,(]|\([^)]*\)?)+/g) ?? [];
  if (outputs.length === 0 || textOf(entry["interval"]) === "")
    throw new Refusal("it needs an interval and outputs");
  const known: readonly string[] = [...streamOutputs, ...sampleOperators];
  const other = outputs.find((each) => !known.includes(each) && !each.startsWith("quantiles("));
  if (other !== undefined) throw new Refusal(`the output "${other}" is not known`);
  return outputs;
}

/** Builds the `record` template for vmagent's output names, such as `requests:1m_by_job_total`. */
function recordOf(entry: Fields): string {
  const name = textsOf(entry, "without").includes("__name__") ? "" : sameName;
  if (flagOf(entry, "keep_metric_names")) return name;
  const parts = ["by", "without"].map((key) => {
    const labels = [...new Set(textsOf(entry, key))].filter((label) => label !== "__name__");
    return labels.length === 0 ? "" : `_${key}_${labels.sort().join("_")}`;
  });
  return `${name}:${textOf(entry["interval"])}${parts.join("")}_\${output}`;
}

/**
 * Converts `by` and `without`. In vmagent an empty `by` means no grouping: each series stays
 * separate.
 */
function groupingOf(
  entry: Fields,
  dropped: readonly string[],
  replicaLabel: string | undefined,
): PlainRule {
  const by = textsOf(entry, "by");
  const without = textsOf(entry, "without");
  if (by.length > 0 && without.length > 0) throw new Refusal("it has both by and without");
  const gone = new Set(["__name__", ...dropped]);
  if (by.length > 0) return { by: by.filter((label) => !gone.has(label)) };
  const all = [...without, ...dropped];
  return { without: all.filter((label) => label !== "__name__" && label !== replicaLabel) };
}

/**
 * Picks the `replicaLabel` from the dropped input labels. vmagent treats series that differ only in
 * dropped labels as one series, which matters only for deduplication and for outputs such as
 * `total`.
 */
function replicaLabelOf(
  dropped: readonly string[],
  removesDuplicates: boolean,
  outputs: readonly string[],
): string | undefined {
  if (removesDuplicates && dropped.length > 1)
    throw new Refusal("it drops several input labels, but a rule has only one replicaLabel");
  if (removesDuplicates) return dropped[0];
  const output = dropped.length > 0 ? outputs.find((each) => seriesOutputs.test(each)) : undefined;
  if (output === undefined) return undefined;
  throw new Refusal(
    `for ${output}, vmagent mixes the series that differ in a dropped input label; add dedup_interval if they are replicas, or else list the label in without`,
  );
}

/** MetricsQL also has names with dots, and `or` within braces: `a.b{c="1" or d="2"}`. */
function alternativesOf(text: string): readonly (readonly LabelMatcher[])[] {
  const [, name = "", inner = ""] =
    /^([a-zA-Z_:][\w:.]*)?\s*(?:\{(.*)\})?$/s.exec(text.trim()) ?? [];
  if (name === "" && inner === "") return parseSelector(text).alternatives;
  const open = name === "" ? "{" : `{"${name}", `;
  const tokens = /"(?:[^"\\]|\\.)*"?|'(?:[^'\\]|\\.)*'?|`[^`]*`?|[\w.]+/gs;
  let last = "";
  const standard = inner.replace(tokens, (token) => {
    const isOr = /^or$/i.test(token) && /^["'`]/.test(last);
    last = token;
    return isOr ? `} or ${open}` : /^\w+\./.test(token) ? `"${token}"` : token;
  });
  return parseSelector(`${open}${standard}}`).alternatives;
}
