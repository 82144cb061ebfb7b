/**
 * Follows parts of a catalog over `quoratepb.Catalog`, as a `Mirror` follows a range.
 *
 * A new stream names each part with the digest of its rows, so only parts that have changed are sent again. Until
 * those are complete nothing is applied, and then all at once: the rows are always at one revision.
 */
import {
  decodeKeyValue,
  type FollowRequestInit,
  type FollowResponse,
  type PartChange,
} from "@quorate/api";
import { LinkedSignal, onAbort, sleep, type Timer } from "@quorate/platform";
import { concatBytes, toBytes } from "../bytes.ts";
import type { Client } from "../client.ts";
import { KeyValue } from "../key-value.ts";
import { keyOf } from "../mirror.ts";
import { noteUsers } from "../store-guard.ts";
import { PartStream } from "./part-stream.ts";
import type { PartTable } from "./part-table.ts";

/** What a {@link PartFollower} calls. None of them may throw. @internal */
export interface PartListener {
  /** The tables have all rows of these parts now. */
  onComplete(parts: readonly string[]): void;
  /** A new stream has caught up. */
  onResumed(): void;
  /** The store does not serve parts, and the follower has ended. */
  onUnsupported(): void;
  /** A stream has failed, and will be opened again. */
  onError(error: unknown): void;
}

/** Leases that are renewed by the routine probes, so that an idle agent needs no other message. @internal */
export interface CarriedLeases {
  leases(): readonly bigint[];
  /** @param ttlSeconds - Counts from `sentMillis` or later; 0 if the lease was not renewed. */
  onRenewed(lease: bigint, sentMillis: number, ttlSeconds: number): void;
}

type Table = Pick<PartTable<never>, "prefix" | "put" | "release" | "commit">;

interface Part {
  readonly keys: Set<string>;
  /** The member's digest of the rows; 0 until they have been complete once. */
  digest: number;
}

/** A response, with the parts that its changes were meant for. */
type Received = Pick<FollowResponse, "header" | "probe"> & {
  readonly changes: readonly (readonly [Part, PartChange])[];
};

/** How often a quorum is asked whether the rows are current. */
const verifyMillis = 2_000;
/** How long a wait for a revision counts on a change before it asks how far the stream is. */
const progressMillis = 50;

/** @internal */
export class PartFollower {
  /** The rows hold all changes up to this revision; 0 before the first response. */
  revision = 0;
  carried: CarriedLeases | undefined;
  readonly #client: Client;
  readonly #prefix: Uint8Array;
  readonly #tables: readonly Table[];
  readonly #listener: PartListener;
  readonly #stream: PartStream;
  readonly #closer = new AbortController();
  readonly #closed: LinkedSignal;
  readonly #parts = new Map<string, Part>();
  /** The number of requests to add each part that await their first response. What comes before is of an earlier one. */
  readonly #adding = new Map<string, number>();
  readonly #waiters = new Set<() => void>();
  /** The parts that a new stream has yet to complete, and its responses so far; undefined once it has caught up. */
  #resuming: { readonly awaited: Set<string>; readonly responses: Received[] } | undefined;
  /** The unconfirmed probes by their numbers, each with the monotonic time at which it was sent. */
  readonly #probes = new Map<number, { sentMillis: number; lease: readonly bigint[] }>();
  #lastProbe = 0;
  #confirmedProbe = 0;
  #asOfMillis = -Infinity;
  #urgent: Timer | undefined;

