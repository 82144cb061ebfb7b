import type { IncomingMessage, ServerResponse } from "node:http";
import {
  admitRequest,
  type GuardOptions,
  isPlainHost,
  isPlainRequest,
  setSecurityHeaders,
} from "./guard.ts";
import { HttpError } from "./http-error.ts";
import { fail, type Route, type RouteTable, routesOf, targetOf } from "./route.ts";
import { RouteIndex } from "./route-index.ts";
import type { Router, RouterOptions } from "./router-types.ts";
import type { Shortcut } from "./shortcut.ts";

type RequestHandler = (...given: Parameters<Router>) => void;

const parameters = Object.freeze({});

/**
 * Serves tables of routes behind the guard, for the paths whose speed matters.
 *
 * - The first route whose method and path fit gets a request. HEAD is served as GET, without a
 *   body.
 * - A final slash is ignored, unless a route has the path with it.
 * - A path that has only other methods gets 405 with `Allow`.
 * - An unknown path gets 404 from the first table whose root it is below, or else from the first
 *   table.
 */
export function createRouter(tables: readonly RouteTable[], options: RouterOptions): Router {
  const { guard, logger, notFound = "404 page not found", onDemand = [] } = options;
  const routes = routesOf(tables);
  const index = new RouteIndex(routes);
  let app: Router | undefined;
  const serveOnDemand = async (request: IncomingMessage, response: ServerResponse) => {
    const { createApp } = await import("./express.ts");
    app ??= createApp(onDemand, options);
    app(request, response);
  };
  const serveUnmatched: RequestHandler = (request, response, next) => {
    const { path } = targetOf(request);
    const others = index.routesAt(path);
    const isBelow = ({ root }: RouteTable) =>
      root !== undefined && `${path}/`.startsWith(`${root}/`);
    const api = onDemand.find(isBelow);
    if (api !== undefined) {
      serveOnDemand(request, response).catch((error: unknown) => {
        setSecurityHeaders(response);
        fail(api, { request, response, path }, error, logger);
      });
      return;
    }
    if (others.length === 0 && next !== undefined) return next();
    if (!admitRequest(guard, request, response)) return;
    const table = others[0]?.table ?? tables.find(isBelow) ?? tables[0] ?? {};
    if (others.length > 0) response.setHeader("Allow", allowedMethods(others));
    const error =
      others.length > 0 ? new HttpError(405, "Method Not Allowed") : new HttpError(404, notFound);
    fail(table, { request, response, path }, error, logger);
  };
  // Hot: a request that is served at once costs no promise.
  const listener: RequestHandler = (request, response, next) => {
    const { path: given, query } = targetOf(request);
    const found = index.find(request.method ?? "", given);
    if (found === undefined) return serveUnmatched(request, response, next);
    const { route, path } = found;
    const isPlain = route.isPrepared === true && isPlainRequest(guard, request);
    if (!isPlain && !admitRequest(guard, request, response)) return;
    const refuse = (error: unknown): void => {
      if (isPlain) setSecurityHeaders(response);
      fail(route.table, { request, response, path }, error, logger);
    };
    try {
      const serving = route.serve({ request, response, path, query, parameters });
      if (serving instanceof Promise) serving.catch(refuse);
    } catch (error) {
      refuse(error);
    }
  };
  return Object.assign(listener, {
    routes: [...routes, ...routesOf(onDemand)],
    shortcut: shortcutOf(routes, index, guard),
  });
}

function shortcutOf(
  routes: readonly Route[],
  index: RouteIndex,
  guard: GuardOptions,
): Shortcut | undefined {
  const methods = new Set<string>(routes.flatMap((each) => (each.shortcut ? each.methods : [])));
  if (methods.size === 0) return undefined;
  return (request) => {
    // Hot: a request that can have no shortcut, such as an agent's read, is not parsed twice.
    if (!methods.has(request.method) && !methods.has("any")) return undefined;
    const { path, query } = targetOf(request);
    const found = index.find(request.method, path);
    if (found?.route.shortcut === undefined || !isPlainHost(guard, request.host)) return undefined;
    try {
      return found.route.shortcut({ path: found.path, query });
    } catch {
      // The handler meets the same error, and reports it.
      return undefined;
    }
  };
}

/** The methods that routes name. As in etcd, HEAD is not added to GET. */
function allowedMethods(routes: readonly Route[]): string {
  return [...new Set(routes.flatMap((each) => each.methods))].join(", ");
}
