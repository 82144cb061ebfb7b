/** The grammar of route paths, which `RouteDefinition.path` describes. */
import { HttpError } from "./http-error.ts";

/** The parts of a path that a route names, by name. */
export type PathParameters = Readonly<Record<string, string>>;

/** Returns the parameters of a path, still percent-encoded; undefined if the path does not fit. */
export type PathMatcher = (path: string) => PathParameters | undefined;

/** The parameters of every route without a `:name`. */
export const noParameters: PathParameters = Object.freeze({});

/** Compiles a route's path; undefined for a literal path, which fits only itself. */
export function compilePath(pattern: string): PathMatcher | undefined {
  const isPrefix = pattern.endsWith("*");
  const begin = isPrefix ? pattern.slice(0, -1) : pattern;
  const parts = begin.split("/");
  if (parts.some(isParameter)) {
    const sources = parts.map((part) =>
      isParameter(part) ? `(?<${part.slice(1)}>[^/]+)` : part.replace(/\W/g, "\\$&"),
    );
    const expression = new RegExp(`^${sources.join("/")}${isPrefix ? "" : "$"}`);
    return (path) => expression.exec(path)?.groups;
  }
  return isPrefix ? (path) => (path.startsWith(begin) ? noParameters : undefined) : undefined;
}

/** Whether a part of a route's path, between two slashes, is a `:name`. */
export function isParameter(part: string): boolean {
  return /^:[a-z_]\w*$/i.test(part);
}

/** @throws {@link HttpError} 400 for a malformed escape. */
export function decodeParameters(encoded: PathParameters): PathParameters {
  if (encoded === noParameters) return encoded;
  return Object.fromEntries(
    Object.entries(encoded).map(([name, part]) => [name, decodePath(part)]),
  );
}

/** Decodes the escapes in a part of a path. @throws {@link HttpError} 400 for a malformed one. */
export function decodePath(part: string): string {
  try {
    return part.includes("%") ? decodeURIComponent(part) : part;
  } catch {
    throw new HttpError(400, "The path is not URL-encoded");
  }
}
