import {
  type CompiledRules,
  defaultNamespace,
  type Metric,
  type ThinningVersion,
} from "@quorate/rules";
import type { Matched } from "./match.ts";

/**
 * The rule that thins out a series if it passes through; undefined if it keeps all its samples.
 *
 * A series whose aggregation rule drops its inputs is never thinned. If it passes through all the
 * same, it stands in for a result, whose readers may need every sample.
 */
export function thinningOf(
  namespaces: ReadonlyMap<string, CompiledRules>,
  metric: Metric,
  atMillis: number,
  { aggregations }: Pick<Matched, "aggregations">,
): ThinningVersion | undefined {
  const version = namespaces
    .get(defaultNamespace)
    ?.thinning.find(
      ({ fromMillis, untilMillis }) => fromMillis <= atMillis && atMillis < untilMillis,
    );
  if (version === undefined) return undefined;
  if (aggregations.some(({ snapshot }) => snapshot.aggregate.dropsInputs)) return undefined;
  const isSelected = version.selector.matches(metric) && !version.exceptions.matches(metric);
  return isSelected ? version : undefined;
}
