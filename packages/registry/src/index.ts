export {
  Catalog,
  type CatalogListener,
  type CatalogOptions,
  serviceTopic,
  type StandIn,
  type Topic,
} from "./catalog.ts";
export {
  CatalogWriter,
  type LeasedState,
  type NodeChange,
  type RegisterOptions,
} from "./catalog-writer.ts";
export type { CheckResult } from "./check-reports.ts";
export {
  type AgentProbe,
  type CheckDefinition,
  type CheckState,
  type Locality,
  type Maintenance,
  maxCheckMillis,
  type NamedPort,
  type NodeDefinition,
  type Probe,
  type ProbeTls,
  type ServiceDefinition,
  type Status,
  worstOf,
} from "./definitions.ts";
export { CatalogError, isDenied } from "./errors.ts";
export { foreignFormats, type ForeignSource } from "./foreign-rows.ts";
export type { CheckChange } from "./history/changes.ts";
export { followHistory } from "./history/follow-history.ts";
export { HistoryRecorder } from "./history/history-recorder.ts";
export { defaultHistoryRoot } from "./history/history-rows.ts";
export { type HistoryEntry, readHistory, type ReadHistoryOptions } from "./history/read-history.ts";
export { parseTargetQuery, scrapeTarget, targetGroups, type TargetQuery } from "./http-sd.ts";
export { LocalNode, type LocalNodeOptions, type LocalView } from "./local-node.ts";
export { type NodeDirectory, openNodeDirectory } from "./owned/node-directory.ts";
export type { RegistrationOptions } from "./registrations.ts";
export { NoInstanceError, Picker, type PickerCatalog, type PickerOptions } from "./picker.ts";
export {
  type ProgramOutcome,
  ProgramRows,
  type ProgramRowsOptions,
  setProgramMaintenance,
} from "./program-rows.ts";
export { isProgram } from "./programs.ts";
export { updateRegistryCopies } from "./registry-copies.ts";
export { readService, type ReadServiceOptions } from "./read-service.ts";
export { CatalogKeys, defaultCatalogRoot, unescape } from "./rows.ts";
export {
  agentCheckId,
  type Check,
  hasTags,
  hostPortOf,
  type Instance,
  isInMaintenance,
  type Node,
  type Service,
  weightOf,
  zoneOf,
} from "./views.ts";
