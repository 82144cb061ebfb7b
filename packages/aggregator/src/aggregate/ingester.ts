import { prometheusMetric } from "@quorate/rules";
import {
  BatchSelection,
  decodeLabels,
  isStaleMarker,
  NotesReader,
  type SeriesBatch,
  seriesLayout,
} from "@quorate/samples";
import type { Binding } from "./matching/binding.ts";
import type { Selection, Disposition } from "./matching/selector.ts";
import type { SeriesType } from "./matching/series-type.ts";
import { absent, viewOf } from "../series/interner.ts";
import { maxLabelBytes, SeriesIndex } from "../series/series-index.ts";
import { fieldEnd, SeriesRef } from "../series/series-ref.ts";
import type { Aggregation } from "./aggregation.ts";
import { type Rejection, rejections, Sample } from "../model/sample.ts";
import { lookbackMillis } from "./counter.ts";
import { countNameRun } from "./name-run.ts";

/** How a batch has come. */
export interface Arrival {
  /** Empty for none. */
  readonly tenant: string;
  /** Our time then. */
  readonly receivedMillis: number;
  /** False for StatsD, whose samples have no times of their own and are never sent again. */
  readonly canRepeat: boolean;
}

/** Samples of a batch that were not aggregated for one cause. */
export interface Rejected {
  samples: number;
  /** Of those. */
  histograms: number;
  /** The first of them, with what is wrong and what would be right. */
  readonly example: string;
}

/** What has become of a batch. */
export interface IngestResult {
  readonly rejected: ReadonlyMap<Rejection, Rejected>;
  /** Of series whose samples were all rejected. */
  readonly rejectedExemplars: number;
  /** What goes on as it came. */
  readonly passThrough: BatchSelection;
  readonly newSeries: number;
  /** Time of the newest sample that is not too far ahead; -Infinity if there is none. */
  readonly newestMillis: number;
  /** Whether the aggregation is as before, so that the batch is not needed after a restart. */
  readonly isWithoutEffect: boolean;
}

/** Clocks of senders may be ahead of ours by so much. */
const maxFutureMillis = 600_000;

/** Takes batches into an aggregation: finds the row and the route of each series. */
export class Ingester {
  readonly #aggregation: Aggregation;
  readonly #series = new SeriesRef();
  readonly #sample = new Sample();
  /** Series that were ended because a new rule drops them, by its cut-over: one may end again. */
  readonly #ended = new Map<number, SeriesIndex>();
  /** Of the present batch and series. */
  #rejected = new Map<Rejection, Rejected>();
  #isWithoutEffect = true;
  #row = absent;
  /** Samples of the present series less those rejected so far. A repetition is not one. */
  #notRejected = 0;
  /** The treatment of its last sample, if no rule can match its name. */
  #untouched: Disposition | undefined;

  constructor(aggregation: Aggregation) {
    this.#aggregation = aggregation;
  }

