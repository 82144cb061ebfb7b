import type { IncomingMessage, ServerResponse } from "node:http";
import type { Logger } from "@quorate/platform";
import { admitRequest, type GuardOptions } from "./guard.ts";
import { HttpError } from "./http-error.ts";
import { fail, type Route, type RouteTable, targetOf, routesOf } from "./route.ts";

/** Options of {@link createRouter}. */
export interface RouterOptions {
  readonly guard: GuardOptions;
  /** Gets unexpected errors. */
  readonly logger?: Logger | undefined;
  /** The message for a path that no route has. @default "404 page not found" */
  readonly notFound?: string;
}

/** A listener for `node:http`, or middleware that calls `next` for paths that are not its own. */
export interface Router {
  (request: IncomingMessage, response: ServerResponse, next?: () => void): void;
  /** All routes, with their whole paths. */
  readonly routes: readonly Route[];
}

/**
 * Serves tables of routes behind the guard, on `node:http` alone: for hot paths, and for a member.
 * Paths must match exactly. The first route that fits gets a request.
 */
export function createRouter(tables: readonly RouteTable[], options: RouterOptions): Router {
  const { guard, logger, notFound = "404 page not found" } = options;
  const routes = routesOf(tables);
  const matchers = routes.map(({ methods, path, serve, table }) => {
    return { methods, serve, table, isPrefix: path.endsWith("*"), begin: path.replace(/\*$/, "") };
  });
  const listener = (request: IncomingMessage, response: ServerResponse, next?: () => void) => {
    const { path, query } = targetOf(request);
    const here = matchers.filter(({ isPrefix, begin }) =>
      isPrefix ? path.startsWith(begin) : path === begin,
    );
    if (here.length === 0 && next !== undefined) return next();
    if (!admitRequest(guard, request, response)) return;
    const found = here.find(
      ({ methods }) => methods === "any" || methods.some((each) => each === request.method),
    );
    const serve = async (): Promise<void> => {
      if (here.length === 0) throw new HttpError(404, notFound);
      if (found === undefined) {
        response.setHeader("Allow", here.flatMap(({ methods }) => methods).join(", "));
        throw new HttpError(405, "Method Not Allowed");
      }
      await found.serve({ request, response, path, query, parameters: {} });
    };
    serve().catch((error: unknown) => {
      fail(here[0]?.table ?? tables[0] ?? {}, { request, response, path }, error, logger);
    });
  };
  return Object.assign(listener, { routes });
}
