import { services } from "@quorate/api";
import { inBackground, NodeClock, NodeRandom, NodeTimers } from "@quorate/platform";

import { concatBytes, toBytes, type Bytes } from "./bytes.ts";
import type { ClusterChoice } from "./identity/cluster-choice.ts";
import type { AuthOptions } from "./identity/credentials.ts";
import { createHttp2Channel } from "./http2/http2-channel.ts";
import { keepEndpointsInSync, syncEndpoints } from "./endpoints/endpoint-sync.ts";
import { ServerError } from "./errors.ts";
import { toWireRange, type KeyRange } from "./calls/key-range.ts";
import type { KeyValue } from "./calls/key-value.ts";
import { LeaseClient } from "./leases/lease.ts";
import { LeaseKeeper } from "./leases/lease-keeper.ts";
import {
  deleteOptionNames,
  putOptionNames,
  toDeleteRequest,
  toDeleteResult,
  toPutRequest,
  toPutResult,
  type DeleteOptions,
  type DeleteResult,
  type PutOptions,
  type PutResult,
} from "./calls/operation.ts";
import { type CallableMethod, safetyOf } from "./calls/method-safety.ts";
import { checkOptions } from "./option-names.ts";
import {
  callOptionNames,
  callOptionsOf,
  resolveOptions,
  type CallOptions,
  type ClientOptions,
} from "./options.ts";
import { readPages, type PageOptions, type RangePage } from "./calls/pager.ts";
import {
  rangeOptionNames,
  toRangeRequest,
  toRangeResult,
  type RangeOptions,
  type RangeResult,
} from "./calls/range-request.ts";
import { explainRefusal, needOf } from "./identity/refusal.ts";
import type { Runtime } from "./runtime.ts";
import {
  serviceClients,
  type AuthClient,
  type ClusterClient,
  type ElectionServiceClient,
  type HealthClient,
  type LockServiceClient,
  type MaintenanceClient,
  type MemberCallOptions,
  type ServiceClients,
} from "./calls/service-calls.ts";
import { readSnapshot } from "./calls/snapshot.ts";
import { Transport, type TransportCallOptions } from "./calls/transport.ts";
import { Txn } from "./calls/txn.ts";
import { Watcher, type WatchOptions } from "./watches/watcher.ts";
import { WatchHub } from "./watches/watch-hub.ts";

/** Options of {@link Client.compact}. */
export interface CompactOptions extends CallOptions {
  /**
   * Waits until the space is free, not only until older revisions can no longer be read.
   * @default false
   */
  readonly physical?: boolean;
}

/** The methods of a {@link Client} for keys and values. */
export type KvClient = Pick<
  Client,
  "get" | "range" | "getAll" | "pages" | "put" | "delete" | "txn" | "compact"
>;

const rangeNames = { ...rangeOptionNames, ...callOptionNames };
const putNames = { ...putOptionNames, ...callOptionNames };
const deleteNames = { ...deleteOptionNames, ...callOptionNames };
const compactNames = { physical: true, ...callOptionNames };

/** The parts that all namespaces of a client share. */
interface Core {
  readonly transport: Transport;
  readonly hub: WatchHub;
  readonly keeper: LeaseKeeper;
  readonly calls: ServiceClients;
  readonly options: ClientOptions;
}

/**
 * Creates a client of Quorate or any etcd 3.4 to 3.7. It connects when first used.
 *
 * @throws {@link InvalidOptionsError} listing every invalid option.
 * @example
 * ```ts
 * import { connect } from "@quorate/client";
 *
 * const client = connect({ endpoints: "127.0.0.1:2379" });
 * await client.put("greeting", "hello");
 * console.log((await client.get("greeting"))?.text());
 * client.close();
 * ```
 */
export function connect(options: ClientOptions): Client {
  return new Client(options);
}

/**
 * A client of one cluster. Keys and values are here, everything else is in the named parts.
 *
 * Share one client across the whole process. Its calls do not wait for each other.
 */
export class Client implements AsyncDisposable {
  readonly #core: Core;
  readonly #namespace: Uint8Array;
  readonly #isRoot: boolean;
  /** Leases and their renewal. */
  readonly lease: LeaseClient;
  /** Whether the store is one member in this process, which cannot be cut off. @internal */
  hasOwnStore = false;

