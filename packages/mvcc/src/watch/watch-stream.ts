import type { Key } from "../key.ts";
import type { Revision } from "../revision.ts";

/** Client's view of one watch connection: many watchers, one {@link WatchSink}. */
export interface WatchStream {
  /**
   * Registers a watcher.
   *
   * The sink is not called for it before this method has returned, so that the "created" response
   * can go out first.
   */
  watch(request: WatchRequest): WatchResult;
  /**
   * Removes a watcher; the sink is never called for it again.
   *
   * @returns false if the id is not in use. A watcher ended by compaction stays in use until
   * cancelled.
   */
  cancel(watchId: number): boolean;
  /**
   * Revision that the response to a progress request may carry: the current one if every watcher is
   * caught up and none waits for a future revision; undefined otherwise and without watchers.
   */
  progressRevision(): Revision | undefined;
  /**
   * Sends the watchers of this stream what is being delivered now, without waiting for their turn.
   *
   * @returns Revision up to which every synced watcher of the stream has everything now.
   */
  settle(): Revision;
  /**
   * Whether a watcher has everything up to a revision that {@link WatchStream.settle} returned, so
   * that a progress response may say so. Not true for one that starts after that revision.
   */
  isCaughtUp(watchId: number, revision: Revision): boolean;
  /** Where a watcher is; undefined if the id is not in use. */
  statusOf(watchId: number): WatcherStatus | undefined;
  /** Ids in use, in order of creation. */
  watchIds(): IterableIterator<number>;
  /** Continues delivery after the sink returned false. */
  resume(): void;
  /** Removes all watchers; idempotent. */
  close(): void;
}

/** `future` waits for its start revision; `compacted` was ended and only waits for its cancel. */
export type WatcherStatus = "synced" | "unsynced" | "future" | "compacted";

/** What to watch. */
export interface WatchRequest {
  /** 0 or absent: the next free id of the stream. */
  readonly watchId?: number;
  readonly key: Key;
  /** `""` or absent: the single key; `"\0"`: to the end; else exclusive end. */
  readonly rangeEnd?: Key;
  /** 0 or absent: after the current revision; in the past: replay; in the future: wait. */
  readonly startRevision?: number;
  /** Leave PUT events out. @default false */
  readonly withoutPuts?: boolean;
  /** Leave DELETE events out. @default false */
  readonly withoutDeletes?: boolean;
  /** Events carry the pair before the change. @default false */
  readonly previousKeyValue?: boolean;
}

/** Result of a request. `revision` is the store's current one. */
export type WatchResult =
  | { readonly kind: "created"; readonly watchId: number; readonly revision: Revision }
  | { readonly kind: "refused"; readonly reason: WatchRefusal };

/** Why no watcher was made: id in use, `key >= rangeEnd`, or a negative start revision. */
export type WatchRefusal = "duplicate-id" | "empty-range" | "negative-start-revision";

/**
 * Events of one watcher, in order. All events of a revision are in the same batch.
 *
 * Watchers of the same key or range with the same options get the same object, so a message made
 * from it once can be sent to all of them.
 */
export interface WatchBatch {
  /** The header's revision: that of the last event when live, the current one during catch-up. */
  readonly revision: Revision;
  /** `mvccpb.Event` wire bytes, shared between watchers: must not be changed. At least one. */
  readonly events: readonly Uint8Array[];
  /** Sum of the lengths of `events`. */
  readonly sizeBytes: number;
}

/** Where a stream's messages go. Called synchronously; must not throw nor call the stream back. */
export interface WatchSink {
  /**
   * Takes a batch of one watcher. It counts as delivered whatever is returned.
   *
   * @returns false when no more should come until {@link WatchStream.resume}. The watchers of the
   *   stream are then parked and catch up from the store later, so a slow client costs no memory
   *   here.
   */
  send(watchId: number, batch: WatchBatch): boolean;
  /**
   * No more batches come for now: the messages made from those since the last call may go out
   * together.
   */
  flush(): void;
  /** The watcher needs history that was compacted; no more events follow for this id. */
  compacted(watchId: number, compactRevision: Revision): void;
}
