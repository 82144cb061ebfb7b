import {
  type Call,
  decodePath,
  HttpError,
  type Method,
  type PreparedResponse,
  type Route,
  route,
  type Target,
} from "@quorate/http";
import { within } from "@quorate/platform";
import {
  type Catalog,
  catalogParts,
  type CheckDefinition,
  type LocalNode,
  partOf,
  type Topic,
} from "@quorate/registry";
import type { KeySpace } from "../kv/key-space.ts";
import type { SessionSweeper } from "../kv/session-sweeper.ts";
import type { Queries, Query } from "../queries.ts";
import { noQuorum } from "../reads/patience.ts";
import type { StoreQueries } from "../reads/store-queries.ts";
import type { WaitingRoom } from "../reads/waiting.ts";
import type { Shape, Shapes } from "../shapes.ts";
import type { Caller, Tokens } from "../tokens.ts";

/** What all routes work with. */
export interface Context {
  readonly datacenter: string;
  readonly local: LocalNode;
  readonly catalog: Catalog;
  readonly shapes: Shapes;
  readonly tokens: Tokens;
  readonly queries: Queries;
  readonly room: WaitingRoom;
  readonly storeQueries: StoreQueries;
  readonly keySpace: KeySpace;
  readonly sessions: Pick<SessionSweeper, "sweep">;
  /** Why this agent will not run a check; undefined if it will. */
  readonly refusalOf: (check: CheckDefinition) => string | undefined;
  /** Applies the service files. */
  readonly reload: () => Promise<void> | undefined;
  /** Settings of the agent for `agent/self`, under Consul's names. */
  readonly debugConfig: () => Shape;
  /** Removes the node from the catalog, and stops the agent. */
  readonly leave: () => Promise<void>;
  /** Whether the node is registered, and all routes work. */
  readonly isReady: () => boolean;
  /**
   * Whether the catalog may be served. Without a quorum, this is true before the agent is ready.
   */
  readonly isReadable: () => boolean;
}

/** A request, with what the `*` of its route stands for, decoded. */
export interface ApiCall extends Call {
  readonly caller: Caller;
  readonly rest: string;
}

/** What a shortcut knows of a request. */
export type ApiTarget = Pick<ApiCall, "query" | "caller" | "rest">;

/** The optional parts of a `RouteDefinition`, for {@link api}. */
interface ApiOptions {
  readonly isPrepared?: boolean;
  readonly shortcut?: ((target: ApiTarget) => PreparedResponse | undefined) | undefined;
}

/** A route below `/v1`, behind the checks that all have. */
export function api(
  context: Context,
  method: Method,
  path: string,
  handle: (call: ApiCall) => Promise<void> | void,
  { isPrepared = false, shortcut }: ApiOptions = {},
): Route {
  const restBegin = path.endsWith("*") ? "/v1".length + path.length - 1 : Infinity;
  // With a data directory, an agent knows its own registrations without the store.
  const isLocal =
    context.local.isOwner && /^\/agent\/(service|check|health|self|maint|reload)/.test(path);
  const isRead = method === "GET" && /^\/(agent|catalog|health|status)\//.test(path);
  const checkedRest = (target: Target): string => {
    if (!isLocal && !(isRead ? context.isReadable() : context.isReady()))
      throw new HttpError(503, "No cluster leader: this agent has not reached the store yet");
    if (target.query.size > 0) checkParameters(target.query, context.datacenter);
    return decodePath(target.path.slice(restBegin));
  };
  return route({
    methods: [method],
    path,
    access: context.tokens.access,
    isPrepared,
    handle: (call, caller) => {
      const { request, response, query, parameters } = call;
      const rest = checkedRest(call);
      const apiCall = { request, response, query, parameters, path: call.path, caller, rest };
      return handle(apiCall);
    },
    shortcut:
      shortcut &&
      ((target, caller) => shortcut({ query: target.query, caller, rest: checkedRest(target) })),
  });
}

/** Serves a read of the catalog. It comes from memory, unless the client asks for `consistent`. */
export function readCatalog(
  context: Context,
  call: ApiCall,
  topic: Topic,
  evaluate: (caller: Caller) => string,
): Promise<void> | void {
  const near = call.query.get("near");
  const parts = [partOf(topic), ...(near ? [catalogParts.node(nearNodeOf(context, near))] : [])];
  return context.catalog.read(parts, () => serveCatalog(context, call, topic, evaluate));
}

/** The node that `?near` names. */
export function nearNodeOf({ local }: Context, near: string): string {
  return /^_(agent|ip)$/.test(near) ? local.name : near;
}

function serveCatalog(
  { catalog, queries, storeQueries }: Context,
  call: ApiCall,
  topic: Topic,
  evaluate: (caller: Caller) => string,
): Promise<void> | void {
  const query: Query = {
    index: () => catalog.indexOf(topic),
    subscribe: (listener) => catalog.subscribe(topic, listener),
    ageMillis: () => catalog.ageMillis,
    responseMillis: catalog.client.responseMillis,
    evaluate,
    isSignal: topic === "services",
    isCached: call.query.has("cached"),
  };
  if (!call.query.has("consistent")) return queries.serve(call, call.caller, query);
  return storeQueries.serve(call, call.caller, {
    isStale: false,
    read: async (caller, { call: { deadlineMillis, signal } }) => {
      const synced = catalog.sync(deadlineMillis).then(() => true);
      if (!(await within(catalog.client.runtime.timers, deadlineMillis, synced, signal)))
        throw noQuorum();
      return queries.viewOf(call, caller, query);
    },
  });
}

/** Ends the sessions that depended on what has changed. The change stands even if that fails. */
export async function endSessions({ sessions, catalog }: Context): Promise<void> {
  const { runtime, responseMillis } = catalog.client;
  if (catalog.ageMillis > 5_000 + responseMillis) return;
  await within(
    runtime.timers,
    1_000 + 4 * responseMillis,
    sessions.sweep().catch(() => undefined),
  );
}

/** Who changes a state: the agent's node, with the user if there is one. */
export function authorOf({ local }: Context, { user }: Caller): string {
  return user === "" ? local.name : `${user}@${local.name}`;
}

/** A parameter that is true if it is bare, and false if it is absent. */
export function isSet(query: URLSearchParams, name: string): boolean {
  const value = query.get(name);
  if (value === null || /^(0|f|false)$/i.test(value)) return false;
  if (/^(|1|t|true)$/i.test(value)) return true;
  throw new HttpError(400, `Invalid value for ?${name}: expected true or false`);
}

/** @throws HttpError 500, as Consul does, if a request names another datacenter. */
export function checkDatacenter(named: string | null, datacenter: string): void {
  if ((named || datacenter) !== datacenter)
    throw new HttpError(500, `No path to datacenter: there is only "${datacenter}"`, {
      isFailure: false,
    });
}

function checkParameters(query: URLSearchParams, datacenter: string): void {
  checkDatacenter(query.get("dc"), datacenter);
  if (query.has("stale") && query.has("consistent"))
    throw new HttpError(400, "Cannot specify ?stale with ?consistent, conflicting semantics.");
  for (const name of ["ns", "partition", "peer", "sameness-group"])
    if ((query.get(name) || "default") !== "default")
      throw new HttpError(400, `Invalid query parameter: "${name}" is not supported`);
}
