/**
 * Tracks each input series from sample to sample. The interval between two samples contributes in
 * two ways:
 *
 * ```text
 *      12:01           12:02           12:03
 * ───────|─────10────────|───────────────|────14──    increase 4, in the second sample's window;
 *                        10              10           10 is the series' value at these window ends
 * ```
 *
 * Both can be undone. For a sample that arrives out of order, the intervals after it are undone and
 * then applied again with the sample in its place. The results are as if all samples had arrived in
 * order.
 */
import type { Binding, BindingTable } from "./matching/binding.ts";
import type { Binder } from "./matching/binder.ts";
import type { SeriesType } from "./matching/series-type.ts";
import { absent } from "../series/interner.ts";
import { noteInterval, seriesFlags, SeriesState } from "../series/series-state.ts";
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
import { noteLate } from "./companions.ts";
import { addGap, intervalAtGap, isFirstGap, isGap } from "./gaps.ts";
import type { CatchUp, Output, WindowGroup } from "./output.ts";
import type { Ownership } from "../model/ownership.ts";
import type { Rejection, Sample } from "../model/sample.ts";
import {
  compare,
  gapStartOf,
  hasInterval,
  isNewDelta,
  isSame,
  makesReset,
  sampleOf,
} from "./sample-order.ts";
import { Standbys } from "./standbys.ts";

/** The number of input series that are read before yielding to the event loop. */
export const rowsPerStep = 20_000;

export interface TrackerOptions {
  readonly ownership: Pick<Ownership, "routedSince">;
  /** A series that has had no sample for this long counts as new when it returns. */
  readonly seriesTtlMillis: number;
  /** The first value of a counter can count only after samples have been arriving for this long. */
  readonly settlingMillis: number;
}

/**
 * A sample that arrives out of order is inserted only if at most this many samples of its series
 * are newer.
 */
const maxReordered = 256;

/**
 * All routers know of a change this long before its cut-over, so later staleness markers were
 * routed here.
 */
const routedBeforeMillis = 45_000;

export { deltaIdMin } from "./sample-order.ts";

const { hasEnded, hasRestarted, mayBeNew, mayHaveEnded } = seriesFlags;

/** Applies each sample to the state of its series and to the windows of its outputs. */
export class Tracker {
  /** The timestamp of the first sample that was ever ingested. */
  beganMillis: number = Infinity;
  /** The time back to which the history must reach; -Infinity until windows have been closed. */
  historyMillis: number = -Infinity;
  readonly standbys: Standbys;
  readonly #options: TrackerOptions;
  readonly #table: SeriesTable;
  readonly #bindings: BindingTable;
  readonly #binder: Binder;
  readonly #state = new SeriesState();

  constructor(options: TrackerOptions, table: SeriesTable, bindings: BindingTable, binder: Binder) {
    this.#options = options;
    this.#table = table;
    this.#bindings = bindings;
    this.#binder = binder;
    this.standbys = new Standbys(table, bindings, binder, (row, binding, before, sample) => {
      this.#prepare(row, before, binding, sample);
      this.#bridge(row, binding, before, sample, 1, true);
      this.#count(row, binding, sample);
    });
  }

  get #lookbackMillis(): number {
    return Math.min(lookbackMillis, this.#options.seriesTtlMillis);
  }

