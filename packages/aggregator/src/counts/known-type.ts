import { typeOfName } from "@quorate/planner";
import type { MetricTypes } from "../aggregate/matching/series-type.ts";

/**
 * The type that the aggregator knows a metric by. Series are counted across tenants, so it is
 * undefined if two tenants disagree.
 */
export function knownTypeOf(
  types: MetricTypes | undefined,
  metric: string,
): "counter" | "gauge" | undefined {
  if (types === undefined) return typeOfName(metric);
  const tenants = new Set(types.exceptions.map(({ tenant }) => tenant)).add("");
  const [type, other] = new Set([...tenants].flatMap((each) => types.typeOf(each, metric) ?? []));
  return other === undefined ? type : undefined;
}
