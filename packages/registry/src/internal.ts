// For other packages and for tests. These names may change or go in any release.
export type { LoadedViews, StandIn } from "./catalog.ts";
export { maxCheckMillis } from "./definitions.ts";
export { catalogParts } from "@quorate/client/internal";
export { partOf } from "./catalog.ts";
export { Deputy } from "./deputy.ts";
export { isDenied } from "./errors.ts";
export { followHistory } from "./history/follow-history.ts";
export { defaultHistoryRoot } from "./history/history-rows.ts";
export {
  type ProgramOutcome,
  ProgramRows,
  type ProgramRowsOptions,
  setProgramMaintenance,
} from "./program-rows.ts";
export {
  agentPrefixOfAliveRow,
  aliveKeyOfRow,
  catalogRowLabel,
  isDiscoveryRow,
} from "./past-rows.ts";
export { isProgram } from "./programs.ts";
export { updateRegistryCopies } from "./registry-copies.ts";
export { findProblem, unescape } from "./rows.ts";
export { type ConcealedProbe, concealedOf, publicDetailsOf } from "./secrets/concealed-probe.ts";
export { zoneOf } from "./views.ts";
export { runScript } from "./probes/script-probe.ts";
export { hasResult, nodeItself, ownerIdOf } from "./states.ts";
export {
  type AgentProblemCode,
  type AgentReport,
  agentReportPrefix,
  readAgentReports,
} from "./agent-reports.ts";
