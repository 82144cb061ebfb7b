/** An entry point of its own, because a member must not wait for express to load. */
import express from "express";
import { compilePath, isParameter, type PathMatcher, type PathParameters } from "./paths.ts";
import { type RouteTable, routesOf } from "./route.ts";
import { RouteIndex } from "./route-index.ts";
import { dispatch, type Router, type RouterOptions } from "./router.ts";

/** Options of {@link createApp}. */
export interface AppOptions extends RouterOptions {
  /** Routes that are tried before all others, and never by express. */
  readonly hot?: RouteTable;
}

/**
 * Serves tables exactly as `createRouter` does. A route's path may also use the further syntax of
 * express, such as `/files/*rest` or `/users{/:id}`; express matches only those paths.
 */
export function createApp(tables: readonly RouteTable[], options: AppOptions): Router {
  const { hot = { routes: [] } } = options;
  const routes = routesOf([hot, ...tables]);
  const index = new RouteIndex(routes, ({ path, table }) =>
    table !== hot && needsExpress(path) ? compileWithExpress(path) : compilePath(path),
  );
  return dispatch({ tables: [...tables, hot], routes, index }, options);
}

function needsExpress(pattern: string): boolean {
  return (
    /[{}\\]|\*./.test(pattern) ||
    pattern.split("/").some((part) => part.includes(":") && !isParameter(part))
  );
}

function compileWithExpress(pattern: string): PathMatcher {
  let found: PathParameters | undefined;
  const router = express
    .Router({ caseSensitive: true, strict: true })
    .get(pattern, ({ params }) => {
      found = Object.fromEntries(
        Object.entries(params).map(([name, part]) => [name, String(part)]),
      );
    });
  return (path) => {
    found = undefined;
    // Express calls the handler at once. It decodes parameters, which the dispatch does, too.
    const request = { method: "GET", url: path.replaceAll("%", "%25") };
    Reflect.apply(router, undefined, [request, {}, () => undefined]);
    return found;
  };
}
