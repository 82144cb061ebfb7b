import { isInvertedRange, rangeEndNone, type Key } from "../key.ts";
import type { Revision } from "../revision.ts";
import { WatchFilter } from "./delivery.ts";
import type {
  WatcherStatus,
  WatchRequest,
  WatchResult,
  WatchSink,
  WatchStream,
} from "./watch-stream.ts";
import { StreamOutput, Watcher, type WatcherGroup } from "./watcher.ts";

/** What a stream needs of its hub. */
export interface StreamHost {
  readonly currentRevision: Revision;
  /** The group that a watcher of a key or range joins. */
  groupOf(key: Key, rangeEnd: Key): WatcherGroup;
  register(watcher: Watcher): void;
  unregister(watcher: Watcher): void;
  /** Lets a parked watcher catch up. */
  unpark(watcher: Watcher): void;
  statusOf(watcher: Watcher): WatcherStatus;
  /**
   * Serves the watchers of a stream; returns the revision up to which synced ones have everything.
   */
  settle(output: StreamOutput, watchers: Iterable<Watcher>): Revision;
  /** The stream was closed. */
  forget(stream: HubStream): void;
}

export class HubStream implements WatchStream {
  readonly #hub: StreamHost;
  readonly #output: StreamOutput;
  readonly #watchers = new Map<number, Watcher>();
  #nextId = 0;
  #isClosed = false;

  constructor(hub: StreamHost, sink: WatchSink) {
    this.#hub = hub;
    this.#output = new StreamOutput(sink);
  }

  get watcherCount(): number {
    return this.#watchers.size;
  }

  watch(request: WatchRequest): WatchResult {
    const startRevision = request.startRevision ?? 0;
    const key = request.key === "" ? "\0" : request.key;
    const rangeEnd = request.rangeEnd ?? rangeEndNone;
    if (startRevision < 0) return { kind: "refused", reason: "negative-start-revision" };
    if (isInvertedRange(key, rangeEnd)) return { kind: "refused", reason: "empty-range" };
    const wanted = request.watchId ?? 0;
    if (wanted !== 0 && this.#watchers.has(wanted)) {
      return { kind: "refused", reason: "duplicate-id" };
    }
    const watchId = wanted === 0 ? this.#chooseId() : wanted;
    const revision = this.#hub.currentRevision;
    const watcher = new Watcher(watchId, this.#output, {
      group: this.#hub.groupOf(key, rangeEnd),
      startRevision,
      nextRevision: startRevision === 0 ? revision + 1 : startRevision,
      filter: new WatchFilter(
        request.withoutPuts === true,
        request.withoutDeletes === true,
        request.previousKeyValue === true,
      ),
    });
    this.#watchers.set(watchId, watcher);
    this.#hub.register(watcher);
    if (this.#isClosed) this.#hub.unregister(watcher);
    return { kind: "created", watchId, revision };
  }

  cancel(watchId: number): boolean {
    const watcher = this.#watchers.get(watchId);
    if (watcher === undefined) return false;
    this.#watchers.delete(watchId);
    this.#hub.unregister(watcher);
    return true;
  }

  progressRevision(): Revision | undefined {
    if (this.#watchers.size === 0) return undefined;
    const revision = this.settle();
    for (const watchId of this.#watchers.keys()) {
      if (!this.isCaughtUp(watchId, revision)) return undefined;
    }
    return revision;
  }

  settle(): Revision {
    return this.#hub.settle(this.#output, this.#watchers.values());
  }

  isCaughtUp(watchId: number, revision: Revision): boolean {
    const watcher = this.#watchers.get(watchId);
    if (watcher === undefined || this.#hub.statusOf(watcher) !== "synced") return false;
    // A watcher that starts later has not caught up, even if its first revision is written already:
    // the delivery of that revision has not begun.
    if (watcher.startRevision > revision) return false;
    return watcher.nextRevision <= revision + 1;
  }

  statusOf(watchId: number): WatcherStatus | undefined {
    const watcher = this.#watchers.get(watchId);
    return watcher === undefined ? undefined : this.#hub.statusOf(watcher);
  }

  watchIds(): IterableIterator<number> {
    return this.#watchers.keys();
  }

  resume(): void {
    if (!this.#output.isFull) return;
    this.#output.isFull = false;
    for (const watcher of this.#watchers.values()) {
      if (watcher.state === "parked") this.#hub.unpark(watcher);
    }
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const watcher of this.#watchers.values()) this.#hub.unregister(watcher);
    this.#watchers.clear();
    this.#hub.forget(this);
  }

  /** As in etcd, ids go up, and that of a cancelled watcher is not chosen again. */
  #chooseId(): number {
    while (this.#watchers.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }
}
