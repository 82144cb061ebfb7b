/**
 * Turns paths into routes: `/users/4711/cart` has the route `/users/:id/cart`.
 *
 * A segment is an id by its own text, so a path has one route at most, and `/users/me` has none.
 * The placeholder counts as an id too: a series that has it already joins the route's result, and
 * cannot collide with it.
 */

const placeholder = ":id";
/** The pattern of a number, a hash or UUID, or the placeholder. */
const idPattern = `(?:[0-9]+|[0-9a-fA-F-]{16,}|${placeholder})`;
const idSegments = new RegExp(`(?<=/)${idPattern}(?=/|$)`, "g");

/** The pattern of all values that are routes. */
export const anyRoutePattern: string = `.*/${placeholder}(?:/.*)?`;

/** Returns the route of a path; undefined if no segment is an id. */
export function routeOf(path: string): string | undefined {
  return path.search(idSegments) === -1 ? undefined : path.replace(idSegments, placeholder);
}

/** Returns the regular expression for exactly the paths that have one of these routes. */
export function patternOfRoutes(routes: readonly string[]): string {
  return routes
    .map((route) => route.replace(/[\\.+*?()|[\]{}^$]/g, "\\$&").replace(idSegments, idPattern))
    .join("|");
}
