import type { Timer, Timers } from "@quorate/platform";
import type { Key } from "../key.ts";
import type { Revision } from "../revision.ts";
import { Delivery } from "./delivery.ts";
import { EventDispatcher, type DispatcherLimits } from "./event-dispatcher.ts";
import { readEvents, type LogSource } from "./event-reader.ts";
import { HubStream, type StreamHost } from "./hub-stream.ts";
import { hasRoomForEvents, type WatchEvent } from "./watch-event.ts";
import type { WatcherStatus, WatchSink, WatchStream } from "./watch-stream.ts";
import type { StreamOutput, Watcher, WatcherGroup } from "./watcher.ts";
import { WatcherGroups } from "./watcher-groups.ts";

/** The maximum number of keys in a new watcher's range that are looked up in the index. */
const maxQuietKeys = 64;

/**
 * Delivers every change to every watcher, once and in order.
 *
 * *Synced* watchers have seen everything and get new events from the {@link EventDispatcher}. All
 * others catch up: they read the stored history in slices between turns of the event loop.
 *
 *     created in the past ─┐                          ┌─► sink
 *     parked, then resumed ┼─► unsynced ─ catch-up ───┤
 *     store replaced ──────┘       ▲                  └─► synced ─ new events ─► sink
 *                                  └──── the sink is full ────┘
 *
 * Unsynced watchers are grouped by position, the revision they need next. A slice takes the
 * position that has waited longest, reads the history from there and serves every watcher on the
 * way. Afterwards all of them are at the same position:
 *
 *     positions      3: A    40: B, C    900: D        the store is at 2000, a slice reads 100
 *     first slice    reads 3 to 102 for A, B and C     900: D    103: A, B, C
 *     second slice   reads 900 to 999 for D            103: A, B, C    1000: D
 *
 * So positions only ever merge. A thousand watchers that start anywhere need few passes over the
 * history, and none of them starves.
 */
export class WatchHub implements StreamHost {
  readonly #source: LogSource;
  readonly #timers: Timers;
  readonly #limits: WatchLimits;
  readonly #streams = new Set<HubStream>();
  readonly #groups = new WatcherGroups();
  readonly #dispatcher: EventDispatcher;
  /** Watchers that have to catch up, parked ones included. */
  readonly #unsynced = new Set<Watcher>();
  #syncedCount = 0;
  /** Watchers that can catch up, by the revision they need next; the longest waiting come first. */
  readonly #positions = new Map<number, Set<Watcher>>();
  readonly #parked = new Set<Watcher>();
  #slice: Timer | undefined;
  #eventsTotal = 0;
  #fallbacksTotal = 0;
  #isStopped = false;

