/**
 * Deduplicates the series that several scrapers send with different replica labels. Each scraper's
 * series has its own row and state. One row leads. Its twins stand by: their bindings lack the
 * outputs that they share with the leader, so everything else treats them as ordinary series.
 *
 * ```text
 * a   10      20      30
 * b       15      25      35      45      55
 * ►   10      20      30  35      45      55      45 shows that a has sent nothing since 35
 * ```
 *
 * A standby takes over when it is a whole scrape ahead, or the leader has ended. Its last sample
 * then counts as the leader's next one. All scrapers read the same counter, so no increase is lost
 * or counted twice, however often they take turns.
 */
import { usualReplicaLabels } from "@quorate/rules";
import { Sample } from "../model/sample.ts";
import { absent } from "../series/interner.ts";
import type { SeriesRef } from "../series/series-ref.ts";
import { seriesFlags, SeriesState } from "../series/series-state.ts";
import type { SeriesTable } from "../series/series-table.ts";
import type { Twins } from "../series/twins.ts";
import { lookbackMillis } from "./counter.ts";
import type { Binder } from "./matching/binder.ts";
import { Binding, type BindingTable } from "./matching/binding.ts";
import type { Output } from "./output.ts";

/** Applies a twin's sample to a binding's outputs, as if it followed the state of `row`. */
export type Continue = (row: number, binding: Binding, before: SeriesState, sample: Sample) => void;

/** A leader that ends looks for its successor among at most this many twins. */
const maxTwins = 100;

const { hasEnded, mayBeNew } = seriesFlags;

export class Standbys {
  readonly #table: SeriesTable;
  readonly #twins: Twins;
  readonly #bindings: BindingTable;
  readonly #binder: Binder;
  readonly #continue: Continue;
  /** The binding that standbys last got in place of each whole one. */
  readonly #narrowed = new WeakMap<Binding, Binding>();
  /** The state that the current sample's row had before it. */
  readonly #before = new SeriesState();

  constructor(table: SeriesTable, bindings: BindingTable, binder: Binder, next: Continue) {
    this.#table = table;
    this.#twins = table.index.twins;
    this.#bindings = bindings;
    this.#binder = binder;
    this.#continue = next;
  }

