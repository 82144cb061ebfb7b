/**
 * Knows how old the picture may be that a watch gives of some keys.
 *
 * A silent watch may be idle, cut off, or served by a member that is cut off. So a quorum is asked
 * for its revision now and then. Once the watch has reached that, its picture is as old as the
 * request:
 *
 *     12:00:02    request     revision 70, 12 keys
 *     12:00:02    watch       everything up to 71: current as of 12:00:02
 *
 * etcd does not always respond to a progress request. Then the range is asked for newer keys.
 *
 * A store that was restored while the client was away can have passed its former revision, so that
 * the watch resumes without an error. So after each break of the watch, the picture counts as
 * current only once its outline has been compared with the store.
 */
import { sleep, within } from "@quorate/platform";

import type { Client } from "../client.ts";
import { EtcdError } from "../errors.ts";
import type { KeyRange } from "../calls/key-range.ts";
import type { KeyValue } from "../calls/key-value.ts";
import type { CallOptions } from "../options.ts";
import { compareOutline, hasNewerPut, outlineAfter, type RangeOutline } from "./range-outline.ts";
import type { WatchBatch, Watcher } from "./watcher.ts";

const retryMillis = 250;
/** Requests that overlap are at least this far apart, which bounds their number. */
const minOverlapMillis = 2_000;

/** The state of the range as a quorum reported it. */
interface Probe {
  readonly revision: number;
  readonly count: number;
  /** When it was requested; monotonic. */
  readonly askedMillis: number;
}

/** The age of a watch. `Mirror` does all of this for its users. @internal */
export class WatchAge {
  readonly #client: Client;
  readonly #range: KeyRange;
  #watcher: Watcher | undefined;
  #asOfMillis: number;
  /** The probe whose revision the watch has not reached yet. */
  #open: Probe | undefined;
  #revision = 0;
  /** The revision of the last read or event. */
  #changedRevision = 0;
  #outline: RangeOutline = { count: 0, putRevision: 0, lastPut: undefined, lastDeleted: undefined };
  /** The number of the watch's breaks after which the outline has agreed with the store. */
  #checkedBreaks = 0;

  /** @param range - All keys that are watched. */
  constructor(client: Client, range: KeyRange) {
    this.#client = client;
    this.#range = range;
    this.#asOfMillis = this.#now();
  }

  /** How long the watched data may have been outdated. A few seconds are normal. */
  get millis(): number {
    return this.#now() - this.#asOfMillis;
  }

  /** All changes up to this revision have taken effect. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * Whether the watch has had a break, or was given up, since the store agreed with the picture.
   */
  get isInDoubt(): boolean {
    return this.#watcher?.breaks !== this.#checkedBreaks;
  }

  /**
   * Must be called when all keys have been read.
   *
   * @param watcher - From the next revision, with the option `progress`.
   * @param newest - The pair with the highest mod revision.
   */
  begin(watcher: Watcher, { revision, count, askedMillis }: Probe, newest?: KeyValue): void {
    this.#watcher = watcher;
    // In a store that was replaced, revisions begin anew.
    this.#open = undefined;
    this.#revision = revision;
    this.#changedRevision = revision;
    const putRevision = newest?.modRevision ?? revision;
    this.#outline = { count, putRevision, lastPut: newest, lastDeleted: undefined };
    this.#checkedBreaks = 0;
    this.#asOfMillis = Math.max(this.#asOfMillis, askedMillis);
  }

  /** Must be called with each batch of the watch when it has taken effect. */
  follow(batch: WatchBatch): void {
    if (batch.kind === "events") {
      this.#changedRevision = batch.revision;
      this.#outline = outlineAfter(this.#outline, batch.events);
    }
    this.#reach(batch.revision);
  }

