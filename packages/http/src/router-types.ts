import type { IncomingMessage, ServerResponse } from "node:http";
import type { Logger } from "@quorate/platform";
import type { GuardOptions } from "./guard.ts";
import type { Route, RouteTable } from "./route.ts";
import type { Shortcut } from "./shortcut.ts";

/** Options of `createRouter` and `createApp`. */
export interface RouterOptions {
  readonly guard: GuardOptions;
  /** Gets unexpected errors. */
  readonly logger?: Logger | undefined;
  /** The message for a path that no route has. @default "404 page not found" */
  readonly notFound?: string;
  /**
   * Further tables, each with a root, for `createApp`. The first request below one of these roots
   * loads express.
   * @default none
   */
  readonly onDemand?: readonly RouteTable[];
}

/** A listener for `node:http`. That of `createRouter` calls `next` for paths that no route has. */
export interface Router {
  (request: IncomingMessage, response: ServerResponse, next?: () => void): void;
  /** All routes, with their whole paths. */
  readonly routes: readonly Route[];
  /**
   * The shortcuts of the routes, behind the guard, for `HttpListener`; undefined if none has one.
   */
  readonly shortcut?: Shortcut | undefined;
}