  /** Whether a standby's next sample can matter to its twins, and so can take no shortcut. */
  // Hot: test/bench/aggregator.
  mayLead(row: number, { lastMillis, baseline }: SeriesState, sample: Sample): boolean {
    const leader = this.#twins.leaderOf(row);
    if (leader === absent || lastMillis > this.#table.states.lastMillisAt(leader)) return true;
    return (
      this.#isGone(leader, sample.atMillis) || (sample.value < baseline && this.#rises(leader))
    );
  }

  /**
   * Whether a twin counts for a series that can get no row. If that passed through, queries would
   * count it twice.
   */
  isCountedByTwin(series: SeriesRef, atMillis: number): boolean {
    const leader = this.#table.index.findTwin(series);
    const binding = this.#bindingOf(leader);
    if (binding === undefined || !isScraped(binding) || this.#isGone(leader, atMillis))
      return false;
    return !binding.outputs.some(keepsReplicaLabel);
  }

  /** The binding of a row at a time, given one that it had at another. */
  bindingAt(row: number, known: Binding, atMillis: number): Binding {
    if (this.#binder.revalidate(known, atMillis)) return known;
    return this.#forRole(row, this.#wholeBinding(row, known, atMillis), atMillis);
  }

  /**
   * Changes the leader if that is due before a sample of a row with twins is applied.
   * @returns The binding for the sample.
   */
  prepare(row: number, binding: Binding, sample: Sample): Binding {
    if (!isScraped(binding)) return binding;
    const { atMillis } = sample;
    const { lastMillis } = this.#table.states.read(row, this.#before);
    const hasChanged = atMillis > lastMillis && this.#changeLeader(row, sample);
    // Looking up other times may have changed the range that the binding has cached as valid.
    this.#binder.revalidate(binding, atMillis);
    const own = this.#bindingOf(row);
    if (hasChanged && own !== undefined) return this.bindingAt(row, own, atMillis);
    return binding === own ? binding : this.#forRole(row, binding, atMillis);
  }

  /** Lets a standby take over with the sample that has just been applied, if its leader is gone. */
  finish(row: number, binding: Binding, { atMillis, value, isMarker }: Sample): void {
    const before = this.#before;
    if (!this.#twins.standsBy(row) || !isScraped(binding)) return;
    if (isMarker || atMillis <= before.lastMillis) return;
    const { states } = this.#table;
    const leader = this.#twins.leaderOf(row);
    if (leader === absent) return;
    if (value < before.baseline && this.#rises(leader)) {
      // A leader that is alive sees the reset itself. Otherwise the next sample needs to know of it.
      const state = states.read(row, new SeriesState());
      state.flags |= mayBeNew;
      states.write(row, state, state.owner);
    }
    if (!this.#isGone(leader, atMillis)) return;
    const last = states.read(leader, new SeriesState());
    if (!isAhead(atMillis, last)) return;
    // The series has not been stale since the leader's marker if this scraper has read it meanwhile.
    if ((before.flags & hasEnded) === 0 && before.lastMillis > last.beforeMarkerMillis) {
      last.flags &= ~hasEnded;
      last.lastValue = before.lastValue;
    }
    this.#takeOver(row, leader, last);
    this.#binder.revalidate(binding, atMillis);
  }

  /**
   * Chooses the leaders in a state of 0.6.0 or earlier, in which all twins count. The one with the
   * newest sample has counted all increases so far.
   */
  elect(): void {
    const { index, states } = this.#table;
    const twins = this.#twins;
    for (let row = 0; row < index.end; row++) {
      if (!twins.standsBy(row)) continue;
      const leader = twins.leaderOf(row);
      const order = Number(states.hasEndedAt(leader)) - Number(states.hasEndedAt(row));
      if ((order || this.#compare(row, leader)) > 0) twins.lead(row);
    }
    for (let row = 0; row < index.end; row++) {
      const binding = twins.standsBy(row) ? this.#bindingOf(row) : undefined;
      if (binding === undefined || !isScraped(binding)) continue;
      this.#bind(row, this.#narrow(binding, this.#bindingOf(twins.leaderOf(row)) ?? binding));
    }
  }

  /** @returns Whether the row has changed its role. */
  #changeLeader(row: number, { atMillis, isMarker }: Sample): boolean {
    const twins = this.#twins;
    const standsBy = twins.standsBy(row);
    if (!standsBy && !isMarker) return false;
    const leader = standsBy ? twins.leaderOf(row) : row;
    if (leader === absent) {
      twins.lead(row);
      const own = this.#bindingOf(row);
      if (own !== undefined) this.#bind(row, this.#wholeBinding(row, own, atMillis));
      return true;
    }
    const { states } = this.#table;
    const heir = standsBy ? row : this.#newestTwin(row);
    if (heir === absent || states.hasEndedAt(heir)) return false;
    if (states.lastMillisAt(heir) <= states.lastMillisAt(leader)) return false;
    return this.#takeOver(heir, leader, states.read(leader, new SeriesState()));
  }

  /**
   * Counts a standby's last sample as the one after the leader's state `last`, and swaps their
   * roles. @returns False if the standby must wait for a better sample.
   */
  #takeOver(row: number, leader: number, last: SeriesState): boolean {
    const { states, histograms } = this.#table;
    const state = states.read(row, new SeriesState());
    const [own, led] = [this.#bindingOf(row), this.#bindingOf(leader)];
    if (own === undefined || led === undefined) return false;
    const atMillis = state.lastMillis;
    const whole = this.#wholeBinding(row, own, atMillis);
    const former = this.bindingAt(leader, led, atMillis);
    const shared = whole.outputs.filter((output) => isShared(output, former));
    if (shared.some(sumsIncreases) && !mayFollow(state, last)) return false;
    const sample = new Sample();
    sample.atMillis = atMillis;
    sample.value = state.lastValue;
    const histogram = whole.type.endsWith("-histogram") ? histograms.get(row) : undefined;
    // The leader may have counted the reset that this scraper's hint is about.
    sample.histogram = histogram && { ...histogram, hasReset: false };
    const common = shared.length === whole.outputs.length ? whole : new Binding(whole, shared);
    this.#binder.revalidate(common, atMillis);
    this.#continue(leader, common, last, sample);
    this.#twins.lead(row);
    // The row's earlier samples have not counted, so they cannot be undone for one that comes late.
    state.previous = absent;
    states.write(row, state, this.#bindings.move(state.owner, whole));
    this.#bind(leader, this.#narrow(former, whole));
    return true;
  }

  /** The standby with the newest sample that is no staleness marker, or {@link absent}. */
  #newestTwin(leader: number): number {
    let newest = absent;
    let count = 0;
    for (let row = this.#twins.next(leader); row !== leader; row = this.#twins.next(row)) {
      if (++count > maxTwins) return absent;
      if (this.#table.states.hasEndedAt(row)) continue;
      if (newest === absent || this.#compare(row, newest) > 0) newest = row;
    }
    return newest;
  }

  /** Orders rows by their last samples, and then by their labels, which all replicas share. */
  #compare(row: number, other: number): number {
    const { index, states } = this.#table;
    const millis = states.lastMillisAt(row) - states.lastMillisAt(other);
    return millis || (index.read(row).key() < index.read(other).key() ? 1 : -1);
  }

  #isGone(leader: number, atMillis: number): boolean {
    const { states } = this.#table;
    return states.hasEndedAt(leader) || atMillis - states.lastMillisAt(leader) > lookbackMillis;
  }

  /** Whether a fall of the series is a counter reset. */
  #rises(leader: number): boolean {
    return this.#bindingOf(leader)?.outputs.some(sumsIncreases) === true;
  }

  #bindingOf(row: number): Binding | undefined {
    return row === absent ? undefined : this.#bindings.get(this.#table.states.ownerAt(row));
  }

  #bind(row: number, binding: Binding): void {
    const { states } = this.#table;
    const state = states.read(row, new SeriesState());
    states.write(row, state, this.#bindings.move(state.owner, binding));
  }

  /** The binding that a row would have without twins. */
  #wholeBinding(row: number, { statedType, tenant }: Binding, atMillis: number): Binding {
    const binder = this.#binder;
    const selection = binder.select(this.#table.index.read(row), statedType, atMillis);
    const binding = binder.bind(selection, row, tenant, statedType, atMillis);
    binder.revalidate(binding, atMillis);
    return binding;
  }

  #forRole(row: number, whole: Binding, atMillis: number): Binding {
    if (!this.#twins.standsBy(row) || !isScraped(whole)) return whole;
    const leader = this.#twins.leaderOf(row);
    const known = this.#bindingOf(leader);
    const led = known === undefined ? whole : this.bindingAt(leader, known, atMillis);
    const binding = this.#narrow(whole, led);
    this.#binder.revalidate(binding, atMillis);
    return binding;
  }

  /** A binding without the outputs that the leader's counts in. */
  #narrow(whole: Binding, led: Binding): Binding {
    const outputs = whole.outputs.filter((output) => !isShared(output, led));
    if (outputs.length === whole.outputs.length) return whole;
    const known = this.#narrowed.get(whole);
    const isSame = known?.outputs.length === outputs.length;
    if (isSame && known.outputs.every((output, at) => output === outputs[at])) return known;
    const binding = new Binding(whole, outputs);
    this.#narrowed.set(whole, binding);
    return binding;
  }
}

/** Deltas and StatsD are pushed, so each sender's are events of its own. */
function isScraped({ type }: Binding): boolean {
  return (
    type === "counter" ||
    type === "gauge" ||
    type === "counter-histogram" ||
    type === "gauge-histogram"
  );
}

/** An output that keeps the samples of each series deduplicates them in `feeds/replicas.ts`. */
function isShared(output: Output, led: Binding): boolean {
  return output.consumes !== "series" && led.outputs.includes(output);
}

function keepsReplicaLabel({ plan }: Output): boolean {
  return usualReplicaLabels.some((name) => plan.key.includes(name));
}

function sumsIncreases({ consumes }: Output): boolean {
  return consumes === "increase";
}

/** Whether a sample comes after a state. A value takes the place of a marker of the same time. */
function isAhead(atMillis: number, { lastMillis, flags }: SeriesState): boolean {
  return atMillis > lastMillis || (atMillis === lastMillis && (flags & hasEnded) !== 0);
}

/**
 * Whether a standby's value can continue the leader's counter. One scraper may read a counter
 * before another and still give it a later timestamp, which must not look like a counter reset.
 */
function mayFollow(standby: SeriesState, leader: SeriesState): boolean {
  if (!Number.isFinite(standby.lastValue)) return false;
  if (!(standby.lastValue < leader.baseline) || (standby.flags & mayBeNew) !== 0) return true;
  if (standby.lastMillis - leader.lastMillis > lookbackMillis) return true;
  // A scraper without gaps would have seen a reset. Otherwise one shows by a value nearer to 0.
  if (standby.isRegular) return false;
  return (leader.flags & hasEnded) !== 0 || 2 * standby.lastValue <= leader.baseline;
}
