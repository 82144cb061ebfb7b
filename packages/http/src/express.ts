/** Route tables on express. This is an entry point of its own: a member must not wait for it to load. */
import express, { type Express } from "express";
import { admitRequest } from "./guard.ts";
import { HttpError } from "./http-error.ts";
import { fail, type RouteTable, targetOf } from "./route.ts";
import type { RouterOptions } from "./router.ts";

/** Serves a table behind the guard. Express matches the paths, and responds to HEAD as to GET. */
export function createApp(table: RouteTable, options: RouterOptions): Express {
  const { guard, logger, notFound = "404 page not found" } = options;
  const app = express().disable("x-powered-by").set("strict routing", table.isStrict);
  app.use((request, response, next) => {
    if (admitRequest(guard, request, response)) next();
  });
  for (const { methods, path, serve } of table.routes) {
    const onPath = app.route(`${table.root ?? ""}${path}`);
    for (const method of methods === "any" ? (["any"] as const) : methods) {
      onPath[verbs[method]](async (request, response) => {
        const given = Object.entries(request.params);
        const parameters = Object.fromEntries(given.map(([name, part]) => [name, String(part)]));
        await serve({ request, response, parameters, ...targetOf(request) });
      });
    }
  }
  app.use(() => {
    throw new HttpError(404, notFound);
  });
  app.use(((error, request, response, _next) => {
    // Express throws it for a parameter that it cannot decode.
    const told: unknown =
      error instanceof URIError ? new HttpError(400, "The path is not URL-encoded") : error;
    fail(table, { request, response, path: request.path }, told, logger);
  }) satisfies express.ErrorRequestHandler);
  return app;
}

const verbs = {
  any: "all",
  GET: "get",
  HEAD: "head",
  POST: "post",
  PUT: "put",
  DELETE: "delete",
} as const;
