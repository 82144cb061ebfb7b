import type { IncomingMessage } from "node:http";
import { EtcdError } from "@quorate/client";
import { type Access, HttpError, respondWithText, type RouteTable, targetOf } from "@quorate/http";
import { FileSystemError } from "@quorate/platform";
import { CatalogError, type CheckDefinition, type LocalNode } from "@quorate/registry";
import { defaultAclRoot } from "./acl/acl-rows.ts";
import { AclWriter } from "./acl/acl-writer.ts";
import { KeySpace } from "./kv/key-space.ts";
import { defaultKvRoot } from "./kv/kv-rows.ts";
import { Queries } from "./queries.ts";
import { maxSilenceMillis } from "./reads/patience.ts";
import { StoreQueries } from "./reads/store-queries.ts";
import { WaitingRoom } from "./reads/waiting.ts";
import { aclReadRoutes, aclWriteRoutes } from "./routes/acl-routes.ts";
import { operatorRoutes } from "./routes/operator-routes.ts";
import { agentReadRoutes, agentWriteRoutes } from "./routes/agent-routes.ts";
import { catalogRoutes } from "./routes/catalog-routes.ts";
import type { Context } from "./routes/context.ts";
import { kvRoutes } from "./routes/kv-routes.ts";
import { sessionRoutes } from "./routes/session-routes.ts";
import { Shapes } from "./shapes.ts";
import { type Caller, isLoginError, type TokenOptions, Tokens } from "./tokens.ts";

/** Options of a {@link ConsulApi}. */
export interface ConsulApiOptions extends TokenOptions {
  /** Prefix of the rows of tokens, policies and roles. @default "/quorate/acl/" */
  readonly aclRoot?: string;
  /** Prefix of the rows of keys and sessions. @default "/quorate/consul/" */
  readonly root?: string;
  /** Why a check is not accepted; undefined if it is. @default all are */
  readonly refusalOf?: (check: CheckDefinition) => string | undefined;
  /** Applies the service files, for `consul reload`. @default there are none */
  readonly reload?: () => Promise<void> | undefined;
  /** Settings for `DebugConfig` of `agent/self`, such as `DNSPort`. @default none */
  readonly debugConfig?: () => Readonly<Record<string, unknown>>;
  /** Called when the node has left the catalog, for `consul leave`. @default nothing happens */
  readonly onLeft?: () => void;
}

/** What to say of a path that is not served. */
export const notServed: string =
  "This path is not served. Of Consul's API there are /v1/acl, agent, catalog, health, kv, session, " +
  "status and txn; there are no auth method, mesh, event, autopilot or prepared query endpoints.";

/** Consul's HTTP API for one node. Serve its `table` with `createRouter` of `@quorate/http`. */
export class ConsulApi {
  readonly table: RouteTable;
  readonly #context: Context;
  readonly #room: WaitingRoom;
  readonly #closed = new AbortController();
  readonly #beginMillis: number;
  #isReady = false;
  #isReadable = false;
  #reading: Promise<void> | undefined;

