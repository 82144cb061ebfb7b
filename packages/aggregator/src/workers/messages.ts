import type { ExposedMetric } from "@quorate/telemetry";

/** The variable that tells a process which worker it is, counted from 1. */
export const workerVariable = "QUORATE_WORKER";

/**
 * A message between a worker and its supervisor. For a scrape, the worker that got it sends
 * `collect`, the supervisor passes that on to all workers, and each one's `metrics` back.
 */
export type Message =
  | { readonly kind: "serving" }
  | { readonly kind: "collect"; readonly asker: number; readonly scrape: number }
  | {
      readonly kind: "metrics";
      readonly asker: number;
      readonly scrape: number;
      readonly metrics: readonly ExposedMetric[];
    };