  /**
   * Compares the picture with the store, and ends the watch if they differ. Must be called when the
   * watch has resumed, before it is followed further.
   *
   * @param resumption - The batch that reports the resumption.
   * @returns Whether they agree. Otherwise all keys must be read again.
   * @throws The store's error.
   */
  async checkHistory(
    { revision, breaks = 0 }: WatchBatch & { readonly kind: "progress" },
    options: CallOptions,
  ): Promise<boolean> {
    const watcher = this.#watcher;
    if (watcher === undefined) return false;
    const then = { ...options, revision: this.#revision };
    const agreed = await compareOutline(this.#client, this.#range, this.#outline, then);
    if (watcher !== this.#watcher) return false;
    if (agreed === undefined) {
      this.#giveUp();
      return false;
    }
    this.#checkedBreaks = breaks;
    // The watch goes over the later revisions again, and a restored store has changes there.
    this.#revision = revision;
    return true;
  }

  /**
   * Asks at an interval until the signal aborts. A slow response does not hold up the next request.
   */
  async keepAsking(signal: AbortSignal, intervalMillis: number = 2_000): Promise<void> {
    const { runtime, closed } = this.#client;
    const ask = (): Promise<boolean> =>
      this.#ask({ signal }).then(
        () => true,
        (error: unknown) => {
          if (!(error instanceof EtcdError) && !signal.aborted) throw error;
          return false;
        },
      );
    let delayMillis = intervalMillis;
    while ((await sleep(runtime.timers, delayMillis, signal)) && !closed.aborted) {
      const nextMillis = this.#now() + intervalMillis;
      const waitMillis = Math.max(intervalMillis, minOverlapMillis);
      const hasFailed = (await within(runtime.timers, waitMillis, ask(), signal)) === false;
      delayMillis = hasFailed
        ? Math.min(retryMillis, intervalMillis)
        : Math.max(0, nextMillis - this.#now());
    }
  }

  async #ask(options: CallOptions): Promise<void> {
    const askedMillis = this.#now();
    const watcher = this.#watcher;
    const reached = this.#revision;
    const hasProgress = this.#open === undefined;
    // An unbroken watch of a store in this process is silent only because nothing has changed.
    if (this.#client.hasOwnStore && hasProgress && !this.isInDoubt && watcher?.hasEnded === false) {
      this.#asOfMillis = askedMillis;
      return;
    }
    const counting = { ...options, countOnly: true };
    const { revision, count } = await this.#client.range(this.#range, counting);
    if (watcher === undefined || watcher !== this.#watcher) return;
    // The response to a later request has overtaken this one.
    if (askedMillis < (this.#open?.askedMillis ?? this.#asOfMillis)) return;
    if (revision < reached) {
      this.#giveUp();
      return;
    }
    this.#open = { revision, count, askedMillis };
    if (this.#reach(0)) return;
    watcher.requestProgress();
    if (hasProgress) return;
    const outline = this.#outline;
    const agreed = await compareOutline(this.#client, this.#range, outline, options);
    const isCurrent =
      agreed !== undefined && !(await hasNewerPut(this.#client, this.#range, outline, options));
    if (watcher !== this.#watcher) return;
    if (isCurrent) {
      this.#asOfMillis = Math.max(this.#asOfMillis, askedMillis);
      this.#reach(agreed);
    } else if (this.#revision === reached) watcher.noteBehind();
  }

  /** @returns Whether no probe is open any more. */
  #reach(revision: number): boolean {
    this.#revision = Math.max(this.#revision, revision);
    const probe = this.#open;
    if (probe !== undefined && (this.#revision < probe.revision || this.isInDoubt)) return false;
    this.#open = undefined;
    if (probe === undefined) return true;
    const isComparable = this.#changedRevision <= probe.revision;
    if (isComparable && probe.count !== this.#outline.count) this.#giveUp();
    else this.#asOfMillis = Math.max(this.#asOfMillis, probe.askedMillis);
    return true;
  }

  /** Ends the watch, so that its owner reads all keys again. */
  #giveUp(): void {
    this.#watcher?.close();
    this.#watcher = undefined;
  }

  #now(): number {
    return this.#client.runtime.clock.monotonicMillis();
  }
}
