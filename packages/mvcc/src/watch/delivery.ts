import type { WatchEvent } from "./watch-event.ts";
import type { WatchBatch } from "./watch-stream.ts";

/** Which events a watcher wants, and in which form. */
export class WatchFilter {
  readonly withoutPuts: boolean;
  readonly withoutDeletes: boolean;
  readonly wantsPrevious: boolean;
  /** The three options as a number in [0, 8): watchers with the same number get the same batch. */
  readonly number: number;

  constructor(withoutPuts: boolean, withoutDeletes: boolean, wantsPrevious: boolean) {
    this.withoutPuts = withoutPuts;
    this.withoutDeletes = withoutDeletes;
    this.wantsPrevious = wantsPrevious;
    this.number = (withoutPuts ? 4 : 0) + (withoutDeletes ? 2 : 0) + (wantsPrevious ? 1 : 0);
  }

  accepts(event: WatchEvent): boolean {
    return event.isTombstone ? !this.withoutDeletes : !this.withoutPuts;
  }
}

/**
 * Events of one watcher group, made into as few batches as possible. There is one batch for each
 * combination of options, and all watchers that chose it share the object:
 *
 *     events       put a at 7, delete a at 8
 *     1,000 watchers without options      one batch: put, delete
 *     10 watchers without deletes         one batch: put
 *     a watcher that joined at 8          a batch of its own: delete
 */
export class Delivery {
  /** Revision of the first event. */
  readonly first: number;
  /** Revision of the last event. */
  readonly last: number;
  readonly #events: readonly WatchEvent[];
  readonly #revision: WatchBatch["revision"];
  readonly #batches: (WatchBatch | number | undefined)[] = [];

  /**
   * @param events - In order, at least one; all events of each revision.
   * @param revision - For the header.
   */
  constructor(events: readonly WatchEvent[], revision: WatchBatch["revision"]) {
    this.#events = events;
    this.#revision = revision;
    this.first = events[0]?.main ?? 0;
    this.last = events[events.length - 1]?.main ?? 0;
  }

  /**
   * The events from a revision on that pass the filter, perhaps none; or the revision of one that
   * was refused.
   */
  batchFrom(revision: number, filter: WatchFilter): WatchBatch | number {
    if (revision > this.first) return this.#make(revision, filter);
    return (this.#batches[filter.number] ??= this.#make(revision, filter));
  }

  #make(revision: number, filter: WatchFilter): WatchBatch | number {
    for (const event of this.#events) {
      if (event.refused === undefined || event.main < revision) continue;
      if (event.refused === "revision" || (filter.wantsPrevious && filter.accepts(event)))
        return event.main;
    }
    const events: Uint8Array[] = [];
    let sizeBytes = 0;
    for (const event of this.#events) {
      if (event.main < revision || !filter.accepts(event)) continue;
      const wire = filter.wantsPrevious ? event.withPrevious() : event.plain();
      events.push(wire);
      sizeBytes += wire.length;
    }
    return { revision: this.#revision, events, sizeBytes };
  }
}
