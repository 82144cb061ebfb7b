/**
 * Follows each series from sample to sample. What lies between two samples decides two things:
 *
 * ```text
 *      12:01           12:02           12:03
 * ───────|─────10────────|───────────────|────14──    growth 4, in the window of the second sample;
 *                        10              10           the first is the series' value at these ends
 * ```
 *
 * Both can be taken back. So a sample that comes out of order is put in its place: the stretches after
 * it are taken back, and added again with it. The results are as if all had come in order.
 */
import type { Binding, BindingTable } from "./matching/binding.ts";
import type { Binder } from "./matching/binder.ts";
import { absent } from "../series/interner.ts";
import { seriesFlags, SeriesState } from "../series/series-state.ts";
import type { SeriesTable } from "../series/series-table.ts";
import {
  advanceCounter,
  forgetCounter,
  restartCounter,
  increaseOf,
  histogramIncreaseOf,
  lookbackMillis,
  plainIncreaseOf,
} from "./counter.ts";
import { seriesIdOf } from "./feeds/series-feeder.ts";
import type { Output, WindowGroup } from "./output.ts";
import { type Rejection, Sample } from "../model/sample.ts";

/** Options of {@link Tracker}. */
export interface TrackerOptions {
  /** A series without a sample for so long is new when it comes back. */
  readonly seriesTtlMillis: number;
  /** The first value of a counter can count only when samples have come in for so long. */
  readonly settlingMillis: number;
}

/** A sample is put before at most so many others. */
const maxReordered = 256;

const { hasEnded, hasRestarted, mayBeNew, mayHaveEnded } = seriesFlags;

/** See the head of the file. */
export class Tracker {
  /** Time of the first sample ever. */
  beganMillis: number = Infinity;
  /** No window before that is open. */
  openMillis: number = -Infinity;
  readonly #options: TrackerOptions;
  readonly #lookbackMillis: number;
  readonly #table: SeriesTable;
  readonly #bindings: BindingTable;
  readonly #binder: Binder;
  readonly #state = new SeriesState();

  constructor(options: TrackerOptions, table: SeriesTable, bindings: BindingTable, binder: Binder) {
    this.#options = options;
    this.#lookbackMillis = Math.min(lookbackMillis, options.seriesTtlMillis);
    this.#table = table;
    this.#bindings = bindings;
    this.#binder = binder;
  }

