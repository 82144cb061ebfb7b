import type { Metric } from "@quorate/rules";

/** Names and values of one series. Its metric name is the label `__name__`, as in Prometheus. */
export type Labels = Readonly<Record<string, string>>;

/** The label that holds the name of a metric. */
export const nameLabel = "__name__";

/** A series that is stored. */
export interface StoredSeries {
  /** As the store of metrics knows it; the same for the same series. */
  readonly id: string;
  readonly labels: Labels;
}

/** What expressions see of a metric. */
export function storedSeries({ id, name, labels }: Metric): StoredSeries {
  const pairs = labels.map((label) => [label.name, label.value] as const);
  return { id, labels: Object.fromEntries([[nameLabel, name], ...pairs]) };
}
