import {
  EventEventType,
  WatchCreateRequestFilterType,
  type Event,
  type WatchCreateRequestInit,
  type WatchResponse,
} from "@quorate/api";
import { onAbort } from "@quorate/platform";

import { InvalidArgumentError, TransportError } from "../errors.ts";
import type { WireRange } from "../calls/key-range.ts";
import { KeyValue } from "../calls/key-value.ts";
import { checkChoice, checkOptions, type OptionNames } from "../option-names.ts";
import type { WatchHub, WatchSubscriber } from "./watch-hub.ts";

/** Options of a watch. */
export interface WatchOptions {
  /** First revision to report; 0 means the one after the watch was created. @default 0 */
  readonly startRevision?: number;
  /** Includes the previous pair of each change. @default false */
  readonly previous?: boolean;
  /** Reports only one kind of change. @default both */
  readonly only?: "puts" | "deletes";
  /** Whether to report progress even when nothing changes. @default false */
  readonly progress?: boolean;
  /** Ends the watch: iteration then throws. @default none */
  readonly signal?: AbortSignal;
  /**
   * Whether to report with a batch that the watch has resumed after a break. The store may have
   * been restored meanwhile, so a follower must check what it knows.
   * @default false
   * @internal
   */
  readonly resumptions?: boolean;
}

/** One change of one key. */
export interface WatchEvent {
  readonly type: "put" | "delete";
  /** The new pair. For a deletion, only the key and `modRevision`, the revision of the deletion. */
  readonly kv: KeyValue;
  /** The previous pair, if requested, and if there was one and it was not compacted. */
  readonly previous: KeyValue | undefined;
  /** Whether the key did not exist before. */
  readonly isCreation: boolean;
}

/** What a watch reports at once. All changes of a revision are in the same batch. */
export type WatchBatch =
  | {
      readonly kind: "events";
      /** Revision of the last event. */
      readonly revision: number;
      readonly events: readonly WatchEvent[];
    }
  | {
      readonly kind: "progress";
      /** All changes up to this revision have been reported. */
      readonly revision: number;
      /** Set if the watch has resumed: the number of its breaks so far. @internal */
      readonly breaks?: number;
    };

/** Limits of what may wait unread. @internal */
export interface WatcherLimits {
  readonly maxBufferBytes: number;
  readonly maxBufferEvents: number;
}

interface Queued {
  readonly batch: WatchBatch;
  readonly sizeBytes: number;
  readonly eventCount: number;
}

const watchOptionNames: OptionNames<WatchOptions> = {
  startRevision: true,
  previous: true,
  only: true,
  progress: true,
  signal: true,
  resumptions: true,
};

/** Estimated memory of an event besides its keys and values. */
const eventOverheadBytes = 200;

/**
 * A watch on keys. Iterate it once.
 *
 * It resumes after the loss of a connection or a server, without gaps or duplicates. Unread events
 * wait in memory up to a limit. Beyond it the watch is parked: cancelled on the server, and created
 * again from the next revision once everything has been read. Leaving the loop, `close` and `await
 * using` end the watch.
 */
export class Watcher implements WatchSubscriber, AsyncIterable<WatchEvent>, AsyncDisposable {
  readonly #hub: WatchHub;
  readonly #range: WireRange;
  readonly #namespaceLength: number;
  readonly #options: WatchOptions;
  readonly #limits: WatcherLimits;
  readonly #queue: Queued[] = [];
  readonly #created: PromiseWithResolvers<number>;
  readonly #stopWaiting: () => void;
  #head = 0;
  #queuedBytes = 0;
  #queuedEvents = 0;
  #nextRevision: number;
  #fragments: Event[] = [];
  #isParked = false;
  #isCreated = false;
  #breaks = 0;
  #reportedBreaks = 0;
  #end: { readonly error: Error | undefined } | undefined;
  #wake: (() => void) | undefined;

