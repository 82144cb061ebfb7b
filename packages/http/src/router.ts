import type { IncomingMessage, ServerResponse } from "node:http";
import type { Logger } from "@quorate/platform";
import { admitRequest, type GuardOptions } from "./guard.ts";
import { HttpError } from "./http-error.ts";
import { type Call, fail, type Route, type RouteTable, targetOf } from "./route.ts";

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

/** A route with its whole path, and the table that it is from. */
interface Entry {
  readonly route: Route;
  readonly table: RouteTable;
  readonly pattern: RegExp;
}

/**
 * Serves tables of routes behind the guard. The first route that fits gets a request. The first
 * table reports paths that are below no root.
 */
export function createRouter(tables: readonly RouteTable[], options: RouterOptions): Router {
  const { guard, logger, notFound = "404 page not found" } = options;
  const entries = tables.flatMap((table) =>
    table.routes.map((each): Entry => {
      const route = { ...each, path: `${table.root ?? ""}${each.path}` };
      return { route, table, pattern: patternOf(route.path, table.isStrict === true) };
    }),
  );
  const listener = (request: IncomingMessage, response: ServerResponse, next?: () => void) => {
    const { path, query } = targetOf(request);
    const here = entries.filter(({ pattern }) => pattern.test(path));
    const found = here.find(({ route }) => takes(route, request.method));
    const table =
      (found ?? here[0])?.table ??
      tables.find(({ root }) => root !== undefined && path.startsWith(`${root}/`));
    if (table === undefined && next !== undefined) return next();
    if (!admitRequest(guard, request, response)) return;
    const serve = async (): Promise<void> => {
      if (here.length === 0) throw new HttpError(404, notFound);
      if (found === undefined) {
        response.setHeader("Allow", here.flatMap(({ route }) => route.methods).join(", "));
        throw new HttpError(405, "Method Not Allowed");
      }
      const parameters = parametersOf(found.pattern, path);
      await found.route.serve({ request, response, path, query, parameters });
    };
    serve().catch((error: unknown) => {
      fail(table ?? tables[0] ?? {}, { request, response, path }, error, logger);
    });
  };
  return Object.assign(listener, { routes: entries.map(({ route }) => route) });
}

function takes({ methods }: Route, method: string | undefined): boolean {
  return methods === "any" || methods.some((each) => each === method);
}

function patternOf(path: string, isStrict: boolean): RegExp {
  const source = path
    .replace(/[.+?^${}()|[\]\\]|\*(?!$)/g, "\\$&")
    .replace(/\/:(\w+)/g, "/(?<$1>[^/]+)");
  if (path.endsWith("*")) return new RegExp(`^${source.slice(0, -1)}`);
  return new RegExp(`^${source}${isStrict ? "" : "/?"}$`);
}

function parametersOf(pattern: RegExp, path: string): Call["parameters"] {
  const parameters: Record<string, string> = {};
  for (const [name, part] of Object.entries(pattern.exec(path)?.groups ?? {})) {
    try {
      parameters[name] = decodeURIComponent(part);
    } catch {
      throw new HttpError(400, `Cannot read "${part}" in the path: it is not URL-encoded`);
    }
  }
  return parameters;
}
