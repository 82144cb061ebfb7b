import { type AggregationType, type MetricType, type StoragePolicy } from "../model.ts";
import { allowedAggregationTypes } from "../text/aggregation-type.ts";
import { formatStoragePolicy, parseStoragePolicy } from "../text/storage-policy.ts";
import { type RuleCheck } from "./rule-check.ts";
import { type AllowedPolicies } from "./validation-settings.ts";

/** Checks what is kept for how long. */
export function checkStoragePolicies(
  policies: readonly StoragePolicy[],
  types: readonly MetricType[] | undefined,
  path: string,
  check: RuleCheck,
): void {
  if (policies.length === 0)
    check.error(path, "there is no storage policy; add one such as 1m:40d");
  const seen = new Set<string>();
  for (const [index, policy] of policies.entries()) {
    const text = formatStoragePolicy(policy);
    const at = `${path}[${index}]`;
    if (seen.has(text)) check.error(at, `${text} is there twice; remove one`);
    seen.add(text);
    if (policy.retentionNanos < policy.windowNanos) {
      check.warn(at, `${text} keeps a window for less time than it is long`);
    }
    for (const type of types ?? [undefined]) {
      const allowed = allowedFor(type, check).storagePolicies?.map(parseStoragePolicy);
      const names = allowed?.map(formatStoragePolicy);
      if (names === undefined || names.includes(text)) continue;
      const which = type === undefined ? "" : ` for the type ${type}, which the filter matches`;
      check.error(at, `${text} is not allowed${which}; expected one of ${names.join(", ")}`);
      break;
    }
  }
}

/**
 * Checks what is computed.
 *
 * @param isFirst - Of samples as they come in, not of what has been aggregated before.
 */
export function checkAggregations(
  aggregations: readonly AggregationType[],
  { types, isFirst }: { types: readonly MetricType[] | undefined; isFirst: boolean },
  path: string,
  check: RuleCheck,
): void {
  if (aggregations.includes("Unknown")) {
    check.error(path, "the type Unknown computes nothing; name another, or none for the default");
  }
  const { multiAggregationTypesEnabledFor: several = ["timer"] } = check.settings.metricTypes ?? {};
  const single = types?.find((type) => !several.includes(type));
  if (aggregations.length > 1 && single !== undefined) {
    const remedy = "name one, or limit the filter to another type";
    check.error(
      path,
      `the type ${single}, which the filter matches, has one aggregation; ${remedy}`,
    );
  }
  for (const aggregation of aggregations) {
    for (const type of types ?? [undefined]) {
      const { firstLevelAggregationTypes, nonFirstLevelAggregationTypes } = allowedFor(type, check);
      const possible = type === undefined || !isFirst ? undefined : allowedAggregationTypes[type];
      const allowed =
        (isFirst ? firstLevelAggregationTypes : nonFirstLevelAggregationTypes) ?? possible;
      if (allowed === undefined || allowed.includes(aggregation)) continue;
      const which = type === undefined ? "" : ` for the type ${type}, which the filter matches`;
      check.error(
        path,
        `${aggregation} is not allowed${which}; expected one of ${allowed.join(", ")}`,
      );
      break;
    }
  }
}

function allowedFor(type: MetricType | undefined, check: RuleCheck): AllowedPolicies {
  const { defaultAllowed = {}, overrides = [] } = check.settings.policies ?? {};
  return overrides.find((override) => override.type === type)?.allowed ?? defaultAllowed;
}
