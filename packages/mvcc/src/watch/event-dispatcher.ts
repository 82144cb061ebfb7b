import type { Timer, Timers } from "@quorate/platform";
import type { Revision } from "../revision.ts";
import { Delivery } from "./delivery.ts";
import type { LogSource } from "./event-reader.ts";
import type { PreviousLookup, WatchEvent } from "./watch-event.ts";
import type { StreamOutput, Watcher, WatcherGroup } from "./watcher.ts";
import type { WatcherGroups } from "./watcher-groups.ts";

/** Bounds of live delivery. */
export interface DispatcherLimits {
  /** Most watchers served in one turn. */
  readonly maxWatchers: number;
  /** Bytes of events that may be pending before they are delivered, or dropped for catch-up. */
  readonly maxPendingBytes: number;
}

/** What a dispatcher needs of its hub. */
export interface DispatcherHost {
  /** The watcher cannot be served now; it has to catch up from its next revision on. */
  markUnsynced(watcher: Watcher): void;
  /** The events of a revision are too large for the watcher. */
  refuse(watcher: Watcher, revision: number): void;
  /** A watcher got this many events. */
  count(events: number): void;
}

/**
 * Delivers new events to synced watchers, in three steps:
 *
 *     notify    queues an event with each group that its key matches     once a group
 *     deliver   turns the queued events into batches                     once a set of options
 *     turns     send each watcher its batch and flush the streams        once a watcher
 *
 * Between `gather` and `deliver`, events of many revisions are queued, so that a watcher gets one
 * batch for all of them.
 *
 * One turn serves a bounded number of watchers and the next turns serve the rest. Say 2,500
 * watchers wait for revision 7, and a turn serves 1,000:
 *
 *     turn 1   1,000 get revision 7; their next revision is now 8
 *              revision 8 is written: its events are queued, the delivery goes on
 *     turn 2   1,000 get revision 7
 *     turn 3   500 get revision 7, which ends the delivery; that of revision 8 begins in turn 4
 *
 * Because a watcher's next revision shows whether it was served, one may also be served out of
 * turn, as a progress request does.
 */
export class EventDispatcher {
  readonly #source: LogSource;
  readonly #timers: Timers;
  readonly #limits: DispatcherLimits;
  readonly #groups: WatcherGroups;
  readonly #host: DispatcherHost;
  /** Groups with pending events. */
  #pendingGroups: WatcherGroup[] = [];
  #pendingBytes = 0;
  #isGathering = false;
  /** Groups of the current delivery. */
  #queue: WatcherGroup[] = [];
  /** The group being served, and those of its watchers that still have to be. */
  #next = 0;
  #watchers: Iterator<Watcher> | undefined;
  /** Revision of the store when the current delivery began. */
  #revision: Revision;
  #turn: Timer | undefined;
  /** Outputs to flush. */
  readonly #outputs: StreamOutput[] = [];
  #event: WatchEvent | undefined;
  #previousOf: PreviousLookup | undefined;

  constructor(
    source: LogSource,
    timers: Timers,
    limits: DispatcherLimits,
    groups: WatcherGroups,
    host: DispatcherHost,
  ) {
    this.#source = source;
    this.#timers = timers;
    this.#limits = limits;
    this.#groups = groups;
    this.#host = host;
    this.#revision = source.currentRevision;
  }

  /** Whether a delivery continues in the next turn. */
  get isDelivering(): boolean {
    return this.#queue.length > 0;
  }

