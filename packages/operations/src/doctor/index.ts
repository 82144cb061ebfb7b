export { diagnose } from "./diagnose.ts";
export type { Diagnosis, Finding } from "./finding.ts";
export { collectBundle } from "./bundle.ts";
export { keepingSteps } from "./checks/data.ts";
export { type DeletionFacts, readDeletionFacts, settleDeletions } from "./facts/deletions.ts";
