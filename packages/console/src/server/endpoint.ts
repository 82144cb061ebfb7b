/** Helpers for the routes of the console's API, which map a user's request to a JSON value. */
import { type Access, readJson, respondWithJson, type Route, route } from "@quorate/http";
import { z } from "zod";
import type { Page } from "../api.ts";
import { namingPermission, parseBody } from "./refusals.ts";
import type { Visitor } from "./visitor.ts";

/** Creates routes that share one access rule. */
export interface Endpoints {
  get(path: string, read: (visitor: Visitor, query: Query) => Promise<unknown>): Route;
  post<Body>(
    path: string,
    schema: z.ZodType<Body>,
    change: (visitor: Visitor, body: Body) => Promise<unknown>,
  ): Route;
}

/** Gets a query parameter; empty if it is absent. */
export type Query = (name: string) => string;

/** Limits on a request body, which may hold a rule file with dashboards, or a value in base64. */
const bodyLimits = { maxBytes: 16 * 1024 * 1024, maxDepth: 8, maxValues: 10_000 } as const;

const anyObject = z.record(z.string(), z.unknown());

const pageSize = 50;

/** The route factory for an access rule. */
export function endpoints(access: Access<Visitor>): Endpoints {
  return {
    get: (path, read) =>
      route({
        methods: ["GET"],
        path,
        access,
        handle: async ({ query, response }, visitor) => {
          const result = await namingPermission(
            { path, isChange: false, key: query.get("key") },
            () => read(visitor, (name) => query.get(name) ?? ""),
          );
          respondWithJson(response, 200, result);
        },
      }),
    post: (path, schema, change) =>
      route({
        methods: ["POST"],
        path,
        access,
        handle: async ({ request, response }, visitor) => {
          const fields = await readJson(request, bodyLimits, anyObject);
          const body = parseBody(schema, fields);
          const attempt = { path, isChange: true, key: fields["key"] };
          const result = await namingPermission(attempt, () => change(visitor, body));
          respondWithJson(response, 200, result ?? {});
        },
      }),
  };
}

/** The page of `items` at the parameter `offset`; the last page if the list has become shorter. */
export function pageOf<Item>(items: readonly Item[], query: Query): Page<Item> {
  const lastOffset = Math.floor(Math.max(0, items.length - 1) / pageSize) * pageSize;
  const offset = Math.min(wholeNumber(query("offset")), lastOffset);
  return {
    items: items.slice(offset, offset + pageSize),
    offset,
    size: pageSize,
    total: items.length,
  };
}

/**
 * A predicate for the parameter `search`: whether any of its arguments contains that text, ignoring
 * case.
 */
export function searchOf(query: Query): (...texts: readonly string[]) => boolean {
  const wanted = query("search").trim().toLowerCase();
  return (...texts) => wanted === "" || texts.some((text) => text.toLowerCase().includes(wanted));
}

/** Parses a non-negative integer; returns 0 for any other text. */
export function wholeNumber(text: string): number {
  return /^\d{1,15}$/.test(text) ? Number(text) : 0;
}