  /** Takes the events of one new revision and delivers them, unless events are gathered. Hot. */
  notify(events: readonly WatchEvent[]): void {
    for (const event of events) {
      this.#event = event;
      this.#groups.match(event.key, this.#addPending);
    }
    this.#event = undefined;
    this.#previousOf = undefined;
    if (this.#isGathering && this.#pendingBytes < this.#limits.maxPendingBytes) return;
    this.deliver();
  }

  /** Keeps events pending until `deliver` is called. */
  gather(): void {
    this.#isGathering = true;
  }

  /** Delivers pending events. From now on `notify` does so at once. */
  deliver(): void {
    this.#isGathering = false;
    if (this.#pendingGroups.length === 0) return;
    if (this.isDelivering) {
      if (this.#pendingBytes >= this.#limits.maxPendingBytes) this.#dropPending();
      return;
    }
    this.#begin();
    this.#run(this.#limits.maxWatchers);
  }

  /** Delivers everything now, however long it takes. */
  finish(): void {
    while (this.isDelivering || this.#pendingGroups.length > 0) {
      if (!this.isDelivering) this.#begin();
      this.#run(Number.POSITIVE_INFINITY);
    }
  }

  /** Ends delivery for good. */
  stop(): void {
    this.#turn?.cancel();
    this.#turn = undefined;
  }

  /**
   * Serves the watchers of one stream out of turn.
   *
   * @returns Revision up to which those that are synced have everything.
   */
  settle(output: StreamOutput, watchers: Iterable<Watcher>): Revision {
    if (!this.isDelivering) {
      if (this.#pendingGroups.length === 0) return this.#source.currentRevision;
      this.#begin();
      this.#schedule();
    }
    for (const watcher of watchers) {
      const { delivery } = watcher.group;
      if (delivery !== undefined && watcher.state === "synced") this.#serve(watcher, delivery);
    }
    if (output.isTouched) this.#flush();
    return this.#revision;
  }

  /** Queues the current event with a group. A field, to save a closure for each event. */
  readonly #addPending = (group: WatcherGroup): void => {
    const event = this.#event;
    if (event === undefined || group.synced.size === 0) return;
    if (group.pending.length === 0) this.#pendingGroups.push(group);
    if (group.previousCount > 0)
      event.findPrevious((this.#previousOf ??= this.#source.previousLookup()));
    group.pending.push(event);
    this.#pendingBytes += event.sizeBytes;
  };

  #begin(): void {
    this.#queue = this.#pendingGroups;
    this.#pendingGroups = [];
    this.#pendingBytes = 0;
    this.#next = 0;
    this.#revision = this.#source.currentRevision;
    for (const group of this.#queue) {
      const events = group.pending;
      group.pending = [];
      const last = events[events.length - 1]?.main ?? 0;
      group.delivery = new Delivery(events, this.#source.brand(last));
    }
  }

  /** Serves some watchers, and schedules the next turn if there are more. */
  #run(maxWatchers: number): void {
    let left = maxWatchers;
    for (; this.#next < this.#queue.length; this.#next++) {
      const group = this.#queue[this.#next];
      if (group?.delivery === undefined) continue;
      // The set may change between turns. The iterator skips watchers that have left; those that
      // have joined need a later revision, so `#serve` passes them over.
      this.#watchers ??= group.synced.values();
      for (;;) {
        if (left === 0) {
          this.#flush();
          this.#schedule();
          return;
        }
        const next = this.#watchers.next();
        if (next.done === true) break;
        left--;
        this.#serve(next.value, group.delivery);
      }
      this.#watchers = undefined;
      group.delivery = undefined;
    }
    this.#queue = [];
    this.#flush();
    if (this.#pendingGroups.length > 0 && !this.#isGathering) this.#schedule();
  }

  #schedule(): void {
    this.#turn ??= this.#timers.setImmediate(() => {
      this.#turn = undefined;
      if (!this.isDelivering) this.#begin();
      this.#run(this.#limits.maxWatchers);
    });
  }

  #serve(watcher: Watcher, delivery: Delivery): void {
    if (delivery.last < watcher.nextRevision) return;
    const { output } = watcher;
    if (output.isFull) {
      watcher.nextRevision = Math.max(watcher.nextRevision, delivery.first);
      this.#host.markUnsynced(watcher);
      return;
    }
    const batch = delivery.batchFrom(watcher.nextRevision, watcher.filter);
    if (typeof batch === "number") return this.#host.refuse(watcher, batch);
    watcher.nextRevision = delivery.last + 1;
    if (batch.events.length === 0) return;
    this.#host.count(batch.events.length);
    if (!output.isTouched) {
      output.isTouched = true;
      this.#outputs.push(output);
    }
    if (!output.sink.send(watcher.id, batch)) output.isFull = true;
  }

  #flush(): void {
    for (const output of this.#outputs) {
      output.isTouched = false;
      output.sink.flush();
    }
    this.#outputs.length = 0;
  }

  /**
   * Drops the pending events, because too many were written during the current delivery. The
   * watchers they were for read them from the store instead.
   */
  #dropPending(): void {
    for (const group of this.#pendingGroups) {
      const { delivery, pending, synced } = group;
      const first = pending[0]?.main ?? 0;
      group.pending = [];
      for (const watcher of synced) {
        const isServed = delivery === undefined || delivery.last < watcher.nextRevision;
        const from = isServed ? first : delivery.first;
        watcher.nextRevision = Math.max(watcher.nextRevision, from);
        if (watcher.nextRevision <= this.#source.currentRevision) this.#host.markUnsynced(watcher);
      }
    }
    this.#pendingGroups = [];
    this.#pendingBytes = 0;
  }
}
