export { AllowedTargets } from "./allowed-targets.ts";
export { firstAddress } from "./first-address.ts";
export type { ProbeResult } from "./probe-result.ts";
export { type ActiveProbe, type NetworkProbe, runProbe } from "./probes.ts";
export { runScript } from "./script-probe.ts";
export { Thresholds } from "./thresholds.ts";
