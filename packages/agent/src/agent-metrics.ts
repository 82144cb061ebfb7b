import type { Caller } from "@quorate/consul-api";
import type { Call } from "@quorate/http";
import { createMetricsHandler, type MetricRegistry, type MetricsHandler } from "@quorate/telemetry";

/** Creates the handler of `/metrics`. It leaves out the services that a caller may not read. */
export function createAgentMetrics(registry: MetricRegistry): (call: Call, caller: Caller) => void {
  // Scrapes by one caller share a handler, and so one rendering.
  const handlers = new WeakMap<Caller, MetricsHandler>();
  const handlerOf = (caller: Caller): MetricsHandler =>
    createMetricsHandler({
      async *collect(pause) {
        for await (const metric of registry.collect(pause)) {
          const samples = metric.samples.filter(
            ({ labels: { service } }) =>
              service === undefined || caller.can("read", "service", service),
          );
          if (samples.length > 0) yield { ...metric, samples };
        }
      },
    });
  return ({ request, response }, caller) => {
    const handler = handlers.get(caller) ?? handlerOf(caller);
    handlers.set(caller, handler);
    handler(request, response);
  };
}
