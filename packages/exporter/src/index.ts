/** @deprecated Import these from `@quorate/telemetry`. */
export {
  type Buckets,
  type Catalogue,
  type CellOf,
  createMemberMetrics,
  createMetricsHandler,
  type ExposedMetric,
  type ExpositionFormat,
  type InstrumentOf,
  type Instruments,
  type LabelledMetric,
  type LabelsOf,
  type LabelValues,
  type MemberCatalogue,
  memberCatalogue,
  type MemberInstruments,
  type MemberMetrics,
  type MemberMetricsOptions,
  type MetricDefinition,
  MetricRegistry,
  type MetricsHandler,
  type MetricsHandlerInstruments,
  type MetricType,
  negotiateFormat,
  renderMetrics,
  type RpcHandlingInstruments,
  type RpcMethodName,
  type RpcMetricsObserver,
  type Sample,
} from "@quorate/telemetry";

export {
  describeFlags,
  type Flag,
  parseProgram,
  type ProgramDefinition,
  type ProgramSettings,
  runProgram,
  storeFlags,
} from "./deprecated-settings.ts";
/** @deprecated Import them from `@quorate/program/service`. */
export type { ParsedCommand, Service } from "@quorate/program/service";
/** @deprecated Import them from `@quorate/client`. */
export { connectToStore, type StoreConnection } from "@quorate/client";
