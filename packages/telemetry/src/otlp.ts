/** The SDK of OpenTelemetry. This file is loaded only if tracing is on. */
import { ROOT_CONTEXT, type TextMapGetter } from "@opentelemetry/api";
import { setGlobalErrorHandler, W3CTraceContextPropagator } from "@opentelemetry/core";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-grpc";
import { resourceFromAttributes } from "@opentelemetry/resources";
import {
  BatchSpanProcessor,
  ParentBasedSampler,
  TraceIdRatioBasedSampler,
  TracerProvider,
} from "@opentelemetry/sdk-trace";
import { type Logger, NodeTimers, type TraceCaller, type Tracing, within } from "@quorate/platform";

/** Where a program sends its spans, which, and under what name. */
export interface OtlpOptions {
  /** The URL of a collector that accepts OTLP over gRPC. */
  readonly url: string;
  /** The share of calls without a trace context that are traced, from 0 to 1. */
  readonly samplingRatio: number;
  readonly serviceName: string;
  readonly version: string;
  /** The id of this instance in traces; empty for none. */
  readonly instanceId: string;
}

/** Tracing that sends its spans to a collector. */
export interface OtlpTracing extends Tracing {
  /** Sends the remaining spans. Never rejects. */
  close(): Promise<void>;
}

/** Further spans are dropped while the collector is slow. */
const maxQueueSize = 16_384;
const scheduledDelayMillis = 1_000;
/** How long closing waits for the collector. */
const closeMillis = 2_000;
const warningPauseMillis = 60_000;

const headers: TextMapGetter<TraceCaller> = {
  get: (caller, name) => caller.header(name),
  keys: () => [],
};

/** Samples as etcd does: the caller's decision counts, and without one the ratio. */
export function exportSpans(options: OtlpOptions, logger: Logger): OtlpTracing {
  const { url, serviceName, version, instanceId, samplingRatio } = options;
  let silentUntilMillis = 0;
  const warn = (error: unknown): void => {
    if (performance.now() < silentUntilMillis) return;
    silentUntilMillis = performance.now() + warningPauseMillis;
    logger.warn("cannot export spans", { url, error: String(error) });
  };
  setGlobalErrorHandler(warn);
  const provider = new TracerProvider({
    resource: resourceFromAttributes({
      "service.name": serviceName,
      "service.version": version,
      ...(instanceId !== "" && { "service.instance.id": instanceId }),
    }),
    sampler: new ParentBasedSampler({ root: new TraceIdRatioBasedSampler(samplingRatio) }),
    spanProcessors: [
      new BatchSpanProcessor({
        exporter: new OTLPTraceExporter({ url }),
        maxQueueSize,
        scheduledDelayMillis,
      }),
    ],
  });
  const propagator = new W3CTraceContextPropagator();
  return {
    tracer: provider.getTracer("quorate"),
    extract: (caller) => propagator.extract(ROOT_CONTEXT, caller, headers),
    close: () => within(new NodeTimers(), closeMillis, provider.shutdown().catch(warn)),
  };
}