  // Hot: test/bench/aggregator.
  ingest(batch: SeriesBatch, { tenant, receivedMillis, canRepeat }: Arrival): IngestResult {
    const { table, binder, options } = this.#aggregation;
    const { layout, numbers } = batch;
    const [series, sample, notes] = [this.#series, this.#sample, new NotesReader(batch)];
    const passesUntimed =
      options.passesOriginals && options.ownership.passesThrough(receivedMillis);
    const passThrough = new BatchSelection(batch, passesUntimed);
    const seriesBefore = table.index.size;
    this.#rejected = new Map();
    this.#isWithoutEffect = !binder.begin(tenant, batch.metadata);
    for (const fromMillis of this.#ended.keys())
      if (receivedMillis > fromMillis + 2 * lookbackMillis) this.#ended.delete(fromMillis);
    series.bytes = viewOf(batch.bytes);
    series.tenant = tenant;
    sample.canRepeat = canRepeat;
    let newestMillis = -Infinity;
    let rejectedExemplars = 0;
    for (let index = 0, at = 0; index < batch.seriesCount; index++) {
      const end = layout[index * seriesLayout.stride + seriesLayout.samplesEnd] ?? 0;
      const isTooLong = !this.#begin(layout, index * seriesLayout.stride, notes);
      const type = notes.kind === "gauge" && !canRepeat ? "level" : notes.kind;
      // Exemplars come as series without samples.
      if (at === end && passesUntimed && !isTooLong) {
        if (binder.select(series, type, receivedMillis).isPassedThrough)
          passThrough.keepSeries(index);
      }
      const isRejectable = at < end || isTooLong;
      this.#notRejected = end - at;
      this.#untouched = undefined;
      for (; at < end; at++) {
        const atMillis = numbers[2 * at] ?? 0;
        const value = numbers[2 * at + 1] ?? 0;
        sample.atMillis = atMillis;
        sample.isMarker = isStaleMarker(value);
        sample.value = sample.isMarker ? Number.NaN : value;
        sample.isSuperseded = at + 1 < end && numbers[2 * at + 2] === atMillis;
        sample.histogram = this.#untouched = undefined;
        const histogram = batch.histograms.size === 0 ? undefined : batch.histograms.get(at);
        if (isTooLong || atMillis > receivedMillis + maxFutureMillis) {
          this.#reject(isTooLong ? "labelsTooLong" : "future", histogram !== undefined);
          continue;
        }
        if (atMillis > newestMillis) newestMillis = atMillis;
        const disposition =
          histogram === undefined
            ? this.#ingestSample(type)
            : this.#ingestHistogram(type, histogram);
        if (disposition.isPassedThrough) {
          if (options.ownership.passesThrough(atMillis)) passThrough.keepSample(index, at);
        } else if (disposition.wasPassedThrough)
          this.#markDroppedSeriesStale(disposition, passThrough);
      }
      if (isRejectable && this.#notRejected === 0)
        rejectedExemplars += layout[index * seriesLayout.stride + seriesLayout.exemplars] ?? 0;
      if (this.#untouched === undefined) continue;
      const count = this.#ingestNameRun(batch, index, this.#untouched, passThrough);
      index += count;
      at += count;
    }
    const [rejected, isWithoutEffect] = [this.#rejected, this.#isWithoutEffect];
    const newSeries = table.index.size - seriesBefore;
    // Nothing keeps the request in memory.
    series.bytes = noBytes;
    return { rejected, rejectedExemplars, passThrough, newSeries, newestMillis, isWithoutEffect };
  }

  /** Goes to the series at a place of the layout. @returns Whether its labels are within the limit. */
  #begin(layout: Int32Array, place: number, notes: NotesReader): boolean {
    const series = this.#series;
    const sample = this.#sample;
    series.begin = layout[place + seriesLayout.labelsBegin] ?? 0;
    series.end = layout[place + seriesLayout.labelsEnd] ?? 0;
    notes.read(layout[place + seriesLayout.notesBegin] ?? 0, layout[place + seriesLayout.end] ?? 0);
    series.streamBegin = notes.streamBegin;
    series.streamEnd = notes.streamEnd;
    sample.isChange = notes.isChange;
    sample.startMillis = notes.startMillis;
    sample.weight = notes.weight;
    const isShort = series.end - series.begin <= maxLabelBytes;
    this.#row = isShort ? this.#aggregation.table.index.find(series) : absent;
    return isShort;
  }

  /**
   * Takes the series after an untouched one that differ from it in nothing that decides their treatment,
   * as the buckets of a histogram do. @returns How many they are.
   */
  #ingestNameRun(
    batch: SeriesBatch,
    index: number,
    { isPassedThrough }: Disposition,
    passThrough: BatchSelection,
  ): number {
    const { table, options } = this.#aggregation;
    const { bytes, begin } = this.#series;
    const count = countNameRun(batch, bytes, index);
    // An earlier rule may have given rows to series of this name.
    if (count === 0 || table.index.hasLabel(bytes, begin, fieldEnd(bytes, begin))) return 0;
    if (isPassedThrough && options.ownership.passesThrough(this.#sample.atMillis))
      passThrough.keepWhole(index + 1, index + 1 + count);
    return count;
  }

  #ingestHistogram(
    statedType: SeriesType | undefined,
    histogram: NonNullable<ReturnType<SeriesBatch["histograms"]["get"]>>,
  ): Disposition {
    const sample = this.#sample;
    if ("problem" in histogram) {
      const { binder } = this.#aggregation;
      const selection = binder.select(this.#series, "counter-histogram", sample.atMillis);
      const isAsked = selection.isTracked || selection.isUnfit || statedType === "delta";
      if (isAsked) this.#reject("notSummed", true, `${histogram.problem}: ${rejections.notSummed}`);
      if (statedType === "delta") return dropped;
      // A rule that was to keep it in another form cannot, so it stays as it is.
      return selection.isKept ? { ...selection, isPassedThrough: true } : selection;
    }
    const kind = statedType === "delta" ? "delta" : histogram.kind;
    sample.histogram = kind === histogram.kind ? histogram : { ...histogram, kind };
    sample.value = histogram.count;
    const disposition = this.#ingestSample(`${kind}-histogram`);
    if (disposition.isUnfit) this.#reject("notSummed", true);
    return disposition;
  }

  #ingestSample(statedType: SeriesType | undefined): Disposition {
    const { table, bindings, binder, tracker } = this.#aggregation;
    const sample = this.#sample;
    const { atMillis } = sample;
    if (atMillis < tracker.beganMillis && tracker.openMillis === -Infinity) {
      tracker.beganMillis = atMillis;
      this.#isWithoutEffect = false;
    }
    if (this.#row === absent) return this.#ingestFirst(statedType);
    const known = bindings.get(table.states.ownerAt(this.#row));
    // A marker does not say what it ends.
    const type = sample.isMarker && known !== undefined ? known.statedType : statedType;
    if (!sample.canRepeat && known?.statedType !== type && this.#hasOtherType(known)) {
      this.#reject("otherType", false);
      return dropped;
    }
    const binding =
      known !== undefined && known.statedType === type && binder.revalidate(known, atMillis)
        ? known
        : this.#bindingOf(binder.select(this.#series, type, atMillis), type);
    if (binding.isTracked) this.#track(binding);
    else if (tracker.release(this.#row, binding, atMillis)) this.#isWithoutEffect = false;
    return binding;
  }

  /** Anybody may send StatsD under any name. A counter and a gauge would become one wrong series. */
  #hasOtherType(known: Binding | undefined): boolean {
    const lastMillis = this.#aggregation.table.states.lastMillisAt(this.#row);
    // Routes of format 1 have no signature, and other names for types.
    return Boolean(known?.signature) && this.#sample.atMillis - lastMillis < lookbackMillis;
  }

  /** Takes a sample of a series that has no row. */
  #ingestFirst(type: SeriesType | undefined): Disposition {
    const { table, binder, options } = this.#aggregation;
    const series = this.#series;
    const { atMillis, histogram } = this.#sample;
    const selection = binder.selectNew(series, type, atMillis);
    if (selection.isUntouched) this.#untouched = selection;
    if (!selection.isTracked) return selection;
    if (this.#isEcho(selection.metric.name)) return selection;
    if (table.index.size >= options.maxSeries || table.index.isFull) {
      this.#reject("tooManySeries", histogram !== undefined);
      return selection;
    }
    this.#row = table.add(series);
    const binding = this.#bindingOf(selection, type);
    this.#track(binding, true);
    return binding;
  }

  #bindingOf(selection: Selection, type: SeriesType | undefined): Binding {
    const { binder } = this.#aggregation;
    return binder.bind(selection, this.#row, this.#series.tenant, type, this.#sample.atMillis);
  }

  #track(binding: Binding, isNew = false): void {
    const { tracker } = this.#aggregation;
    const sample = this.#sample;
    const mayBeEcho = !isNew && sample.atMillis <= (binding.outputs[0]?.group.closedMillis ?? 0);
    if (mayBeEcho && this.#isEcho(binding.name)) return;
    this.#isWithoutEffect = false;
    const rejection = tracker.ingest(this.#row, binding, sample);
    if (rejection !== undefined) this.#reject(rejection, sample.histogram !== undefined);
  }

  /**
   * What we make comes back if the receiver passes on what it gets. Where a rule keeps the name, an
   * input may have the labels of its result; but results have the times of windows that are closed.
   */
  #isEcho(name: string): boolean {
    const { outputs } = this.#aggregation;
    if (!outputs.counts.has(name)) return false;
    const { atMillis } = this.#sample;
    const isOurTime = ({ windowMillis, closedMillis }: (typeof outputs.groups)[number]): boolean =>
      atMillis <= closedMillis && (2 * atMillis) % windowMillis === 0;
    return outputs
      .sending(this.#series.key(), this.#series.tenant)
      .some(({ isRenamed, group }) => isRenamed || isOurTime(group));
  }

  /** Sends a staleness marker in place of the first sample that a new rule drops. */
  #markDroppedSeriesStale({ fromMillis }: Disposition, passThrough: BatchSelection): void {
    const { outputs, options } = this.#aggregation;
    const series = this.#series;
    const { atMillis } = this.#sample;
    const untilMillis = fromMillis + lookbackMillis;
    if (atMillis >= untilMillis || !options.ownership.passesThrough(atMillis)) return;
    const ended = this.#ended.get(fromMillis) ?? new SeriesIndex();
    this.#ended.set(fromMillis, ended);
    if (ended.isFull || ended.find(series) !== absent) return;
    ended.add(series);
    const key = series.key();
    // A result may go on under its labels.
    if (outputs.sending(key, series.tenant).length === 0) passThrough.addMarker(key, atMillis);
  }

  #reject(cause: Rejection, isHistogram: boolean, problem: string = rejections[cause]): void {
    let rejected = this.#rejected.get(cause);
    if (rejected === undefined) {
      rejected = { samples: 0, histograms: 0, example: `${this.#describe()}: ${problem}` };
      this.#rejected.set(cause, rejected);
    }
    rejected.samples += 1;
    if (cause !== "repeated") this.#notRejected -= 1;
    if (isHistogram) rejected.histograms += 1;
  }

  #describe(): string {
    const { id } = prometheusMetric(decodeLabels(this.#series.key()));
    const series = id.length > 300 ? `${id.slice(0, 300)}…` : id;
    const time = new Date(this.#sample.atMillis).toJSON() ?? this.#sample.atMillis;
    return `Cannot take the sample of ${series} at ${time}`;
  }
}

const noBytes = new DataView(new ArrayBuffer(0));

const dropped: Disposition = {
  isTracked: false,
  isPassedThrough: false,
  wasPassedThrough: false,
  isUnfit: false,
  fromMillis: -Infinity,
};
