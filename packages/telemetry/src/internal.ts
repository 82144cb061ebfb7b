// For other packages and for tests. These names may change or go in any release.
export type { OtlpTracing } from "./otlp.ts";
export { startActiveTracing, startTracing } from "./tracing.ts";
