/**
 * Hands the running totals of one window length from one replica to another, together with the flushes
 * that some receiver has not got yet. `replica/reconciler.ts` decides when.
 */
import type { Aggregation } from "../aggregate/aggregation.ts";
import { lookbackMillis } from "../aggregate/counter.ts";
import { digestAt, emptyDigest, trailAt } from "../aggregate/digest.ts";
import { copyTotals, differingTotals, type PlacedTotals } from "../aggregate/totals.ts";
import type { Digest, Flush } from "../model/flush.ts";
import type { DurableAggregation } from "../storage/durable-aggregation.ts";
import { filterFlush } from "../storage/filter-flush.ts";
import type { FlushQueue } from "../storage/flush-queue.ts";
import type { Totals, TransferredState } from "../storage/saved-state.ts";
import { partsOf } from "../storage/snapshot.ts";

/** All totals of another replica after one of its flushes. */
export interface Reference extends Totals {
  readonly digests: readonly Digest[];
  /** The flushes in that replica's queue, up to the one at `closedMillis`. */
  readonly flushes: readonly Flush[];
}

export class TotalsExchange {
  readonly #durable: DurableAggregation;
  readonly #queue: FlushQueue;
  readonly #finished: Map<number, number>;

  /** @param finished - For each window length, the end up to which all results are queued. */
  constructor(durable: DurableAggregation, queue: FlushQueue, finished: Map<number, number>) {
    this.#durable = durable;
    this.#queue = queue;
    this.#finished = finished;
  }

  /** The end of the last window whose results are queued; undefined if no output has this window length. */
  closedMillis(windowMillis: number): number | undefined {
    const schedule = this.#durable.aggregation.outputs.schedules.get(windowMillis);
    return this.#finished.get(windowMillis) ?? (schedule && -Infinity);
  }

  digestAt(windowMillis: number, endMillis: number): Digest {
    return digestAt(this.#digests(windowMillis), endMillis) ?? emptyDigest(endMillis);
  }

  trailAt(windowMillis: number, endMillis: number): number {
    return trailAt(this.#digests(windowMillis), windowMillis, endMillis);
  }

  /** Streams the totals, and the queued flushes that end after `afterMillis`, for {@link readReference}. */
  async *serve(
    windowMillis: number,
    afterMillis: number,
    onlyDigests = false,
  ): AsyncGenerator<TransferredState> {
    // The copy is made first, so that a slow reader does not keep windows from closing.
    const totals = await this.#durable.exclusively(function* ({ outputs }) {
      const schedule = outputs.schedules.get(windowMillis);
      if (schedule === undefined) return undefined;
      const { closedMillis, digests } = schedule;
      return {
        windowMillis,
        closedMillis,
        digests,
        outputs: onlyDigests ? [] : yield* copyTotals(schedule),
      };
    });
    if (totals === undefined) return;
    const untilMillis = onlyDigests ? afterMillis : totals.closedMillis;
    for await (const results of this.#queued(windowMillis, afterMillis, untilMillis))
      yield* partsOfFlush(results);
    for (const part of split(totals)) yield { part: "totals", ...part };
  }

  /**
   * Continues from the totals of another replica, and queues its flushes in place of this one's.
   *
   * @param verified - `untilMillis`: the flushes up to then are known to be right. `sinceMillis`: since when
   *   the two replicas have agreed after each flush.
   * @returns How many totals have changed; undefined if this instance has closed other windows than the reference.
   */
  async adopt(
    reference: Reference,
    verified: { readonly sinceMillis: number; readonly untilMillis: number },
  ): Promise<number | undefined> {
    const { windowMillis, closedMillis, flushes } = reference;
    // Flushes come first: after a crash in between, the digests still differ, and all of this is done again.
    for await (const own of this.#queued(windowMillis, verified.untilMillis, closedMillis)) {
      const theirs = flushes.find(({ endMillis }) => endMillis === own.endMillis);
      await this.#queue.replace(theirs ?? { ...own, requests: [], samples: 0 });
    }
    for (const flush of flushes) await this.#queue.push(flush);
    const changed = await this.#durable.exclusively((aggregation) =>
      this.#adoptTotals(aggregation, reference, verified.sinceMillis),
    );
    if (changed !== undefined && !this.#finished.has(windowMillis))
      this.#finished.set(windowMillis, closedMillis);
    return changed;
  }

  /**
   * Restarts all totals from 0, which receivers take for a counter reset, and removes them from the flushes
   * that end after `afterMillis`. This is safe whatever another replica has sent.
   *
   * @returns How many totals have restarted.
   */
  async restart(windowMillis: number, afterMillis: number): Promise<number> {
    const { outputs } = this.#durable.aggregation;
    for (let doneMillis = afterMillis; ;) {
      const closedMillis = outputs.schedules.get(windowMillis)?.closedMillis;
      if (closedMillis === undefined) return 0;
      // Waits for the flush of a window that is being closed.
      await this.#durable.exclusively(function* () {});
      for await (const flush of this.#queued(windowMillis, doneMillis, closedMillis)) {
        const gauges = filterFlush(
          flush,
          (key, { tenant }) => !outputs.sending(key, tenant).some(({ hasTotals }) => hasTotals),
        );
        if (gauges !== flush) await this.#queue.replace(gauges);
      }
      const digests = [{ ...this.digestAt(windowMillis, closedMillis), totals: 0 }];
      const none = { windowMillis, closedMillis, outputs: [], digests };
      const restarted = await this.#durable.exclusively((aggregation) =>
        this.#adoptTotals(aggregation, none, Infinity),
      );
      if (restarted !== undefined) return restarted;
      doneMillis = Math.max(doneMillis, closedMillis);
    }
  }

