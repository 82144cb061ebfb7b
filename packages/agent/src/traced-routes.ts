import { context, SpanKind, trace, type Tracer } from "@opentelemetry/api";
import type { Call, Route, RouteTable } from "@quorate/http";
import { endSpan, inTraceOf } from "@quorate/platform";

/** Gives each request a span. It is named after its route, since a path may hold a key. */
export function traceRoutes(table: RouteTable, tracer: Tracer): RouteTable {
  const serveInSpan = (route: Route, call: Call): Promise<void> | void => {
    const { request, response } = call;
    const path = (table.root ?? "") + route.path;
    const attributes = { "http.request.method": request.method, "http.route": path };
    const span = tracer.startSpan(`${request.method} ${path}`, {
      kind: SpanKind.SERVER,
      attributes,
    });
    response.once("close", () => {
      const status = response.headersSent ? response.statusCode : undefined;
      span.setAttributes({ "http.response.status_code": status });
      endSpan(span, status !== undefined && status >= 500 ? String(status) : undefined);
    });
    return context.with(trace.setSpan(context.active(), span), () => route.serve(call));
  };
  const routes = table.routes.map((route) => ({
    ...route,
    // A shortcut would bypass the span.
    ...(route.shortcut && { shortcut: () => undefined }),
    serve: (call: Call) => inTraceOf(call.request.headers, () => serveInSpan(route, call)),
  }));
  return { ...table, routes };
}
