// For other packages and for tests. These names may change or go in any release.
export { handleSignals } from "./signals.ts";
export {
  parseCollector,
  tracingOf,
  tracingSettings,
  type TracingValues,
} from "./tracing-settings.ts";
export { versionLine } from "./version.ts";