  /** @internal */
  constructor(
    hub: WatchHub,
    range: WireRange,
    namespaceLength: number,
    options: WatchOptions,
    limits: WatcherLimits,
  ) {
    checkOptions("watch", options, watchOptionNames);
    checkChoice("watch", "only", options.only, ["puts", "deletes"]);
    this.#hub = hub;
    this.#range = range;
    this.#namespaceLength = namespaceLength;
    this.#options = options;
    this.#limits = limits;
    this.#nextRevision = checkRevision(options.startRevision ?? 0);
    this.#created = Promise.withResolvers();
    // Avoids an unhandled rejection if `whenCreated` is never called.
    this.#created.promise.catch(() => undefined);
    this.#stopWaiting = onAbort(options.signal, () => this.#abort());
    if (options.signal?.aborted === true) this.#abort();
    else hub.add(this);
  }

  /** The next revision to receive; 0 before the watch was created. */
  get nextRevision(): number {
    return this.#nextRevision;
  }

  /** @internal */
  get isCreated(): boolean {
    return this.#isCreated;
  }

  /** @internal */
  get hasEnded(): boolean {
    return this.#end !== undefined;
  }

  /** How often the watch has lost its stream, or has been parked. @internal */
  get breaks(): number {
    return this.#breaks;
  }

  /**
   * Waits until the server has acknowledged the watch. Later changes will be reported.
   *
   * @returns The store revision at that moment.
   * @throws The error that ended the watch before.
   */
  whenCreated(): Promise<number> {
    return this.#created.promise;
  }

  /** Requests a progress report for the client's watches. Seen only with the option `progress`. */
  requestProgress(): void {
    this.#hub.requestProgress();
  }

  /** Says that the store has changes that this watch has not delivered. @internal */
  noteBehind(): void {
    this.#hub.noteBehind();
  }

  /** Ends the watch. The iteration ends after the events that have already arrived. Idempotent. */
  close(): void {
    this.#finish(undefined);
  }

