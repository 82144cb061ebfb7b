import { parseCollector } from "@quorate/program";
import type { TextReader } from "./text-reader.ts";

/** Where a member sends its spans, and which. */
export interface TracingOptions {
  /** The URL of a collector that accepts OTLP over gRPC. */
  readonly url: string;
  readonly serviceName: string;
  /** The id of this instance in traces; empty for none. */
  readonly instanceId: string;
  /** The share of calls without a trace context that are traced, from 0 to 1. */
  readonly samplingRatio: number;
}

/**
 * Reads the flags of tracing; undefined if it is off. As in etcd, ranges count only if it is on.
 */
export function readTracing(reader: TextReader): TracingOptions | undefined {
  const rate = reader.integer("distributed-tracing-sampling-rate", -Infinity);
  if (!reader.boolean("enable-distributed-tracing")) return undefined;
  if (rate < 0 || rate > 1e6) {
    reader.refuse("distributed-tracing-sampling-rate", "expected 0 to 1000000");
  }
  const url = parseCollector(reader.text("distributed-tracing-address")) ?? "";
  if (url === "") {
    reader.refuse("distributed-tracing-address", "expected HOST:PORT or https://HOST:PORT");
  }
  return {
    url,
    serviceName: reader.text("distributed-tracing-service-name"),
    instanceId: reader.text("distributed-tracing-instance-id"),
    samplingRatio: rate / 1e6,
  };
}
