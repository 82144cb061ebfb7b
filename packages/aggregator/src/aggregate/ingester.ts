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
import { maxLabelBytes } from "../series/series-index.ts";
import { SeriesRef } from "../series/series-ref.ts";
import { seriesFlags, SeriesState } from "../series/series-state.ts";
import type { Aggregation } from "./aggregation.ts";
import { type Rejection, rejections, Sample } from "../model/sample.ts";
import type { Share } from "../model/routed-part.ts";
import { countOwnLabels, totalKeyOf } from "./companions.ts";
import { lookbackMillis } from "./counter.ts";
import { beginLags } from "./lags.ts";
import { beginUncounted, findLateGauge } from "./late-gauges.ts";
import { type PassHistory, Passing } from "./passing.ts";
import { RowFinder } from "./row-finder.ts";
import { UntouchedNames } from "./untouched-names.ts";

/** The circumstances in which a batch of samples was received. */
export interface Arrival {
  /** The sender's `X-Scope-OrgID`; empty if it sent none. */
  readonly tenant: string;
  /** The aggregator's time when the batch was received. */
  readonly receivedMillis: number;
  /**
   * Whether the sender may send the batch again. False for StatsD, whose samples have no
   * timestamps.
   */
  readonly canRepeat: boolean;
  /**
   * The value of {@link Sample.mayBeCopy}, which only changes the cause reported for a dropped
   * sample.
   */
  readonly mayBeCopy?: boolean | undefined;
}

/** The samples of one batch that were rejected for the same cause. */
export interface Rejected {
  samples: number;
  /** How many of `samples` are native histograms. */
  histograms: number;
  /** An error message that names the first rejected sample, the cause and the remedy. */
  readonly example: string;
}

export interface IngestResult {
  readonly rejected: ReadonlyMap<Rejection, Rejected>;
  /** Exemplars of series whose samples were all rejected. */
  readonly rejectedExemplars: number;
  /** The samples of the batch that are forwarded unchanged. */
  readonly passThrough: BatchSelection;
  /**
   * The offsets at which each run of series with a row begins and ends. No other series changes the
   * state.
   */
  readonly tracked: readonly number[];
  readonly newSeries: number;
  /**
   * The newest timestamp in the batch, apart from those rejected as future; -Infinity if there is
   * none.
   */
  readonly newestMillis: number;
  /** The oldest timestamp of a new sample that a rule aggregates; Infinity if there is none. */
  readonly oldestMillis: number;
  /** Whether the batch changed no state, so that it need not be logged. */
  readonly isWithoutEffect: boolean;
}

/** How far a timestamp may be ahead of the aggregator's clock before its sample is rejected. */
const maxFutureMillis = 600_000;
/**
 * The most rows of one series that are merged. Each of its samples reads them all until they are
 * forgotten.
 */
const maxNamesakes = 100;

/** Ingests batches: looks up each series' row and binding, and hands its samples to the tracker. */
export class Ingester {
  readonly #aggregation: Aggregation;
  readonly #rows: RowFinder;
  readonly #series = new SeriesRef();
  readonly #sample = new Sample();
  readonly #passing: Passing;
  /** The next fields are scratch state for the batch and the series that are being ingested. */
  #rejected = new Map<Rejection, Rejected>();
  #isWithoutEffect = true;
  #oldestMillis = Infinity;
  #use = whole.use;
  #batch: SeriesBatch | undefined;
  /** Whether the types have learnt from all names in the batch. */
  #hasNoticedAll = false;
  #row = absent;
  /**
   * How many samples of the current series have not been rejected. Repeated ones count as accepted.
   */
  #notRejected = 0;
  /** Whether the last sample was accepted, and no rule can match its metric name. */
  #isUntouched = false;
  #untouched = new UntouchedNames(0);

  constructor(aggregation: Aggregation, history?: PassHistory) {
    this.#aggregation = aggregation;
    this.#passing = new Passing(aggregation, history, this.#series, this.#sample);
    this.#rows = new RowFinder(aggregation.table);
  }

