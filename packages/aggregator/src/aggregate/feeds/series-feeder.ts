import { createHash } from "node:crypto";
import { type Plan, type SeriesFeed } from "@quorate/planner";
import { usualReplicaLabels } from "@quorate/rules";
import { decodeLabels, encodeLabels, type SeriesKey } from "@quorate/samples";
import { type Cadence, noteInterval, seriesFlags } from "../../series/series-state.ts";
import { seriesIdOf } from "../../series/series-table.ts";
import {
  boolean,
  list,
  map,
  number,
  optional,
  orElse,
  record,
  text,
} from "../../model/record-codec.ts";
import { advanceCounter, increaseOf, lookbackMillis, plainIncreaseOf } from "../counter.ts";
import { addGap, isGap } from "../gaps.ts";
import { outputKinds } from "../kinds/index.ts";
import { SeriesSamples } from "../kinds/series-samples.ts";
import type { Window } from "../kinds/accumulator.ts";
import type { FeedContext, Feeder } from "./feeder.ts";
import { evaluateRange } from "./range-functions.ts";
import { type Copy, mergeCopies, type Replicas } from "./replicas.ts";

/** The state of one input series after deduplication, as of the last closed window. */
interface Track extends Cadence {
  readonly replicas: Replicas;
  /** The timestamps and values of the samples that a range function can still need. */
  readonly times: number[];
  readonly values: number[];
  /** The last sample and the counter's state, with the same meanings as in `SeriesState`. */
  lastMillis: number;
  lastValue: number;
  baseline: number;
  flags: number;
  /**
   * The HA scraper that sent the last sample, and whether that sample was skipped because it was
   * below the counter value that another scraper had read.
   */
  replica: string;
  wasLagging: boolean;
}

const codec = map(
  text,
  record<Track>({
    replicas: [
      "replicas",
      record<Replicas>({
        lastMillis: ["lastMillis", map(text, number)],
        lastValues: ["lastValues", optional(map(text, number))],
        followed: ["followed", text],
        takenMillis: ["takenMillis", number],
        endingMillis: ["endingMillis", optional(number)],
      }),
    ],
    times: ["times", list(number)],
    values: ["values", list(number)],
    lastMillis: ["lastMillis", number],
    lastValue: ["lastValue", number],
    baseline: ["baseline", number],
    flags: ["flags", number],
    intervalMillis: ["intervalMillis", orElse(number, 0)],
    isRegular: ["isRegular", orElse(boolean, false)],
    replica: ["replica", text],
    wasLagging: ["wasLagging", boolean],
  }),
);

/**
 * Processes each input series' samples in time order when a window closes: deduplicates them,
 * evaluates a range function if the rule has one, and hands the values to the next output.
 */
export class SeriesFeeder implements Feeder {
  readonly #plan: Plan;
  readonly #feed: SeriesFeed;
  readonly #tracks = new Map<string, Track>();

  constructor(plan: Plan, feed: SeriesFeed, saved?: unknown) {
    this.#plan = plan;
    this.#feed = feed;
    if (saved !== undefined) for (const [id, track] of codec.read(saved)) this.#restore(id, track);
  }

  /** Up to 0.6.0, each scraper had a track unless the rule named its label. The newest goes on. */
  #restore(savedId: string, track: Track): void {
    const [id, replica] = splitReplica(savedId, this.#feed);
    if (id !== savedId) {
      const { replicas } = track;
      replicas.followed = track.replica = replica;
      replicas.lastMillis.clear();
      replicas.lastMillis.set(replica, track.lastMillis);
    }
    const known = this.#tracks.get(id);
    if (known === undefined || track.lastMillis > known.lastMillis) this.#tracks.set(id, track);
  }

  get isActive(): boolean {
    return this.#tracks.size > 0;
  }

  /** Whether the target output keeps the increases of gaps aside. */
  get #hasGaps(): boolean {
    return outputKinds[this.#feed.kind].consumes === "increase" && this.#plan.keepsTotal !== true;
  }

