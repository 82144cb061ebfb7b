import {
  encodeFollowResponse,
  type FollowRequest,
  maxProbeLeases,
  type PartChangeInit,
} from "@quorate/api";
import type { BidiStream } from "@quorate/grpc";
import { LeaseRenewal } from "@quorate/member";
import { highOfId, lowOfId } from "@quorate/state-machine";
import type { ServiceContext } from "../service-context.ts";
import type { SlicedTask } from "../slice-scheduler.ts";
import { ServiceError } from "../status.ts";
import type { CatalogFeed, Follower } from "./catalog-feed.ts";
import { isNodePart } from "./part-index.ts";

const maxParts = 50_000;
const bytesPerSlice = 128 * 1024;
/**
 * A client that leaves more changes than this unread is disconnected, and reads its parts again.
 */
const maxUnreadBytes = 16 * 1024 * 1024;

/** What a {@link FollowStream} asks of its service. */
export interface FollowOwner {
  /**
   * Whether the client is told about failed probes. A client of an earlier release leaves a silent
   * stream itself.
   */
  readonly acceptsStale: boolean;
  mayRenew(lease: bigint): boolean;
  fail(error: unknown): void;
}

/**
 * One stream of `Catalog.Follow`. A new part is sent group by group, each as it is at that moment,
 * between the changes of the groups that have been sent. So whatever a client has is at one
 * revision, however long a part takes.
 */
export class FollowStream implements Follower, SlicedTask {
  readonly heldBytes = undefined;
  isCancelled = false;
  readonly #context: ServiceContext;
  readonly #stream: BidiStream;
  readonly #feed: CatalogFeed;
  readonly #owner: FollowOwner;
  readonly #parts = new Set<string>();
  /** The parts that are not complete, each with the groups that are still to be sent. */
  readonly #unsent = new Map<string, Set<string>>();
  readonly #collected: Uint8Array[] = [];
  /** The bytes of changes since the transport's buffer filled up; undefined while it has room. */
  #unreadBytes: number | undefined;

  constructor(context: ServiceContext, stream: BidiStream, feed: CatalogFeed, owner: FollowOwner) {
    this.#context = context;
    this.#stream = stream;
    this.#feed = feed;
    this.#owner = owner;
    feed.followers.add(this);
    stream.onDrain(() => {
      this.#unreadBytes = undefined;
      if (this.#unsent.size > 0) context.slices.add(this);
    });
  }

  /**
   * Adds and removes parts. The feed must have reached the client's revision. @throws ServiceError
   */
  follow({ add, remove }: FollowRequest): void {
    for (const part of remove) this.#remove(part);
    if (this.#parts.size + add.length > maxParts) throw new ServiceError("too-many-requests");
    const changes = add.map(({ name, digest: known }): PartChangeInit => {
      this.#remove(name);
      this.#parts.add(name);
      const digest = this.#feed.follow(name, this);
      if (digest === known) return { name, isFirst: true, digest, isComplete: true };
      this.#unsent.set(name, new Set(this.#feed.index.groupsOf(name)));
      return { name, isFirst: true, isReset: true };
    });
    if (changes.length > 0) this.#send([encodeFollowResponse({ changes })]);
    if (this.#unsent.size > 0) this.#context.slices.add(this);
  }

  /**
   * Renews the leases of a request's probe, if it has one, and responds when the feed is current.
   */
  probe({ probe, isRoutine, lease }: FollowRequest): void {
    if (probe === 0) return;
    const confirm = (): void => this.#confirm(probe, lease.slice(0, maxProbeLeases));
    if (isRoutine) this.#feed.gather(confirm);
    else confirm();
  }

  collect(part: string, group: string, change: Uint8Array): void {
    if (this.#unsent.get(part)?.has(group) !== true) this.#collected.push(change);
  }

  flush(): void {
    if (this.#collected.length > 0) this.#send(this.#collected.splice(0));
  }

  fail(error: unknown): void {
    this.#owner.fail(error);
  }

  /**
   * Sends rows of new parts: first those of nodes, because an agent needs its own to keep it alive.
   */
  runSlice(): boolean {
    if (this.#unreadBytes !== undefined) return false;
    const changes: PartChangeInit[] = [];
    const names = [...this.#unsent.keys()];
    let leftBytes = bytesPerSlice;
    for (const name of new Set([...names.filter(isNodePart), ...names])) {
      const groups = this.#unsent.get(name) ?? new Set();
      const puts: Uint8Array[] = [];
      for (const group of groups) {
        if (leftBytes <= 0) break;
        groups.delete(group);
        for (const { bytes } of this.#feed.index.pieceOf(name, group).values()) {
          puts.push(bytes);
          leftBytes -= bytes.length;
        }
      }
      const isComplete = groups.size === 0 && this.#unsent.delete(name);
      changes.push({ name, puts, isComplete, digest: this.#feed.digestOf(name) });
      if (leftBytes <= 0) break;
    }
    if (changes.length > 0) this.#send([encodeFollowResponse({ changes })]);
    return this.#unsent.size > 0;
  }

  close(): void {
    this.isCancelled = true;
    for (const part of this.#parts) this.#remove(part);
    this.#feed.followers.delete(this);
  }

  // Hot: all that an idle host costs; test/bench/fleet.
  #confirm(probe: number, leases: readonly bigint[]): void {
    if (this.isCancelled) return;
    const { member, access } = this.#context;
    let pending = leases.length + 1;
    let isCurrent = false;
    const handleRenewed = (): void => {
      if (--pending > 0) return;
      const ttls = renewals.map(({ ttlSeconds = -1 }) => ttlSeconds);
      if (isCurrent && !ttls.includes(-1))
        this.#send([encodeFollowResponse({ probe, ttls, hasUsers: access.isEnabled })]);
      else if (this.#owner.acceptsStale) this.#send([encodeFollowResponse({ failedProbe: probe })]);
    };
    const renewals = leases.map(
      (id) => new LeaseRenewal(highOfId(id), lowOfId(id), 0, { handleRenewed }),
    );
    for (const [index, renewal] of renewals.entries())
      if (this.#owner.mayRenew(leases[index] ?? 0n)) member.leases.renew(renewal);
      else renewal.finish(0);
    this.#feed.whenCurrent((isSo) => {
      isCurrent = isSo;
      handleRenewed();
    });
  }

  #remove(part: string): void {
    this.#unsent.delete(part);
    if (this.#parts.delete(part)) this.#feed.unfollow(part, this);
  }

  /** @param fields - The encoded fields of a `FollowResponse`. */
  #send(fields: readonly Uint8Array[]): void {
    if (this.isCancelled) return;
    const { headers, member } = this.#context;
    if (this.#unreadBytes !== undefined) {
      if (this.#unreadBytes > maxUnreadBytes) return this.fail(new ServiceError("timeout"));
      for (const { length } of fields) this.#unreadBytes += length;
    }
    const header = headers.field(this.#feed.revision, member.term);
    if (!this.#stream.write([header, ...fields])) this.#unreadBytes ??= 0;
  }
}