  /** @param share - What the batch is for, if a router has split it from a request. */
  // Hot: test/bench/aggregator.
  ingest(
    batch: SeriesBatch,
    { tenant, receivedMillis, canRepeat, mayBeCopy }: Arrival,
    share: Share = whole,
  ): IngestResult {
    const { use } = share;
    const passing = this.#passing;
    this.#use = use;
    passing.begin(batch, share, receivedMillis);
    const { table, binder, options } = this.#aggregation;
    const { layout, numbers } = batch;
    const series = this.#series;
    const sample = this.#sample;
    const notes = new NotesReader(batch);
    const passesUntimed =
      options.passesOriginals && (use === "originals" || this.#passing.passes(receivedMillis));
    const passThrough = new BatchSelection(batch, passesUntimed);
    const seriesBefore = table.index.size;
    this.#rejected = new Map();
    this.#oldestMillis = Infinity;
    binder.begin(tenant, batch.metadata);
    if (this.#untouched.generation !== binder.generation || this.#untouched.isFull)
      this.#untouched = new UntouchedNames(binder.generation);
    this.#isWithoutEffect = true;
    this.#batch = batch;
    this.#hasNoticedAll = false;
    series.bytes = viewOf(batch.bytes);
    series.tenant = tenant;
    sample.canRepeat = canRepeat;
    sample.mayBeCopy = mayBeCopy === true;
    this.#rows.begin(batch, tenant);
    let newestMillis = -Infinity;
    let rejectedExemplars = 0;
    const tracked: number[] = [];
    for (let index = 0, at = 0; index < batch.seriesCount; index++) {
      const end = layout[index * seriesLayout.stride + seriesLayout.samplesEnd] ?? 0;
      const isTooLong = !this.#begin(batch, index, notes);
      const isNew = this.#row === absent;
      const type = notes.kind === "gauge" && !canRepeat ? "level" : notes.kind;
      // Remote write 1.0 carries exemplars as series without samples, after the samples of their
      // scrape.
      if (at === end && passesUntimed && !isTooLong) {
        const atMillis = at > 0 ? (numbers[2 * at - 2] ?? 0) : receivedMillis;
        if (binder.select(series, type, atMillis).isPassedThrough) passThrough.keepSeries(index);
      }
      const isRejectable = at < end || isTooLong;
      this.#notRejected = end - at;
      this.#isUntouched = false;
      for (; at < end; at++) {
        const atMillis = numbers[2 * at] ?? 0;
        const value = numbers[2 * at + 1] ?? 0;
        sample.atMillis = atMillis;
        sample.isMarker = isStaleMarker(value);
        sample.value = sample.isMarker ? Number.NaN : value;
        sample.isSuperseded = at + 1 < end && numbers[2 * at + 2] === atMillis;
        sample.histogram = undefined;
        this.#isUntouched = false;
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
        if (passing.settle(disposition, this.#row, passThrough)) passThrough.keepSample(index, at);
      }
      if (this.#row !== absent) {
        if (isNew) this.#rows.learn(batch, index, series, this.#row);
        const begin = layout[index * seriesLayout.stride + seriesLayout.begin] ?? 0;
        if (tracked.length === 0 || tracked[tracked.length - 1] !== begin) tracked.push(begin, 0);
        tracked[tracked.length - 1] = layout[index * seriesLayout.stride + seriesLayout.end] ?? 0;
      }
      if (isRejectable && this.#notRejected === 0)
        rejectedExemplars += layout[index * seriesLayout.stride + seriesLayout.exemplars] ?? 0;
      if (!this.#isUntouched || !canRepeat) continue;
      const count = this.#ingestUntouched(batch, index, notes, passThrough);
      index += count;
      at += count;
    }
    const newSeries = table.index.size - seriesBefore;
    // Drops the reference, so that the request's buffer can be freed.
    series.bytes = noBytes;
    this.#batch = undefined;
    passing.finish();
    return {
      rejected: this.#rejected,
      rejectedExemplars,
      passThrough,
      tracked,
      newSeries,
      newestMillis,
      oldestMillis: this.#oldestMillis,
      isWithoutEffect: this.#isWithoutEffect,
    };
  }

  /**
   * Makes the series at `index` in the batch the current one.
   * @returns Whether its labels are within the size limit.
   */
  #begin(batch: SeriesBatch, index: number, notes: NotesReader): boolean {
    const { layout } = batch;
    const place = index * seriesLayout.stride;
    const series = this.#series;
    const sample = this.#sample;
    this.#passing.index = index;
    series.begin = layout[place + seriesLayout.labelsBegin] ?? 0;
    series.end = layout[place + seriesLayout.labelsEnd] ?? 0;
    notes.read(layout[place + seriesLayout.notesBegin] ?? 0, layout[place + seriesLayout.end] ?? 0);
    series.streamBegin = notes.streamBegin;
    series.streamEnd = notes.streamEnd;
    series.ignoresStream = notes.hasInstance;
    sample.isChange = notes.isChange;
    sample.startMillis = notes.startMillis;
    sample.weight = notes.weight;
    sample.deltaId = notes.deltaId;
    const isShort = series.end - series.begin <= maxLabelBytes;
    const isLookedUp = isShort && this.#use !== "originals";
    this.#row = isLookedUp ? this.#rows.find(batch, index, series) : absent;
    if (
      series.ignoresStream &&
      this.#row !== absent &&
      this.#aggregation.table.index.nextNamesake(this.#row) !== this.#row
    )
      this.#row = this.#mergeNamesakes();
    return isShort;
  }

  /**
   * Release 0.4.0 gave a series a row for each collector that it came through. The one with the
   * newest sample has counted all increases so far, so it goes on and the others end.
   * @returns The row for the current series.
   */
  #mergeNamesakes(): number {
    const { index, states } = this.#aggregation.table;
    const rows = [this.#row];
    for (
      let row = this.#row;
      rows.length <= maxNamesakes && (row = index.nextNamesake(row)) !== this.#row;
    )
      rows.push(row);
    // Each delta has counted in one row only, and only that row would know it again.
    if (this.#sample.deltaId !== 0 || rows.length > maxNamesakes) {
      this.#series.ignoresStream = false;
      return index.find(this.#series);
    }
    const newest = rows.reduce((best, row) => {
      const millis = states.lastMillisAt(row) - states.lastMillisAt(best);
      return millis > 0 || (millis === 0 && index.read(row).stream() > index.read(best).stream())
        ? row
        : best;
    });
    for (const row of rows) {
      if (row === newest || states.hasEndedAt(row)) continue;
      const ended = { lastMillis: states.lastMillisAt(row), flags: seriesFlags.hasEnded };
      states.write(row, Object.assign(new SeriesState(), ended), states.ownerAt(row));
      this.#isWithoutEffect = false;
    }
    return newest;
  }

  /**
   * A shortcut for the series after `last` that have one float sample and an untouched name.
   *
   * @returns How many series it has handled.
   */
  // Hot: test/bench/aggregator.
  #ingestUntouched(
    { layout, numbers, histograms, seriesCount }: SeriesBatch,
    last: number,
    notes: NotesReader,
    passThrough: BatchSelection,
  ): number {
    const { stride, labelsBegin, labelsEnd, notesBegin, end, samplesEnd } = seriesLayout;
    const series = this.#series;
    // The timestamp of the last sample has been checked.
    const { atMillis } = this.#sample;
    const isOwn = this.#passing.passes(atMillis);
    const hasHistograms = histograms.size > 0;
    let index = last + 1;
    for (let at = layout[last * stride + samplesEnd] ?? 0; index < seriesCount; index++, at++) {
      const place = index * stride;
      if (layout[place + samplesEnd] !== at + 1 || numbers[2 * at] !== atMillis) break;
      series.begin = layout[place + labelsBegin] ?? 0;
      if ((layout[place + labelsEnd] ?? 0) - series.begin > maxLabelBytes) break;
      if (hasHistograms && histograms.has(at)) break;
      notes.read(layout[place + notesBegin] ?? 0, layout[place + end] ?? 0);
      const passes = this.#untouched.passes(series, notes.kind);
      if (passes === undefined) break;
      if (passes && isOwn) passThrough.keepSample(index, at);
    }
    return index - last - 1;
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
      // No rule can aggregate this histogram, so it passes through unless a rule drops it outright.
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
    const passing = this.#passing;
    passing.statedType = statedType;
    const sample = this.#sample;
    const { atMillis } = sample;
    // A sender's queues overtake each other, so the oldest sample may not be the first to arrive.
    const mayBegin = atMillis >= tracker.historyMillis || tracker.beganMillis === Infinity;
    if (atMillis < tracker.beganMillis && mayBegin) tracker.beganMillis = atMillis;
    if (this.#row === absent) return this.#ingestFirst(statedType);
    const passes = tracker.ingestUsual(this.#row, statedType, sample);
    if (passes !== undefined) {
      this.#isWithoutEffect = false;
      if (atMillis < this.#oldestMillis) this.#oldestMillis = atMillis;
      if (!passes) return dropped;
      if (bindings.get(table.states.ownerAt(this.#row))?.isUntyped === true)
        passing.selection = this.#select(statedType);
      return passed;
    }
    const known = bindings.get(table.states.ownerAt(this.#row));
    // A staleness marker states no type, so it gets the type that its series has.
    const type = sample.isMarker && known !== undefined ? known.statedType : statedType;
    // A bucket later in the request may give the series a type, which followers then know already.
    if (known?.mayGetFamily === true) this.#select(type);
    if (!sample.canRepeat && known?.statedType !== type && this.#hasOtherType(known)) {
      this.#reject("otherType", false);
      return dropped;
    }
    const binding =
      known !== undefined && known.statedType === type && binder.revalidate(known, atMillis)
        ? known
        : this.#bindingOf(this.#select(type), type);
    const lastMillis = table.states.lastMillisAt(this.#row);
    const isUnusual = binding.isUntyped || lastMillis < binding.fromMillis;
    if (!binding.isTracked || (binding.isPassedThrough && isUnusual)) {
      passing.selection = this.#select(type);
      if (!table.states.hasEndedAt(this.#row)) passing.beforeMillis = lastMillis;
    }
    if (binding !== known && known?.isUntyped === true) passing.hasNewBinding = true;
    // Since its last sample that has counted, the series may have passed through for being late.
    if (binding.isTracked && sample.canRepeat && atMillis - lastMillis > lookbackMillis)
      passing.hasNewBinding = true;
    passing.mayHaveNewBinding = !binding.scope.isSimple;
    const hasCounted = binding === known || (known?.isTracked === true && known.wasPassedThrough);
    const isMarked = lastMillis >= (hasCounted ? binding.fromMillis : atMillis);
    if (binding.isTracked) this.#track(binding);
    else if (tracker.release(this.#row, binding, atMillis)) this.#isWithoutEffect = false;
    // The first sample under the rule has had the series' staleness marker sent.
    if (!binding.wasPassedThrough || !binding.isTracked || !isMarked) return binding;
    return binding.isUnfit || binding.isPassedThrough ? binding : dropped;
  }

  /**
   * Whether the current StatsD series was sent with another type in the last five minutes. Mixing a
   * counter and a gauge of the same name would give one wrong series.
   */
  #hasOtherType(known: Binding | undefined): boolean {
    const lastMillis = this.#aggregation.table.states.lastMillisAt(this.#row);
    // A binding migrated from checkpoint format 1 has no signature, and its type cannot be
    // compared.
    return Boolean(known?.signature) && this.#sample.atMillis - lastMillis < lookbackMillis;
  }

  /**
   * Ingests a sample of a series that is not in the series table, and adds the series if a rule
   * needs it.
   */
  #ingestFirst(type: SeriesType | undefined): Disposition {
    const { table, options } = this.#aggregation;
    const series = this.#series;
    const sample = this.#sample;
    const passing = this.#passing;
    const { histogram } = sample;
    const onlyPasses = this.#use === "originals";
    const selection = this.#select(type, !onlyPasses);
    this.#isUntouched = selection.isUntouched;
    this.#untouched.learn(series, type, selection, table.index);
    if (selection.passedDespite.length > 0 || selection.formerGaugeWindowMillis > 0)
      passing.selection = selection;
    if (!selection.isTracked || onlyPasses) return selection;
    if (this.#isEcho(selection.metric.name)) return selection;
    if (table.index.size >= options.maxSeries || table.index.isFull) {
      const { standbys } = this.#aggregation.tracker;
      passing.isCountedByTwin = standbys.isCountedByTwin(series, sample.atMillis);
      if (passing.isCountedByTwin) return selection;
      if (!selection.passesAtLimit || !selection.addsUp || selection.isPassedThrough)
        this.#reject("tooManySeries", histogram !== undefined);
      passing.selection = selection;
      passing.isBeyondLimit = true;
      return selection;
    }
    if (options.admitsInput?.(series, table.index) === false) {
      this.#reject("overBudget", histogram !== undefined);
      return selection;
    }
    this.#row = table.add(series);
    const binding = this.#bindingOf(selection, type);
    passing.hasNewBinding = sample.canRepeat;
    passing.mayHaveNewBinding = !binding.scope.isSimple;
    // The receivers have what a counter has counted since its start, if it has passed through.
    const hasStart = sample.startMillis > 0 && !binding.isPassedThrough;
    if (hasStart && passing.passedMillis() >= sample.startMillis) sample.startMillis = Number.NaN;
    this.#track(binding, true);
    return binding;
  }

  /** @param isNew - Whether the table has just failed to find the current series. */
  #select(type: SeriesType | undefined, isNew = false): Selection {
    const { binder } = this.#aggregation;
    const series = this.#series;
    const { atMillis } = this.#sample;
    const selection = isNew
      ? binder.selectNew(series, type, atMillis)
      : binder.select(series, type, atMillis);
    if (!selection.awaitsFamily || this.#hasNoticedAll || this.#batch === undefined)
      return selection;
    // Followers learn a request's types before its first series, so the order must not matter.
    this.#hasNoticedAll = true;
    const { layout, seriesCount } = this.#batch;
    const other = Object.assign(new SeriesRef(), { bytes: series.bytes, tenant: series.tenant });
    for (let index = this.#passing.index + 1; index < seriesCount; index++) {
      other.begin = layout[index * seriesLayout.stride + seriesLayout.labelsBegin] ?? 0;
      other.end = layout[index * seriesLayout.stride + seriesLayout.labelsEnd] ?? 0;
      if (other.end - other.begin <= maxLabelBytes) binder.notice(other);
    }
    return this.#select(type, isNew);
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
    if (!sample.isMarker) beginLags(this.#aggregation, this.#row, binding, sample.atMillis);
    if (this.#leavesLateGauge(binding, isNew)) return;
    const isUsual = isNew && tracker.ingestUsualFirst(this.#row, binding, sample);
    const rejection = isUsual ? undefined : tracker.ingest(this.#row, binding, sample);
    if (rejection !== undefined) this.#reject(rejection, sample.histogram !== undefined);
    if (rejection === "repeated") return;
    this.#isWithoutEffect = false;
    if (sample.atMillis < this.#oldestMillis) this.#oldestMillis = sample.atMillis;
  }

  /** Passes or rejects the current sample if it is a late gauge's. @returns Whether it has. */
  #leavesLateGauge(binding: Binding, isNew: boolean): boolean {
    const sample = this.#sample;
    if (!sample.canRepeat || binding.isPassedThrough) return false;
    const late = findLateGauge(this.#aggregation, this.#row, binding, sample);
    if (late === undefined) return false;
    const selection = this.#select(binding.statedType);
    if (!selection.passesIfLate) return false;
    if (isNew) beginUncounted(this.#aggregation, this.#row, binding, sample, late.output);
    if (late.passes) this.#passing.selection = selection;
    else this.#reject("late", sample.histogram !== undefined);
    this.#passing.isLate = late.passes;
    this.#passing.hasNewBinding = false;
    this.#isWithoutEffect = false;
    if (sample.atMillis < this.#oldestMillis) this.#oldestMillis = sample.atMillis;
    return true;
  }

  /**
   * Whether the current sample is one of the aggregator's own results, sent back by a receiver that
   * forwards what it stores. If a rule keeps the metric name, an input series can have the same
   * labels as the output; then the timestamp decides, since results lie at the start, middle or end
   * of a closed window.
   */
  #isEcho(name: string): boolean {
    const { outputs } = this.#aggregation;
    const maxLabels = outputs.maxLabels.get(name);
    if (maxLabels === undefined || countOwnLabels(this.#series) > maxLabels) return false;
    const { atMillis } = this.#sample;
    const isOurTime = ({ windowMillis, closedMillis }: (typeof outputs.groups)[number]): boolean =>
      atMillis <= closedMillis &&
      ((2 * atMillis) % windowMillis === 0 || atMillis % windowMillis === 1);
    const key = this.#series.key();
    const totalKey = totalKeyOf(key);
    return outputs
      .sending(totalKey, this.#series.tenant)
      .some(({ isRenamed, group }) => isRenamed || totalKey !== key || isOurTime(group));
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
    return `Rejected the sample of ${series} at ${time}`;
  }
}

const whole: Share = { use: "all" };

const noBytes = new DataView(new ArrayBuffer(0));

const dropped: Disposition = {
  isTracked: false,
  isPassedThrough: false,
  wasPassedThrough: false,
  isUnfit: false,
  fromMillis: -Infinity,
};

const passed: Disposition = {
  isTracked: false,
  isPassedThrough: true,
  wasPassedThrough: false,
  isUnfit: false,
  fromMillis: -Infinity,
};