  constructor(source: LogSource, timers: Timers, limits: WatchLimits) {
    this.#source = source;
    this.#timers = timers;
    this.#limits = limits;
    this.#dispatcher = new EventDispatcher(source, timers, limits.dispatcher, this.#groups, {
      markUnsynced: (watcher) => this.#markUnsynced(watcher),
      refuse: (watcher, revision) => this.#endCompacted(watcher, revision + 1),
      count: (events) => {
        this.#eventsTotal += events;
      },
    });
  }

  get currentRevision(): Revision {
    return this.#source.currentRevision;
  }

  /** Whether new events are delivered to anyone; if not, the store need not make them. */
  get hasSynced(): boolean {
    return this.#syncedCount > 0;
  }

  openStream(sink: WatchSink): WatchStream {
    const stream = new HubStream(this, sink);
    this.#streams.add(stream);
    return stream;
  }

  /** Delivers the events of one new revision, unless events are gathered. Hot. */
  notify(events: readonly WatchEvent[]): void {
    this.#dispatcher.notify(events);
  }

  /** Keeps events pending until `deliver` is called. */
  gather(): void {
    this.#dispatcher.gather();
  }

  /** Delivers pending events. From now on `notify` does so at once. */
  deliver(): void {
    this.#dispatcher.deliver();
  }

  /** Serves one stream's watchers out of turn, as {@link EventDispatcher.settle} describes. */
  settle(output: StreamOutput, watchers: Iterable<Watcher>): Revision {
    return this.#dispatcher.settle(output, watchers);
  }

  groupOf(key: Key, rangeEnd: Key): WatcherGroup {
    return this.#groups.of(key, rangeEnd);
  }

  /**
   * The history before the compact revision is gone. Watchers that need it are cancelled: parked
   * ones now, all others in the next slice.
   */
  compacted(): void {
    for (const watcher of this.#parked) {
      if (watcher.nextRevision < this.#source.compactRevision) this.#endCompacted(watcher);
    }
    this.#schedule();
  }

  /** Delivers what is pending, then stops catch-up while the store is being replaced. */
  pause(): void {
    this.#dispatcher.finish();
    this.#isStopped = true;
    this.#slice?.cancel();
    this.#slice = undefined;
  }

  /**
   * The store was replaced by a later state. Watchers continue where they were, so they neither
   * miss an event nor get one twice. Say the store was at 7 and is at 20 now:
   *
   *     synced, next revision 8    catches up from 8
   *     waits for revision 15      catches up from 15
   *     waits for revision 30      still waits
   */
  restored(revisionBefore: number): void {
    this.#isStopped = false;
    for (const { synced } of this.#groups.all()) {
      for (const watcher of synced) {
        watcher.nextRevision = Math.max(watcher.nextRevision, revisionBefore + 1);
        if (watcher.nextRevision <= this.currentRevision) this.#markUnsynced(watcher);
      }
    }
    this.compacted();
  }

  register(watcher: Watcher): void {
    const { group } = watcher;
    group.watcherCount++;
    if (watcher.filter.wantsPrevious) group.previousCount++;
    if (this.#hasMissedNothing(watcher)) watcher.nextRevision = this.currentRevision + 1;
    if (watcher.nextRevision > this.currentRevision) this.#sync(watcher);
    else this.#enqueue(watcher);
  }

  unregister(watcher: Watcher): void {
    const { group } = watcher;
    if (watcher.state === "synced") this.#leaveSynced(watcher);
    else this.#leaveUnsynced(watcher);
    watcher.state = "closed";
    if (watcher.filter.wantsPrevious) group.previousCount--;
    group.watcherCount--;
    if (group.watcherCount === 0) this.#groups.delete(group);
  }

  unpark(watcher: Watcher): void {
    this.#parked.delete(watcher);
    this.#enqueue(watcher);
  }

  forget(stream: HubStream): void {
    this.#streams.delete(stream);
  }

  statusOf(watcher: Watcher): WatcherStatus {
    if (watcher.state === "compacted") return "compacted";
    if (watcher.state !== "synced") return "unsynced";
    return watcher.startRevision > this.currentRevision ? "future" : "synced";
  }

  stats(): WatchStats {
    let watcherTotal = 0;
    for (const stream of this.#streams) watcherTotal += stream.watcherCount;
    let oldest = this.currentRevision + 1;
    for (const watcher of this.#unsynced) {
      oldest = Math.min(oldest, watcher.nextRevision);
    }
    return {
      watchStreamTotal: this.#streams.size,
      watcherTotal,
      slowWatcherTotal: this.#unsynced.size,
      eventsTotal: this.#eventsTotal,
      fallbacksTotal: this.#fallbacksTotal,
      pendingRevisions: this.currentRevision + 1 - oldest,
    };
  }

  close(): void {
    this.#dispatcher.stop();
    this.#isStopped = true;
    this.#slice?.cancel();
    for (const stream of this.#streams) stream.close();
  }

  /**
   * After a restart, a whole fleet resumes watches on a few unchanged keys. The index avoids a
   * history scan.
   */
  #hasMissedNothing({ nextRevision, group: { key, rangeEnd } }: Watcher): boolean {
    const { currentRevision, compactRevision } = this.#source;
    if (this.#isStopped || nextRevision > currentRevision || nextRevision <= compactRevision)
      return false;
    return this.#source.isUnchangedSince(nextRevision - 1, key, rangeEnd, maxQuietKeys);
  }

  #sync(watcher: Watcher): void {
    watcher.state = "synced";
    watcher.group.synced.add(watcher);
    this.#syncedCount++;
  }

  #leaveSynced(watcher: Watcher): void {
    if (watcher.group.synced.delete(watcher)) this.#syncedCount--;
  }

  /** Lets a synced watcher catch up from its next revision on. */
  #markUnsynced(watcher: Watcher): void {
    this.#fallbacksTotal++;
    this.#leaveSynced(watcher);
    this.#enqueue(watcher);
  }

  /** Lets a watcher catch up, or parks it if its stream is full. */
  #enqueue(watcher: Watcher): void {
    this.#unsynced.add(watcher);
    if (watcher.output.isFull) {
      watcher.state = "parked";
      this.#parked.add(watcher);
      return;
    }
    watcher.state = "unsynced";
    const watchers = this.#positions.get(watcher.nextRevision);
    if (watchers === undefined) this.#positions.set(watcher.nextRevision, new Set([watcher]));
    else watchers.add(watcher);
    this.#schedule();
  }

  #leaveUnsynced(watcher: Watcher): void {
    this.#unsynced.delete(watcher);
    this.#parked.delete(watcher);
    const watchers = this.#positions.get(watcher.nextRevision);
    watchers?.delete(watcher);
    if (watchers?.size === 0) this.#positions.delete(watcher.nextRevision);
  }

  #schedule(): void {
    if (this.#slice !== undefined || this.#positions.size === 0 || this.#isStopped) return;
    this.#slice = this.#timers.setImmediate(() => {
      this.#slice = undefined;
      this.#runSlice();
      this.#schedule();
    });
  }

  #runSlice(): void {
    this.#cancelCompacted();
    const [begin] = this.#positions.keys();
    if (begin === undefined) return;
    const participants = this.#choose(begin);
    if (participants.length === 0) return;
    const end = this.#replay(begin);
    // Watchers that did not fit move to the back of the queue.
    const left = this.#positions.get(begin);
    if (left !== undefined) {
      this.#positions.delete(begin);
      this.#positions.set(begin, left);
    }
    this.#advance(participants, end);
  }

  /**
   * Reads events from `begin` on for the groups that take part in this slice.
   *
   * @returns First revision that was not read.
   */
  #replay(begin: number): number {
    const matching: WatcherGroup[] = [];
    const addMatching = (group: WatcherGroup): void => {
      if (group.replayed !== undefined) matching.push(group);
    };
    let isShort = false;
    // Once memory is short, one event of each revision tells a group's watchers. The others are not
    // even copied.
    const wants = (group: WatcherGroup, main: number): boolean => {
      const last = isShort ? group.replayed?.at(-1) : undefined;
      return main >= group.replayedFrom && !(last?.refused === "revision" && last.main === main);
    };
    const isWanted = (key: Key, main: number): boolean => {
      matching.length = 0;
      this.#groups.match(key, addMatching);
      return matching.some((group) => wants(group, main));
    };
    const previousOf = this.#source.previousLookup();
    let count = 0;
    return readEvents(this.#source, begin, this.#limits, isWanted, (event) => {
      if (!isShort && !hasRoomForEvents(this.#source.memory, ++count)) {
        isShort = true;
        this.#source.noteRefusedEvents(event.main, `this member has no memory for ${count} events`);
      }
      if (isShort) event.refused = "revision";
      for (const group of matching) {
        if (!wants(group, event.main)) continue;
        if (!isShort && group.previousCount > 0) event.findPrevious(previousOf);
        group.replayed?.push(event);
      }
    });
  }

  /**
   * Takes watchers at `begin`, then others that the slice will reach, out of their positions. Parks
   * those of full streams.
   */
  #choose(begin: number): readonly Watcher[] {
    const { maxRevisions, maxWatchers } = this.#limits;
    const participants: Watcher[] = [];
    const take = (position: number, watchers: Set<Watcher>): void => {
      for (const watcher of watchers) {
        if (participants.length >= maxWatchers) return;
        watchers.delete(watcher);
        if (watcher.output.isFull) {
          this.#enqueue(watcher);
          continue;
        }
        participants.push(watcher);
        const { group } = watcher;
        const isFirst = group.replayed === undefined;
        group.replayed ??= [];
        group.replayedFrom = isFirst ? position : Math.min(group.replayedFrom, position);
      }
      if (watchers.size === 0) this.#positions.delete(position);
    };
    const first = this.#positions.get(begin);
    if (first !== undefined) take(begin, first);
    for (const [position, watchers] of this.#positions) {
      if (participants.length >= maxWatchers) break;
      const isReached = position > begin && position < begin + maxRevisions;
      if (isReached) take(position, watchers);
    }
    return participants;
  }

  /** Sends the participants the events before `end`, and moves them there. */
  #advance(participants: readonly Watcher[], end: number): void {
    const touched = new Set<StreamOutput>();
    const deliveries = new Map<WatcherGroup, Delivery>();
    for (const { group } of participants) {
      const { replayed } = group;
      group.replayed = undefined;
      if (replayed === undefined || replayed.length === 0) continue;
      deliveries.set(group, new Delivery(replayed, this.currentRevision));
    }
    for (const watcher of participants) {
      if (watcher.state === "closed") continue;
      this.#unsynced.delete(watcher);
      const batch = deliveries.get(watcher.group)?.batchFrom(watcher.nextRevision, watcher.filter);
      if (typeof batch === "number") {
        this.#endCompacted(watcher, batch + 1);
        continue;
      }
      if (batch !== undefined && batch.events.length > 0) {
        const { output } = watcher;
        if (output.isFull) {
          this.#enqueue(watcher);
          continue;
        }
        this.#eventsTotal += batch.events.length;
        touched.add(output);
        if (!output.sink.send(watcher.id, batch)) output.isFull = true;
      }
      watcher.nextRevision = Math.max(watcher.nextRevision, end);
      if (watcher.nextRevision > this.currentRevision) this.#sync(watcher);
      else this.#enqueue(watcher);
    }
    for (const { sink } of touched) sink.flush();
  }

  #cancelCompacted(): void {
    const { compactRevision } = this.#source;
    for (const [position, watchers] of this.#positions) {
      if (position >= compactRevision) continue;
      for (const watcher of watchers) this.#endCompacted(watcher);
    }
  }

  /**
   * Ends a watcher, also one whose events are too large: every client knows that it must then read
   * anew.
   */
  #endCompacted(watcher: Watcher, oldest = this.#source.compactRevision): void {
    this.#leaveSynced(watcher);
    this.#leaveUnsynced(watcher);
    watcher.state = "compacted";
    watcher.output.sink.compacted(watcher.id, this.#source.brand(oldest));
  }
}

/** Bounds of one slice of catch-up, and of live delivery. */
export interface WatchLimits {
  /** Most distinct revisions read. */
  readonly maxRevisions: number;
  /** Bytes of rows after which the slice ends with the revision it is reading. */
  readonly maxBytes: number;
  /** Most watchers served. */
  readonly maxWatchers: number;
  /** Bounds of live delivery. */
  readonly dispatcher: DispatcherLimits;
}

/** Watch part of the store's statistics. */
export interface WatchStats {
  readonly watchStreamTotal: number;
  readonly watcherTotal: number;
  readonly slowWatcherTotal: number;
  readonly eventsTotal: number;
  readonly fallbacksTotal: number;
  readonly pendingRevisions: number;
}
