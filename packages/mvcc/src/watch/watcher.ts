import type { Key } from "../key.ts";
import type { Delivery, WatchFilter } from "./delivery.ts";
import type { WatchEvent } from "./watch-event.ts";
import type { WatchSink } from "./watch-stream.ts";

/**
 * What a watcher is doing:
 *
 * - `synced`: it has every event so far and gets new ones as the store writes them.
 * - `unsynced`: it is catching up from the stored history.
 * - `parked`: it has to catch up, but its client takes no more; `resume` wakes it.
 * - `compacted`: the history it needs is gone. It gets no more events, and keeps its id until
 *   cancelled.
 * - `closed`: not registered.
 */
export type WatcherState = "synced" | "unsynced" | "parked" | "compacted" | "closed";

/** One watcher. Only its hub changes the state. */
export class Watcher {
  readonly id: number;
  readonly output: StreamOutput;
  readonly group: WatcherGroup;
  readonly filter: WatchFilter;
  /** The start revision that was requested; 0 for "from now on". */
  readonly startRevision: number;
  /** The first revision whose events the watcher still has to get. */
  nextRevision: number;
  state: WatcherState = "closed";

  constructor(id: number, output: StreamOutput, options: WatcherOptions) {
    this.id = id;
    this.output = output;
    this.group = options.group;
    this.filter = options.filter;
    this.startRevision = options.startRevision;
    this.nextRevision = options.nextRevision;
  }
}

/** Fixed parts of a watcher, and where it begins. */
export interface WatcherOptions {
  readonly group: WatcherGroup;
  readonly filter: WatchFilter;
  readonly startRevision: number;
  readonly nextRevision: number;
}

/**
 * All watchers of the same key or range. An event is matched, queued and made into batches once for
 * the group, however many watchers it has.
 */
export class WatcherGroup {
  readonly key: Key;
  readonly rangeEnd: Key;
  /** Watchers that get events as the store writes them. */
  readonly synced: Set<Watcher> = new Set();
  /** Watchers in any state. The group is deleted with the last one. */
  watcherCount = 0;
  /** How many of them want the previous pair with each event. */
  previousCount = 0;
  /** New events that are not being delivered yet, in order. */
  pending: WatchEvent[] = [];
  /** What is being delivered to the synced watchers; undefined when all have it. */
  delivery: Delivery | undefined = undefined;
  /** Events that the current round of catch-up has read; undefined if the group takes no part. */
  replayed: WatchEvent[] | undefined = undefined;
  /** The first revision that a watcher in the current round of catch-up needs. */
  replayedFrom = 0;

  constructor(key: Key, rangeEnd: Key) {
    this.key = key;
    this.rangeEnd = rangeEnd;
  }
}

/** Where the batches of one watch stream go. */
export class StreamOutput {
  readonly sink: WatchSink;
  /** Whether the sink asked for a pause. */
  isFull = false;
  /** Whether the sink got a batch since its last flush. */
  isTouched = false;

  constructor(sink: WatchSink) {
    this.sink = sink;
  }
}