  /**
   * The changes one by one, in order.
   *
   * @throws {@link WatchCompactedError} if history that is still needed was compacted, and its
   *   subclass {@link StoreReplacedError} if the store was replaced; {@link WatchCanceledError} if
   *   the server refuses the watch; {@link TransportError} `cancelled`.
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<WatchEvent, void, undefined> {
    for await (const batch of this.batches()) {
      if (batch.kind === "events") yield* batch.events;
    }
  }

  /**
   * The changes in batches of whole revisions, with progress if requested. Throws the same errors.
   */
  async *batches(): AsyncGenerator<WatchBatch, void, undefined> {
    try {
      for (;;) {
        const queued = this.#take();
        if (queued !== undefined) {
          yield queued.batch;
        } else if (this.#end !== undefined) {
          if (this.#end.error !== undefined) throw this.#end.error;
          return;
        } else {
          await new Promise<void>((resolve) => {
            this.#wake = resolve;
          });
        }
      }
    } finally {
      this.close();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  /** @internal */
  createRequest(): WatchCreateRequestInit {
    const { only, previous } = this.#options;
    const filters =
      only === undefined
        ? []
        : [
            only === "puts"
              ? WatchCreateRequestFilterType.NODELETE
              : WatchCreateRequestFilterType.NOPUT,
          ];
    return {
      ...this.#range,
      startRevision: this.#nextRevision,
      prevKv: previous ?? false,
      filters,
      // Always requested: an idle watch must advance, or a compaction overtakes its next revision.
      progressNotify: true,
      fragment: true,
    };
  }

  /** @internal */
  created(revision: number): void {
    this.#isCreated = true;
    if (this.#nextRevision === 0) this.#nextRevision = revision + 1;
    this.#created.resolve(revision);
    if (this.#options.resumptions !== true || this.#reportedBreaks === this.#breaks) return;
    this.#reportedBreaks = this.#breaks;
    this.#push({ kind: "progress", revision: this.#nextRevision - 1, breaks: this.#breaks }, 0, 1);
  }

  /** @internal */
  events(response: WatchResponse): void {
    for (const event of response.events) this.#fragments.push(event);
    if (response.fragment) return;
    const fresh = this.#fragments.filter(
      (event) => (event.kv?.modRevision ?? 0) >= this.#nextRevision,
    );
    this.#fragments = [];
    const last = fresh.at(-1)?.kv?.modRevision;
    if (last === undefined) return;
    this.#nextRevision = last + 1;
    const events = fresh.map((event) => this.#toEvent(event));
    const sizeBytes = events.reduce((sum, event) => sum + sizeOf(event), 0);
    this.#push({ kind: "events", revision: last, events }, sizeBytes, events.length);
  }

  /** @internal */
  progress(revision: number, isForWholeStream: boolean): void {
    // In etcd before 3.4.25 and 3.5.8, the response to a manual request can overtake queued events
    // (etcd#15220). Only the watch's own progress messages, which use its queue, are safe to resume
    // from.
    if (!isForWholeStream) this.#nextRevision = Math.max(this.#nextRevision, revision + 1);
    if (this.#options.progress === true) this.#push({ kind: "progress", revision }, 0, 1);
  }

  /** @internal */
  interrupted(): void {
    this.#breaks += 1;
    this.#fragments = [];
  }

  /** @internal */
  ended(error: Error): void {
    this.#finish(error);
  }

  #take(): Queued | undefined {
    const queued = this.#queue[this.#head];
    if (queued === undefined) {
      this.#queue.length = 0;
      this.#head = 0;
      return undefined;
    }
    this.#head += 1;
    this.#queuedBytes -= queued.sizeBytes;
    this.#queuedEvents -= queued.eventCount;
    if (this.#head === this.#queue.length) {
      this.#queue.length = 0;
      this.#head = 0;
      if (this.#isParked && this.#end === undefined) {
        this.#isParked = false;
        this.#hub.add(this);
      }
    }
    return queued;
  }

  #push(batch: WatchBatch, sizeBytes: number, eventCount: number): void {
    this.#queue.push({ batch, sizeBytes, eventCount });
    this.#queuedBytes += sizeBytes;
    this.#queuedEvents += eventCount;
    const isFull =
      this.#queuedBytes > this.#limits.maxBufferBytes ||
      this.#queuedEvents > this.#limits.maxBufferEvents;
    if (isFull && !this.#isParked) {
      this.#isParked = true;
      this.#breaks += 1;
      this.#hub.park(this);
    }
    this.#notify();
  }

  #abort(): void {
    const { signal } = this.#options;
    const failure = {
      grpcCode: 1,
      method: "/etcdserverpb.Watch/Watch",
      endpoint: "",
      isOutcomeUnknown: false,
    };
    const message = "Watch failed: cancelled by the caller";
    this.#queue.length = 0;
    this.#head = 0;
    this.#finish(new TransportError("cancelled", message, failure, signal?.reason));
  }

  #finish(error: Error | undefined): void {
    if (this.#end !== undefined) return;
    this.#end = { error };
    this.#stopWaiting();
    this.#hub.remove(this);
    if (!this.#isCreated)
      this.#created.reject(error ?? new Error("Cannot wait for the watch: it was closed"));
    this.#notify();
  }

  #notify(): void {
    const wake = this.#wake;
    this.#wake = undefined;
    wake?.();
  }

  #toEvent(event: Event): WatchEvent {
    const kv = new KeyValue(event.kv ?? missingPair, this.#namespaceLength);
    return {
      type: event.type === EventEventType.DELETE ? "delete" : "put",
      kv,
      previous:
        event.prevKv === undefined ? undefined : new KeyValue(event.prevKv, this.#namespaceLength),
      isCreation: event.type === EventEventType.PUT && kv.createRevision === kv.modRevision,
    };
  }
}

/**
 * Refused here, because encoding it would fail on the shared stream, now or when the watch resumes.
 */
function checkRevision(revision: number): number {
  if (Number.isSafeInteger(revision) && revision >= 0) return revision;
  throw new InvalidArgumentError(`Cannot watch from revision ${revision}: expected 0 or more`);
}

const none = new Uint8Array(0);
const missingPair = {
  key: none,
  value: none,
  createRevision: 0,
  modRevision: 0,
  version: 0,
  lease: 0n,
} as const;

function sizeOf(event: WatchEvent): number {
  const previous = event.previous;
  const before = previous === undefined ? 0 : previous.key.length + previous.value.length;
  return eventOverheadBytes + event.kv.key.length + event.kv.value.length + before;
}
