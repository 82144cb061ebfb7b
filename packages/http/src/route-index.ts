import { noParameters, type PathMatcher, type PathParameters } from "./paths.ts";
import type { Route, RouteTable } from "./route.ts";

/** A route with its whole path, and the table that reports its errors. */
export type TableRoute = Route & { readonly table: RouteTable };

/** A route whose path fits a request. */
export interface Match {
  readonly route: TableRoute;
  /** The request's path, without a final slash that had to be ignored. */
  readonly path: string;
  /** The parameters of the path, still percent-encoded. */
  readonly parameters: PathParameters;
}

interface Entry {
  readonly route: TableRoute;
  readonly methods: readonly string[] | "any";
  readonly match: PathMatcher;
}

/** Finds the route of a request. A final slash is ignored if no route has the path with it. */
export class RouteIndex {
  /** The routes that fit each literal path, in their order. */
  readonly #byPath = new Map<string, readonly Entry[]>();
  /** The routes whose paths are not literal, in their order. */
  readonly #patterns: Entry[] = [];

  /** @param compile - Makes the matcher of a route; undefined if its path is literal. */
  constructor(
    routes: readonly TableRoute[],
    compile: (route: TableRoute) => PathMatcher | undefined,
  ) {
    const entries = routes.map((route) => {
      const pattern = compile(route);
      const literal: PathMatcher = (path) => (path === route.path ? noParameters : undefined);
      const entry = { route, methods: route.methods, match: pattern ?? literal };
      if (pattern !== undefined) this.#patterns.push(entry);
      else this.#byPath.set(route.path, []);
      return entry;
    });
    for (const path of this.#byPath.keys())
      this.#byPath.set(
        path,
        entries.filter(({ match }) => match(path) !== undefined),
      );
  }

  /**
   * The first route with this method and path. HEAD gets the route of GET, unless one names HEAD.
   */
  // Hot: once for every request.
  find(method: string, given: string): Match | undefined {
    const path = this.#withoutFinalSlash(given);
    const isHeadNamed = (route: TableRoute) =>
      route.methods !== "any" && route.methods.includes("HEAD");
    const wanted = method === "HEAD" && !this.routesAt(path).some(isHeadNamed) ? "GET" : method;
    for (const { route, methods, match } of this.#byPath.get(path) ?? this.#patterns) {
      const parameters = methods === "any" || methods.includes(wanted) ? match(path) : undefined;
      if (parameters !== undefined) return { route, path, parameters };
    }
    return undefined;
  }

  /** All routes with this path, whatever their methods. */
  routesAt(given: string): readonly TableRoute[] {
    return this.#entriesAt(this.#withoutFinalSlash(given)).map(({ route }) => route);
  }

  #withoutFinalSlash(path: string): string {
    const isIgnored =
      path.endsWith("/") && !path.endsWith("//") && this.#entriesAt(path).length === 0;
    return isIgnored ? path.slice(0, -1) : path;
  }

  #entriesAt(path: string): readonly Entry[] {
    return (
      this.#byPath.get(path) ?? this.#patterns.filter(({ match }) => match(path) !== undefined)
    );
  }
}
