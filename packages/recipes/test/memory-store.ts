import {
  type BidiListener,
  CallError,
  type Channel,
  type ChannelFactory,
  type KeyValue,
  services,
  type TxnRequest,
} from "@quorate/client";
import type { SimScheduler } from "../../../test/support/sim/index.ts";

const { kv, lease, watch } = services;
const roundTripMillis = 5;
const away = new CallError(14, "Connection dropped");
const cancelled = new CallError(1, "Cancelled on client");
const leaseNotFound = new CallError(5, "etcdserver: requested lease not found");

type Range = Partial<Parameters<typeof kv.range.encodeRequest>[0]>;
type Comparison = TxnRequest["compare"][number];
type Pair = Omit<KeyValue, "keyText" | "text" | "json">;

/** A change of one key: 0 for a put, 1 for a deletion. */
export interface Change {
  readonly type: 0 | 1;
  readonly kv: Pair;
}

interface Data {
  readonly revision: number;
  readonly pairs: ReadonlyMap<string, Pair>;
  /** Seconds by lease. */
  readonly leases: ReadonlyMap<bigint, number>;
  /** The changes that watches can get, and the pairs before them. */
  readonly past?: { readonly base: ReadonlyMap<string, Pair>; readonly changes: readonly Change[] };
}

interface Watch {
  readonly id: bigint;
  readonly range: Range;
  readonly filters: readonly number[];
  nextRevision: number;
}

interface Stream {
  readonly listener: BidiListener;
  readonly watches: Map<bigint, Watch>;
}

/**
 * A store with one member, in memory and on virtual time: keys, leases that expire, transactions
 * and watches. It can be stopped, restarted, and restored from an older copy of its data.
 */
export class MemoryStore {
  /** Receives all changes of a revision. */
  onRevision: ((revision: number, changes: readonly Change[]) => void) | undefined;
  readonly #scheduler: SimScheduler;
  readonly #streams = new Set<Stream>();
  readonly #deadlines = new Map<bigint, number>();
  #leases = new Map<bigint, number>();
  #pairs = new Map<string, Pair>();
  #history: Change[] = [];
  /** The pairs before the first change of the history. */
  #base = new Map<string, Pair>();
  #revision = 1;
  #compactedRevision = 0;
  #granted = 0n;
  #isRunning = true;

  constructor(scheduler: SimScheduler) {
    this.#scheduler = scheduler;
    this.#expireLeases();
  }

