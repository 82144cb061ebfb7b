import type { CheckDefinition, ServiceDefinition } from "@quorate/registry";

/** An instance of `web` on port 80, without checks. */
export function serviceOf(id: string, fields: Partial<ServiceDefinition> = {}): ServiceDefinition {
  return {
    ...{ service: "web", id, address: "", port: 80, tags: [], meta: {}, taggedAddresses: {} },
    ...{ weights: { passing: 1, warning: 1 }, enableTagOverride: false, checks: [] },
    ...fields,
  };
}

/** A check with a TTL of ten seconds. */
export function checkOf(id: string, fields: Partial<CheckDefinition> = {}): CheckDefinition {
  return {
    ...{ id, name: id, notes: "", probe: { kind: "ttl" }, intervalMillis: 10_000 },
    ...{ timeoutMillis: 0, thresholds: { passing: 0, warning: 0, critical: 0 } },
    ...{ deregisterAfterMillis: 0, ...fields },
  };
}
