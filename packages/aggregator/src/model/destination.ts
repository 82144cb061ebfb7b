import type { Destination } from "@quorate/planner";

export { convertedPolicy, type Destination } from "@quorate/planner";

/**
 * The destination of results without a tenant, which go to receivers that name no storage policy.
 */
export const defaultDestination: Destination = { tenant: "", storagePolicies: [], isFinest: true };

/** Whether two destinations are equal. The order of their storage policies matters. */
export function isSameDestination(a: Destination, b: Destination): boolean {
  if (a === b) return true;
  const { length } = a.storagePolicies;
  if (a.tenant !== b.tenant || a.isFinest !== b.isFinest) return false;
  if (length !== b.storagePolicies.length) return false;
  for (let i = 0; i < length; i += 1) {
    if (a.storagePolicies[i] !== b.storagePolicies[i]) return false;
  }
  return true;
}
