import type { ServerResponse } from "node:http";

import { EtcdError } from "@quorate/client";
import {
  HttpError,
  readJson,
  respondWithJson,
  route,
  type RouteTable,
  storeUser,
} from "@quorate/http";
import { RuleChangeError, RuleDocumentError, type RuleSet } from "@quorate/rules";

import {
  InvalidRulesError,
  NamespaceNotFoundError,
  OptionsDeniedError,
  RuleConflictError,
  RulesTooLargeError,
  RuleStoreError,
} from "../errors.ts";
import type { RuleStore } from "../rule-store.ts";
import { authorize, type SimpleAuth } from "./authorize.ts";
import { readDocument } from "./read-document.ts";
import { routes, type ApiAnswer } from "./routes.ts";

/** Options of {@link ruleRoutes}. */
export interface RuleRouteOptions {
  /** Path before those of the API. @default "/r2/v1" */
  readonly root?: string;
  /** Who may do what, of those whom the store admits. @default all of them */
  readonly auth?: SimpleAuth;
  /** Largest body that is accepted. @default 2097152 */
  readonly maxBodyBytes?: number;
  /**
   * Gets the rules before they are written, with the caller's store, and refuses them by throwing.
   * A `DELETE` is not checked, so that a rule can always be undone. @default none
   */
  readonly check?: (store: RuleStore, before: RuleSet | undefined, after: RuleSet) => Promise<void>;
}

/**
 * The HTTP API of M3's rule service, for tools that are made for it.
 *
 * A request acts with the credentials in its `Authorization` header, not with those of the store's
 * client. Every write accepts `?reason=…` for the history. Where M3 takes a rule or a namespace
 * from the body although the path names one as well, both must be the same.
 */
export function ruleRoutes(store: RuleStore, options: RuleRouteOptions = {}): RouteTable {
  const { root = "/r2/v1", auth, check, maxBodyBytes: maxBytes = 2 * 1024 * 1024 } = options;
  const reader = storeUser(store.client, (client) =>
    client.get(store.keys.namespaces, { keysOnly: true }),
  );
  return {
    root,
    routes: routes.map(({ method, path, access, status, answer }) =>
      route({
        methods: [method],
        path,
        access: reader,
        handle: async ({ request, response, query, parameters }, client) => {
          const own = store.withClient(client);
          const body = await answer({
            store: own,
            options: {
              author: authorize(request, access, auth),
              reason: query.get("reason") ?? "",
              replacesPending: true,
              ...(check && method !== "DELETE" && { check: (...sets) => check(own, ...sets) }),
            },
            namespace: parameters["namespace"] ?? "",
            ruleId: parameters["rule"] ?? "",
            body: () => readDocument(request, maxBytes),
            json: (schema) =>
              readJson(request, { maxBytes, maxDepth: 64, maxValues: 10_000 }, schema),
          });
          send(response, status, body);
        },
      }),
    ),
    describe,
    respondWithError,
  };
}

function statusOf(error: unknown): number {
  if (error instanceof RuleDocumentError) return 400;
  if (error instanceof InvalidRulesError) {
    return error.problems.some(({ isConflict }) => isConflict === true) ? 409 : 400;
  }
  if (error instanceof RuleChangeError) return error.reason === "not-found" ? 404 : 409;
  if (error instanceof NamespaceNotFoundError) return 404;
  if (error instanceof OptionsDeniedError) return 403;
  if (error instanceof RuleConflictError) return 409;
  return error instanceof RulesTooLargeError ? 413 : 500;
}

function describe(error: unknown): HttpError | undefined {
  if (error instanceof EtcdError) {
    return new HttpError(500, `The store does not answer as it should: ${error.code}`);
  }
  const status = statusOf(error);
  const isOurs = status !== 500 || error instanceof RuleStoreError;
  return isOurs && error instanceof Error ? new HttpError(status, error.message) : undefined;
}

function respondWithError(response: ServerResponse, { status, message }: HttpError): void {
  send(response, status, message);
}

function send(response: ServerResponse, status: number, answer: ApiAnswer): void {
  const body = typeof answer === "string" ? { code: status, message: answer } : answer;
  respondWithJson(response, status, body);
}
