import {
  BatchSelection,
  hashedLayoutOf,
  Scratch,
  type SeriesBatch,
  seriesLayout,
} from "@quorate/samples";
import { defaultDestination } from "../../model/destination.ts";
import { type Flush, passThroughWindow } from "../../model/flush.ts";
import { spreadOfLabels } from "../../model/ownership.ts";
import { compressedBody, encodeQueued, type Envelope } from "../../model/queued-request.ts";
import { formerOwnerMillis } from "../../model/times.ts";
import { type Extras, findExtras } from "../../model/write-request.ts";
import type { LastSamples } from "./last-samples.ts";
import { gateOfHold, newestOf, Overtaking, type Retries } from "./overtaking.ts";
import { scraperOfBatch } from "./scraper.ts";
import { hashAt, rememberHashes } from "./series-hashes.ts";
import { type SeriesOrder, verdicts } from "./series-order.ts";

/** The circumstances in which pass-through samples arrived. */
export interface PassThroughArrival extends Retries {
  /** The tenant; empty for none. */
  readonly tenant: string;
  readonly prometheusUrl?: Envelope["prometheusUrl"];
  /** The flush must end after this time, even if the clock is not there yet. */
  readonly afterMillis: number;
  /** Whether the sender is known to write to another replica too. */
  readonly mayBeCopy: boolean;
  /** Gives a sample's `Ownership.movedMillis`; absent unless series have moved here lately. */
  readonly movedMillis?: ((spread: number, atMillis: number) => number) | undefined;
  /** Gives the intervals that `SeriesOrder.add` takes; absent without a thinning rule. */
  readonly thinned?: { intervalsOf(batch: SeriesBatch): Float64Array | undefined } | undefined;
  /** Is told of all samples, and keeps those that are thinned out. */
  readonly lastSamples?: LastSamples | undefined;
}

/** The least time between the ends of two flushes. A double holds it exactly beside a Unix time. */
const stepMillis = 2 ** -8;

/**
 * Turns the pass-through samples of each request into a flush, leaving out duplicates and what a
 * rule thins out.
 */
export class PassThroughWriter {
  /** How many samples have been thinned out. */
  thinnedSamples = 0;
  readonly #order: SeriesOrder;
  readonly #overtaking: Overtaking;
  readonly #heldMillis: number;
  readonly #scratch = new Scratch();
  #round = 0;

  /**
   * @param heldMillis - The longest that samples are held back for older ones, except after an
   *   outage.
   */
  constructor(order: SeriesOrder, heldMillis: number) {
    this.#order = order;
    this.#overtaking = new Overtaking(heldMillis);
    this.#heldMillis = heldMillis;
    order.endRound();
  }

