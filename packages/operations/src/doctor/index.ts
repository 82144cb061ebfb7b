export { diagnose } from "./diagnose.ts";
export type { Diagnosis, Finding } from "./finding.ts";
export { collectBundle } from "./bundle.ts";
