import { sortTags, type Metric } from "../metric/metric.ts";
import type { AggregationSnapshot, Tag } from "../model.ts";
import { type Aggregate, type AggregateOutput, sameName } from "./aggregate.ts";
import { isReplicaLabel } from "./replica-labels.ts";
import { nameLabel } from "./series-selector.ts";

/** Prometheus 3 takes these for parts of the name. */
const metadataLabels = new Set(["__type__", "__unit__"]);

/** The labels that tell the buckets or quantiles of one histogram or summary apart. */
export const partLabels: readonly string[] = ["le", "vmrange", "quantile"];

/**
 * Whether the results of a rule keep a label of their inputs, other than the name. Results under
 * their inputs' name keep {@link partLabels}, since the metric's readers need them.
 */
export function keepsLabel(aggregate: Aggregate, label: string): boolean {
  const { grouping, labels, record } = aggregate;
  if (label === nameLabel || isReplicaLabel(aggregate, label) || label.startsWith("__m3"))
    return false;
  if (record === sameName && partLabels.includes(label)) return true;
  if (metadataLabels.has(label) && record !== sameName) return false;
  return labels.includes(label) === (grouping === "by");
}

/** The name of the results that an output makes of series of a name. */
export function resultName({ record }: Aggregate, name: string, output: AggregateOutput): string {
  return record.replace(/\$\{(name|output)\}/g, (_, part) =>
    part === "name" ? name : output.type,
  );
}

/**
 * The labels of the result that a series goes into, sorted, with the name. Quantiles and buckets
 * add one more.
 */
export function resultLabels(
  { aggregate, tags }: Pick<AggregationSnapshot, "aggregate" | "tags">,
  { name, labels }: Pick<Metric, "name" | "labels">,
  output: AggregateOutput,
): readonly Tag[] {
  const kept = labels.filter(
    (label) => keepsLabel(aggregate, label.name) && !tags.some((tag) => tag.name === label.name),
  );
  const added = tags.filter(({ value }) => value !== "");
  return sortTags([
    { name: nameLabel, value: resultName(aggregate, name, output) },
    ...kept,
    ...added,
  ]);
}
