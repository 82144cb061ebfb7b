/**
 * Follows parts of a catalog over `quoratepb.Catalog`, as a `Mirror` follows a range.
 *
 * A new stream sends the digest of each part's rows, so the member resends only the parts that have
 * changed. Those are applied together once all are complete, so the rows are always at one
 * revision. They also wait for a quorum to confirm them, unless no quorum can be found. No member
 * sends rows older than the client already has, or had before a restart.
 *
 * A *probe* requests that confirmation and also renews leases, so an idle agent sends one message
 * every two seconds.
 */
import {
  decodeKeyValue,
  type FollowRequestInit,
  type FollowResponse,
  maxProbeLeases,
  type PartChange,
} from "@quorate/api";
import { inBackground, onAbort, type Timer } from "@quorate/platform";
import { concatBytes, toBytes } from "../bytes.ts";
import type { Client } from "../client.ts";
import { KeyValue } from "../calls/key-value.ts";
import { keyOf } from "../watches/mirror.ts";
import { guardOf } from "../identity/store-guard.ts";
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

/** Supplies the leases that probes renew. @internal */
export interface CarriedLeases {
  /** The leases to renew with the next probe. */
  take(): readonly bigint[];
  /**
   * @param ttlSeconds - 0 if the lease is gone; undefined if the probe failed, so the renewal is
   *   due again.
   */
  onRenewed(lease: bigint, ttlSeconds: number | undefined): void;
}

type Table = Pick<PartTable<never>, "prefix" | "put" | "release" | "commit">;

interface Part {
  readonly keys: Set<string>;
  /** The member's digest of the rows; 0 until they have been complete once. */
  digest: number;
}

/** A response, with the parts that its changes were meant for. */
type Received = Pick<FollowResponse, "header" | "probe"> & {
  /**
   * When the response's probe was sent, on the monotonic clock; undefined if it responds to no
   * probe.
   */
  readonly askedMillis: number | undefined;
  readonly changes: readonly (readonly [Part, PartChange])[];
};

/** How often a quorum is asked whether the rows are current. */
const verifyMillis = 2_000;
/** How long a wait for a revision expects a change, before it asks for the stream's progress. */
const progressMillis = 50;
/**
 * While this many probes are in flight, the next one waits. It then replaces all probes that became
 * due.
 */
