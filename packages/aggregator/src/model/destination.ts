import type { Destination } from "@quorate/planner";

export { convertedPolicy, type Destination } from "@quorate/planner";

/** No tenant, for receivers that name no storage policies. */
export const defaultDestination: Destination = { tenant: "", storagePolicies: [], isFinest: true };

/** Compares the storage policies in their order. */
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
