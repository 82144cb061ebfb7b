/**
 * Keeps the totals of a shard set from falling when another replica leads. A replica that has missed
 * samples has lower totals than the leader, and a receiver would take the fall for a counter reset and
 * count the whole total again.
 *
 * The leader announces a digest of each flush in the store before it sends it. A follower compares that
 * with its own, and if the totals differ, fetches the leader's and continues from them. It closes the next
 * window only after that, so both have the same windows behind them:
 *
 * ```text
 * leader      closes 12:01: 100005   announces   sends       closes 12:02: 100009   dies
 * follower    closes 12:01: 100000   compares    adopts      closes 12:02: 100009   leads, sends 12:02
 * ```
 *
 * A new leader whose totals differ from the last announcement, and that cannot fetch the announced ones,
 * restarts its totals from 0. That is a proper counter reset, so `rate()` stays right.
 */
import { type Client, EtcdError } from "@quorate/client";
import { type Logger, messageOf, redactUrl, sleep } from "@quorate/platform";
import type { ComparisonStatus } from "@quorate/placement/internal";
import type { Leadership } from "@quorate/recipes";
import { lookbackMillis } from "../aggregate/counter.ts";
import { digestAt, isComparable } from "../aggregate/digest.ts";
import type { Digest } from "../model/flush.ts";
import { readReference, type Reference, type TotalsExchange } from "../pipeline/totals-exchange.ts";
import type { TransferredState } from "../storage/saved-state.ts";
import { type Announcement, Announcements } from "./announcements.ts";
import type { Peers } from "./peers.ts";
import { farMore, Successors } from "./successors.ts";

export interface ReconcilerDependencies {
  readonly client: Client;
  readonly logger: Logger;
  readonly totals: TotalsExchange;
  readonly peers: Peers;
  readonly comparison: ComparisonStatus;
  readonly latenessMillis: number;
}

/** How far one window length is reconciled. */
interface Track {
  /** The announcement that was last compared, and the last one that this instance's totals continue. */
  compared?: Announcement;
  verified?: Announcement;
  /** The end of the first window in the current unbroken run of verified announcements. */
  sinceMillis: number;
  /** Fetched totals that wait until this instance has closed the same windows. */
  reference?: Reference | undefined;
  /** The announcement that this instance lags behind, and the monotonic time at which it fetches its totals. */
  lag?: { readonly announced: Announcement; fetchMillis: number };
  /** The end of an announcement that this follower is ahead of, and the monotonic time since when it is overdue. */
  lead?: { readonly endMillis: number; readonly sinceMillis: number };
  /** The attempt that is under way. */
  work?: Promise<Outcome> | undefined;
  /** The monotonic time before which a follower does not fetch again. */
  retryMillis: number;
}

type Outcome = "verified" | "behind" | "differs";

/** The pause between two comparisons, and after a failure of the store. */
const pauseMillis = 100;
/** The pause after a failed fetch. */
const retryMillis = 1_000;
/** A follower that lags behind an announcement for this long fetches the totals, in case the leader dies. */
const lagMillis = 1_000;
/** A replica that sends nothing for this long is not waited for. */
const silenceMillis = 5_000;
/** A follower asks the leader to resign if that announces no window for this long after it is due. */
const overdueMillis = 5_000;
/** A follower asks the leader to resign at most this often. */
const resignPauseMillis = 60_000;

export class Reconciler {
  readonly #successors: Successors;
  readonly #url: string;
  readonly #dependencies: ReconcilerDependencies;
  readonly #store: Announcements;
  readonly #tracks = new Map<number, Track>();
  /** The announcements by window length; undefined until they are read. */
  #announced: Map<number, Announcement> | undefined;
  /** The window lengths for which this instance leads with totals that it may send. */
  #led: ReadonlySet<number> = new Set();
  #isLeading = false;
  #askedMillis = -Infinity;

  /** @param url - Where this instance listens. */
  constructor(prefix: string, url: string, dependencies: ReconcilerDependencies) {
    this.#successors = new Successors(prefix, url, dependencies);
    this.#url = url;
    this.#dependencies = dependencies;
    this.#store = new Announcements(dependencies.client, prefix);
  }

