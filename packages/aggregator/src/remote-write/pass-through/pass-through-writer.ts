import { type Clock, deferred, type Timers } from "@quorate/platform";
import type { SeriesBatch } from "@quorate/samples";
import { defaultDestination } from "../../model/destination.ts";
import { passThroughWindow } from "../../model/flush.ts";
import type { FlushQueue } from "../../storage/flush-queue.ts";
import { compressedBody, encodeQueued } from "../../model/queued-request.ts";
import { type Extras, findExtras } from "../../model/write-request.ts";
import { SeriesOrder } from "./series-order.ts";

export interface PassThroughWriterDependencies {
  readonly queue: FlushQueue;
  readonly clock: Pick<Clock, "wallMillis">;
  readonly timers: Timers;
  /** How long after a newer request an out-of-order request may still arrive. */
  readonly latenessMillis: number;
}

/** The requests that are collected into one flush, so that they share one disk write. */
interface Group {
  readonly endMillis: number;
  readonly requests: Uint8Array[];
  samples: number;
  readonly saved: Promise<void>;
}

/** How long a group collects requests. Senders wait this long for their acknowledgement. */
const groupMillis = 25;
/**
 * The shortest time for which a series' newest timestamp is remembered, to detect out-of-order samples.
 * A longer lateness extends it.
 */
const memoryMillisMin = 60_000;

/** Compresses incoming pass-through samples and puts them into the flush queue. */
export class PassThroughWriter {
  readonly #dependencies: PassThroughWriterDependencies;
  readonly #order: SeriesOrder;
  #group: Group | undefined;
  #endMillis = -Infinity;
  #round = 0;
  /** Resolves when the newest group is queued or has failed. Never rejects. */
  #settled: Promise<unknown> = Promise.resolve();

  constructor(dependencies: PassThroughWriterDependencies) {
    this.#dependencies = dependencies;
    this.#order = new SeriesOrder(Math.max(dependencies.latenessMillis, memoryMillisMin));
  }

  /**
   * The `endMillis` of the newest pass-through flush, even one not queued yet; -Infinity if there is
   * none.
   */
  get lastEndMillis(): number {
    return Math.max(this.#endMillis, this.#dependencies.queue.lastEndMillis(passThroughWindow));
  }

  /**
   * Queues the pass-through samples of one request. Resolves when they are on disk.
   *
   * @param tenant - Empty for no tenant.
   * @param part - The samples, as a plain remote-write request. The caller may reuse its memory at once.
   * @param afterMillis - A time after which their flush must end, even if the clock is not there yet.
   * @throws Error if the samples could not be written. They may still be sent.
   */
  add(tenant: string, part: SeriesBatch, afterMillis: number = -Infinity): Promise<void> {
    const { bytes, compressed, sampleCount: samples } = part;
    if (bytes.length === 0) return Promise.resolve();
    if (afterMillis > -Infinity && this.#endMillis <= afterMillis)
      [this.#group, this.#endMillis] = [undefined, afterMillis];
    const group = (this.#group ??= this.#open());
    const { beginsRound, isLate } = this.#order.add(
      tenant,
      part,
      this.#dependencies.clock.wallMillis(),
    );
    // Requests with the same round number may be sent in parallel. The number is derived from the time,
    // so that it differs from those that an earlier process queued.
    if (beginsRound) this.#round = Math.max(this.#round + 1, group.endMillis * 1_000);
    const destination = { ...defaultDestination, tenant };
    const body = compressed ?? compressedBody({ destination, body: bytes });
    const round = this.#round;
    const extras = extrasOfBatch(part);
    group.requests.push(
      encodeQueued({ destination, samples, isCompressed: true, round, isLate, extras, body }),
    );
    group.samples += samples;
    return group.saved;
  }

  /** Waits until everything added so far is in the queue. Never rejects. */
  async settled(): Promise<void> {
    await this.#settled;
  }

  #open(): Group {
    const { clock, timers } = this.#dependencies;
    this.#endMillis = Math.max(this.lastEndMillis + 1, Math.floor(clock.wallMillis()));
    const { promise, resolve } = deferred();
    const saved = promise.then(() => this.#save(group));
    const group: Group = { endMillis: this.#endMillis, requests: [], samples: 0, saved };
    // The queue writes flushes in the order of their arrival, so waiting for this group covers all
    // earlier ones.
    this.#settled = saved.catch(() => undefined);
    timers.setTimer(groupMillis, resolve);
    return group;
  }

  async #save({ endMillis, requests, samples }: Group): Promise<void> {
    const { queue } = this.#dependencies;
    if (this.#group?.endMillis === endMillis) this.#group = undefined;
    const isSaved = await queue.push({
      windowMillis: passThroughWindow,
      endMillis,
      requests,
      samples,
    });
    if (!isSaved && queue.isDurable) {
      throw new Error(
        "Cannot queue pass-through samples: they could not be written to the data directory",
      );
    }
  }
}

/** What remote write 2.0 would add to a batch. Only a batch with native histograms has to be read again. */
function extrasOfBatch(batch: SeriesBatch): Extras {
  const { bytes, compressed, histograms, metadata, sampleCount, hasStartTimes } = batch;
  // Senders of 1.0 put metadata into requests without samples.
  const hasMetadata = compressed === undefined && metadata.length > 0 && sampleCount > 0;
  return {
    ...(histograms.size > 0 && findExtras(bytes)),
    ...(hasStartTimes === true && { hasStartTimes }),
    ...(hasMetadata && { hasMetadata }),
  };
}
