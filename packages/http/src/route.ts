import type { IncomingMessage, ServerResponse } from "node:http";
import type { Logger } from "@quorate/platform";
import { HttpError } from "./http-error.ts";
import type { PreparedResponse } from "./prepared-response.ts";
import { respondWithText } from "./respond.ts";

/** A method of HTTP. */
export type Method = "GET" | "HEAD" | "POST" | "PUT" | "DELETE";

/** A request that a route serves. */
export interface Call {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly path: string;
  readonly query: URLSearchParams;
  /** The decoded parts of the path that the route has as `:name`. */
  readonly parameters: Readonly<Record<string, string>>;
}

/** What a request asks for. */
export type Target = Pick<Call, "path" | "query">;

/** A rule of access: who may use a route, and what its handler gets to know about the caller. */
export interface Access<Caller> {
  /** Whom it admits, such as `anyone`. */
  readonly name: string;
  /** Calls `serve` if the caller is admitted. @throws {@link HttpError} 401 or 403 otherwise. */
  admit(
    request: IncomingMessage,
    serve: (caller: Caller) => Promise<void> | void,
  ): Promise<void> | void;
  /** The caller of every request, while headers make no difference. @default they always do */
  everybody?(): Caller | undefined;
}

/** Admits everybody who reaches the port and passes the guard. */
export const anyone: Access<undefined> = {
  name: "anyone",
  admit: (_request, serve) => serve(undefined),
};

/** The argument of {@link route}. */
export interface RouteDefinition<Caller> {
  /** `any` leaves the choice to the handler. */
  readonly methods: readonly Method[] | "any";
  /**
   * The path below the root of its table. For `createApp`, `:name` stands for one part that is not
   * empty, which the handler gets decoded. For `createRouter`, a final `*` stands for any rest, which
   * the handler finds in `Call.path`. All else must be equal, in its case and its escapes.
   */
  readonly path: string;
  readonly access: Access<Caller>;
  /**
   * Whether the handler responds only with a `PreparedResponse`. The router then need not set the
   * common headers one by one.
   * @default false
   */
  readonly isPrepared?: boolean;
  /** What it throws or rejects with ends this request, and nothing else. */
  readonly handle: (call: Call, caller: Caller) => Promise<void> | void;
  /**
   * Does at once what `handle` would do for a request without a body, at less cost. If it returns
   * undefined or throws, it must have had no effect, and `handle` gets the request. It is used only
   * while the rule of access has a caller for `everybody`.
   * @default none
   */
  readonly shortcut?:
    | ((target: Target, caller: Caller) => PreparedResponse | undefined)
    | undefined;
}

/** A handler behind its rule of access. */
export interface Route extends Pick<RouteDefinition<unknown>, "methods" | "path" | "isPrepared"> {
  /** The name of the rule. */
  readonly access: string;
  readonly serve: (call: Call) => Promise<void> | void;
  readonly shortcut?: (target: Target) => PreparedResponse | undefined;
}

/** Puts a handler behind a rule of access. */
export function route<Caller>(definition: RouteDefinition<Caller>): Route {
  const { methods, path, access, handle, shortcut, isPrepared = false } = definition;
  return {
    methods,
    path,
    isPrepared,
    access: access.name,
    serve: (call) => access.admit(call.request, (caller) => handle(call, caller)),
    ...(shortcut !== undefined && {
      shortcut: (target) => {
        const caller = access.everybody?.();
        return caller === undefined ? undefined : shortcut(target, caller);
      },
    }),
  };
}

/** The routes of one API, and how it reports errors. */
export interface RouteTable {
  /** Begins all paths, without a final slash. @default none */
  readonly root?: string;
  readonly routes: readonly Route[];
  /** The status and message for an error of a handler; undefined for an unexpected one. */
  readonly describe?: (error: unknown) => HttpError | undefined;
  /** Sends an error. @default its message as a line of text */
  readonly respondWithError?: (response: ServerResponse, error: HttpError) => void;
}

/** The routes of some tables, each with its whole path and its table. */
export function routesOf(
  tables: readonly RouteTable[],
): readonly (Route & { readonly table: RouteTable })[] {
  return tables.flatMap((table) =>
    table.routes.map((each) => ({ ...each, path: `${table.root ?? ""}${each.path}`, table })),
  );
}

/**
 * Ends a request with an error. The text of an unexpected one goes to the log, never to the caller.
 */
export function fail(
  { describe, respondWithError = respondWithLine }: Omit<RouteTable, "routes">,
  { request, response, path }: Pick<Call, "request" | "response" | "path">,
  error: unknown,
  logger: Logger | undefined,
): void {
  const known = error instanceof HttpError ? error : describe?.(error);
  const told = known ?? new HttpError(500, "Internal Server Error");
  const hasCallerLeft = response.destroyed;
  if (told.isFailure && !hasCallerLeft) {
    logger?.error("request failed", { path, error: String(error) });
  }
  if (response.headersSent) {
    response.destroy();
    return;
  }
  if (told.status === 401) response.setHeader("WWW-Authenticate", 'Basic realm="quorate"');
  respondWithError(response, told);
  // A caller who is still sending reads the response only when it has sent everything.
  request.resume();
}

function respondWithLine(response: ServerResponse, { status, message }: HttpError): void {
  respondWithText(response, status, `${message}\n`);
}

/** The target of a request without a scheme and a host. Proxies may send a whole URL. */
export function originFormOf(url: string): string {
  return url.startsWith("/") ? url : url.replace(/^https?:\/\/[^/?]*/i, "");
}

/** The path and the query of a request. */
export function targetOf({ url = "" }: Pick<IncomingMessage, "url">): Target {
  const target = originFormOf(url);
  const mark = target.indexOf("?");
  if (mark === -1) return { path: target, query: new URLSearchParams() };
  return { path: target.slice(0, mark), query: new URLSearchParams(target.slice(mark)) };
}
