import { type Clock, deferred, type Timers } from "@quorate/platform";
import type { SeriesBatch } from "@quorate/samples";
import { defaultDestination } from "../../model/destination.ts";
import { passThroughWindow } from "../../model/flush.ts";
import type { FlushQueue } from "../../storage/flush-queue.ts";
import { compressedBody, encodeQueued } from "../../model/queued-request.ts";
import { SeriesOrder } from "./series-order.ts";

/** What {@link PassThroughWriter} works with. */
export interface PassThroughWriterDependencies {
  readonly queue: FlushQueue;
  readonly clock: Pick<Clock, "wallMillis">;
  readonly timers: Timers;
  /** How late a request may come that a later one has overtaken. */
  readonly latenessMillis: number;
}

/** Parts that become one flush, and so share one write to the disk. */
interface Group {
  readonly endMillis: number;
  readonly requests: Uint8Array[];
  samples: number;
  readonly saved: Promise<void>;
}

/** How long a group stays open. Senders wait for it. */
const groupMillis = 25;
/** Series are remembered for the lateness, but at least so long. */
const memoryMillisMin = 60_000;

/** Puts samples that are passed on as they came into the queue, compressed. */
export class PassThroughWriter {
  readonly #dependencies: PassThroughWriterDependencies;
  readonly #order: SeriesOrder;
  #group: Group | undefined;
  #endMillis = -Infinity;
  #round = 0;
  /** Never rejects. */
  #settled: Promise<unknown> = Promise.resolve();

  constructor(dependencies: PassThroughWriterDependencies) {
    this.#dependencies = dependencies;
    this.#order = new SeriesOrder(Math.max(dependencies.latenessMillis, memoryMillisMin));
  }

  /** The end of the last flush with originals, also if it is not in the queue yet; else -Infinity. */
  get lastEndMillis(): number {
    return Math.max(this.#endMillis, this.#dependencies.queue.lastEndMillis(passThroughWindow));
  }

  /**
   * Adds what is passed on of one input. Resolves when it is on disk.
   *
   * @param tenant - Empty for none.
   * @param part - Without notes. Its memory may be reused at once.
   * @throws Error if it could not be written. It may be sent all the same.
   */
  add(tenant: string, part: SeriesBatch): Promise<void> {
    const { bytes, compressed, sampleCount: samples } = part;
    if (bytes.length === 0) return Promise.resolve();
    const group = (this.#group ??= this.#open());
    const { beginsRound, isLate } = this.#order.add(
      tenant,
      part,
      this.#dependencies.clock.wallMillis(),
    );
    // Unlike the rounds of an earlier process, which may still be in the queue.
    if (beginsRound) this.#round = Math.max(this.#round + 1, group.endMillis * 1_000);
    const destination = { ...defaultDestination, tenant };
    const body = compressed ?? compressedBody({ destination, body: bytes });
    const round = this.#round;
    group.requests.push(
      encodeQueued({ destination, samples, isCompressed: true, round, isLate, body }),
    );
    group.samples += samples;
    return group.saved;
  }

  /** Waits until all parts that were added are in the queue. Never rejects. */
  async settled(): Promise<void> {
    await this.#settled;
  }

  #open(): Group {
    const { clock, timers } = this.#dependencies;
    this.#endMillis = Math.max(this.lastEndMillis + 1, Math.floor(clock.wallMillis()));
    const { promise, resolve } = deferred();
    const saved = promise.then(() => this.#save(group));
    const group: Group = { endMillis: this.#endMillis, requests: [], samples: 0, saved };
    // The queue writes in order, so the last group is the last to be settled.
    this.#settled = saved.catch(() => undefined);
    timers.setTimer(groupMillis, resolve);
    return group;
  }

  async #save({ endMillis, requests, samples }: Group): Promise<void> {
    const { queue } = this.#dependencies;
    this.#group = undefined;
    const isSaved = await queue.push({
      windowMillis: passThroughWindow,
      endMillis,
      requests,
      samples,
    });
    if (!isSaved && queue.isDurable) {
      throw new Error("Cannot pass samples on: they could not be written to the data directory");
    }
  }
}