  constructor(local: LocalNode, options: ConsulApiOptions = {}) {
    const { datacenter = "dc1", root = defaultKvRoot, refusalOf = () => undefined } = options;
    const { catalog } = local;
    const { aclRoot = defaultAclRoot } = options;
    this.#beginMillis = catalog.client.runtime.clock.monotonicMillis();
    const tokens = new Tokens(
      catalog.client,
      { catalog: catalog.keys, root, aclRoot },
      options,
      () => catalog.isStale,
    );
    this.#room = new WaitingRoom(catalog.client.runtime.random);
    const queries = new Queries(tokens, catalog.client.runtime.timers, this.#room);
    const keySpace = new KeySpace(local, root, () => queries.clear());
    const shapes = new Shapes(datacenter);
    const isReady = (): boolean => this.#isReady;
    const context = {
      datacenter,
      local,
      catalog,
      shapes,
      tokens,
      queries,
      room: this.#room,
      storeQueries: new StoreQueries(tokens, catalog, this.#room),
      keySpace,
      sessions: keySpace.sweeper,
      refusalOf,
      reload: options.reload ?? (() => undefined),
      debugConfig: options.debugConfig ?? (() => ({})),
      leave: () => local.leave().finally(() => local.isClosed && options.onLeft?.()),
      isReady,
      isReadable: () => this.#isReadable,
    };
    this.#context = context;
    this.table = {
      root: "/v1",
      routes: [
        aclReadRoutes,
        () => aclWriteRoutes(context, new AclWriter(tokens.rows, root)),
        agentWriteRoutes,
        agentReadRoutes,
        operatorRoutes,
        catalogRoutes,
        kvRoutes,
        sessionRoutes,
      ].flatMap((routesOf) => routesOf(context)),
      describe,
      respondWithError: (response, { status, message }) => {
        if (status !== 503) return respondWithText(response, status, message);
        // A store that the agent does not trust looks like one that is unavailable.
        const why = catalog.client.clusterChoice.problem;
        const text = why === undefined ? message : `${message}. ${why}`;
        respondWithText(response, this.#statusWhenUnavailable(response.req), text);
      },
    };
  }

  /** The rule of access by Consul's tokens, for other routes that show the catalog. */
  get access(): Access<Caller> {
    return this.#context.tokens.access;
  }

  /** What a request without a token may do. */
  get anonymous(): Caller {
    return this.#context.tokens.anonymous;
  }

  /** What DNS queries may find. */
  get dns(): Caller {
    return this.#context.tokens.dns;
  }

  /** The caller of a scrape: {@link Tokens.scraperOf}. */
  scraperOf(request: IncomingMessage, takesPasswords: boolean): Promise<Caller> {
    return this.#context.tokens.scraperOf(request, takesPasswords);
  }

  /** Why every caller is refused; undefined if all is well. */
  get problem(): string | undefined {
    return this.#context.tokens.problem;
  }

  /** How many blocking queries wait. */
  get waitingQueries(): number {
    return this.#room.size;
  }

  /** Call it when the catalog and the node have started. Until it resolves, requests fail. */
  async start(): Promise<void> {
    await Promise.all([this.#readTokens(), this.#context.keySpace.start()]);
    this.#isReady = this.#isReadable = true;
  }

  /**
   * Serves reads of a catalog that has started without a quorum, before the node can start.
   * @internal
   */
  async startReading(): Promise<void> {
    await this.#readTokens();
    this.#isReadable = true;
  }

  /** Responds to the queries that wait, and stops following the store. */
  close(): void {
    this.#closed.abort();
    this.#context.queries.close();
    this.#context.storeQueries.close();
    this.#context.keySpace.close();
  }

  #readTokens(): Promise<void> {
    return (this.#reading ??= this.#context.tokens.start(this.#closed.signal));
  }

  /**
   * What a client gets for an `HttpError` of 503. Consul responds with 500 when it has no leader,
   * and Patroni and Go's client retry no other status. 503 is left for the requests on which 500
   * does harm.
   */
  #statusWhenUnavailable(request: IncomingMessage): 500 | 503 {
    const { path, query } = targetOf(request);
    // Consul serves these without its servers, so clients interpret a 500 as a lost registration.
    if (path.startsWith("/v1/agent/")) return 503;
    // After a 500, the holder of a lock or semaphore would keep it for as many retries as its
    // program has set.
    const mayBeHolder =
      request.method === "GET" &&
      path.startsWith("/v1/kv/") &&
      query.has("consistent") &&
      (query.has("index") || !query.has("recurse"));
    const ageMillis =
      this.#context.catalog.client.runtime.clock.monotonicMillis() - this.#beginMillis;
    const isRestarting =
      this.#closed.signal.aborted || (!this.#isReady && ageMillis < maxSilenceMillis);
    return mayBeHolder && !isRestarting ? 503 : 500;
  }
}

function describe(error: unknown): HttpError | undefined {
  if (error instanceof CatalogError)
    return new HttpError(
      { "not-found": 404, conflict: 400, outdated: 503 }[error.code],
      error.message,
    );
  if (error instanceof FileSystemError)
    return new HttpError(503, `${error.message}; the change is lost if the agent restarts now`);
  if (!(error instanceof EtcdError)) return undefined;
  if (error.code === "permission-denied" || isLoginError(error))
    return new HttpError(403, `Permission denied: the store refuses the request (${error.code})`);
  if (error.code === "no-space")
    return new HttpError(
      503,
      'The store is over its quota and takes no changes but deletions of keys and tokens; "quoratectl doctor" says how to free space',
    );
  if (["too-many-operations", "request-too-large"].includes(error.code))
    return new HttpError(
      413,
      `The change is too large for one transaction of the store: ${error.code}`,
    );
  const outcome = error.isOutcomeUnknown ? "; the change may still take effect" : "";
  return new HttpError(
    503,
    `No cluster leader: the store does not respond as it should (${error.code})${outcome}`,
  );
}