  /** The gate of the first hold for overtaken requests that is not over, or Infinity. */
  gateMillis(nowMillis: number): number {
    return gateOfHold(this.#overtaking.ends(nowMillis)[0] ?? Infinity);
  }

  /**
   * @param batch - The samples, as a plain remote-write request. The caller may reuse its memory at
   *   once.
   * @returns Undefined if nothing is left to send.
   */
  write(batch: SeriesBatch, arrival: PassThroughArrival): Flush | undefined {
    if (batch.bytes.length === 0) return undefined;
    const { tenant, prometheusUrl, nowMillis, afterMillis, mayBeCopy } = arrival;
    const endMillis = Math.max(afterMillis + stepMillis, Math.floor(nowMillis));
    const requests: Uint8Array[] = [];
    let samples = 0;
    const add = (
      part: SeriesBatch | undefined,
      envelope: Partial<Envelope>,
      late: readonly number[] = [],
    ): void => {
      if (part === undefined) return;
      const destination = { ...defaultDestination, tenant };
      const body = part.compressed ?? compressedBody({ destination, body: part.bytes });
      const extras = extrasOfBatch(part, batch);
      const newestMillis = Math.min(newestOf(part), nowMillis);
      const common = { samples: part.sampleCount, isCompressed: true, round: this.#round };
      const encoded = encodeQueued({
        destination,
        ...common,
        ...envelope,
        newestMillis,
        scraper: scraperOfBatch(part),
        prometheusUrl,
        extras,
        body,
      });
      rememberHashes(encoded, part, late);
      requests.push(encoded);
      samples += part.sampleCount;
    };
    for (const [cutoverMillis, moved] of byMove(batch, arrival)) {
      if (moved === undefined) continue;
      const part = moved.isHashed
        ? moved
        : { ...moved, layout: hashedLayoutOf(moved), isHashed: true };
      // Series that have just moved here have no past that would show their holes.
      const isNewHere = nowMillis - (cutoverMillis ?? 0) < formerOwnerMillis;
      const sharedMillis = isNewHere ? this.#overtaking.ends(nowMillis).at(-1) : undefined;
      const { holds } = this.#overtaking;
      const intervals = arrival.thinned?.intervalsOf(part);
      const found = this.#order.add(
        tenant,
        part,
        nowMillis,
        this.#heldMillis,
        holds,
        sharedMillis,
        intervals,
      );
      this.thinnedSamples += found.thinned;
      // The number of a round is derived from the time, so that it differs from those of earlier
      // leaders.
      if (found.beginsRound) this.#round = Math.max(this.#round + 1, Math.ceil(endMillis * 1_000));
      const { isLate, verdicts: all } = found;
      const { hasStartTimes } = batch;
      const judged = { tenant, prometheusUrl, hasStartTimes, verdicts: all, intervals };
      arrival.lastSamples?.note(part, judged);
      const retriedMillis = this.#overtaking.heldUntilMillis(part, found, arrival);
      const heldUntilMillis =
        retriedMillis === undefined
          ? cutoverMillis
          : Math.max(gateOfHold(retriedMillis), cutoverMillis ?? 0);
      add(
        all === undefined ? part : selectToSend(part, all, this.#scratch),
        { isLate, heldUntilMillis },
        found.lateSeries.map((series) => hashAt(part.layout, series)),
      );
      if (all?.includes(verdicts.old) === true)
        add(selectionOf(part, all, verdicts.old, false).finish(this.#scratch), {
          isOld: true,
          mayBeCopy,
          heldUntilMillis,
        });
    }
    if (requests.length === 0) return undefined;
    return { windowMillis: passThroughWindow, endMillis, requests, samples };
  }
}

/** Splits a batch by the cut-over at which its series moved here, oldest first. */
function byMove(
  batch: SeriesBatch,
  { movedMillis }: PassThroughArrival,
): readonly (readonly [movedMillis: number | undefined, SeriesBatch | undefined])[] {
  if (movedMillis === undefined) return [[undefined, batch]];
  const layout = hashedLayoutOf(batch);
  const all = new Float64Array(batch.sampleCount);
  for (let place = 0, at = 0; at < all.length; place += seriesLayout.stride) {
    const spread = spreadOfLabels(layout, place + seriesLayout.hash);
    for (const end = layout[place + seriesLayout.samplesEnd] ?? 0; at < end; at++)
      all[at] = movedMillis(spread, batch.numbers[2 * at] ?? 0);
  }
  const moves = [...new Set(all)].sort((one, other) => one - other);
  if (moves.length < 2) return [[moves[0], batch]];
  return moves.map((millis, at) => [millis, selectionOf(batch, all, millis, at === 0).finish()]);
}

/** The samples to send, with the metadata and all exemplars but those of duplicates. */
function selectToSend(
  batch: SeriesBatch,
  all: Uint8Array,
  scratch: Scratch,
): SeriesBatch | undefined {
  const { stride, samplesEnd, exemplars } = seriesLayout;
  const selection = selectionOf(batch, all, verdicts.send, true);
  for (let series = 0; batch.exemplarCount > 0 && series < batch.seriesCount; series++) {
    const last = (batch.layout[series * stride + samplesEnd] ?? 0) - 1;
    const hasExemplars = (batch.layout[series * stride + exemplars] ?? 0) > 0;
    if (hasExemplars && all[last] === verdicts.thinned) selection.keepSeries(series);
  }
  return selection.finish(scratch);
}

/**
 * The samples for which `all` has one value.
 * @param hasRest - Whether metadata and lone exemplars go with them.
 */
function selectionOf(
  batch: SeriesBatch,
  all: ArrayLike<number>,
  value: number,
  hasRest: boolean,
): BatchSelection {
  const selection = new BatchSelection(batch, hasRest);
  for (let series = 0, at = 0; series < batch.seriesCount; series++) {
    const end = batch.layout[series * seriesLayout.stride + seriesLayout.samplesEnd] ?? 0;
    if (at === end && hasRest) selection.keepSeries(series);
    for (; at < end; at++) if (all[at] === value) selection.keepSample(series, at);
  }
  return selection;
}

/**
 * What remote write 2.0 would add to a part of a batch. Only one with native histograms has to be
 * read again.
 */
function extrasOfBatch(part: SeriesBatch, { compressed, hasStartTimes }: SeriesBatch): Extras {
  const { bytes, histograms, metadata, sampleCount } = part;
  // Senders of 1.0 put metadata into requests without samples.
  const hasMetadata = compressed === undefined && metadata.length > 0 && sampleCount > 0;
  return {
    ...(histograms.size > 0 && findExtras(bytes)),
    ...(hasStartTimes === true && { hasStartTimes }),
    ...(hasMetadata && { hasMetadata }),
  };
}