  /** @param prefix - That of `catalog/` and `registry/`, for each of which there is a table. */
  constructor(client: Client, prefix: string, tables: readonly Table[], listener: PartListener) {
    const { transport, namespace } = client.wire;
    [this.#client, this.#tables, this.#listener] = [client, tables, listener];
    this.#prefix = concatBytes(namespace, toBytes(prefix));
    this.#closed = new LinkedSignal(this.#closer.signal, client.closed);
    this.#stream = new PartStream(transport, {
      onOpen: () => this.#resume(),
      onResponse: (response) => this.#receive(response),
      isWaiting: () => this.#probes.size > 0 || this.#resuming !== undefined,
      onError: (error) => listener.onError(error),
    });
  }

  /** How long ago the rows were known to be current; `Infinity` before the first response. */
  get ageMillis(): number {
    return this.#now() - this.#asOfMillis;
  }

  /** Follows the parts in the background until it is closed, whatever fails meanwhile. */
  start(): void {
    const { signal } = this.#closed;
    void this.#stream.run(signal).then((isServed) => {
      if (isServed) return;
      this.close();
      this.#listener.onUnsupported();
    });
    void (async () => {
      while (await sleep(this.#client.runtime.timers, verifyMillis, signal)) this.#probe(true);
    })();
  }

  isEmpty(name: string): boolean {
    return this.#parts.get(name)?.keys.size === 0;
  }

  add(name: string): void {
    if (this.#parts.has(name)) return;
    this.#parts.set(name, { keys: new Set(), digest: 0 });
    this.#adding.set(name, (this.#adding.get(name) ?? 0) + 1);
    this.#stream.write({ add: [{ name }] });
  }

  /** Stops following parts, and drops the rows that only they had. */
  remove(names: readonly string[]): void {
    for (const name of names) {
      this.#empty(this.#parts.get(name));
      this.#parts.delete(name);
      this.#resuming?.awaited.delete(name);
    }
    this.#stream.write({ remove: names });
    for (const table of this.#tables) table.commit(this.revision, false);
  }

  /** Waits until the rows hold all changes up to a revision. @returns False if the signal aborted first. */
  async waitFor(revision: number, signal?: AbortSignal): Promise<boolean> {
    if (this.revision >= revision) return true;
    const timer = this.#client.runtime.timers.setTimer(progressMillis, () => this.#probeSoon());
    const isThere = await this.#until(() => this.revision >= revision, signal);
    timer.cancel();
    return isThere;
  }

  /** Waits until the rows hold all changes that were made before this call. @returns As {@link waitFor}. */
  sync({ signal }: { readonly signal?: AbortSignal | undefined }): Promise<boolean> {
    const earlier = this.#lastProbe;
    this.#probeSoon();
    return this.#until(() => this.#confirmedProbe > earlier, signal);
  }

  /** Stops following. The rows stay as they are. Idempotent. */
  close(): void {
    this.#closer.abort();
    this.#urgent?.cancel();
  }

  #resume(): FollowRequestInit {
    const add = Array.from(this.#parts, ([name, { digest }]) => ({ name, digest }));
    // At the start, the rows of all parts appear together, too.
    const awaited = add.filter(({ digest }) => digest !== 0 || this.revision === 0);
    this.#resuming = { awaited: new Set(awaited.map(({ name }) => name)), responses: [] };
    this.#adding.clear();
    for (const { name } of add) this.#adding.set(name, 1);
    this.#probes.clear();
    return { prefix: this.#prefix, add, ...this.#nextProbe(true) };
  }

  #probeSoon(): void {
    this.#urgent ??= this.#client.runtime.timers.setImmediate(() => {
      this.#urgent = undefined;
      this.#probe(false);
    });
  }

  #probe(isRoutine: boolean): void {
    if (this.#stream.isOpen) this.#stream.write({ ...this.#nextProbe(isRoutine), isRoutine });
  }

  #nextProbe(isRenewing: boolean): FollowRequestInit {
    const lease = (isRenewing && this.carried?.leases()) || [];
    this.#probes.set(++this.#lastProbe, { sentMillis: this.#now(), lease });
    return { probe: this.#lastProbe, lease };
  }

  #receive({ header, probe, changes: all, ttls, hasUsers }: FollowResponse): void {
    if (hasUsers) noteUsers(this.#client);
    const { lease = [], sentMillis = 0 } = this.#probes.get(probe) ?? {};
    lease.forEach((id, index) => this.carried?.onRenewed(id, sentMillis, ttls[index] ?? 0));
    const changes = all.flatMap((change) => {
      const left = (this.#adding.get(change.name) ?? 0) - Number(change.isFirst);
      if (left > 0) this.#adding.set(change.name, left);
      else this.#adding.delete(change.name);
      const part = left > 0 ? undefined : this.#parts.get(change.name);
      return part === undefined ? [] : [[part, change] as const];
    });
    if (this.#resuming === undefined) return this.#apply([{ header, probe, changes }], false);
    const { awaited, responses } = this.#resuming;
    responses.push({ header, probe, changes });
    for (const [, { name, isComplete }] of changes) if (isComplete) awaited.delete(name);
    if (awaited.size > 0 || responses.every((each) => each.probe === 0)) return;
    this.#resuming = undefined;
    const isReset = responses.some((each) => each.changes.some(([, change]) => change.isReset));
    // A restore may have left these parts as they are, but its revisions will come again.
    const hasGoneBack = (header?.revision ?? this.revision) < this.revision;
    this.#apply(responses, isReset || hasGoneBack);
    this.#listener.onResumed();
  }

  #apply(responses: readonly Received[], isReload: boolean): void {
    const completed: string[] = [];
    this.revision = responses.at(-1)?.header?.revision ?? this.revision;
    for (const { changes, probe } of responses) {
      for (const [part, { name, isReset, puts, removals, isComplete, digest }] of changes) {
        if (part !== this.#parts.get(name)) continue;
        if (isReset) this.#empty(part);
        for (const bytes of puts) this.#change(part, bytes, true);
        for (const bytes of removals) this.#change(part, bytes, false);
        if (isComplete && part.digest === 0) completed.push(name);
        if (isComplete || part.digest !== 0) part.digest = digest;
      }
      this.#confirm(probe);
    }
    for (const table of this.#tables) table.commit(this.revision, isReload);
    if (completed.length > 0) this.#listener.onComplete(completed);
    for (const check of this.#waiters) check();
  }

  #change({ keys }: Part, bytes: Uint8Array, isPut: boolean): void {
    const kv = new KeyValue(decodeKeyValue(bytes), this.#client.wire.namespace.length);
    const [key, size] = [keyOf(kv), keys.size];
    if (isPut) this.#tableOf(key)?.put(key, kv, bytes, keys.add(key).size > size);
    else if (keys.delete(key)) this.#tableOf(key)?.release(key, kv.modRevision);
  }

  #empty(part: Part | undefined): void {
    if (part === undefined) return;
    for (const key of part.keys) this.#tableOf(key)?.release(key, this.revision);
    part.keys.clear();
  }

  #tableOf(key: string): Table | undefined {
    return this.#tables.find(({ prefix }) => key.startsWith(prefix));
  }

  #confirm(probe: number): void {
    const askedMillis = this.#probes.get(probe)?.sentMillis;
    if (askedMillis === undefined) return;
    [this.#asOfMillis, this.#confirmedProbe] = [askedMillis, probe];
    for (const earlier of this.#probes.keys()) if (earlier <= probe) this.#probes.delete(earlier);
  }

  async #until(isSo: () => boolean, outer: AbortSignal | undefined): Promise<boolean> {
    using linked = new LinkedSignal(outer, this.#closed.signal);
    if (linked.aborted) return isSo();
    return await new Promise<boolean>((resolve) => {
      const end = (): void => {
        this.#waiters.delete(check);
        resolve(isSo());
      };
      const check = (): void => void (isSo() && end());
      this.#waiters.add(check);
      onAbort(linked.signal, end);
    });
  }

  #now(): number {
    return this.#client.runtime.clock.monotonicMillis();
  }
}
