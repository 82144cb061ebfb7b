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
export { CatalogError } from "./errors.ts";
export { foreignFormats, type ForeignSource } from "./foreign-rows.ts";
export { parseTargetQuery, scrapeTarget, targetGroups, type TargetQuery } from "./http-sd.ts";
export { LocalNode, type LocalNodeOptions, type LocalView } from "./local-node.ts";
export { type NodeDirectory, openNodeDirectory } from "./owned/node-directory.ts";
export type { RegistrationOptions } from "./registrations.ts";
export { NoInstanceError, Picker, type PickerCatalog, type PickerOptions } from "./picker.ts";
export { readService, type ReadServiceOptions } from "./read-service.ts";
export { CatalogKeys, defaultCatalogRoot } from "./rows.ts";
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