  /** Ingests one sample. @param binding - The series' binding at the sample's timestamp. */
  // Hot: test/bench/aggregator.
  ingest(row: number, binding: Binding, sample: Sample): Rejection | undefined {
    if (!this.#table.index.twins.has(row)) return this.#ingest(row, binding, sample);
    const rejection = this.#ingest(row, this.standbys.prepare(row, binding, sample), sample);
    this.standbys.finish(row, binding, sample);
    return rejection;
  }

  #ingest(row: number, binding: Binding, sample: Sample): Rejection | undefined {
    const { states, histograms } = this.#table;
    const state = states.read(row, this.#state);
    const { atMillis } = sample;
    if (atMillis <= state.lastMillis && sample.canRepeat && !isNewDelta(state, sample)) {
      if (atMillis === state.lastMillis && sample.deltaId === 0 && isSame(state, sample))
        return "repeated";
      // `mayHaveEnded` marks a state migrated from checkpoint format 1, which kept no earlier
      // samples. With nothing to compare it to, this sample is assumed to have been sent before.
      return (state.flags & mayHaveEnded) === 0 ? this.#insert(row, binding, sample) : "repeated";
    }
    this.#prepare(row, state, binding, sample);
    if (sample.isChange && !Number.isNaN(state.lastValue)) sample.value += state.lastValue;
    if (atMillis < state.lastMillis) this.#bridge(row, binding, state, sample, 1);
    else this.#advance(row, binding, state, sample);
    if (sample.histogram !== undefined) histograms.set(row, sample.histogram);
    states.write(row, state, this.#ownerAfter(state, binding));
    if (sample.canRepeat && Number.isFinite(sample.value) && !binding.mayGetFamily)
      this.#bindings.pending.open(binding, this.#binder.generation, atMillis);
    return this.#count(row, binding, sample);
  }

  /**
   * Ingests a float sample like {@link Tracker.ingest}, if it can take the shortcut of
   * `pending-sums.ts`.
   *
   * @param type - The type that the request states, if any.
   * @returns Whether the sample passes through; undefined if it was not ingested.
   */
  // Hot: test/bench/aggregator.
  ingestUsual(row: number, type: SeriesType | undefined, sample: Sample): boolean | undefined {
    const { index, states, history } = this.#table;
    const { pending } = this.#bindings;
    const { atMillis, value } = sample;
    const lastMillis = states.lastMillisAt(row);
    const owner = states.ownerAt(row);
    if (!pending.covers(owner, this.#binder.generation, type, lastMillis, atMillis))
      return undefined;
    const millis = atMillis - lastMillis;
    if (millis <= 0 || millis > this.#options.seriesTtlMillis) return undefined;
    if (!sample.canRepeat || sample.isChange || sample.deltaId !== 0) return undefined;
    const state = states.read(row, this.#state);
    const increase = value - state.baseline;
    if (state.flags !== 0 || !Number.isFinite(increase) || sample.startMillis > lastMillis)
      return undefined;
    if (index.twins.standsBy(row) && this.standbys.mayLead(row, state, sample)) return undefined;
    if (pending.needsIncreases(owner)) {
      if (increase < 0) return undefined;
      pending.add(owner, increase, atMillis);
    }
    history.push(row, state, atMillis, this.historyMillis);
    noteInterval(state, millis);
    state.lastMillis = atMillis;
    state.lastValue = state.baseline = value;
    states.write(row, state, owner);
    return pending.passesThrough(owner);
  }

  /**
   * Ingests the first sample of a new row, if it can take that shortcut. @returns Whether it could.
   */
  // Hot: test/bench/aggregator.
  ingestUsualFirst(row: number, binding: Binding, sample: Sample): boolean {
    const { states, history } = this.#table;
    const { pending } = this.#bindings;
    const { atMillis, value } = sample;
    const { id, statedType } = binding;
    if (!pending.covers(id, this.#binder.generation, statedType, atMillis, atMillis)) return false;
    if (!sample.canRepeat || sample.deltaId !== 0 || sample.startMillis > 0) return false;
    if (!Number.isFinite(value) || pending.countsFirstValues(id)) return false;
    if (this.#table.index.twins.standsBy(row)) return false;
    if (pending.needsIncreases(id)) pending.add(id, 0, atMillis);
    const state = states.read(row, this.#state);
    history.push(row, state, atMillis, this.historyMillis);
    state.lastMillis = atMillis;
    state.lastValue = value;
    advanceCounter(state, value);
    states.write(row, state, this.#ownerAfter(state, binding));
    return true;
  }

  /**
   * Ends a series that no rule aggregates any longer. Its row is removed when `--series-ttl` has
   * passed.
   *
   * @returns False if the series had been ended already.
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
   * Gives each series that is not stale at `endMillis` the binding for that time. This is done in
   * steps beforehand, so that {@link Tracker.carryInto} is quick even after a change of rules.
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

  /**
   * Carries the last sample of each series that is not stale into the window that is about to be
   * closed.
   *
   * @param lags - The outputs that close other windows instead.
   * @param routedMillis - When shards last moved to this instance, if it is behind routers.
   */
  *carryInto(
    group: WindowGroup,
    endMillis: number,
    lags: ReadonlyMap<Output, CatchUp>,
    routedMillis?: number,
  ): Generator<undefined> {
    // To most outputs, a series that is on time only adds one live series. After a binding's first
    // such series, the others are counted here, because reaching its windows misses the processor's
    // cache.
    const tallies = new Int32Array(this.#bindings.all.length);
    const state = this.#state;
    const { index } = this.#table;
    const sinceMillis = routedMillis === undefined ? endMillis - this.#lookbackMillis : Infinity;
    for (let row = 0, work = 0; row < index.end; row++) {
      if (work >= rowsPerStep) work = (yield) ?? 0;
      row = this.#tallyFrom(row, tallies, sinceMillis, endMillis);
      if (row === index.end) break;
      const binding = this.#liveBinding(row, endMillis, lags.size > 0 ? Infinity : undefined);
      if (binding === undefined) continue;
      work += 1;
      const { owner, lastMillis } = state;
      const isLive = endMillis - lastMillis <= this.#lookbackMillis;
      const isOnTime =
        isLive &&
        (state.flags & mayHaveEnded) === 0 &&
        (routedMillis === undefined ||
          !wasSilentAt(state, Math.max(routedMillis, endMillis), group));
      const tally = tallies[owner] ?? 0;
      if (isOnTime && tally > 0) {
        tallies[owner] = tally + 1;
        continue;
      }
      const current = isLive ? this.#bindingAt(row, binding, endMillis - 1) : binding;
      const { outputs, fromMillis } = current;
      let onlyCounts = isOnTime && current === binding;
      // A shard or a rule can come back. The staleness markers of the time between went to other
      // shard sets.
      const hasLeft =
        routedMillis !== undefined && wasSilentAt(state, Math.max(routedMillis, fromMillis), group);
      for (const output of outputs) {
        if (output.group !== group) continue;
        const own = lags.size === 0 ? undefined : lags.get(output);
        onlyCounts &&= own === undefined && output.consumes !== "latest";
        // A lagging output may still have open windows from before a cut-over.
        if (own !== undefined) this.#carryOn(row, current, state, own.untilMillis, 1, output);
        else if (!hasLeft) this.#carry(row, output, state, endMillis - 1, endMillis, 1);
      }
      if (onlyCounts) tallies[owner] = 1;
    }
    tallies.forEach((tally, owner) => {
      for (const output of (tally > 1 && this.#bindings.get(owner)?.outputs) || [])
        if (output.group === group && output.closedMillis < endMillis)
          output.windowAt(endMillis - 1).liveSeries += tally - 1;
    });
  }

  /**
   * Counts the rows from `first` on whose last sample lies between two times, as long as their
   * bindings have a tally. @returns The first row that needs a closer look.
   */
  // Hot: once for each series and window, while requests wait.
  #tallyFrom(first: number, tallies: Int32Array, sinceMillis: number, endMillis: number): number {
    const { index, states } = this.#table;
    const { end } = index;
    for (let row = first; row < end; row++) {
      const lastMillis = states.lastMillisAt(row);
      if (lastMillis >= endMillis) continue;
      const owner = states.ownerAt(row);
      const tally = lastMillis < sinceMillis || states.hasFlagsAt(row) ? 0 : (tallies[owner] ?? 0);
      if (tally === 0) return row;
      tallies[owner] = tally + 1;
    }
    return end;
  }

  /** Whether the rules in force at `atMillis` map the series in a row to the output. */
  feeds(row: number, output: Output, atMillis: number): boolean {
    const { index, states } = this.#table;
    const binding =
      row >= 0 && index.has(row) ? this.#bindings.get(states.ownerAt(row)) : undefined;
    return (
      binding !== undefined && this.#bindingAt(row, binding, atMillis).outputs.includes(output)
    );
  }

  /**
   * Whether a series that first appears at `atMillis` is really new. Shortly after the first start,
   * or after a rule's cut-over at `sinceMillis`, old series appear for the first time too.
   */
  isSettled(atMillis: number, sinceMillis: number): boolean {
    return atMillis - Math.max(this.beganMillis, sinceMillis) >= this.#options.settlingMillis;
  }

  /**
   * The binding of a row whose last sample is still its value at `endMillis`. Also reads the row
   * into `#state`.
   */
  #liveBinding(
    row: number,
    endMillis: number,
    maxAgeMillis = this.#lookbackMillis,
  ): Binding | undefined {
    const { states } = this.#table;
    const ageMillis = endMillis - states.lastMillisAt(row);
    if (ageMillis <= 0 || ageMillis > maxAgeMillis) return undefined;
    const { flags, owner } = states.read(row, this.#state);
    return (flags & hasEnded) === 0 ? this.#bindings.get(owner) : undefined;
  }

  #ownerAfter({ owner }: SeriesState, binding: Binding): number {
    return owner === binding.id && binding.rows > 0 ? owner : this.#bindings.move(owner, binding);
  }

  #bindingAt(row: number, binding: Binding, atMillis: number): Binding {
    return this.standbys.bindingAt(row, binding, atMillis);
  }

  /**
   * Updates a counter's state before a sample is applied. After a gap longer than `--series-ttl`
   * the counter counts as new, and a start time after its last sample is a counter reset.
   */
  #prepare(row: number, state: SeriesState, binding: Binding, sample: Sample): void {
    const { atMillis, startMillis } = sample;
    if (atMillis - state.lastMillis > this.#options.seriesTtlMillis) {
      state.lastValue = Number.NaN;
      forgetCounter(state);
    } else if (state.lastMillis < binding.fromMillis) {
      // While no rule aggregated the series, its samples passed through. An instance that missed
      // them still has the value from before, and would count that time again.
      if (!this.#bindingAt(row, binding, binding.fromMillis - 1).isTracked) forgetCounter(state);
      this.#binder.revalidate(binding, atMillis);
    }
    if (sample.deltaId !== 0) return;
    if (!(startMillis > 0 && startMillis > state.lastMillis && startMillis < atMillis)) return;
    // An unknown series with an old start time may have been counted under other labels, so it is
    // not taken as new.
    const sinceMillis = Math.max(this.beganMillis, binding.fromMillis, atMillis - lookbackMillis);
    if (Number.isNaN(state.baseline) && startMillis < sinceMillis) return;
    // A collector that restarts gives running counters a new start time, so only a fall proves a
    // reset. The exception is a counter that has had a single value since its last start, as in a
    // job that exports once.
    const goesOn = sample.value >= state.baseline && (state.flags & mayBeNew) === 0;
    if (!goesOn) restartCounter(state);
  }

  /**
   * Applies the interval from `state` to the next sample to the outputs, and moves `state` on to
   * that sample.
   */
  #advance(row: number, binding: Binding, state: SeriesState, sample: Sample): void {
    const { atMillis, value } = sample;
    const isFirst = (state.flags & hasRestarted) !== 0 && value > 0;
    if (sample.canRepeat) this.#table.history.push(row, state, atMillis, this.historyMillis);
    this.#bridge(row, binding, state, sample, 1);
    if (hasInterval(binding, state, sample)) noteInterval(state, atMillis - state.lastMillis);
    state.beforeMarkerMillis = sample.isMarker ? gapStartOf(state) : Number.NaN;
    state.lastMillis = atMillis;
    state.lastValue = sample.isMarker ? Number.NaN : value;
    state.flags = (state.flags & mayBeNew) | (sample.isMarker ? hasEnded : 0);
    if (sample.deltaId !== 0) state.baseline = sample.deltaId;
    else if (Number.isFinite(value)) advanceCounter(state, value);
    if (isFirst) state.flags |= mayBeNew;
  }

  /**
   * Adds the interval from `before` to a sample to the outputs: the carried value and the increase.
   * Weight -1 undoes it.
   *
   * @param isTwins - Whether the sample is that of a twin that takes over. That is known only one
   *   scrape later, which is no reason for a companion.
   */
  #bridge(
    row: number,
    binding: Binding,
    before: SeriesState,
    sample: Sample,
    weight: 1 | -1,
    isTwins = false,
  ): void {
    const { atMillis, value, histogram } = sample;
    this.#carryOn(row, binding, before, atMillis, weight);
    if (!Number.isFinite(value)) return;
    const isDelta = binding.type === "delta" || binding.type === "delta-histogram";
    const { isRegular } = before;
    const fromMillis = gapStartOf(before);
    for (const output of binding.outputs) {
      if (output.consumes !== "increase") continue;
      // An increase whose window is closed counts in the first open one.
      const ownMillis = isDelta ? this.#countedMillis(output, atMillis) : atMillis;
      const isLate = ownMillis < output.closedMillis;
      if (isLate && this.#hasEnded(row, binding, output, atMillis)) continue;
      const window = output.windowAt(isLate ? output.closedMillis : ownMillis);
      const increases =
        histogram &&
        (isDelta
          ? histogram
          : histogramIncreaseOf(before, histogram, this.#table.histograms.get(row), atMillis));
      const increase =
        increases?.count ?? (isDelta ? value : this.#increaseFor(output, binding, before, sample));
      const intervalMillis = this.#usualInterval(row, before, output, atMillis);
      const hasGap = isGap(atMillis - fromMillis, intervalMillis);
      const isLong =
        (isLate && isRegular) || (hasGap && isFirstGap(window, row, fromMillis, atMillis));
      const isProrated = isLong && output.plan.keepsTotal !== true;
      const series = increases === undefined ? "" : this.#identityOf(row);
      // A late increase of a total is kept aside even without an interval, for a companion.
      const isKeptAside = isProrated || (isLate && weight === 1 && output.hasTotals);
      if (increase > 0 && isKeptAside && (hasGap || !isTwins)) {
        const gap = {
          increase,
          histogram: increases,
          series,
          fromMillis: this.#gapStartFor(output, row, binding, fromMillis, atMillis),
          toMillis: atMillis,
          intervalMillis: isProrated ? intervalMillis : 0,
          isLate,
        };
        addGap(window, row, gap, weight);
        if (isLate && !sample.isRedone) noteLate(window, gap, hasGap);
      } else if (increases === undefined) window.accumulator.add(increase, weight, row, atMillis);
      else window.accumulator.addHistogram?.(increases, series);
    }
  }

  /**
   * A gap reaches back no further than its output's rule, so that its companion does not either.
   */
  #gapStartFor(
    output: Output,
    row: number,
    binding: Binding,
    fromMillis: number,
    atMillis: number,
  ): number {
    let startMillis = binding.fromMillis;
    if (!(fromMillis < startMillis && startMillis < atMillis)) return fromMillis;
    while (startMillis > fromMillis) {
      const earlier = this.#bindingAt(row, binding, startMillis - 1);
      if (!earlier.outputs.includes(output)) break;
      startMillis = earlier.fromMillis;
    }
    this.#binder.revalidate(binding, atMillis);
    return Math.max(fromMillis, startMillis);
  }

  /**
   * A series' usual interval; 0 if it has none. A gap makes a series look irregular, but keeps the
   * interval.
   */
  #usualInterval(row: number, state: SeriesState, output: Output, atMillis: number): number {
    if (state.isRegular || (state.flags & hasEnded) !== 0) return state.intervalMillis;
    return intervalAtGap(output.windows, row, atMillis);
  }

  /**
   * Whether the rule of an output has ended before the window in which a late increase would count.
   */
  #hasEnded(row: number, binding: Binding, output: Output, atMillis: number): boolean {
    if (output.closedMillis < binding.untilMillis) return false;
    const { outputs } = this.#bindingAt(row, binding, output.closedMillis);
    this.#binder.revalidate(binding, atMillis);
    return !outputs.includes(output);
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

  /**
   * Carries a series' last sample into each window that ends by `toMillis`. Each window uses the
   * rules in force at its end.
   *
   * @param only - Leaves the series' other outputs alone.
   */
  #carryOn(
    row: number,
    binding: Binding,
    state: SeriesState,
    toMillis: number,
    weight: 1 | -1,
    only?: Output,
  ): void {
    const { lastMillis } = state;
    if ((state.flags & hasEnded) !== 0 || lastMillis === -Infinity) return;
    if (lastMillis >= binding.fromMillis) {
      for (const output of binding.outputs) {
        if (output.isWithinWindow(lastMillis, toMillis) || output !== (only ?? output)) continue;
        const endMillis = this.#carriedUntil(state, output.group, lastMillis, toMillis);
        this.#carry(row, output, state, lastMillis, endMillis, weight);
      }
      return;
    }
    const untilMillis = Math.min(toMillis, lastMillis + this.#lookbackMillis);
    for (let fromMillis = lastMillis; fromMillis < untilMillis;) {
      const then = this.#bindingAt(row, binding, fromMillis);
      const endMillis = Math.min(untilMillis, then.untilMillis);
      for (const output of then.outputs) {
        if (output !== (only ?? output)) continue;
        const ownMillis = this.#carriedUntil(state, output.group, fromMillis, endMillis);
        this.#carry(row, output, state, fromMillis, ownMillis, weight);
      }
      fromMillis = endMillis;
    }
    // Looking up earlier times may have changed the time range that the binding has cached as
    // valid, so the range around `toMillis` is restored.
    this.#binder.revalidate(binding, toMillis);
  }

  /**
   * Behind routers, a series' last sample is carried only until the first cut-over at which the
   * series was silent, as in {@link Tracker.carryInto}.
   */
  #carriedUntil(
    state: SeriesState,
    group: WindowGroup,
    ruleMillis: number,
    toMillis: number,
  ): number {
    if (!wasSilentAt(state, toMillis, group)) return toMillis;
    const routedMillis = this.#options.ownership.routedSince(toMillis);
    if (routedMillis === undefined) return toMillis;
    const cutoverMillis = Math.max(routedMillis, ruleMillis);
    if (cutoverMillis >= toMillis || !wasSilentAt(state, cutoverMillis, group)) return toMillis;
    return this.#carriedUntil(state, group, ruleMillis, cutoverMillis);
  }

  /**
   * Counts a series' last sample in one output's open windows that end after `fromMillis`, up to
   * `toMillis`.
   */
  #carry(
    row: number,
    output: Output,
    state: SeriesState,
    fromMillis: number,
    toMillis: number,
    weight: 1 | -1,
  ): void {
    const { lastMillis, lastValue, flags } = state;
    const { closedMillis } = output;
    const { windowMillis } = output.group;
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

  /**
   * Adds a sample to the outputs that aggregate individual samples.
   * @returns "late" if its window is closed.
   */
  #count(row: number, binding: Binding, sample: Sample): "late" | undefined {
    const { atMillis, isMarker } = sample;
    let isLate = false;
    for (const output of binding.outputs) {
      const { closedMillis } = output;
      // Open a window on a lagging output, since its windows show how far its inputs have advanced.
      if (output.lag !== undefined && atMillis >= closedMillis) output.windowAt(atMillis);
      if (atMillis < closedMillis && !isMarker)
        isLate ||= output.consumes !== "increase" || this.#hasEnded(row, binding, output, atMillis);
      if (output.consumes === "latest") {
        // The value is carried into its window at the close, but an idle output without a window is
        // skipped.
        if (atMillis >= closedMillis && !isMarker) output.windowAt(atMillis);
      } else if (output.consumes === "series" && (atMillis >= closedMillis || isMarker)) {
        // A range in PromQL includes its end, so a sample exactly on a boundary belongs to the
        // earlier window.
        const { accumulator } = output.windowAt(Math.max(atMillis - 1, closedMillis));
        accumulator.addSample?.(this.#table.idOf(row), atMillis, sample.value, isMarker);
      } else if (output.consumes === "samples" && atMillis >= closedMillis && !isMarker) {
        const isTimer = binding.type === "timer";
        const window = output.windowAt(isTimer ? this.#countedMillis(output, atMillis) : atMillis);
        window.accumulator.add(
          sample.value,
          sample.weight,
          row,
          sample.isSuperseded ? 0 : atMillis,
        );
      }
    }
    return isLate ? "late" : undefined;
  }

  /**
   * The time at which a delta or timer sample counts. The partial window in which ingestion first
   * began is never sent, so a sample that adds to a running total moves from there to the next
   * window.
   */
  #countedMillis({ plan: { steps, windowMillis } }: Output, atMillis: number): number {
    const [step] = steps;
    if (step?.type !== "transformation" || step.transformation !== "Add") return atMillis;
    return Math.max(atMillis, Math.ceil(this.beganMillis / windowMillis) * windowMillis);
  }

  /**
   * Ingests a sample that is not newer than its series' last one: a repetition, a duplicate or one
   * out of order.
   */
  #insert(row: number, binding: Binding, sample: Sample): Rejection | undefined {
    const { atMillis } = sample;
    let states = this.#statesSince(row, atMillis, sample.deltaId);
    const same =
      states[0] && compare(states[0], atMillis, sample.deltaId) === 0 ? states[0] : undefined;
    if (same !== undefined) {
      // When a target moves between scrapers, one sends a staleness marker and the other a value
      // for the same time.
      if (sample.isMarker || isSame(same, sample)) return "repeated";
      if ((same.flags & hasEnded) === 0) return "duplicate";
      states =
        sample.deltaId === 0
          ? this.#statesSince(row, atMillis - 1, 0)
          : this.#statesSince(row, atMillis, sample.deltaId - 1);
    }
    const [first] = states;
    // A series that has taken over has no earlier states. Its twin has counted that time.
    if (first === undefined && this.#table.index.twins.has(row)) return "repeated";
    const isLate = binding.outputs.some(({ closedMillis }) => atMillis < closedMillis);
    const isDelta = binding.type === "delta" || binding.type === "delta-histogram";
    const hasHistograms = binding.type.endsWith("-histogram");
    // The increase up to this sample was already counted as part of the increase up to the next
    // one.
    const isCovered = !isDelta && binding.outputs.every(({ consumes }) => consumes === "increase");
    if (isCovered && (isLate || first === undefined || hasHistograms)) return "repeated";
    // An increase cannot be subtracted from a window that is already closed.
    const nextMillis = isDelta ? Infinity : (states[1]?.lastMillis ?? Infinity);
    if (
      binding.outputs.some((each) => each.consumes === "increase" && nextMillis < each.closedMillis)
    )
      return "late";
    const isOld = binding.outputs.some(({ group }) => atMillis < group.closedMillis);
    if (first === undefined && isOld && sample.mayBeCopy) return "repeated";
    if (first === undefined || (hasHistograms && !isDelta)) return isLate ? "late" : "outOfOrder";
    const isCounter = !isDelta && binding.outputs.some(({ consumes }) => consumes === "increase");
    if (isCounter && makesReset(states, sample.value)) return "outOfOrder";
    // Pairs each later sample with the state before it. Deltas are independent of earlier samples,
    // and are not redone.
    const later = states.slice(1).map((after, at) => ({
      before: states[at] ?? first,
      next: sampleOf(after, sample),
      then: this.#bindingAt(row, binding, after.lastMillis),
    }));
    for (const { before, next, then } of later.toReversed())
      this.#bridge(row, then, before, next, -1);
    const state = first;
    this.#binder.revalidate(binding, atMillis);
    this.#prepare(row, state, binding, sample);
    this.#advance(row, binding, state, sample);
    for (const { before, next, then } of same === undefined ? later : later.slice(1)) {
      if (before !== first && (before.flags & hasRestarted) !== 0) restartCounter(state);
      this.#advance(row, then, state, next);
    }
    this.#table.states.write(row, state, this.#table.states.ownerAt(row));
    return this.#count(row, binding, sample);
  }

  /**
   * The states that a series had after each of its samples, from the last one at or before
   * `atMillis` to the newest; empty if the kept samples do not reach back that far.
   */
  #statesSince(row: number, atMillis: number, deltaId: number): readonly SeriesState[] {
    const { states, history } = this.#table;
    const found: SeriesState[] = [];
    let state: SeriesState | undefined = states.read(row, new SeriesState());
    for (
      ;
      state !== undefined && found.length <= maxReordered;
      state = history.before(row, state)
    ) {
      found.unshift(state);
      if (compare(state, atMillis, deltaId) <= 0) return found;
    }
    return [];
  }

  #identityOf(row: number): string {
    const series = this.#table.index.read(row);
    return series.key() + series.stream();
  }
}

/** Whether a series had missed a sample at a cut-over, and has had none since. */
export function wasSilentAt(
  { lastMillis, intervalMillis }: SeriesState,
  cutoverMillis: number,
  { windowMillis }: WindowGroup,
): boolean {
  const millis = cutoverMillis - lastMillis;
  if (millis <= Math.min(2 * windowMillis, routedBeforeMillis)) return false;
  // A series with a single sample has no interval yet.
  return intervalMillis === 0 || isGap(millis, intervalMillis);
}
