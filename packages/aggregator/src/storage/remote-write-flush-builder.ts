import type { SeriesKey, NativeHistogram } from "@quorate/samples";
import { defaultDestination, type Destination, isSameDestination } from "../model/destination.ts";
import type { Flush, FlushBuilder, FlushWindow } from "../model/flush.ts";
import { encodeHistogram } from "@quorate/samples";
import { encodeQueued } from "../model/queued-request.ts";
import {
  requestBytesMax,
  requestSeriesMax,
  SeriesCursor,
  SeriesSamples,
  SeriesWriter,
} from "../model/write-request.ts";

/**
 * Encodes the results of a window as they come.
 *
 * Each series is in the flush once for each destination, with its samples in the order of their
 * times. It is fastest if samples of one series are added one after the other. Times are not
 * negative.
 *
 * @example
 * ```ts
 * const builder = new RemoteWriteFlushBuilder({ windowMillis: 60_000, endMillis });
 * for (const [key, value] of results) builder.add(key, endMillis, value);
 * await queue.push(builder.finish());
 * ```
 */
export class RemoteWriteFlushBuilder implements FlushBuilder {
  readonly #window: FlushWindow;
  /** The builders by tenant, one for each of the tenant's destinations. */
  readonly #builders = new Map<string, RequestsBuilder[]>();
  #last: RequestsBuilder | undefined;

  constructor(window: FlushWindow) {
    this.#window = window;
  }

  // Hot: once for each sample of a window.
  add(
    key: SeriesKey,
    timestampMillis: number,
    value: number | NativeHistogram,
    destination: Destination = defaultDestination,
    startMillis: number = 0,
  ): void {
    this.#builderOf(destination).add(key, timestampMillis, value, startMillis);
  }

  /** Adds all samples of one series, with the default destination. */
  addSeries(key: SeriesKey, samples: SeriesSamples): void {
    this.#builderOf(defaultDestination).addSeries(key, samples);
  }

  finish(): Flush {
    const builders = [...this.#builders.values()].flat();
    const requests = builders.flatMap((builder) => builder.finish());
    const samples = builders.reduce((sum, builder) => sum + builder.samples, 0);
    return { ...this.#window, requests, samples };
  }

  #builderOf(destination: Destination): RequestsBuilder {
    const last = this.#last;
    if (last !== undefined && isSameDestination(last.destination, destination)) return last;
    const builders = this.#builders.get(destination.tenant) ?? [];
    let builder = builders.find((each) => isSameDestination(each.destination, destination));
    if (builder === undefined) {
      builder = new RequestsBuilder(destination);
      this.#builders.set(destination.tenant, [...builders, builder]);
    }
    this.#last = builder;
    return builder;
  }
}

/** Builds the requests of a flush that go to one destination. */
class RequestsBuilder {
  readonly destination: Destination;
  readonly #writer = new SeriesWriter();
  readonly #requests: Uint8Array[] = [];
  /** The index of the request that each series was written to. */
  readonly #places = new Map<SeriesKey, number>();
  /** Samples that were added after their series had been written. `finish` merges them in. */
  readonly #late = new Map<SeriesKey, SeriesSamples>();
  /** The series whose samples are being collected. It is written when another series begins. */
  #key: SeriesKey | undefined;
  readonly #current = new SeriesSamples();
  samples = 0;

  constructor({ tenant, storagePolicies, isFinest }: Destination) {
    this.destination = { tenant, storagePolicies, isFinest };
  }

  add(
    key: SeriesKey,
    timestampMillis: number,
    value: number | NativeHistogram,
    startMillis: number,
  ): void {
    if (key !== this.#key) {
      if (this.#places.has(key)) {
        const late = this.#late.get(key) ?? new SeriesSamples();
        addValue(late, timestampMillis, value, startMillis);
        this.#late.set(key, late);
        return;
      }
      this.#write();
      this.#key = key;
    }
    if (addValue(this.#current, timestampMillis, value, startMillis)) this.samples += 1;
  }

  addSeries(key: SeriesKey, samples: SeriesSamples): void {
    if (this.#places.has(key) || key === this.#key) {
      const late = this.#late.get(key) ?? new SeriesSamples();
      late.addAll(samples);
      this.#late.set(key, late);
      return;
    }
    this.#write();
    this.#key = key;
    this.samples += this.#current.addAll(samples);
  }

  finish(): readonly Uint8Array[] {
    this.#write();
    if (this.#writer.series > 0) this.#requests.push(this.#writer.take());
    this.#addLate();
    const { destination } = this;
    if (isSameDestination(destination, defaultDestination)) return this.#requests;
    return this.#requests.map((body) => encodeQueued({ destination, body }));
  }

  #write(): void {
    const key = this.#key;
    if (key === undefined) return;
    const writer = this.#writer;
    writer.write(key, this.#current);
    this.#places.set(key, this.#requests.length);
    this.#current.clear();
    if (writer.series >= requestSeriesMax || writer.sizeBytes >= requestBytesMax) {
      this.#requests.push(writer.take());
    }
  }

  /** Merges the samples of `#late` in, by encoding the requests with their series again. */
  #addLate(): void {
    const places = new Set([...this.#late.keys()].map((key) => this.#places.get(key) ?? 0));
    const samples = this.#current;
    for (const place of places) {
      const cursor = new SeriesCursor(this.#requests[place] ?? new Uint8Array());
      while (cursor.next()) {
        const { key } = cursor;
        cursor.readSamples(samples);
        const late = this.#late.get(key);
        if (late !== undefined) this.samples += samples.addAll(late);
        this.#writer.write(key, samples);
      }
      this.#requests[place] = this.#writer.take();
    }
  }
}

/** Adds a float or a native histogram. @returns Whether the timestamp is new. */
function addValue(
  to: SeriesSamples,
  timeMillis: number,
  value: number | NativeHistogram,
  startMillis: number,
): boolean {
  if (startMillis > to.startMillis) to.startMillis = startMillis;
  return typeof value === "number"
    ? to.add(timeMillis, value)
    : to.addHistogram(timeMillis, encodeHistogram(value, timeMillis));
}
