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

// For other programs: their settings, how they reach the store, and how they run.
export { describeFlags, type Flag, type ProgramSettings } from "./standalone/program-settings.ts";
export {
  type ParsedCommand,
  parseProgram,
  type ProgramDefinition,
  runProgram,
  type Service,
} from "./standalone/run-program.ts";
export { connectToStore, type StoreConnection, storeFlags } from "./standalone/store-connection.ts";
export { guardFlags } from "./standalone/guard-flags.ts";
