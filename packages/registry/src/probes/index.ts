// For other packages only. These stay because they were released; new ones go into ../internal.ts.
export { AllowedTargets } from "./allowed-targets.ts";
export { firstAddress } from "./first-address.ts";
export type { ProbeResult } from "./probe-result.ts";
export { type ActiveProbe, runProbe } from "./probes.ts";
export { Thresholds } from "./thresholds.ts";
