import { type Context, context, propagation, ROOT_CONTEXT, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { W3CTraceContextPropagator } from "@opentelemetry/core";

/**
 * A request may start a timer or a watch. What those do after the request has ended is not part of
 * its trace.
 */
class OpenSpanContexts extends AsyncLocalStorageContextManager {
  override active(): Context {
    const active = super.active();
    const span = trace.getSpan(active);
    return span !== undefined && "ended" in span && span.ended === true ? ROOT_CONTEXT : active;
  }
}

/** Makes the active span follow callbacks and promises, and travel in W3C headers. */
export function trackActiveSpan(): void {
  context.setGlobalContextManager(new OpenSpanContexts().enable());
  propagation.setGlobalPropagator(new W3CTraceContextPropagator());
}
