export type {
  Buckets,
  Catalogue,
  LabelsOf,
  LabelValues,
  MetricDefinition,
  MetricType,
} from "./catalogue/definition.ts";
export { type MemberCatalogue, memberCatalogue } from "./catalogue/member-catalogue.ts";
export { type ExpositionFormat, negotiateFormat, renderMetrics } from "./exposition.ts";
export type { CellOf, InstrumentOf, LabelledMetric, Sample } from "./family.ts";
export type { MemberInstruments, RpcHandlingInstruments } from "./member-instruments.ts";
export {
  createMemberMetrics,
  type MemberMetrics,
  type MemberMetricsOptions,
} from "./member-metrics.ts";
export { type ExposedMetric, type Instruments, MetricRegistry } from "./metric-registry.ts";
export {
  createMetricsHandler,
  type MetricsHandler,
  type MetricsHandlerInstruments,
} from "./metrics-handler.ts";
export type { OtlpTracing } from "./otlp.ts";
export { collectProcessMetrics } from "./process-metrics.ts";
export type { RpcMethodName, RpcMetricsObserver } from "./rpc-metrics-observer.ts";
export { startActiveTracing, startTracing } from "./tracing.ts";