  /** A channel factory for `ClientOptions.runtime`. All clients use the same store. */
  get factory(): ChannelFactory {
    return (): Channel => ({
      connect: () => Promise.resolve(this.#isRunning),
      unary: (path, request, _settings, onOutcome) => {
        let isOver = false;
        const end = (outcome: CallError | Uint8Array): void => {
          if (!isOver) onOutcome(outcome);
          isOver = true;
        };
        const answering = this.#scheduler.schedule(roundTripMillis, () => {
          end(this.#isRunning ? this.#answer(path, request) : away);
        });
        const cancel = (): void => {
          answering.cancel();
          queueMicrotask(() => end(cancelled));
        };
        return { cancel };
      },
      serverStream: () => {
        throw new Error("No test reads by streams");
      },
      bidiStream: (path, _settings, listener) => {
        const stream: Stream = { listener, watches: new Map() };
        this.#streams.add(stream);
        if (!this.#isRunning) this.#end(stream, away);
        else if (!path.startsWith("/etcdserverpb."))
          this.#end(stream, new CallError(12, "unknown"));
        return {
          write: (bytes) => queueMicrotask(() => this.#read(path, stream, bytes)),
          cancel: () => this.#end(stream, cancelled),
        };
      },
      close: () => undefined,
    });
  }

  /** Closes all connections. Leases do not expire in the meantime. */
  stop(): void {
    this.#isRunning = false;
    for (const stream of this.#streams) this.#end(stream, away);
  }

  /** Serves again. Every lease gets its full TTL, as after any change of leader. */
  start(): void {
    this.#isRunning = true;
    for (const id of this.#leases.keys()) this.#renew(id);
  }

  /** Forgets the history so far. Watches that still need it end when they are created again. */
  compact(): void {
    this.#history = [];
    this.#base = new Map(this.#pairs);
    this.#compactedRevision = this.#revision;
  }

  copy(): Data {
    const leases = new Map(this.#leases);
    return { revision: this.#revision, pairs: new Map(this.#pairs), leases };
  }

  /** A real store keeps the history that has not been compacted, also through a restore. */
  copyWithHistory(): Data {
    return { ...this.copy(), past: { base: new Map(this.#base), changes: [...this.#history] } };
  }

  /** Restarts with other data, or with an empty store. */
  restart(data: Data = { revision: 1, pairs: new Map(), leases: new Map() }): void {
    this.stop();
    this.#revision = data.revision;
    this.#pairs = new Map(data.pairs);
    this.#leases = new Map(data.leases);
    this.#deadlines.clear();
    this.#history = [...(data.past?.changes ?? [])];
    this.#base = new Map(data.past?.base ?? data.pairs);
    this.#compactedRevision = 0;
    this.start();
  }

  #expireLeases(): void {
    this.#scheduler.schedule(500, () => {
      for (const [id, deadline] of this.#deadlines) {
        if (this.#isRunning && deadline <= this.#scheduler.nowMillis) this.#revoke(id);
      }
      this.#expireLeases();
    });
  }

  #renew(id: bigint): number {
    const seconds = this.#leases.get(id) ?? 0;
    if (seconds > 0) this.#deadlines.set(id, this.#scheduler.nowMillis + seconds * 1_000);
    return seconds;
  }

  #revoke(id: bigint): void {
    this.#leases.delete(id);
    this.#deadlines.delete(id);
    const keys = [...this.#pairs].filter(([, pair]) => pair.lease === id).map(([key]) => key);
    this.#change(keys.map((key) => ({ key })));
  }

  #answer(path: string, request: Uint8Array): CallError | Uint8Array {
    const header = { revision: this.#revision };
    switch (path) {
      case kv.range.path:
        return kv.range.encodeResponse(this.#range(kv.range.decodeRequest(request)));
      case kv.put.path: {
        this.#change([toPut(kv.put.decodeRequest(request))]);
        return kv.put.encodeResponse({ header: { revision: this.#revision } });
      }
      case kv.deleteRange.path: {
        this.#change(this.#toDeletions(kv.deleteRange.decodeRequest(request)));
        return kv.deleteRange.encodeResponse({ header: { revision: this.#revision } });
      }
      case kv.compact.path:
        this.compact();
        return kv.compact.encodeResponse({ header });
      case kv.txn.path:
        return this.#transact(kv.txn.decodeRequest(request));
      case lease.leaseGrant.path: {
        const { id: wanted, ttl } = lease.leaseGrant.decodeRequest(request);
        const id = wanted === 0n ? (this.#granted += 1n) : wanted;
        this.#leases.set(id, ttl);
        return lease.leaseGrant.encodeResponse({ header, id, ttl: this.#renew(id) });
      }
      case lease.leaseRevoke.path:
        this.#revoke(lease.leaseRevoke.decodeRequest(request).id);
        return lease.leaseRevoke.encodeResponse({ header });
      case lease.leaseTimeToLive.path: {
        const { id } = lease.leaseTimeToLive.decodeRequest(request);
        const grantedTtl = this.#leases.get(id) ?? 0;
        const leftMillis = (this.#deadlines.get(id) ?? 0) - this.#scheduler.nowMillis;
        const ttl = grantedTtl === 0 ? -1 : Math.floor(leftMillis / 1_000);
        const keys = [...this.#pairs.values()].flatMap((pair) =>
          pair.lease === id ? [pair.key] : [],
        );
        return lease.leaseTimeToLive.encodeResponse({ header, id, grantedTtl, ttl, keys });
      }
      default:
        return new CallError(12, `unknown method ${path}`);
    }
  }

  #range(range: Range) {
    const { maxCreateRevision = 0, limit = 0, countOnly = false } = range;
    const all = [...this.#pairsAt(range.revision).values()].filter((pair) =>
      isWithin(pair.key, range),
    );
    const found = all
      .filter((pair) => pair.modRevision >= (range.minModRevision ?? 0))
      .filter((pair) => maxCreateRevision === 0 || pair.createRevision <= maxCreateRevision)
      .sort((one, other) => one.createRevision - other.createRevision);
    if (range.sortOrder === 2) found.reverse();
    const kvs = countOnly ? [] : found.slice(0, limit === 0 ? undefined : limit);
    return { header: { revision: this.#revision }, kvs, count: all.length };
  }

  /** The pairs at a revision, or at the oldest that is known; 0 means the present one. */
  #pairsAt(revision: number = 0): ReadonlyMap<string, Pair> {
    if (revision === 0 || revision >= this.#revision) return this.#pairs;
    const pairs = new Map(this.#base);
    for (const { type, kv: pair } of this.#history) {
      if (pair.modRevision > revision) break;
      if (type === 0) pairs.set(textOf(pair.key), pair);
      else pairs.delete(textOf(pair.key));
    }
    return pairs;
  }

  #transact(txn: TxnRequest): CallError | Uint8Array {
    const { changes, respond } = this.#plan(txn);
    if (changes.some(({ put }) => put !== undefined && !this.#hasLease(put.lease))) {
      return leaseNotFound;
    }
    this.#change(changes);
    return kv.txn.encodeResponse(respond());
  }

  /**
   * The changes of a transaction and of those nested in it, and its response once they are made.
   */
  #plan({ compare, success, failure }: TxnRequest): {
    readonly changes: readonly StoreChange[];
    readonly respond: () => Parameters<typeof kv.txn.encodeResponse>[0];
  } {
    const succeeded = compare.every((comparison) => this.#holds(comparison));
    const steps = (succeeded ? success : failure).map(({ request }) => {
      return {
        request,
        nested: request?.case === "requestTxn" ? this.#plan(request.value) : undefined,
      };
    });
    const changes = steps.flatMap(({ request, nested }): readonly StoreChange[] => {
      if (nested !== undefined) return nested.changes;
      if (request?.case === "requestPut") return [toPut(request.value)];
      return request?.case === "requestDeleteRange" ? this.#toDeletions(request.value) : [];
    });
    const respond = () => {
      const header = { revision: this.#revision };
      const responses = steps.map(({ request, nested }) => {
        if (nested !== undefined) {
          return { response: { case: "responseTxn", value: nested.respond() } } as const;
        }
        if (request?.case === "requestPut") {
          return { response: { case: "responsePut", value: { header } } } as const;
        }
        if (request?.case === "requestRange") {
          return {
            response: { case: "responseRange", value: this.#range(request.value) },
          } as const;
        }
        return { response: { case: "responseDeleteRange", value: { header } } } as const;
      });
      return { header, succeeded, responses };
    };
    return { changes, respond };
  }

  #toDeletions(range: Range): StoreChange[] {
    return [...this.#pairs]
      .filter(([, pair]) => isWithin(pair.key, range))
      .map(([key]) => ({ key }));
  }

  #hasLease(id: bigint): boolean {
    return id === 0n || this.#leases.has(id);
  }

  #holds(comparison: Comparison): boolean {
    const { kvs } = this.#range({ key: comparison.key, rangeEnd: comparison.rangeEnd });
    return (kvs.length === 0 ? [undefined] : kvs).every((pair) => this.#holdsFor(pair, comparison));
  }

  #holdsFor(pair: Pair | undefined, { result, targetUnion }: Comparison): boolean {
    if (targetUnion === undefined) throw new Error("Not compared");
    if (targetUnion.case === "value" && pair === undefined) return false;
    const difference =
      targetUnion.case === "value"
        ? Buffer.compare(pair?.value ?? Buffer.alloc(0), targetUnion.value)
        : Number(BigInt(pair?.[targetUnion.case] ?? 0) - BigInt(targetUnion.value));
    return [difference === 0, difference > 0, difference < 0, difference !== 0][result] ?? false;
  }

  /** Writes or deletes keys at one revision. */
  #change(changes: readonly StoreChange[]): void {
    const real = changes.filter(({ key, put }) => put !== undefined || this.#pairs.has(key));
    if (real.length === 0) return;
    this.#revision += 1;
    for (const { key, put } of real) {
      const before = this.#pairs.get(key);
      const pair = {
        key: Buffer.from(key),
        value: put?.value ?? Buffer.alloc(0),
        createRevision: put === undefined ? 0 : (before?.createRevision ?? this.#revision),
        modRevision: this.#revision,
        version: put === undefined ? 0 : (before?.version ?? 0) + 1,
        lease: put?.lease ?? 0n,
      };
      if (put === undefined) this.#pairs.delete(key);
      else this.#pairs.set(key, pair);
      this.#history.push({ type: put === undefined ? 1 : 0, kv: pair });
    }
    this.onRevision?.(this.#revision, this.#history.slice(-real.length));
    for (const { listener, watches } of this.#streams) {
      for (const each of watches.values()) this.#tell(listener, each);
    }
  }

  #tell(listener: BidiListener, each: Watch): void {
    const isOld = ({ kv: { modRevision } }: Change): boolean => modRevision < each.nextRevision;
    const fresh = this.#history.slice(this.#history.findLastIndex(isOld) + 1);
    const events = fresh.filter(
      (change) => isWithin(change.kv.key, each.range) && !each.filters.includes(change.type),
    );
    each.nextRevision = Math.max(each.nextRevision, this.#revision + 1);
    if (events.length === 0) return;
    const header = { revision: this.#revision };
    const bytes = watch.watch.encodeResponse({ header, watchId: each.id, events });
    queueMicrotask(() => listener.onMessage(bytes));
  }

  #read(path: string, stream: Stream, bytes: Uint8Array): void {
    if (!this.#streams.has(stream)) return;
    const { listener, watches } = stream;
    const header = { revision: this.#revision };
    if (path === lease.leaseKeepAlive.path) {
      const { id } = lease.leaseKeepAlive.decodeRequest(bytes);
      listener.onMessage(lease.leaseKeepAlive.encodeResponse({ header, id, ttl: this.#renew(id) }));
      return;
    }
    const { requestUnion } = watch.watch.decodeRequest(bytes);
    if (requestUnion?.case === "cancelRequest") watches.delete(requestUnion.value.watchId);
    if (requestUnion?.case === "progressRequest")
      listener.onMessage(watch.watch.encodeResponse({ header, watchId: -1n }));
    if (requestUnion?.case !== "createRequest") return;
    const { startRevision, filters, ...range } = requestUnion.value;
    const nextRevision = startRevision === 0 ? this.#revision + 1 : startRevision;
    if (nextRevision <= this.#compactedRevision) {
      const compactRevision = this.#compactedRevision;
      const refusal = { header, watchId: -1n, created: true, canceled: true, compactRevision };
      listener.onMessage(watch.watch.encodeResponse(refusal));
      return;
    }
    const created = { id: (this.#granted += 1n), range, filters, nextRevision };
    watches.set(created.id, created);
    listener.onMessage(watch.watch.encodeResponse({ header, watchId: created.id, created: true }));
    this.#tell(listener, created);
  }

  #end(stream: Stream, error: CallError): void {
    if (this.#streams.delete(stream)) queueMicrotask(() => stream.listener.onEnd(error));
  }
}

interface StoreChange {
  readonly key: string;
  readonly put?: { readonly value: Uint8Array; readonly lease: bigint };
}

function toPut(put: {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly lease: bigint;
}): StoreChange {
  return { key: textOf(put.key), put: { value: put.value, lease: put.lease } };
}

function isWithin(key: Uint8Array, { key: begin, rangeEnd }: Range): boolean {
  if (begin === undefined) return false;
  if (rangeEnd === undefined || rangeEnd.length === 0) return Buffer.compare(key, begin) === 0;
  return Buffer.compare(key, begin) >= 0 && Buffer.compare(key, rangeEnd) < 0;
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}
