/** Starts the export of spans. A program that calls nothing of this never reads the SDK. */
import type { Logger } from "@quorate/platform";
import type { OtlpOptions, OtlpTracing } from "./otlp.ts";

/** Starts tracing for a program that names the parent of each span. */
export async function startTracing(options: OtlpOptions, logger: Logger): Promise<OtlpTracing> {
  return (await import("./otlp.ts")).exportSpans(options, logger);
}

/** Starts tracing in which a span is the child of the active one. It affects the whole process. */
export async function startActiveTracing(
  options: OtlpOptions,
  logger: Logger,
): Promise<OtlpTracing> {
  (await import("./active-span.ts")).trackActiveSpan();
  return await startTracing(options, logger);
}