  /**
   * @param core - Shared parts when this is a namespace of another client.
   * @param clusterChoice - The choice of another client, whose cluster this client must also use.
   * @internal
   */
  constructor(options: ClientOptions, core?: Core, clusterChoice?: ClusterChoice) {
    this.#isRoot = core === undefined;
    this.#core = core ?? openCore(options, clusterChoice);
    this.#namespace = toBytes(options.namespace ?? "");
    const { transport, keeper } = this.#core;
    this.lease = new LeaseClient(transport, keeper, this.#namespace.length);
  }

  /** The members of the cluster. */
  get cluster(): ClusterClient {
    return this.#core.calls.cluster;
  }

  /** Maintenance of single members. */
  get maintenance(): MaintenanceClient {
    return this.#core.calls.maintenance;
  }

  /** Users and roles. */
  get auth(): AuthClient {
    return this.#core.calls.auth;
  }

  /** gRPC health. */
  get health(): HealthClient {
    return this.#core.calls.health;
  }

  /** Elections run by the server. */
  get electionService(): ElectionServiceClient {
    return this.#core.calls.electionService;
  }

  /** Locks run by the server. */
  get lockService(): LockServiceClient {
    return this.#core.calls.lockService;
  }

  /** Time and randomness of this client, for packages built on it. @internal */
  get runtime(): Runtime {
    return this.#core.transport.runtime;
  }

  /** The transport and the namespace, for streams that other modules open. @internal */
  get wire(): { readonly transport: Transport; readonly namespace: Uint8Array } {
    return { transport: this.#core.transport, namespace: this.#namespace };
  }

  /** Tracks which cluster the client uses. @internal */
  get clusterChoice(): ClusterChoice {
    return this.#core.transport.clusterChoice;
  }

  /** The endpoints in use: those given, or those found by the last synchronisation. */
  get endpoints(): readonly string[] {
    return this.#core.transport.endpoints.names;
  }

  /**
   * How long reads have lately taken, in milliseconds; 0 before the first. Add it to fixed time
   * limits that must also hold for a distant store.
   */
  get responseMillis(): number {
    return this.#core.transport.responseTimes.usualMillis;
  }

  /** Whether it presents a certificate, which a server may take for its user. */
  get hasCertificate(): boolean {
    return this.#core.options.tls?.cert !== undefined;
  }

  /** Aborts when the client is closed. */
  get closed(): AbortSignal {
    return this.#core.transport.closedSignal;
  }

  /**
   * Reads one key.
   *
   * @returns Undefined when it does not exist.
   * @example
   * ```ts
   * const pair = await client.get("config/limit");
   * console.log(pair?.text() ?? "not set", pair?.modRevision);
   * ```
   */
  async get(
    key: Bytes,
    options?: Pick<RangeOptions, "revision" | "serializable" | "keysOnly"> & CallOptions,
  ): Promise<KeyValue | undefined> {
    return (await this.range(key, options)).kvs[0];
  }

  /**
   * Reads a range in one response, with every option of the protocol.
   *
   * @throws {@link ServerError} `compacted` or `future-revision` for a revision out of reach.
   * @example
   * ```ts
   * const newest = await client.range(
   *   { prefix: "jobs/" },
   *   { limit: 10, sort: { by: "mod-revision", order: "descending" } },
   * );
   * console.log(newest.kvs.map((pair) => pair.keyText()), newest.count);
   * ```
   */
  async range(range: KeyRange, options: RangeOptions & CallOptions = {}): Promise<RangeResult> {
    checkOptions("read", options, rangeNames);
    const request = toRangeRequest(range, options, this.#namespace);
    const call = callOptions(options, options.serializable !== true);
    const response = await this.#call(services.kv.range, request, call);
    return toRangeResult(response, this.#namespace.length);
  }

  /**
   * Reads a whole range of any size at one revision into memory.
   *
   * @throws {@link ServerError} `compacted` if a compaction overtakes the read.
   * @example
   * ```ts
   * const { kvs, revision } = await client.getAll({ prefix: "services/" });
   * console.log(kvs.length, "services at revision", revision);
   * ```
   */
  async getAll(range: KeyRange, options?: PageOptions): Promise<RangePage> {
    const kvs: KeyValue[] = [];
    let revision = 0;
    for await (const page of this.pages(range, options)) {
      for (const kv of page.kvs) kvs.push(kv);
      revision = page.revision;
    }
    return { revision, kvs };
  }

  /**
   * Reads a range of any size at one revision, page by page as the loop asks for more.
   *
   * @returns At least one page; an empty range gives one empty page.
   * @example
   * ```ts
   * for await (const page of client.pages({ prefix: "" }, { pageSize: 500 })) {
   *   for (const pair of page.kvs) console.log(pair.keyText());
   * }
   * ```
   */
  pages(range: KeyRange, options: PageOptions = {}): AsyncGenerator<RangePage, void, undefined> {
    const wireRange = toWireRange(range, this.#namespace);
    return readPages(this.#core.transport, wireRange, this.#namespace.length, options);
  }

  /**
   * Writes one pair. Never sent twice: see {@link EtcdError.isOutcomeUnknown}.
   *
   * @example
   * ```ts
   * const { revision } = await client.put("config/limit", "10");
   * console.log("written at", revision);
   * ```
   */
  async put(key: Bytes, value: Bytes, options: PutOptions & CallOptions = {}): Promise<PutResult> {
    checkOptions("put", options, putNames);
    const request = toPutRequest(key, value, options, this.#namespace);
    const response = await this.#call(services.kv.put, request, callOptions(options));
    return toPutResult(response, this.#namespace.length);
  }

  /**
   * Removes pairs at one revision. Never sent twice.
   *
   * @example
   * ```ts
   * const { deleted } = await client.delete({ prefix: "sessions/" });
   * console.log(deleted, "removed");
   * ```
   */
  async delete(range: KeyRange, options: DeleteOptions & CallOptions = {}): Promise<DeleteResult> {
    checkOptions("delete", options, deleteNames);
    const request = toDeleteRequest(range, options, this.#namespace);
    const call = callOptions(options);
    const response = await this.#call(services.kv.deleteRange, request, call);
    return toDeleteResult(response, this.#namespace.length);
  }

  /**
   * Begins a transaction; `commit` sends it. Never sent twice.
   *
   * @example
   * ```ts
   * import { compare, op } from "@quorate/client";
   *
   * const result = await client
   *   .txn()
   *   .if(compare.missing("lock"))
   *   .then(op.put("lock", "me"))
   *   .else(op.get("lock"))
   *   .commit();
   * if (!result.succeeded) console.log(result.results[0].kvs[0]?.text());
   * ```
   */
  txn(): Txn {
    return new Txn({
      sender: (request, { isReadOnly, ...options }) =>
        this.#call(services.kv.txn, request, {
          ...options,
          safety: isReadOnly ? "read" : "write",
          requireLeader: !isReadOnly,
        }),
      namespace: this.#namespace,
      comparisons: [],
      whenTrue: [],
      whenFalse: [],
    });
  }

  /**
   * Compacts the store: discards all history before a revision, for all keys.
   *
   * @throws {@link ServerError} `compacted` if that has been done already, `future-revision` if the
   *   store has not reached the revision.
   */
  async compact(revision: number, options: CompactOptions = {}): Promise<void> {
    checkOptions("compact", options, compactNames);
    const request = { revision, physical: options.physical ?? false };
    await this.#core.transport.unary(services.kv.compact, request, callOptions(options));
  }

  /**
   * Watches keys from now, or from a revision, until the loop is left.
   *
   * @throws {@link InvalidArgumentError} for a start revision that is no integer, such as NaN.
   * @example
   * ```ts
   * const { kvs, revision } = await client.getAll({ prefix: "config/" });
   * const watcher = client.watch({ prefix: "config/" }, { startRevision: revision + 1 });
   * console.log(kvs.length, "settings at first");
   * await client.put("config/limit", "20");
   * for await (const event of watcher) {
   *   console.log(event.type, event.kv.keyText(), event.kv.text());
   *   if (event.kv.text() === "20") break;
   * }
   * ```
   */
  watch(range: KeyRange, options: WatchOptions = {}): Watcher {
    const { transport, hub } = this.#core;
    const wireRange = toWireRange(range, this.#namespace);
    return new Watcher(hub, wireRange, this.#namespace.length, options, {
      maxBufferBytes: transport.options.maxWatchBufferBytes,
      maxBufferEvents: transport.options.maxWatchBufferEvents,
    });
  }

  /**
   * Streams a member's database image for a backup; checked against its digest at the end.
   *
   * @returns Pieces to write to a file in order; etcd's tools accept the file.
   * @throws {@link TransportError} `malformed-answer` when the digest is wrong or missing.
   * @example
   * ```ts
   * import { createWriteStream } from "node:fs";
   * import { pipeline } from "node:stream/promises";
   *
   * await pipeline(client.snapshot(), createWriteStream("/tmp/backup.db"));
   * ```
   */
  snapshot(options: MemberCallOptions = {}): AsyncGenerator<Uint8Array, void, undefined> {
    return readSnapshot(this.#core.transport, options);
  }

  /**
   * A view of the same client in which every key has the prefix, unseen by the caller.
   *
   * Shares connections, watches and renewals; closing the view closes nothing.
   *
   * @example
   * ```ts
   * const team = client.namespace("team-a/");
   * await team.put("limit", "10"); // writes team-a/limit
   * ```
   */
  namespace(prefix: Bytes): Client {
    const namespace = concatBytes(this.#namespace, toBytes(prefix));
    return new Client({ endpoints: this.endpoints, namespace }, this.#core);
  }

  /**
   * A new client with the same endpoints, certificates and namespace, for acting on behalf of
   * somebody else. It never signs in as this client's user. Close it after use.
   *
   * @param token - From `auth.authenticate`; undefined for calls without one.
   */
  withToken(token: string | undefined): Client {
    const { auth: _auth, token: _token, endpointSyncMillis: _sync, ...kept } = this.#core.options;
    return this.#derive({ ...kept, ...(token !== undefined && { token }) });
  }

  /**
   * Returns a client like that of {@link Client.withToken}, which signs in as another user, and
   * again when it has to.
   */
  withUser(auth: AuthOptions): Client {
    const { token: _token, endpointSyncMillis: _sync, ...kept } = this.#core.options;
    return this.#derive({ ...kept, auth });
  }

  #derive(options: ClientOptions): Client {
    const own = { endpoints: this.endpoints, namespace: this.#namespace };
    return new Client({ ...options, ...own }, undefined, this.clusterChoice);
  }

  /**
   * Replaces the endpoints. Connections to those that stay are kept; watches and renewals move on
   * from the others.
   *
   * @throws {@link InvalidOptionsError} if there is none, or one is malformed.
   */
  setEndpoints(endpoints: ClientOptions["endpoints"]): void {
    this.#core.transport.endpoints.reset(resolveOptions({ endpoints }).endpoints);
  }

  /** Replaces the endpoints with those that the members advertise, and returns them. */
  syncEndpoints(): Promise<readonly string[]> {
    return syncEndpoints(this.#core.transport);
  }

  /**
   * Ends all calls, watches and renewals and closes the connections. Idempotent.
   *
   * Leases are not revoked. They expire unless another process adopts them.
   */
  close(): void {
    if (this.#isRoot) this.#core.transport.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  #call<Request, Response>(
    method: CallableMethod<Request, Response>,
    request: Request,
    options: TransportCallOptions,
  ): Promise<Response> {
    const response = this.#core.transport.unary(method, request, options);
    if (this.#core.options.explainsRefusals !== true) return response;
    return response.catch((error: unknown) => {
      const isWrite = (options.safety ?? safetyOf(method.path)) === "write";
      throw explainRefusal(error, this, needOf(request, isWrite, this.#namespace.length));
    });
  }
}

function callOptions(options: CallOptions, requireLeader = true): TransportCallOptions {
  return { ...callOptionsOf(options), requireLeader };
}

function openCore(options: ClientOptions, clusterChoice: ClusterChoice | undefined): Core {
  const resolved = resolveOptions(options);
  const runtime: Runtime = {
    clock: options.runtime?.clock ?? new NodeClock(),
    timers: options.runtime?.timers ?? new NodeTimers(),
    random: options.runtime?.random ?? new NodeRandom(),
    createChannel: options.runtime?.createChannel ?? createHttp2Channel,
    logger: options.logger,
    tracer: options.tracer,
  };
  const transport = new Transport(resolved, runtime, tokenFetcherOf(options), clusterChoice);
  if (resolved.endpointSyncMillis > 0) {
    inBackground(runtime, () => keepEndpointsInSync(transport, resolved.endpointSyncMillis));
  }
  return {
    transport,
    hub: new WatchHub(transport),
    keeper: new LeaseKeeper(transport),
    calls: serviceClients(transport),
    options,
  };
}

function tokenFetcherOf({
  auth,
  token,
}: ClientOptions): ((transport: Transport) => Promise<string | undefined>) | undefined {
  if (token !== undefined) return () => Promise.resolve(token);
  return auth && ((transport) => fetchToken(transport, auth.user, auth.password));
}

/** Gets a token for the user; undefined if authentication is disabled on the server. */
async function fetchToken(
  transport: Transport,
  name: string,
  password: string,
): Promise<string | undefined> {
  try {
    const method = services.auth.authenticate;
    const response = await transport.unary(method, { name, password }, { withoutToken: true });
    return response.token;
  } catch (error) {
    if (error instanceof ServerError && error.code === "auth-not-enabled") return undefined;
    throw error;
  }
}
