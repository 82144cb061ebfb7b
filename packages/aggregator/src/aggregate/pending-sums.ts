/**
 * A shortcut for the usual sample: one that follows an ordinary sample of its series within the
 * same windows. Such a sample changes nothing in a sum of gauges, and only adds its increase to a
 * sum of counters. Reaching that sum through the binding, output and window misses the processor's
 * cache a dozen times, so increases wait in one slot for each binding:
 *
 * ```text
 * binding 7    from 12:01   until 12:02   increase 41 in 3 samples, the newest at 12:01:35
 * ```
 *
 * The first sample of a series adds nothing, and takes the same shortcut. A slot is settled, which
 * adds it to the windows, before those are closed or saved.
 */
import { roomFor } from "../series/interner.ts";
import { IncreaseSum } from "./kinds/increase-sum.ts";
import { type Disposition, typeNumber } from "./matching/selector.ts";
import type { SeriesType } from "./matching/series-type.ts";
import type { Output } from "./output.ts";

/** The fields of a binding that decide whether its slot can be opened. */
interface Binding extends Disposition {
  readonly id: number;
  readonly type: SeriesType;
  readonly statedType: SeriesType | undefined;
  readonly outputs: readonly Output[];
  readonly generation: number;
  readonly untilMillis: number;
}

/**
 * The columns of a slot. `high` and `low` are an `ExactSum`. A slot whose `stamp` is 0 is closed.
 */
const from = 0;
const until = 1;
const high = 2;
const low = 3;
/** The number of increases in the slot; -1 if no output needs them. */
const count = 4;
const newest = 5;
const stamp = 6;
const flags = 7;
const width = 8;
/** The bits of `flags`. */
const passes = 1;
const countsFirst = 2;

// Hot: test/bench/aggregator.
export class PendingSums {
  #slots = new Float64Array(0);
  /** The binding of each open slot, by its id. */
  #bindings: (Binding | undefined)[] = [];

  /**
   * Whether a binding's slot is open for the time from one sample of a series to the next.
   *
   * @param generation - The binder's generation. A slot of an earlier one may be for other rules.
   */
  covers(
    id: number,
    generation: number,
    type: SeriesType | undefined,
    fromMillis: number,
    toMillis: number,
  ): boolean {
    const slots = this.#slots;
    const at = width * id;
    if (at < 0 || at >= slots.length || slots[at + stamp] !== stampOf(generation, type))
      return false;
    return (slots[at + from] ?? 0) <= fromMillis && toMillis < (slots[at + until] ?? 0);
  }

  /** Whether the samples of an open slot pass through. */
  passesThrough(id: number): boolean {
    return ((this.#slots[width * id + flags] ?? 0) & passes) !== 0;
  }

  /** Whether an open slot has an output that can add the first value of a series. */
  countsFirstValues(id: number): boolean {
    return ((this.#slots[width * id + flags] ?? 0) & countsFirst) !== 0;
  }

  /** Whether an open slot has an output that sums increases. */
  needsIncreases(id: number): boolean {
    return (this.#slots[width * id + count] ?? 0) >= 0;
  }

  add(id: number, increase: number, atMillis: number): void {
    const slots = this.#slots;
    const at = width * id;
    const before = slots[at + high] ?? 0;
    const sum = before + increase;
    const part = sum - before;
    slots[at + high] = sum;
    slots[at + low] = (slots[at + low] ?? 0) + (before - (sum - part) + (increase - part));
    slots[at + count] = (slots[at + count] ?? 0) + 1;
    if (atMillis > (slots[at + newest] ?? 0)) slots[at + newest] = atMillis;
  }

  /**
   * Opens the slot of a binding, if its outputs allow. They must have just got a value at
   * `atMillis`.
   */
  open(binding: Binding, generation: number, atMillis: number): void {
    const { id, type, statedType, outputs } = binding;
    if ((type !== "counter" && type !== "gauge") || binding.generation !== generation) return;
    if (this.covers(id, generation, statedType, atMillis, atMillis)) return;
    let { fromMillis, untilMillis } = binding;
    let hasSums = false;
    let bits = binding.isPassedThrough ? passes : 0;
    for (const output of outputs) {
      const { windowMillis, closedMillis } = output.group;
      const startMillis = Math.floor(atMillis / windowMillis) * windowMillis;
      if (startMillis < closedMillis) return;
      if (output.consumes !== "latest") {
        if (output.consumes !== "increase") return;
        if (!(output.windowAt(atMillis).accumulator instanceof IncreaseSum)) return;
        hasSums = true;
        if (output.firstValue === "always") bits |= countsFirst;
      }
      fromMillis = Math.max(fromMillis, startMillis);
      untilMillis = Math.min(untilMillis, startMillis + windowMillis);
    }
    if (id < 0 || atMillis < fromMillis || atMillis >= untilMillis) return;
    this.settle(id);
    const at = width * id;
    if (at >= this.#slots.length) this.#grow(id);
    const slots = this.#slots;
    slots[at + from] = fromMillis;
    slots[at + until] = untilMillis;
    slots[at + high] = slots[at + low] = 0;
    slots[at + count] = hasSums ? 0 : -1;
    slots[at + newest] = atMillis;
    slots[at + stamp] = stampOf(generation, statedType);
    slots[at + flags] = bits;
    this.#bindings[id] = binding;
  }

  /** Adds the slot of a binding to the windows of its outputs, and closes the slot. */
  settle(id: number): void {
    const binding = this.#bindings[id];
    if (binding === undefined) return;
    const slots = this.#slots;
    const at = width * id;
    this.#bindings[id] = undefined;
    slots[at + stamp] = 0;
    const samples = slots[at + count] ?? 0;
    const newestMillis = slots[at + newest] ?? 0;
    if (samples <= 0) return;
    for (const output of binding.outputs) {
      if (output.consumes !== "increase") continue;
      const window = output.windowAt(newestMillis);
      if (window.accumulator instanceof IncreaseSum)
        window.accumulator.merge(slots[at + high] ?? 0, slots[at + low] ?? 0, samples);
    }
  }

  settleAll(): void {
    for (let id = 0; id < this.#bindings.length; id++) this.settle(id);
  }

  #grow(id: number): void {
    const length = roomFor(id + 1);
    const larger = new Float64Array(width * length);
    larger.set(this.#slots);
    this.#slots = larger;
    this.#bindings = this.#bindings.concat(
      Array<undefined>(length - this.#bindings.length).fill(undefined),
    );
  }
}

function stampOf(generation: number, type: SeriesType | undefined): number {
  return 32 * (generation + 1) + typeNumber(type);
}
