export {
  Catalog,
  type CatalogListener,
  type CatalogOptions,
  serviceTopic,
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
  type NamedPort,
  type NodeDefinition,
  type Probe,
  type ProbeTls,
  type ServiceDefinition,
  type Status,
  worstOf,
} from "./definitions.ts";
export { CatalogError } from "./errors.ts";
export type { ForeignSource } from "./foreign-rows.ts";
export type { CheckChange } from "./history/changes.ts";
export { HistoryRecorder } from "./history/history-recorder.ts";
export { type HistoryEntry, readHistory, type ReadHistoryOptions } from "./history/read-history.ts";
export { LocalNode, type LocalNodeOptions, type LocalView } from "./local-node.ts";
export { type NodeDirectory, openNodeDirectory } from "./owned/node-directory.ts";
export type { RegistrationOptions } from "./registrations.ts";
export { NoInstanceError, Picker, type PickerCatalog, type PickerOptions } from "./picker.ts";
export { readService, type ReadServiceOptions } from "./read-service.ts";
export { defaultCatalogRoot } from "./rows.ts";
export {
  type Check,
  hasTags,
  hostPortOf,
  type Instance,
  isInMaintenance,
  type Node,
  type Service,
  weightOf,
} from "./views.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { foreignFormats } from "./foreign-rows.ts";
export { parseTargetQuery, scrapeTarget, targetGroups, type TargetQuery } from "./http-sd.ts";
export { CatalogKeys } from "./rows.ts";
export { agentCheckId } from "./views.ts";
