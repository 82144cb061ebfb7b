import type { Route, RouteTable } from "./route.ts";

/** A route with its whole path, and the table that reports its errors. */
type TableRoute = Route & { readonly table: RouteTable };

/** A route whose path fits a request. */
interface Match {
  readonly route: TableRoute;
  /** The request's path, without a final slash that had to be ignored. */
  readonly path: string;
}

/** Finds the route of a request. A final slash is ignored if no route has the path with it. */
export class RouteIndex {
  /** The routes that fit each literal path, in their order. */
  readonly #byPath = new Map<string, readonly TableRoute[]>();
  /** The routes whose paths end in `*`, in their order, each with the text before it. */
  readonly #prefixes: { readonly route: TableRoute; readonly prefix: string }[] = [];

  constructor(routes: readonly TableRoute[]) {
    for (const route of routes) {
      const { path } = route;
      if (path.includes("/:")) throw new Error(`${path} has a parameter, which needs createApp`);
      if (path.endsWith("*")) this.#prefixes.push({ route, prefix: path.slice(0, -1) });
      else
        this.#byPath.set(
          path,
          routes.filter((each) => fits(each.path, path)),
        );
    }
  }

  /**
   * The first route with this method and path. HEAD gets the route of GET, unless one names HEAD.
   */
  // Hot: once for every request.
  find(method: string, given: string): Match | undefined {
    const path = this.#withoutFinalSlash(given);
    const wanted = method === "HEAD" && !this.#routesAt(path).some(namesHead) ? "GET" : method;
    const literal = this.#byPath.get(path);
    if (literal !== undefined) {
      for (const route of literal) if (allows(route, wanted)) return { route, path };
      return undefined;
    }
    for (const { route, prefix } of this.#prefixes)
      if (allows(route, wanted) && path.startsWith(prefix)) return { route, path };
    return undefined;
  }

  /** All routes with this path, whatever their methods. */
  routesAt(given: string): readonly TableRoute[] {
    return this.#routesAt(this.#withoutFinalSlash(given));
  }

  #withoutFinalSlash(path: string): string {
    const isIgnored =
      path.endsWith("/") && !path.endsWith("//") && this.#routesAt(path).length === 0;
    return isIgnored ? path.slice(0, -1) : path;
  }

  #routesAt(path: string): readonly TableRoute[] {
    return (
      this.#byPath.get(path) ??
      this.#prefixes.filter(({ prefix }) => path.startsWith(prefix)).map(({ route }) => route)
    );
  }
}

function fits(pattern: string, path: string): boolean {
  return pattern.endsWith("*") ? path.startsWith(pattern.slice(0, -1)) : pattern === path;
}

function allows({ methods }: Route, method: string): boolean {
  return methods === "any" || methods.some((each) => each === method);
}

function namesHead({ methods }: Route): boolean {
  return methods !== "any" && methods.includes("HEAD");
}
