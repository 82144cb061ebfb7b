import type { LabelMatcher } from "@quorate/rules";
import type { FamilyTypes, Role } from "../family-types.ts";
import type { MetricSeries } from "./metric-series.ts";
import type { SeriesTable } from "./series-table.ts";

/**
 * The metrics that one rule must treat alike: the parts of a histogram or summary, or a single
 * metric.
 */
export interface Family {
  readonly name: string;
  readonly members: readonly MetricSeries[];
  /**
   * The family's type, where `events` is a StatsD timer or set; undefined if neither metadata nor
   * labels show it.
   */
  readonly role: Role | "events" | undefined;
  /** The number of series in all members together. */
  readonly count: number;
  /** Selects the series, if they are only a part of those that have the members' names. */
  readonly matchers?: readonly LabelMatcher[] | undefined;
  /** The route that its rule writes in place of the paths in a label. */
  readonly fold?: { readonly label: string; readonly route: string };
}

/** The values of a label among a family's series. A missing label has the empty value. */
export function valuesOf({ members }: Pick<Family, "members">, label: string): readonly string[] {
  const all = members.flatMap((each) =>
    [...new Set(each.column(label))].map((pair) => each.valueAt(pair)),
  );
  return [...new Set(all)];
}

/**
 * Groups the metrics of a table into families, such as a histogram's `_bucket`, `_sum` and
 * `_count`.
 */
export function familiesOf({ metrics }: SeriesTable, types: FamilyTypes): readonly Family[] {
  const families = new Map<string, Family>();
  for (const series of metrics.values()) {
    const stem = series.name.replace(/_(?:bucket|sum|count)$/, "");
    const declared = types.roleOf(series.name);
    const isHistogram =
      declared === undefined &&
      stem !== series.name &&
      metrics.has(`${stem}_count`) &&
      metrics.get(`${stem}_bucket`)?.labels().has("le") === true;
    const role = roleOf(series, isHistogram ? "histogram" : declared);
    const isPart = role === "histogram" || role === "summary";
    const key = isPart ? `${role} ${stem}` : `single ${series.name}`;
    const { members = [], count = 0 } = families.get(key) ?? {};
    families.set(key, {
      name: isPart ? stem : series.name,
      members: [...members, series],
      role,
      count: count + series.count,
    });
  }
  return [...families.values()];
}

/** Splits the buckets off a classic histogram, for when only its `_sum` or `_count` is read. */
export function splitBuckets(family: Family): readonly Family[] {
  const buckets = family.members.find(({ name }) => name === `${family.name}_bucket`);
  if (buckets === undefined || family.members.length === 1) return [family];
  const members = family.members.filter((each) => each !== buckets);
  return [
    { ...family, name: buckets.name, members: [buckets], count: buckets.count },
    { ...family, members, count: family.count - buckets.count },
  ];
}

function roleOf({ statedTypes }: MetricSeries, declared: Role | undefined): Family["role"] {
  const [stated, other] = new Set([...statedTypes].map((type) => type.replace("delta", "counter")));
  if (other !== undefined) return "mixed";
  if (stated === undefined) return declared;
  if (stated === "gauge-histogram" || declared === "gauge-histogram") return "gauge-histogram";
  if (stated.endsWith("-histogram")) return "native-histogram";
  if (stated !== "counter" && stated !== "gauge") return "events";
  if (declared === undefined) return stated;
  const isCounter = declared === "counter" || declared === "histogram" || declared === "summary";
  return isCounter === (stated === "counter") ? declared : "mixed";
}
