/**
 * Spans and trace context for the client, the member and the aggregator. It uses only the API of
 * OpenTelemetry; the program chooses the SDK.
 */
import {
  type Attributes,
  type Context,
  context,
  isSpanContextValid,
  propagation,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace,
  type Tracer,
} from "@opentelemetry/api";

/** What a server needs to continue the traces of its callers. */
export interface Tracing {
  readonly tracer: Tracer;
  /** Reads W3C trace context. Without a valid one, the result is the root context. */
  extract(caller: TraceCaller): Context;
}

/** The headers of a request, by their names in lower case. */
export interface TraceCaller {
  header(name: string): string | undefined;
}

/**
 * Starts the span of a call, named according to OpenTelemetry's RPC conventions.
 *
 * @param path - gRPC path such as `/etcdserverpb.KV/Range`.
 * @param parent - @default the active context
 */
export function startCallSpan(
  tracer: Tracer,
  kind: "CLIENT" | "SERVER",
  path: string,
  parent?: Context,
): Span {
  const method = path.slice(1);
  const attributes = { "rpc.system.name": "grpc", "rpc.method": method, "db.system.name": "etcd" };
  return tracer.startSpan(method, { kind: SpanKind[kind], attributes }, parent);
}

/** Ends a span. `errorType` is the kind of a failure, never its message, which may quote data. */
export function endSpan(span: Span, errorType?: string): void {
  if (errorType !== undefined) {
    span.setAttribute("error.type", errorType);
    span.setStatus({ code: SpanStatusCode.ERROR });
  }
  span.end();
}

/** The W3C header `traceparent` that makes a span the parent. */
export function traceparentOf(span: Span): string {
  const { traceId, spanId, traceFlags } = span.spanContext();
  return `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, "0")}`;
}

/** Adds `traceparent` to request headers, and whatever the application's propagator adds. */
export function injectSpan(span: Span, headers: Map<string, string>): void {
  if (isSpanContextValid(span.spanContext())) headers.set("traceparent", traceparentOf(span));
  propagation.inject(trace.setSpan(context.active(), span), headers, {
    set: (carrier, key, value) => carrier.set(key.toLowerCase(), value),
  });
}

/** Runs a function in a span that ends with it. Calls of the store in between are its children. */
export async function inSpan<T>(
  tracer: Tracer | undefined,
  name: string,
  attributes: Attributes,
  run: () => Promise<T>,
): Promise<T> {
  if (tracer === undefined) return await run();
  return await tracer.startActiveSpan(name, { attributes }, async (span) => {
    try {
      const result = await run();
      endSpan(span);
      return result;
    } catch (error) {
      endSpan(span, error instanceof Error ? error.name : "unexpected");
      throw error;
    }
  });
}

/** Runs a function in the trace of the request with these headers. */
export function inTraceOf<T>(headers: object, run: () => T): T {
  return context.with(propagation.extract(context.active(), headers), run);
}

/**
 * Starts work that outlives its caller, and keeps its spans out of the caller's trace. `run` must
 * not reject.
 */
export function inBackground(
  { tracer }: { readonly tracer: Tracer | undefined },
  run: () => Promise<unknown>,
): void {
  void (tracer === undefined ? run() : context.with(ROOT_CONTEXT, run));
}
