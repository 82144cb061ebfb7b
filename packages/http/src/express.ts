/** The APIs whose speed does not matter. Only a program that serves one loads this file. */
import type { RequestListener } from "node:http";
import { type Request, type RequestHandler, type Response, Router as ExpressRouter } from "express";
import { admitRequest } from "./guard.ts";
import { HttpError } from "./http-error.ts";
import { malformedPathError } from "./paths.ts";
import { fail, type Method, originFormOf, type RouteTable, routesOf, targetOf } from "./route.ts";
import type { Router, RouterOptions } from "./router-types.ts";

/**
 * Serves tables of routes behind the guard, with express. It responds as `createRouter` does, but
 * paths have the syntax of express, such as `:name`. No two tables may have the same path.
 */
export function createApp(
  tables: readonly RouteTable[],
  { guard, logger, notFound = "404 page not found" }: Omit<RouterOptions, "onDemand">,
): Router {
  const app = ExpressRouter({ caseSensitive: true, strict: true });
  const reportAs =
    (table: Omit<RouteTable, "routes">) =>
    // Express tells a handler of errors by its four parameters.
    (error: unknown, request: Request, response: Response, _next?: unknown): void => {
      const { path } = targetOf({ url: request.originalUrl });
      const isMalformed = error instanceof URIError && "status" in error;
      fail(table, { request, response, path }, isMalformed ? malformedPathError() : error, logger);
    };
  const refuseAs =
    (table: Omit<RouteTable, "routes">) =>
    (request: Request, response: Response): void =>
      reportAs(table)(new HttpError(404, notFound), request, response);

  for (const table of tables) {
    addRoutes(app, table);
    app.use(reportAs(table));
  }
  for (const table of tables) if (table.root) app.use(table.root, refuseAs(table));

  const listener = (request: Request, response: Response): void => {
    if (!admitRequest(guard, request, response)) return;
    // For a whole URL or a fragment, express would use Node's deprecated parser.
    request.url = originFormOf(request.url).replaceAll("#", "%23");
    app(request, response, () => refuseAs(tables[0] ?? {})(request, response));
  };
  return Object.assign(toListener(listener), { routes: routesOf(tables) });
}

/** A router of express needs nothing that an application adds to Node's request and response. */
function toListener(listener: (request: Request, response: Response) => void): RequestListener {
  return listener as RequestListener;
}

function toLowerCase(method: Method): Lowercase<Method> {
  return method.toLowerCase() as Lowercase<Method>;
}

/** Adds the routes of a table, and the refusal of other methods at their paths. */
function addRoutes(app: ExpressRouter, table: RouteTable): void {
  const routes = routesOf([table]).map((route) => ({
    ...route,
    path: route.path.endsWith("/") ? route.path : `${route.path}{/}`,
  }));
  for (const { methods, path, serve } of routes) {
    const handle: RequestHandler<Record<string, string>> = (request, response) =>
      serve({ request, response, ...targetOf(request), parameters: request.params });
    if (methods === "any") app.all(path, handle);
    else for (const method of methods) app[toLowerCase(method)](path, handle);
  }
  // Several paths may fit one request, such as `/init` and `/:id`. Each adds its methods.
  for (const { methods, path } of routes)
    app.all(path, (_request, response, next) => {
      const before = response.getHeader("Allow")?.toString().split(", ") ?? [];
      response.setHeader("Allow", [...new Set(before.concat(methods))].join(", "));
      next();
    });
  app.use((_request, response, next) =>
    next(response.hasHeader("Allow") ? new HttpError(405, "Method Not Allowed") : undefined),
  );
}
