/**
 * `quoratepb.Catalog`: parts of the catalog of services, so that an agent need not mirror all of
 * it. A member holds a catalog in memory while agents follow it. Whoever may read `catalog/` and
 * `registry/` may follow.
 */
import { type FollowRequest, services, unknownMethod } from "@quorate/api";
import type { BidiStream, RpcMethod } from "@quorate/grpc";
import { type Key, keyFromBytes, prefixRangeEnd } from "@quorate/mvcc";
import { checkKeysAccess, checkRangeAccess, type KeyAccess } from "@quorate/state-machine";
import { failCall } from "../calls.ts";
import type { OpenStreams } from "../open-streams.ts";
import type { ServiceContext } from "../service-context.ts";
import { ServiceError } from "../status.ts";
import { CatalogFeed } from "./catalog-feed.ts";
import { FollowStream } from "./follow-stream.ts";
import type { Roots } from "./indexed-row.ts";

/**
 * The maximum number of catalogs. Agents of any further prefix mirror their whole catalog, as they
 * do on etcd.
 */
const maxFeeds = 16;

/** Creates the method `Catalog.Follow`. */
export function catalogMethod(context: ServiceContext, streams: OpenStreams): RpcMethod {
  const service = new CatalogService(context, streams);
  const { path } = services.catalog.follow;
  return { kind: "bidi-stream", path, handle: (stream) => service.open(stream) };
}

class CatalogService {
  readonly #context: ServiceContext;
  readonly #streams: OpenStreams;
  readonly #feeds = new Map<Key, CatalogFeed>();
  /** For each stream, a function that ends it if its user has lost the permission. */
  readonly #checks = new Set<() => void>();

  constructor(context: ServiceContext, streams: OpenStreams) {
    this.#context = context;
    this.#streams = streams;
    context.access.onChange(() => {
      // Defer the checks until the change has been applied.
      context.timers.setTimer(0, () => this.#checks.forEach((check) => check()));
    });
  }

  open(stream: BidiStream): void {
    if (!this.#streams.admitOrFail(stream)) return;
    const context = this.#context;
    const { state } = context.member;
    let release = (): void => undefined;
    let follower: FollowStream | undefined;
    const fail = (error: unknown): void => {
      release();
      this.#streams.delete(stream);
      failCall(context, stream, error);
    };
    const attempt = (work: () => void): void => {
      try {
        if (follower?.isCancelled !== true) work();
      } catch (error) {
        fail(error);
      }
    };
    const begin = (request: FollowRequest): void => {
      const prefix = keyFromBytes(request.prefix);
      const roots = { catalog: `${prefix}catalog/`, registry: `${prefix}registry/` };
      const user = context.access.identityOf(stream)?.user;
      this.#checkPermission(user, "read", roots);
      let mayWrite = this.#mayWrite(user, roots);
      const feed = this.#feedOf(prefix, roots);
      if (feed === undefined) {
        this.#streams.delete(stream);
        return stream.fail(unknownMethod("Follow", "quoratepb.Catalog"));
      }
      const isOfCatalog = (key: Key): boolean =>
        key.startsWith(roots.catalog) || key.startsWith(roots.registry);
      const mayRenew = (lease: bigint): boolean =>
        (mayWrite && state.leases.everyKey(lease, isOfCatalog)) || this.#mayRenew(user, lease);
      const { acceptsStale, knownRevision } = request;
      const own = (follower = new FollowStream(context, stream, feed, {
        acceptsStale,
        mayRenew,
        fail,
      }));
      const check = (): void => {
        mayWrite = this.#mayWrite(user, roots);
        attempt(() => this.#checkPermission(user, "read", roots));
      };
      this.#checks.add(check);
      release = () => {
        this.#checks.delete(check);
        own.close();
      };
      stream.pause();
      const serve = (): void => {
        attempt(() => own.follow(request));
        if (!own.isCancelled) stream.resume();
      };
      // This member may be behind the client's previous member, or the store may have been
      // restored.
      if (acceptsStale && state.store.currentRevision >= knownRevision)
        feed.whenAt(knownRevision, serve);
      else
        feed.whenCurrent((isCurrent) =>
          isCurrent ? serve() : fail(new ServiceError("no-leader")),
        );
      own.probe(request);
    };
    this.#streams.add(stream, () => release());
    stream.onMessage((bytes) =>
      attempt(() => {
        const request = services.catalog.follow.decodeRequest(bytes);
        if (follower === undefined) return begin(request);
        follower.follow(request);
        follower.probe(request);
      }),
    );
    stream.onHalfClose(() => undefined);
  }

  #feedOf(prefix: Key, roots: Roots): CatalogFeed | undefined {
    if (!this.#feeds.has(prefix) && this.#feeds.size === maxFeeds)
      [...this.#feeds.values()].find(({ followers }) => followers.size === 0)?.close(undefined);
    if (!this.#feeds.has(prefix) && this.#feeds.size < maxFeeds) {
      if (this.#context.member.isRestoring) throw new ServiceError("timeout-applied-index");
      const onClose = (): void => void this.#feeds.delete(prefix);
      this.#feeds.set(prefix, new CatalogFeed(this.#context, roots, onClose));
    }
    return this.#feeds.get(prefix);
  }

  /** Applies the same permission check as `LeaseKeepAlive`. */
  #mayRenew(user: string | undefined, lease: bigint): boolean {
    const { access, member } = this.#context;
    try {
      if (access.isEnabled)
        checkKeysAccess(member.state, user ?? "", "write", member.state.leases.keysOf(lease));
      return true;
    } catch {
      return false;
    }
  }

  #mayWrite(user: string | undefined, roots: Roots): boolean {
    try {
      this.#checkPermission(user, "write", roots);
      return true;
    } catch {
      return false;
    }
  }

  #checkPermission(user: string | undefined, kind: KeyAccess, roots: Roots): void {
    const { access, member } = this.#context;
    if (!access.isEnabled) return;
    if (user === undefined) throw new ServiceError("user-empty");
    for (const key of [roots.catalog, roots.registry])
      checkRangeAccess(member.state, user, kind, { key, rangeEnd: prefixRangeEnd(key) });
  }
}