  /** Repeats the staleness markers of the last five minutes, which a leader with other samples may have lacked. */
  async repeatMarkers(windowMillis: number): Promise<void> {
    await this.#durable.exclusively(function* ({ outputs }) {
      for (const { levels, closedMillis } of outputs.schedules.get(windowMillis)?.groups ?? []) {
        for (const level of levels)
          for (const output of level) output.repeatMarkers(closedMillis - lookbackMillis);
        yield;
      }
    });
  }

  #digests(windowMillis: number): readonly Digest[] {
    return this.#durable.aggregation.outputs.schedules.get(windowMillis)?.digests ?? [];
  }

  *#adoptTotals(
    { outputs }: Aggregation,
    totals: Totals,
    agreedMillis: number,
  ): Generator<undefined, number | undefined> {
    const schedule = outputs.scheduleOf(totals.windowMillis);
    if (schedule.groups.length === 0) schedule.closedMillis = totals.closedMillis;
    if (schedule.closedMillis !== totals.closedMillis) return undefined;
    const changes = yield* differingTotals(outputs, schedule, totals.outputs, agreedMillis);
    for (const part of split({ ...totals, outputs: changes })) {
      this.#durable.adopt(part);
      yield;
    }
    return changes.length;
  }

  async *#queued(
    windowMillis: number,
    afterMillis: number,
    untilMillis: number,
  ): AsyncGenerator<Flush> {
    for (let flush; (flush = await this.#queue.next(windowMillis, afterMillis)) !== undefined;) {
      if (flush.endMillis > untilMillis) return;
      afterMillis = flush.endMillis;
      yield flush;
    }
  }
}

/** The parts in which a flush is transferred, one for each request. */
export function* partsOfFlush({ requests, ...results }: Flush): Generator<TransferredState> {
  for (const [index, request] of requests.entries()) {
    const hasMore = index < requests.length - 1;
    yield { part: "results", results: { ...results, requests: [request] }, hasMore };
  }
}

/** Reads what {@link TotalsExchange.serve} streams. @throws Error if the other replica has no such totals. */
export async function readReference(parts: AsyncIterable<TransferredState>): Promise<Reference> {
  const [flushes, outputs]: [Flush[], PlacedTotals[]] = [[], []];
  let requests: Uint8Array[] = [];
  for await (const part of parts) {
    if (part.part === "results") {
      requests.push(...part.results.requests);
      if (part.hasMore) continue;
      flushes.push({ ...part.results, requests });
      requests = [];
    } else if (part.part === "totals") {
      const { windowMillis, closedMillis, digests } = part;
      outputs.push(...part.outputs);
      if (digests !== undefined) return { windowMillis, closedMillis, digests, outputs, flushes };
    }
  }
  throw new Error("it has no totals of that window length");
}

/** Splits totals into records that are quick to encode. Only the last one has the digests. */
function* split(totals: Totals): Generator<Totals> {
  for (const outputs of partsOf(totals.outputs)) yield { ...totals, outputs, digests: undefined };
  yield { ...totals, outputs: [] };
}