  /**
   * The end of the last window that this instance may close, so that it can still adopt the leader's totals.
   *
   * @param sentMillis - The end of the last window that any receiver has.
   */
  closingLimit(windowMillis: number, sentMillis: number): number {
    if (this.#announced === undefined) return -Infinity;
    const announced = this.#announced.get(windowMillis);
    // A leader of an earlier release sends without announcing.
    if (
      announced === undefined ||
      this.#led.has(windowMillis) ||
      sentMillis > announced.endMillis + windowMillis
    )
      return Infinity;
    const { verified, reference } = this.#trackOf(windowMillis);
    if (reference !== undefined) return reference.closedMillis;
    return announced.endMillis + (isSame(verified, announced) ? windowMillis : 0);
  }

  /** Follows the announcements, until the signal aborts. @throws The store's error. */
  async watch(signal: AbortSignal): Promise<void> {
    const { all, revision } = await this.#store.read(signal);
    this.#announced = all;
    for await (const [windowMillis, announcement] of this.#store.watch(revision, signal))
      all.set(windowMillis, announcement);
  }

  /** Reconciles this instance with each announcement while it follows, until the signal aborts. */
  async follow(signal: AbortSignal): Promise<void> {
    while (await sleep(this.#dependencies.client.runtime.timers, pauseMillis, signal)) {
      for (const [windowMillis, announced] of this.#announced ?? [])
        if (
          !this.#isLeading &&
          (await this.#reconcile(windowMillis, announced, signal)) === "verified"
        )
          this.#checkLeader(windowMillis, announced, signal);
    }
  }

  /** Why this leader should not resign now; undefined if the next replica can continue its results. */
  async objection(): Promise<string | undefined> {
    const asked = [...this.#tracks].map(async ([windowMillis, { verified }]) => {
      if (verified === undefined) return undefined;
      // A follower may close the newest window a lateness after the leader, and so is asked for an earlier one.
      const { client, totals, latenessMillis } = this.#dependencies;
      const dueMillis = client.runtime.clock.wallMillis() - latenessMillis;
      const endMillis = Math.min(
        verified.endMillis,
        Math.floor(dueMillis / windowMillis) * windowMillis,
      );
      return await this.#successors.objection(
        windowMillis,
        totals.digestAt(windowMillis, endMillis),
      );
    });
    return (await Promise.all(asked)).find(Boolean);
  }

  /**
   * Begins a term as the leader.
   *
   * @param unannouncedMillis - The end of the last window that a leader may have sent without announcing it.
   * @param resign - Ends the term, so that a replica with more samples sends the next window.
   * @throws The store's error.
   */
  async lead(
    leadership: Leadership,
    unannouncedMillis: (windowMillis: number, isAnnounced: boolean) => number,
    resign: () => Promise<void>,
  ): Promise<Term> {
    // The watch may lag behind what the previous leader has written.
    const { all } = await this.#store.read(leadership.lost);
    for (const [windowMillis, announced] of all) this.#announced?.set(windowMillis, announced);
    const led = new Set<number>();
    [this.#led, this.#isLeading] = [led, true];
    const announcedMillis = new Map<number, number>();
    const underWay = new Map<number, Promise<number | undefined>>();
    const announce = async (windowMillis: number): Promise<number | undefined> => {
      if (!led.has(windowMillis)) {
        const last = all.get(windowMillis);
        const sentMillis = unannouncedMillis(windowMillis, last !== undefined);
        if (!(await this.#takeOver(windowMillis, last, sentMillis, leadership))) return undefined;
        led.add(windowMillis);
        const { client, comparison, totals } = this.#dependencies;
        if (
          client.runtime.clock.wallMillis() - (comparison.lastDifferedMillis ?? 0) <
          lookbackMillis
        )
          await totals.repeatMarkers(windowMillis);
      }
      const { totals } = this.#dependencies;
      const endMillis = totals.closedMillis(windowMillis) ?? -Infinity;
      if (endMillis > (announcedMillis.get(windowMillis) ?? -Infinity)) {
        const trail = totals.trailAt(windowMillis, endMillis);
        const announcement = { ...totals.digestAt(windowMillis, endMillis), trail, url: this.#url };
        if (await this.#hasBetter(windowMillis, announcement)) return void (await resign());
        if (!(await this.#write(leadership, windowMillis, announcement))) return undefined;
        announcedMillis.set(windowMillis, endMillis);
        Object.assign(this.#trackOf(windowMillis), {
          compared: announcement,
          verified: announcement,
        });
      }
      return announcedMillis.get(windowMillis);
    };
    return {
      announce: (windowMillis) => {
        const work =
          underWay.get(windowMillis) ??
          announce(windowMillis).finally(() => underWay.delete(windowMillis));
        underWay.set(windowMillis, work);
        return work;
      },
      [Symbol.dispose]: () => {
        [this.#led, this.#isLeading] = [new Set(), false];
      },
    };
  }

  /** Whether another replica has more of the samples of a window that this leader is about to announce. */
  async #hasBetter(windowMillis: number, own: Digest): Promise<boolean> {
    const last = this.#trackOf(windowMillis).verified;
    const url = last && (await this.#successors.findBetter(windowMillis, own, last));
    if (url === undefined) return false;
    const fields = { replica: redactUrl(url), windowMillis, series: own.inputs };
    this.#dependencies.logger.warn(
      "Another replica has more samples of a window; resigning",
      fields,
    );
    return true;
  }

  /** Makes sure that the totals continue what receivers may have. @returns False if it is too early for that. */
  async #takeOver(
    windowMillis: number,
    last: Announcement | undefined,
    unannouncedMillis: number,
    { lost }: Leadership,
  ): Promise<boolean> {
    const { client, totals, logger, comparison } = this.#dependencies;
    const track = this.#trackOf(windowMillis);
    await track.work;
    if (unannouncedMillis > (last?.endMillis ?? 0)) {
      if ((totals.closedMillis(windowMillis) ?? 0) < unannouncedMillis) return false;
    } else {
      const outcome = last && (await this.#reconcile(windowMillis, last, lost));
      if (outcome !== "differs") return outcome !== "behind";
    }
    if (lost.aborted) return false;
    const restarted = await totals.restart(windowMillis, track.verified?.endMillis ?? -Infinity);
    comparison.restartedTotals += restarted;
    comparison.problem = undefined;
    if (restarted > 0) {
      comparison.lastRestartedMillis = client.runtime.clock.wallMillis();
      const reason =
        "what the previous leader has sent is not known; receivers see a counter reset, and may lack one window";
      logger.warn("Totals restart from 0", { windowMillis, totals: restarted, reason });
    }
    return true;
  }

  #reconcile(windowMillis: number, announced: Announcement, signal: AbortSignal): Promise<Outcome> {
    const track = this.#trackOf(windowMillis);
    track.work ??= this.#attempt(windowMillis, track, announced, signal).finally(
      () => (track.work = undefined),
    );
    return track.work;
  }

  async #attempt(
    windowMillis: number,
    track: Track,
    announced: Announcement,
    signal: AbortSignal,
  ): Promise<Outcome> {
    const { totals, comparison } = this.#dependencies;
    if (isSame(track.verified, announced)) return "verified";
    const closedMillis = totals.closedMillis(windowMillis) ?? announced.endMillis;
    if (closedMillis < announced.endMillis) {
      await this.#fetchAhead(windowMillis, track, announced, signal);
      return "behind";
    }
    const own = totals.digestAt(windowMillis, announced.endMillis);
    if (!isSame(track.compared, announced)) this.#count(own, announced, signal);
    track.compared = announced;
    const untilMillis = track.verified?.endMillis ?? -Infinity;
    const isNext = untilMillis === announced.endMillis - windowMillis;
    const trail = totals.trailAt(windowMillis, announced.endMillis);
    const hasDiffered = trail !== announced.trail && trail !== 0 && announced.trail !== 0;
    if (
      (own.totals !== announced.totals || hasDiffered) &&
      isComparable(own.totals, announced.totals)
    ) {
      // A follower that is ahead waits for the leader, which has nothing to adopt yet.
      if (closedMillis > announced.endMillis && !this.#isLeading && !track.reference)
        return "differs";
      if (!continues(track.reference, announced))
        track.reference = await this.#fetch(windowMillis, track, announced, signal);
      const { reference } = track;
      if (reference === undefined) return "differs";
      if (reference.closedMillis > (totals.closedMillis(windowMillis) ?? Infinity)) return "behind";
      const sinceMillis = isNext ? track.sinceMillis : Infinity;
      const adopted = await totals.adopt(reference, { sinceMillis, untilMillis });
      track.reference = undefined;
      if (adopted === undefined) return "differs";
      comparison.adoptedTotals += adopted;
    }
    if (!isNext) track.sinceMillis = announced.endMillis;
    [track.verified, track.reference, comparison.problem] = [announced, undefined, undefined];
    return "verified";
  }

  /** Fetches the totals of a window that is not closed here yet, once, because the leader may be gone by then. */
  async #fetchAhead(
    windowMillis: number,
    track: Track,
    announced: Announcement,
    signal: AbortSignal,
  ): Promise<void> {
    if (continues(track.reference, announced)) return;
    track.reference = undefined;
    const nowMillis = this.#dependencies.client.runtime.clock.monotonicMillis();
    if (track.lag === undefined || !isSame(track.lag.announced, announced))
      track.lag = { announced, fetchMillis: nowMillis + lagMillis };
    const { lag } = track;
    if (lag.fetchMillis === Infinity || (nowMillis < lag.fetchMillis && !this.#isLeading)) return;
    lag.fetchMillis = Infinity;
    track.reference = await this.#read(windowMillis, track, announced, signal).catch(
      () => undefined,
    );
  }

  /** Fetches the totals from the replica that has announced them; undefined if that fails. */
  async #fetch(
    windowMillis: number,
    track: Track,
    announced: Announcement,
    signal: AbortSignal,
  ): Promise<Reference | undefined> {
    const { client, logger, comparison } = this.#dependencies;
    const { clock } = client.runtime;
    if (!this.#isLeading && clock.monotonicMillis() < track.retryMillis) return undefined;
    try {
      return await this.#read(windowMillis, track, announced, signal);
    } catch (error) {
      const problem = `Cannot fetch the totals of ${redactUrl(announced.url)}: ${messageOf(error)}`;
      if (comparison.problem === undefined && !signal.aborted)
        logger.warn("This replica's totals differ from the leader's", { problem });
      comparison.problem = problem;
      track.retryMillis = clock.monotonicMillis() + retryMillis;
      return undefined;
    }
  }

  /** @returns Undefined if the announcement is this instance's own. @throws Error with the reason. */
  async #read(
    windowMillis: number,
    track: Track,
    announced: Announcement,
    signal: AbortSignal,
  ): Promise<Reference | undefined> {
    const { client, peers } = this.#dependencies;
    const { timers } = client.runtime;
    if (announced.url === this.#url) return undefined;
    const silence = new AbortController();
    const abort = (): void => silence.abort(new Error("it does not respond"));
    let timer = timers.setTimer(silenceMillis, abort);
    const request = { windowMillis, afterMillis: track.verified?.endMillis ?? 0 };
    async function* parts(): AsyncGenerator<TransferredState> {
      for await (const part of peers.fetchTotals(
        announced.url,
        request,
        AbortSignal.any([signal, silence.signal]),
      )) {
        timer.cancel();
        timer = timers.setTimer(silenceMillis, abort);
        yield part;
      }
    }
    try {
      const reference = await readReference(parts());
      if (!continues(reference, announced)) throw new Error("it no longer has the announced ones");
      return reference;
    } catch (error) {
      throw silence.signal.aborted ? silence.signal.reason : error;
    } finally {
      timer.cancel();
    }
  }

  #count(own: Digest, announced: Announcement, signal: AbortSignal): void {
    const { client, comparison } = this.#dependencies;
    const { clock } = client.runtime;
    if (announced.url === this.#url) return;
    const differs = own.totals !== announced.totals || own.results !== announced.results;
    comparison.flushes += 1;
    if (differs) {
      comparison.differingFlushes += 1;
      comparison.differingInARow += 1;
      comparison.lastDifferedMillis = clock.wallMillis();
    } else if (own.inputs > 0) comparison.differingInARow = 0;
    if (this.#isLeading || own.inputs <= farMore * announced.inputs + 1) return;
    const fields = { series: announced.inputs, ownSeries: own.inputs };
    this.#askToResign("gets fewer samples than this replica", announced, fields, signal);
  }

  /** Replaces a leader that waits for samples which this follower has. */
  #checkLeader(windowMillis: number, announced: Announcement, signal: AbortSignal): void {
    const { client, totals, latenessMillis } = this.#dependencies;
    const { clock } = client.runtime;
    const [track, { endMillis }] = [this.#trackOf(windowMillis), announced];
    const closedMillis = totals.closedMillis(windowMillis) ?? -Infinity;
    const isOverdue =
      closedMillis > endMillis && clock.wallMillis() > endMillis + windowMillis + latenessMillis;
    const { inputs } = totals.digestAt(windowMillis, closedMillis);
    if (!isOverdue || announced.url === this.#url || inputs === 0) return;
    // A follower that lacks series itself may only have given up on the same senders sooner.
    const patienceMillis = inputs * farMore >= announced.inputs ? overdueMillis : resignPauseMillis;
    if (track.lead?.endMillis !== endMillis)
      track.lead = { endMillis, sinceMillis: clock.monotonicMillis() };
    if (clock.monotonicMillis() - track.lead.sinceMillis >= patienceMillis)
      this.#askToResign("is behind this replica", announced, { windowMillis }, signal);
  }

  #askToResign(
    reason: string,
    announced: Announcement,
    fields: Readonly<Record<string, number>>,
    signal: AbortSignal,
  ): void {
    const { client, logger, peers } = this.#dependencies;
    const nowMillis = client.runtime.clock.monotonicMillis();
    if (nowMillis - this.#askedMillis < resignPauseMillis) return;
    this.#askedMillis = nowMillis;
    logger.warn(`The leader ${reason}; asking it to resign`, {
      leader: redactUrl(announced.url),
      ...fields,
    });
    peers.askToResign(announced.url, signal).catch((error: unknown) => {
      logger.warn("The leader did not resign", { reason: messageOf(error) });
    });
  }

  /** Writes an announcement, and retries while the store is unavailable. @returns Whether this instance still leads. */
  async #write(
    leadership: Leadership,
    windowMillis: number,
    announcement: Announcement,
  ): Promise<boolean> {
    while (leadership.isHeld()) {
      try {
        return await this.#store.write(leadership, windowMillis, announcement);
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        await sleep(this.#dependencies.client.runtime.timers, pauseMillis, leadership.lost);
      }
    }
    return false;
  }

  #trackOf(windowMillis: number): Track {
    const track = this.#tracks.get(windowMillis) ?? {
      sinceMillis: Infinity,
      retryMillis: -Infinity,
    };
    this.#tracks.set(windowMillis, track);
    return track;
  }
}

/** One instance's time as the leader. */
export interface Term extends Disposable {
  /** Announces the newest flush of a window length. @returns The end up to which flushes may be sent, if any. */
  announce(windowMillis: number): Promise<number | undefined>;
}

function isSame(one: Digest | undefined, other: Digest): boolean {
  return one?.endMillis === other.endMillis && one.totals === other.totals;
}

/** Whether fetched totals are the announced ones, or later ones that continue them. */
function continues(reference: Reference | undefined, announced: Announcement): boolean {
  if (reference === undefined || reference.closedMillis < announced.endMillis) return false;
  // After the first placement, the announcer may have the totals of another shard set.
  if (!isComparable(reference.digests.at(-1)?.totals ?? 0, announced.totals)) return false;
  return digestAt(reference.digests, announced.endMillis)?.totals === announced.totals;
}