  close(
    window: Window | undefined,
    endMillis: number,
    context: FeedContext,
    later: readonly Window[],
  ): void {
    const { rangeMillis, dedupMillis, rule, sinceMillis } = this.#feed;
    const hasEnded = context.endOf(rule, sinceMillis) <= endMillis - this.#plan.windowMillis;
    // After a change of rules, either version may be the first to close a window.
    if (rangeMillis === 0 && (hasEnded || !this.isActive))
      for (const other of context.others(hasEnded ? -Infinity : sinceMillis)) {
        if (!(other instanceof SeriesFeeder)) continue;
        if (hasEnded) other.#succeed(this, context);
        else this.#succeed(other, context);
      }
    // Once the rule is no longer in force, its series get no more samples. They are dropped, or
    // they would look active until the lookback delta has passed.
    if (hasEnded) return this.#tracks.clear();
    const arrived = this.#copiesOf(window);
    for (const id of arrived.keys()) if (!this.#tracks.has(id)) this.#tracks.set(id, createTrack());
    // A range that reaches back before the rule's first samples would give too low a result.
    const startMillis = endMillis - rangeMillis;
    const isCovered =
      rangeMillis === 0 || (startMillis >= sinceMillis && context.hasAllSince(startMillis));
    for (const [id, track] of this.#tracks) {
      const samples = mergeCopies(track.replicas, arrived.get(id) ?? [], {
        endMillis,
        dedupMillis,
      });
      const made = this.#follow([id, track], samples, endMillis, context);
      const value = rangeMillis > 0 ? this.#evaluate(track, startMillis, endMillis) : made;
      if (rangeMillis > 0 ? isCovered && value !== undefined : isLive(track, endMillis))
        context.target().liveSeries += 1;
      if (isCovered && value !== undefined)
        context.target().accumulator.add(value, 1, 0, endMillis);
      if (endMillis - track.lastMillis > Math.max(rangeMillis, 2 * lookbackMillis))
        this.#tracks.delete(id);
    }
    if (arrived.size === 0 && this.#isInGap(endMillis, later)) context.target().isInGap = true;
  }

  /**
   * Whether a live series misses a sample before the next window that has any. An output that feeds
   * a cap cannot wait for that window, and judges by its present one.
   */
  #isInGap(endMillis: number, later: readonly Window[]): boolean {
    const next = later.find(
      ({ accumulator }) => accumulator instanceof SeriesSamples && !accumulator.isEmpty,
    );
    const isCapped = this.#plan.feeds?.[1] !== undefined;
    const untilMillis = next?.period.startMillis ?? (isCapped ? endMillis : undefined);
    if (untilMillis === undefined || !this.#hasGaps) return false;
    for (const track of this.#tracks.values()) {
      const isMissed = isGap(untilMillis - track.lastMillis, track.intervalMillis);
      if (isMissed && track.isRegular && isLive(track, endMillis)) return true;
    }
    return false;
  }

  save(): unknown {
    return codec.write(this.#tracks);
  }

  /**
   * Takes over the counters of a rule that ends when this one begins, so that their next increases
   * count.
   */
  #succeed(former: SeriesFeeder, context: FeedContext): void {
    const own = this.#feed;
    const { rule, sinceMillis, kind, quantity, isDelta } = former.#feed;
    if (this.isActive || context.endOf(rule, sinceMillis) !== own.sinceMillis) return;
    if (kind !== own.kind || quantity !== own.quantity || isDelta !== own.isDelta) return;
    // This rule may match fewer series, so none is live before its next sample.
    for (const [id, track] of structuredClone(former.#tracks))
      this.#tracks.set(id, { ...track, flags: track.flags | seriesFlags.hasEnded });
  }

  #copiesOf(window: Window | undefined): ReadonlyMap<string, readonly Copy[]> {
    const copies = new Map<string, Copy[]>();
    const samples = window?.accumulator;
    if (!(samples instanceof SeriesSamples)) return copies;
    for (const [series, places] of samples.placesBySeries()) {
      // The id of a track has none of the usual replica labels, so it need not be searched for them.
      const isTrack = this.#feed.replicaLabel === "" && this.#tracks.has(series);
      const [id, replica] = isTrack ? [series, ""] : splitReplica(series, this.#feed);
      const all = copies.get(id) ?? [];
      copies.set(id, all);
      for (const place of places) {
        const value = samples.valueAt(place);
        const isMarker = samples.isMarkerAt(place);
        if (isMarker || this.#counts(value))
          all.push({ replica, atMillis: samples.millisAt(place), value, isMarker });
      }
    }
    return copies;
  }

  /**
   * Whether a value counts as a sample. NaN does where PromQL's semantics apply; elsewhere it is
   * skipped, so that deduplication does not prefer it to a number.
   */
  #counts(value: number): boolean {
    if (Number.isFinite(value)) return true;
    const { quantity, rangeMillis, kind } = this.#feed;
    const { consumes } = outputKinds[kind];
    if (rangeMillis > 0 || (quantity === "samples" && consumes === "latest")) return true;
    return !Number.isNaN(value) && consumes !== "increase" && quantity !== "window-rate";
  }

  /**
   * Applies a window's samples to a track.
   * @returns The series' value for the window, if the feed needs one.
   */
  #follow(
    [id, track]: readonly [string, Track],
    samples: readonly Copy[],
    endMillis: number,
    context: FeedContext,
  ): number | undefined {
    const { quantity, rangeMillis, kind, isDelta, sinceMillis } = this.#feed;
    const { consumes } = outputKinds[kind];
    const isCounter =
      consumes === "increase" || ["window-rate", "rate", "irate", "increase"].includes(quantity);
    let fromMillis = track.lastMillis;
    let increase = 0;
    let count = 0;
    for (const { replica, atMillis, value: given, isMarker, mayBeReset = false } of samples) {
      const hadEnded = (track.flags & seriesFlags.hasEnded) !== 0;
      track.flags = (track.flags & ~seriesFlags.hasEnded) | (isMarker ? seriesFlags.hasEnded : 0);
      if (isMarker) continue;
      const value = isDelta && isCounter ? (track.baseline || 0) + given : given;
      // One scraper may read a counter just before another and still give it a later timestamp.
      // That is no counter reset.
      const isOther = replica !== track.replica;
      const isFromOther = isOther && !track.wasLagging && !hadEnded;
      // If its clock is ahead, it lags for several scrapes. A counter that was reset is nearer to 0.
      const lagsOn = (track.wasLagging || isOther) && 2 * value > track.baseline;
      // After a staleness marker, a scraper lags only if its own values go on rising. A track from
      // a former rule has ended without a marker.
      const hasRestarted = hadEnded && mayBeReset && track.lastMillis >= sinceMillis;
      track.wasLagging =
        isCounter && value < track.baseline && (isFromOther || (lagsOn && !hasRestarted));
      track.replica = replica;
      if (track.wasLagging) continue;
      if (fromMillis === -Infinity) fromMillis = atMillis;
      count += 1;
      if (rangeMillis > 0 && track.times.at(-1) === atMillis)
        track.values[track.values.length - 1] = value;
      else if (rangeMillis > 0) {
        track.times.push(atMillis);
        track.values.push(value);
      }
      if (consumes === "samples") context.target().accumulator.add(value, 1, 0, atMillis);
      if (isCounter && Number.isFinite(value)) {
        const step = this.#increase(track, value, atMillis, context);
        if (!this.#setAside([id, track], step, atMillis, context)) increase += step;
      }
      if (!isDelta && !hadEnded && track.lastMillis > -Infinity && atMillis > track.lastMillis)
        noteInterval(track, atMillis - track.lastMillis);
      track.lastMillis = atMillis;
      track.lastValue = value;
    }
    if (quantity === "presence") return count > 0 ? 1 : undefined;
    if (quantity === "window-rate") {
      const seconds = (track.lastMillis - fromMillis) / 1_000;
      return seconds > 0 ? increase / seconds : undefined;
    }
    if (consumes === "increase") return count > 0 ? increase : undefined;
    return consumes === "latest" && isLive(track, endMillis) ? track.lastValue : undefined;
  }

  /** Moves a counter's state on to a sample. @returns The increase. */
  #increase(track: Track, value: number, atMillis: number, context: FeedContext): number {
    const { kind, sinceMillis } = this.#feed;
    const { firstValue = kind === "growth-sum" ? undefined : "never" } = outputKinds[kind];
    const isFirst = Number.isNaN(track.baseline);
    const isSettled = isFirst && context.isSettled(atMillis, sinceMillis);
    const increase =
      firstValue === undefined
        ? increaseOf(track, value, atMillis)
        : plainIncreaseOf(track, value, firstValue, isSettled);
    advanceCounter(track, value);
    return increase;
  }

  /** Hands an increase that built up in a gap to `gaps.ts`. @returns False if there was no gap. */
  #setAside(
    [id, { lastMillis: fromMillis, intervalMillis, isRegular }]: readonly [string, Track],
    increase: number,
    toMillis: number,
    context: FeedContext,
  ): boolean {
    if (!this.#hasGaps || !isRegular || !isGap(toMillis - fromMillis, intervalMillis)) return false;
    const window = context.target();
    if (fromMillis >= window.period.startMillis) return false;
    const gap = {
      increase,
      histogram: undefined,
      series: "",
      fromMillis,
      toMillis,
      intervalMillis,
      isLate: false,
    };
    addGap(window, rowOf(id), gap, 1);
    [window.fedKey] = partsOf(id);
    return true;
  }

  #evaluate(track: Track, startMillis: number, endMillis: number): number | undefined {
    const { quantity } = this.#feed;
    const old = track.times.findLastIndex((millis) => millis <= startMillis) + 1;
    track.times.splice(0, old);
    track.values.splice(0, old);
    if (quantity === "samples" || quantity === "presence" || quantity === "window-rate")
      return undefined;
    return evaluateRange(quantity, track, startMillis, endMillis);
  }
}

/**
 * A substitute row number for a track, which has no row. It is negative, and the same on all
 * replicas.
 */
function rowOf(id: string): number {
  return -1 - createHash("sha256").update(id).digest().readUIntLE(0, 6);
}

function isLive(track: Track, endMillis: number): boolean {
  return (
    (track.flags & seriesFlags.hasEnded) === 0 && endMillis - track.lastMillis <= lookbackMillis
  );
}

function createTrack(): Track {
  return {
    replicas: {
      lastMillis: new Map(),
      followed: "",
      takenMillis: -Infinity,
      endingMillis: undefined,
    },
    times: [],
    values: [],
    lastMillis: -Infinity,
    lastValue: Number.NaN,
    baseline: Number.NaN,
    flags: 0,
    intervalMillis: 0,
    isRegular: false,
    replica: "",
    wasLagging: false,
  };
}

/** The arguments from which {@link seriesIdOf} has made an id. */
function partsOf(id: string): readonly [key: SeriesKey, stream: string] {
  const begin = id.indexOf(" ") + 1;
  const end = begin + Number.parseInt(id, 10);
  return [id.slice(begin, end), id.slice(end)];
}

/**
 * Splits an id from {@link seriesIdOf} into the id without replica labels and the values of those.
 */
function splitReplica(
  series: string,
  { replicaLabel, isDelta }: SeriesFeed,
): readonly [id: string, replica: string] {
  const hasUsual = !isDelta && usualReplicaLabels.some((name) => series.includes(name));
  if (replicaLabel === "" && !hasUsual) return [series, ""];
  const isReplica = (name: string): boolean =>
    name === replicaLabel || usualReplicaLabels.includes(name);
  const [key, stream] = partsOf(series);
  const labels = decodeLabels(key);
  const others = encodeLabels(labels.filter(({ name }) => !isReplica(name)));
  const values = labels.filter(({ name }) => isReplica(name)).map(({ value }) => value);
  return [seriesIdOf(others, stream), values.join()];
}
