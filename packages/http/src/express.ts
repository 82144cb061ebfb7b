/** Route tables on express. This is an entry point of its own: a member must not wait for it to load. */
import type { IncomingMessage, ServerResponse } from "node:http";
import express from "express";
import { admitRequest } from "./guard.ts";
import { HttpError } from "./http-error.ts";
import { fail, type RouteTable, routesOf, targetOf } from "./route.ts";
import { createRouter, type Router, type RouterOptions } from "./router.ts";

/** Options of {@link createApp}. */
export interface AppOptions extends RouterOptions {
  /** Routes that are called so often that they bypass express. They have the same guard. */
  readonly hot?: RouteTable;
}

/**
 * Serves tables behind the guard. Express matches their paths, and responds to HEAD as to GET. The
 * first table reports paths that are below no root.
 */
export function createApp(tables: readonly RouteTable[], options: AppOptions): Router {
  const { guard, logger, hot = { routes: [] }, notFound = "404 page not found" } = options;
  const serveHot = createRouter([hot], options);
  const routes = routesOf(tables);
  // Not a whole application, which would change the prototypes of a request that is not its own.
  const app = express.Router();
  for (const { methods, path, serve, table } of routes) {
    app.all(path, (request, response, next) => {
      const method = request.method === "HEAD" ? "GET" : request.method;
      if (methods !== "any" && !methods.some((each) => each === method)) {
        allowed.set(request, [...(allowed.get(request) ?? []), ...methods]);
        next();
      } else if (admitRequest(guard, request, response)) {
        const given = Object.entries(request.params);
        const parameters = Object.fromEntries(given.map(([name, part]) => [name, String(part)]));
        const call = { request, response, parameters, ...targetOf(request) };
        (async () => await serve(call))().catch((error) => fail(table, call, error, logger));
      }
    });
  }
  const listener = (request: IncomingMessage, response: ServerResponse, next?: () => void) => {
    const refuse = (error?: unknown): void => {
      const { path } = targetOf(request);
      const table = tables.find(
        ({ root }) => root !== undefined && `${path}/`.startsWith(`${root}/`),
      );
      const methods = allowed.get(request);
      if (table === undefined && methods === undefined && next !== undefined) return next();
      if (!admitRequest(guard, request, response)) return;
      let told = new HttpError(404, notFound);
      if (error instanceof URIError) told = new HttpError(400, "The path is not URL-encoded");
      else if (methods !== undefined) {
        response.setHeader("Allow", methods.join(", "));
        told = new HttpError(405, "Method Not Allowed");
      }
      fail(table ?? tables[0] ?? {}, { request, response, path }, told, logger);
    };
    serveHot(request, response, () => Reflect.apply(app, undefined, [request, response, refuse]));
  };
  return Object.assign(listener, { routes: [...serveHot.routes, ...routes] });
}

/** The methods of the routes that have the path of a request, but not its method. */
const allowed = new WeakMap<IncomingMessage, readonly string[]>();
