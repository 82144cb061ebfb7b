export { catalogParts } from "@quorate/client";
export {
  type AgentProblemCode,
  type AgentReport,
  agentReportPrefix,
  readAgentReports,
} from "./agent-reports.ts";
export { CatalogWriter, type LeasedState, type NodeChange } from "./catalog-writer.ts";
export {
  Catalog,
  type CatalogOptions,
  type LoadedViews,
  partOf,
  serviceTopic,
  type StandIn,
  type Topic,
} from "./catalog.ts";
export {
  type AgentProbe,
  type CheckDefinition,
  type Locality,
  type Maintenance,
  maxCheckMillis,
  type NamedPort,
  type NodeDefinition,
  type Probe,
  type ServiceDefinition,
  type Status,
  worstOf,
} from "./definitions.ts";
export { Deputy } from "./deputy.ts";
export { CatalogError, isDenied } from "./errors.ts";
export { foreignFormats, type ForeignSource, parseForeignRow } from "./foreign-rows.ts";
export { registerResolver } from "./grpc-js/resolver.ts";
export { followHistory } from "./history/follow-history.ts";
export { HistoryRecorder } from "./history/history-recorder.ts";
export { defaultHistoryRoot } from "./history/history-rows.ts";
export { type HistoryEntry, readHistory } from "./history/read-history.ts";
export { parseTargetQuery, scrapeTarget, targetGroups } from "./http-sd.ts";
export { LocalNode, type LocalNodeOptions } from "./local-node.ts";
export { updateMaintenanceCopies } from "./maintenance-copies.ts";
export { type NodeDirectory, openNodeDirectory } from "./owned/node-directory.ts";
export {
  agentPrefixOfAliveRow,
  aliveKeyOfRow,
  catalogRowLabel,
  isDiscoveryRow,
} from "./past-rows.ts";
export { NoInstanceError, Picker } from "./picker.ts";
export { AllowedTargets } from "./probes/allowed-targets.ts";
export { firstAddress } from "./probes/first-address.ts";
export type { ProbeResult } from "./probes/probe-result.ts";
export { type ActiveProbe, runProbe } from "./probes/probes.ts";
export { runScript } from "./probes/script-probe.ts";
export { Thresholds } from "./probes/thresholds.ts";
export { partsWithId, readService } from "./read-service.ts";
export { updateRegistryCopies } from "./registry-copies.ts";
export { CatalogKeys, defaultCatalogRoot, findProblem, unescape } from "./rows.ts";
export { concealedOf, type ConcealedProbe, publicDetailsOf } from "./secrets/concealed-probe.ts";
export { takesMaintenance, takesWeights } from "./self-registered.ts";
export { Calls, drain, type DrainOptions, stopMillisOf } from "./serving/drain.ts";
export { PortWatch, probePort } from "./serving/port.ts";
export { hasResult, nodeItself, ownerIdOf } from "./states.ts";
export { removeLeftOver, setOwnMaintenance, setOwnWeights } from "./steering.ts";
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

// Only quorate-client passes these on.
/** @public */
export type { ResolverOptions } from "./grpc-js/resolver.ts";
/** @public */
export type { PickerOptions } from "./picker.ts";
