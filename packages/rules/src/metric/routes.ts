/**
 * Turns paths into routes: `/users/4711/cart` has the route `/users/:id/cart`.
 *
 * A segment is an id by its own text, so a path has one route at most, and `/users/me` has none.
 * The placeholder counts as an id too: a series that has it already joins the route's result, and
 * cannot collide with it.
 */

const placeholder = ":id";
/** What may stand before a long number, a hash or a UUID, as in `order-48151`. */
const prefix = "[A-Za-z]{0,16}[_-]?";
const ulid = "[0-7][0-9A-Za-z]{25}";
/**
 * A prefix and random characters, as in `cus_NffrFeUfNV2Hib`. An early digit or capital tells them
 * from a long word, as in `payment_authorizations`: the patterns of PromQL cannot look ahead.
 */
const randomId = "[a-z_]+_[a-z]{0,3}[0-9A-Z][0-9A-Za-z]{10,}";
/** The pattern has no inner groups, so that the check of readers can make up a path for it. */
const idPattern = `(?:[0-9]+|${prefix}[0-9]{5,}|${prefix}[0-9a-fA-F-]{16,}|${ulid}|${randomId}|${placeholder})`;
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