const maxOpenProbes = 2;
/** A new stream lists its parts in requests of about this size. */
const requestBytes = 64 * 1024;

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
  readonly #closed: AbortSignal;
  readonly #parts = new Map<string, Part>();
  /**
   * For each part, the add requests that await their first response. Until then, changes belong to
   * an earlier add.
   */
  readonly #adding = new Map<string, number>();
  readonly #waiters = new Set<() => void>();
  /**
   * The parts that a new stream has yet to complete, and its responses so far; undefined once it
   * has caught up.
   */
  #resuming:
    | { readonly awaited: Set<string>; readonly responses: Received[]; isTrusted: boolean }
    | undefined;
  /** The unconfirmed probes by their numbers, each with the monotonic time at which it was sent. */
  readonly #probes = new Map<number, { sentMillis: number; lease: readonly bigint[] }>();
  #lastProbe = 0;
  #confirmedProbe = 0;
  #asOfMillis = -Infinity;
  /** The kind of probe that is due. The member may briefly delay a routine probe. */
  #due: "routine" | "urgent" | undefined;
  #soon: Timer | undefined;
  #routine: Timer | undefined;
  /**
   * The shortest TTL that a probe has renewed. Short leases need more frequent probes and an
   * earlier failover.
   */
  #ttlMillis = Infinity;

  /** @param prefix - The common prefix of `catalog/` and `registry/`, each of which has a table. */
  constructor(client: Client, prefix: string, tables: readonly Table[], listener: PartListener) {
    const { transport, namespace } = client.wire;
    this.#client = client;
    this.#tables = tables;
    this.#listener = listener;
    this.#prefix = concatBytes(namespace, toBytes(prefix));
    this.#closed = AbortSignal.any([this.#closer.signal, client.closed]);
    this.#stream = new PartStream(transport, concatBytes(this.#prefix, toBytes("catalog/")), {
      onOpen: () => this.#resume(),
      onResponse: (response) => this.#receive(response),
      isWaiting: () => this.#probes.size > 0 || this.#resuming !== undefined,
      maxPatienceMillis: () => Math.max(this.#ttlMillis / 4, 1_000),
      onStale: () => this.#catchUp(true),
      onError: (error) => listener.onError(error),
    });
  }

  /** How long ago the rows were known to be current; `Infinity` before the first response. */
  get ageMillis(): number {
    return this.#now() - this.#asOfMillis;
  }

  /** Whether a member serves the rows, but no quorum can be found. */
  get isStale(): boolean {
    return this.#stream.isStale;
  }

  /** How long ago a member last sent anything. */
  get silenceMillis(): number {
    return this.#now() - this.#stream.heardMillis;
  }

  /** Follows the parts in the background until it is closed, whatever fails meanwhile. */
  start(): void {
    const signal = this.#closed;
    inBackground(this.#client.runtime, async () => {
      if (await this.#stream.run(signal)) return;
      this.close();
      this.#listener.onUnsupported();
    });
    onAbort(signal, () => this.#routine?.cancel());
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

  /**
   * Waits until the rows hold all changes up to a revision.
   * @returns False if the signal aborted first.
   */
  async waitFor(revision: number, signal?: AbortSignal): Promise<boolean> {
    if (this.revision >= revision) return true;
    const timer = this.#client.runtime.timers.setTimer(progressMillis, () => this.probe("urgent"));
    const isThere = await this.#until(() => this.revision >= revision, signal);
    timer.cancel();
    return isThere;
  }

  /**
   * Waits until the rows hold all changes that were made before this call.
   * @returns As {@link waitFor}.
   */
  sync({ signal }: { readonly signal?: AbortSignal | undefined }): Promise<boolean> {
    const earlier = this.#lastProbe;
    this.probe("urgent");
    return this.#until(() => this.#confirmedProbe > earlier, signal);
  }

  /** Sends a probe soon, or as soon as a member can accept one. */
  probe(kind: "routine" | "urgent"): void {
    if (this.#due !== "urgent") this.#due = kind;
    this.#soon ??= this.#client.runtime.timers.setImmediate(() => {
      this.#soon = undefined;
      this.#probeIfDue();
    });
  }

  /** Stops following. The rows stay as they are. Idempotent. */
  close(): void {
    this.#closer.abort();
    this.#soon?.cancel();
  }

  #resume(): void {
    const all = Array.from(this.#parts, ([name, { digest }]) => ({ name, digest }));
    // At the start, the rows of all parts appear together, too.
    const awaited = all.filter(({ digest }) => digest !== 0 || this.revision === 0);
    const names = new Set(awaited.map(({ name }) => name));
    this.#resuming = { awaited: names, responses: [], isTrusted: false };
    this.#adding.clear();
    for (const { name } of all) this.#adding.set(name, 1);
    for (const probe of this.#probes.keys()) this.#endProbe(probe, undefined);
    const requests: (typeof all)[] = [[]];
    let bytes = 0;
    for (const part of all) {
      bytes += Buffer.byteLength(part.name) + 16;
      (requests[Math.floor(bytes / requestBytes)] ??= []).push(part);
    }
    const [add = [], ...others] = requests.filter(({ length }) => length > 0);
    this.#sendProbe({
      prefix: this.#prefix,
      acceptsStale: true,
      knownRevision: this.revision || (guardOf(this.#client)?.catalogRevision ?? 0),
      add,
    });
    for (const add of others) this.#stream.write({ add });
  }

  #probeIfDue(): void {
    if (this.#due !== undefined && this.#stream.isOpen && this.#probes.size < maxOpenProbes)
      this.#sendProbe({ isRoutine: this.#due === "routine" });
  }

  /** Sends a probe with these fields, and further ones if there are too many leases for one. */
  #sendProbe(fields: FollowRequestInit): void {
    const leases = this.carried?.take() ?? [];
    const sentMillis = this.#now();
    this.#due = undefined;
    this.#routine?.cancel();
    this.#routine = this.#client.runtime.timers.setTimer(
      Math.min(verifyMillis, Math.ceil(this.#ttlMillis / 3)),
      () => {
        this.#due ??= "routine";
        this.#probeIfDue();
      },
    );
    for (let at = 0; at === 0 || at < leases.length; at += maxProbeLeases) {
      const probe = ++this.#lastProbe;
      const lease = leases.slice(at, at + maxProbeLeases);
      this.#probes.set(probe, { sentMillis, lease });
      this.#stream.write(
        Object.assign(at === 0 ? fields : { isRoutine: fields.isRoutine }, { probe, lease }),
      );
    }
  }

  /**
   * @param ttls - Undefined if the probe failed.
   * @returns When the probe was sent; undefined if it is not in flight.
   */
  #endProbe(probe: number, ttls: readonly number[] | undefined): number | undefined {
    const { lease = [], sentMillis } = this.#probes.get(probe) ?? {};
    this.#probes.delete(probe);
    for (const ttl of ttls ?? [])
      if (ttl > 0) this.#ttlMillis = Math.min(this.#ttlMillis, 1_000 * ttl);
    lease.forEach((id, index) => this.carried?.onRenewed(id, ttls && (ttls[index] ?? 0)));
    return sentMillis;
  }

  #receive({ header, probe, failedProbe, changes: all, ttls, hasUsers }: FollowResponse): void {
    // This spares the guard its next poll.
    if (hasUsers) guardOf(this.#client)?.noteUsers(true);
    if (this.#endProbe(failedProbe, undefined) !== undefined) this.#due ??= "routine";
    const askedMillis = this.#endProbe(probe, ttls);
    // An idle agent makes no reads, from which it could learn that an overload is over.
    if (askedMillis !== undefined)
      this.#client.wire.transport.responseTimes.noteAtMost(this.#now() - askedMillis);
    this.#probeIfDue();
    const changes = all.flatMap((change) => {
      const left = (this.#adding.get(change.name) ?? 0) - Number(change.isFirst);
      if (left > 0) this.#adding.set(change.name, left);
      else this.#adding.delete(change.name);
      const part = left > 0 ? undefined : this.#parts.get(change.name);
      return part === undefined ? [] : [[part, change] as const];
    });
    const received = { header, probe, askedMillis, changes };
    if (this.#resuming === undefined) return this.#apply([received], false);
    this.#resuming.responses.push(received);
    for (const [, { name, isComplete }] of changes)
      if (isComplete) this.#resuming.awaited.delete(name);
    this.#catchUp(probe > 0);
  }

  /**
   * Applies a new stream's responses once they are complete, and a quorum has confirmed them or
   * cannot be found.
   */
  #catchUp(isTrusted: boolean): void {
    if (this.#resuming === undefined) return;
    const { awaited, responses } = this.#resuming;
    this.#resuming.isTrusted ||= isTrusted;
    if (awaited.size > 0 || !this.#resuming.isTrusted || responses.length === 0) return;
    this.#resuming = undefined;
    const isReset = responses.some((each) => each.changes.some(([, change]) => change.isReset));
    // A restore may have left these parts unchanged, but the store will reuse revision numbers.
    const hasGoneBack = (responses.at(-1)?.header?.revision ?? this.revision) < this.revision;
    this.#apply(responses, isReset || hasGoneBack);
    this.#listener.onResumed();
  }

  #apply(responses: readonly Received[], isReload: boolean): void {
    const completed: string[] = [];
    this.revision = responses.at(-1)?.header?.revision ?? this.revision;
    for (const { changes } of responses) {
      for (const [part, { name, isReset, puts, removals, isComplete, digest }] of changes) {
        if (part !== this.#parts.get(name)) continue;
        if (isReset) this.#empty(part);
        for (const bytes of puts) this.#change(part, bytes, true);
        for (const bytes of removals) this.#change(part, bytes, false);
        if (isComplete && part.digest === 0) completed.push(name);
        if (isComplete || part.digest !== 0) part.digest = digest;
      }
    }
    const guard = guardOf(this.#client);
    if (guard && responses.some(({ changes }) => changes.length > 0))
      guard.catalogRevision = this.revision;
    // Commit before updating the age, from which listeners can tell whether the changes are late.
    for (const table of this.#tables) table.commit(this.revision, isReload);
    for (const { probe, askedMillis } of responses)
      if (askedMillis !== undefined && probe > this.#confirmedProbe) {
        this.#asOfMillis = askedMillis;
        this.#confirmedProbe = probe;
      }
    if (completed.length > 0) this.#listener.onComplete(completed);
    for (const check of this.#waiters) check();
  }

  #change({ keys }: Part, bytes: Uint8Array, isPut: boolean): void {
    const kv = new KeyValue(decodeKeyValue(bytes), this.#client.wire.namespace.length);
    const key = keyOf(kv);
    const size = keys.size;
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

  async #until(isSo: () => boolean, outer: AbortSignal | undefined): Promise<boolean> {
    const linked = AbortSignal.any([outer, this.#closed].filter((each) => each !== undefined));
    if (linked.aborted) return isSo();
    return await new Promise<boolean>((resolve) => {
      const end = (): void => {
        this.#waiters.delete(check);
        ignoreAbort();
        resolve(isSo());
      };
      const check = (): void => void (isSo() && end());
      this.#waiters.add(check);
      const ignoreAbort = onAbort(linked, end);
    });
  }

  #now(): number {
    return this.#client.runtime.clock.monotonicMillis();
  }
}