  /** @param route - Holds at the time of the sample. */
  // Hot: test/bench/aggregator.
  ingest(row: number, binding: Binding, sample: Sample): Rejection | undefined {
    const { states, histograms } = this.#table;
    const state = states.read(row, this.#state);
    const { atMillis } = sample;
    if (atMillis <= state.lastMillis && sample.canRepeat) {
      // A state of format 1 knows only the last sample, and has all before it.
      return (state.flags & mayHaveEnded) === 0 ? this.#insert(row, binding, sample) : "repeated";
    }
    this.#prepare(state, binding, sample);
    if (sample.isChange && !Number.isNaN(state.lastValue)) sample.value += state.lastValue;
    if (atMillis < state.lastMillis) this.#bridge(row, binding, state, sample, 1);
    else this.#advance(row, binding, state, sample);
    if (sample.histogram !== undefined) histograms.set(row, sample.histogram);
    states.write(row, state, this.#ownerAfter(state, binding));
    return this.#count(row, binding, sample);
  }

  /**
   * Ends a series that no rule aggregates any more. Its row goes when its time to live is over.
   *
   * @returns False if that was done before.
   */
  release(row: number, binding: Binding, atMillis: number): boolean {
    const { states } = this.#table;
    const state = states.read(row, this.#state);
    if (atMillis <= state.lastMillis) return false;
    if (state.flags === hasEnded && state.previous === absent && state.owner === binding.id)
      return false;
    this.#carryOn(row, binding, state, atMillis, 1);
    const ended = Object.assign(new SeriesState(), { lastMillis: atMillis, flags: hasEnded });
    states.write(row, ended, this.#ownerAfter(state, binding));
    return true;
  }

  /**
   * Gives series that are live at the end of a window the routes that hold then, so that
   * {@link Tracker.carryInto} is quick also after a change of rules. Others may have a turn at each step.
   */
  *refreshBindings(endMillis: number): Generator<undefined> {
    const { index, states } = this.#table;
    for (let row = 0, work = 0; row < index.end; row++) {
      if (++work > 200_000) work = (yield) ?? 0;
      const binding = this.#liveBinding(row, endMillis);
      if (binding === undefined || this.#binder.revalidate(binding, endMillis - 1)) continue;
      const next = this.#bindingAt(row, binding, endMillis - 1);
      states.write(row, this.#state, this.#ownerAfter(this.#state, next));
      work += 500;
    }
  }

  /** Before a window is closed: adds the series whose last samples are before its end. */
  carryInto(group: WindowGroup, endMillis: number): void {
    for (let row = 0; row < this.#table.index.end; row++) {
      const binding = this.#liveBinding(row, endMillis);
      if (binding === undefined) continue;
      for (const output of this.#bindingAt(row, binding, endMillis - 1).outputs) {
        if (output.group !== group) continue;
        this.#carry(row, output, this.#state, endMillis - 1, endMillis, 1);
      }
    }
  }

  /** Whether a series that first shows at an instant is new, and not only to a rule since another. */
  isSettled(atMillis: number, sinceMillis: number): boolean {
    return atMillis - Math.max(this.beganMillis, sinceMillis) >= this.#options.settlingMillis;
  }

  /** Reads the state of a row if its last sample is still its value then. */
  #liveBinding(row: number, endMillis: number): Binding | undefined {
    const { states } = this.#table;
    const ageMillis = endMillis - states.lastMillisAt(row);
    if (ageMillis <= 0 || ageMillis > this.#lookbackMillis) return undefined;
    const { flags, owner } = states.read(row, this.#state);
    return (flags & hasEnded) === 0 ? this.#bindings.get(owner) : undefined;
  }

  #ownerAfter({ owner }: SeriesState, binding: Binding): number {
    return owner === binding.id && binding.rows > 0 ? owner : this.#bindings.move(owner, binding);
  }

  #bindingAt(row: number, binding: Binding, atMillis: number): Binding {
    const binder = this.#binder;
    if (binder.revalidate(binding, atMillis)) return binding;
    const series = this.#table.index.read(row);
    const { statedType, tenant } = binding;
    const selection = binder.select(series, statedType, atMillis);
    return binder.bind(selection, row, tenant, statedType, atMillis);
  }

  /** Lets a state know what the next sample says of the time before it. */
  #prepare(state: SeriesState, binding: Binding, { atMillis, startMillis }: Sample): void {
    if (atMillis - state.lastMillis > this.#options.seriesTtlMillis) {
      state.lastValue = Number.NaN;
      forgetCounter(state);
    }
    if (!(startMillis > 0 && startMillis > state.lastMillis && startMillis < atMillis)) return;
    // What an unknown series counted before we looked may have been counted under other labels.
    const sinceMillis = Math.max(this.beganMillis, binding.fromMillis, atMillis - lookbackMillis);
    if (Number.isNaN(state.baseline) && startMillis < sinceMillis) return;
    restartCounter(state);
  }

  /** Adds the stretch from a state to the next sample, and makes it the state after that. */
  #advance(row: number, binding: Binding, state: SeriesState, sample: Sample): void {
    const { atMillis, value } = sample;
    if (sample.canRepeat) this.#table.history.push(row, state, atMillis, this.openMillis);
    this.#bridge(row, binding, state, sample, 1);
    state.lastMillis = atMillis;
    state.lastValue = sample.isMarker ? Number.NaN : value;
    state.flags = (state.flags & mayBeNew) | (sample.isMarker ? hasEnded : 0);
    if (!Number.isFinite(value)) return;
    const isFirst = Number.isNaN(state.baseline) && !(sample.startMillis > 0);
    advanceCounter(state, value, isFirst && this.isSettled(atMillis, binding.fromMillis));
  }

  /** Adds the stretch from a state to the next sample, or takes it back. */
  #bridge(
    row: number,
    binding: Binding,
    before: SeriesState,
    sample: Sample,
    weight: 1 | -1,
  ): void {
    const { atMillis, value, histogram } = sample;
    this.#carryOn(row, binding, before, atMillis, weight);
    if (!Number.isFinite(value)) return;
    const isDelta = binding.type === "delta" || binding.type === "delta-histogram";
    for (const output of binding.outputs) {
      if (output.consumes !== "increase") continue;
      // Growth that comes late counts in the next window.
      const countedMillis = isDelta ? this.#countedMillis(output, atMillis) : atMillis;
      const { accumulator } = output.windowAt(Math.max(countedMillis, output.group.closedMillis));
      if (histogram === undefined) {
        const increase = isDelta ? value : this.#increaseFor(output, binding, before, sample);
        accumulator.add(increase, weight, row, atMillis);
        continue;
      }
      const last = this.#table.histograms.get(row);
      const increase = isDelta ? histogram : histogramIncreaseOf(before, histogram, last, atMillis);
      accumulator.addHistogram?.(increase, this.#identityOf(row));
    }
  }

  #increaseFor(
    { firstValue }: Output,
    binding: Binding,
    before: SeriesState,
    { value, atMillis }: Sample,
  ): number {
    if (firstValue === undefined) return increaseOf(before, value, atMillis);
    return plainIncreaseOf(before, value, firstValue, this.isSettled(atMillis, binding.fromMillis));
  }

  /** Lets a state count at the ends of all windows up to an instant, by the rules that hold at each. */
  #carryOn(
    row: number,
    binding: Binding,
    state: SeriesState,
    toMillis: number,
    weight: 1 | -1,
  ): void {
    const { lastMillis } = state;
    if ((state.flags & hasEnded) !== 0 || lastMillis === -Infinity) return;
    if (lastMillis >= binding.fromMillis) {
      for (const output of binding.outputs) {
        if (output.isWithinWindow(lastMillis, toMillis)) continue;
        this.#carry(row, output, state, lastMillis, toMillis, weight);
      }
      return;
    }
    const untilMillis = Math.min(toMillis, lastMillis + this.#lookbackMillis);
    for (let fromMillis = lastMillis; fromMillis < untilMillis;) {
      const then = this.#bindingAt(row, binding, fromMillis);
      const endMillis = Math.min(untilMillis, then.untilMillis);
      for (const output of then.outputs)
        this.#carry(row, output, state, fromMillis, endMillis, weight);
      fromMillis = endMillis;
    }
    // The route may have been checked for another stretch of time meanwhile.
    this.#binder.revalidate(binding, toMillis);
  }

  /** Lets a state count in the open windows that end after one instant, and up to another. */
  #carry(
    row: number,
    output: Output,
    { lastMillis, lastValue, flags }: SeriesState,
    fromMillis: number,
    toMillis: number,
    weight: 1 | -1,
  ): void {
    const { windowMillis, closedMillis } = output.group;
    const liveMillis = (flags & mayHaveEnded) === 0 ? this.#lookbackMillis : windowMillis;
    const untilMillis = Math.min(toMillis, lastMillis + liveMillis);
    const firstStart = Math.floor(Math.max(fromMillis, closedMillis) / windowMillis) * windowMillis;
    for (let start = firstStart; start + windowMillis <= untilMillis; start += windowMillis) {
      const window = output.windowAt(start);
      window.liveSeries += weight;
      if (output.consumes !== "latest") continue;
      window.accumulator.add(lastValue, weight, row, lastMillis);
      const histogram = this.#table.histograms.get(row);
      if (histogram !== undefined)
        window.accumulator.addHistogram?.(histogram, this.#identityOf(row));
    }
  }

  /** Adds a sample to the outputs that take each one. */
  #count(row: number, binding: Binding, sample: Sample): "late" | undefined {
    const { atMillis, isMarker } = sample;
    let isLate = false;
    for (const output of binding.outputs) {
      if (output.consumes === "increase") continue;
      const { closedMillis } = output.group;
      isLate ||= atMillis < closedMillis && !isMarker;
      if (output.consumes === "series" && (atMillis >= closedMillis || isMarker)) {
        // A range of PromQL includes its end.
        const { accumulator } = output.windowAt(Math.max(atMillis - 1, closedMillis));
        const series = this.#table.index.read(row);
        accumulator.addSample?.(
          seriesIdOf(series.key(), series.stream()),
          atMillis,
          sample.value,
          isMarker,
        );
      } else if (output.consumes === "samples" && atMillis >= closedMillis && !isMarker) {
        const isTimer = binding.type === "timer";
        const { accumulator } = output.windowAt(
          isTimer ? this.#countedMillis(output, atMillis) : atMillis,
        );
        accumulator.add(sample.value, sample.weight, row, sample.isSuperseded ? 0 : atMillis);
      }
    }
    return isLate ? "late" : undefined;
  }

  /** The very first window is left out. What is counted only once must still get into its total. */
  #countedMillis({ plan: { steps, windowMillis } }: Output, atMillis: number): number {
    const [step] = steps;
    if (step?.type !== "transformation" || step.transformation !== "Add") return atMillis;
    return Math.max(atMillis, Math.ceil(this.beganMillis / windowMillis) * windowMillis);
  }

