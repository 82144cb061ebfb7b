export { diagnose } from "./diagnose.ts";
export type { Diagnosis, Finding } from "./finding.ts";