  /** Takes a sample that is not newer than the last one of its series. */
  #insert(row: number, binding: Binding, sample: Sample): Rejection | undefined {
    const { atMillis } = sample;
    let states = this.#statesSince(row, atMillis);
    const same = states[0]?.lastMillis === atMillis ? states[0] : undefined;
    if (same !== undefined) {
      // When a target moves from one scraper to another, one ends the series as the other goes on.
      if (sample.isMarker || isSame(same, sample)) return "repeated";
      if ((same.flags & hasEnded) === 0) return "duplicate";
      states = this.#statesSince(row, atMillis - 1);
    }
    const [first] = states;
    const isLate = binding.outputs.some(({ group }) => atMillis < group.closedMillis);
    const isDelta = binding.type === "delta" || binding.type === "delta-histogram";
    const hasHistograms = binding.type.endsWith("-histogram");
    // The growth up to it is part of that up to the next sample.
    const isCovered = !isDelta && binding.outputs.every(({ consumes }) => consumes === "increase");
    if (isCovered && (first === undefined || isLate || hasHistograms)) return "repeated";
    if (first === undefined || (hasHistograms && !isDelta)) return isLate ? "late" : "outOfOrder";
    const isCounter = !isDelta && binding.outputs.some(({ consumes }) => consumes === "increase");
    if (isCounter && makesReset(states, sample.value)) return "outOfOrder";
    // Each later sample with the state before it. Deltas do not depend on those before them.
    const later = states.slice(1).map((after, at) => ({
      before: states[at] ?? first,
      next: sampleOf(after, sample),
      then: this.#bindingAt(row, binding, after.lastMillis),
    }));
    for (const { before, next, then } of later) this.#bridge(row, then, before, next, -1);
    const state = first;
    this.#binder.revalidate(binding, atMillis);
    this.#prepare(state, binding, sample);
    this.#advance(row, binding, state, sample);
    for (const { before, next, then } of same === undefined ? later : later.slice(1)) {
      if (before !== first && (before.flags & hasRestarted) !== 0) restartCounter(state);
      this.#advance(row, then, state, next);
    }
    this.#table.states.write(row, state, this.#table.states.ownerAt(row));
    return this.#count(row, binding, sample);
  }

  /** From the last state at or before an instant to the present one; none if that is not known. */
  #statesSince(row: number, atMillis: number): readonly SeriesState[] {
    const { states, history } = this.#table;
    const found: SeriesState[] = [];
    let state: SeriesState | undefined = states.read(row, new SeriesState());
    for (
      ;
      state !== undefined && found.length <= maxReordered;
      state = history.before(row, state)
    ) {
      found.unshift(state);
      if (state.lastMillis <= atMillis) return found;
    }
    return [];
  }

  #identityOf(row: number): string {
    const series = this.#table.index.read(row);
    return series.key() + series.stream();
  }
}

function isSame({ lastValue, flags }: SeriesState, { value, isMarker }: Sample): boolean {
  if ((flags & mayHaveEnded) !== 0) return true;
  const isEqual = lastValue === value || (Number.isNaN(lastValue) && Number.isNaN(value));
  return isEqual && isMarker === ((flags & hasEnded) !== 0);
}

/** The sample that led to a state. @param other - Of the same series. */
function sampleOf({ lastMillis, lastValue, flags }: SeriesState, other: Sample): Sample {
  const sample = new Sample();
  sample.atMillis = lastMillis;
  sample.value = lastValue;
  sample.isMarker = (flags & hasEnded) !== 0;
  sample.startMillis = other.startMillis;
  return sample;
}

/**
 * Whether a value behind the first state would make a counter fall more often. That is how a sender
 * looks whose clock was set back, and each fall would count the whole counter again.
 */
function makesReset([first, ...later]: readonly SeriesState[], value: number): boolean {
  const before = first?.baseline ?? Number.NaN;
  const after = later.find(({ lastValue }) => Number.isFinite(lastValue))?.lastValue ?? Number.NaN;
  const falls = Number(value < before) + Number(after < value);
  return Number.isFinite(value) && falls > Number(after < before);
}
