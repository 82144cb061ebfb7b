import type { Budget } from "@quorate/rules";
import { endedFlag, kindOf, kinds, outputFlag } from "./places.ts";

/** A pool's budget, and the value of the budget's `per` label; empty without one. */
export interface PoolName {
  readonly budget: string;
  readonly value: string;
}

export function keyOfPool({ budget, value }: PoolName): string {
  return JSON.stringify([budget, value]);
}

/** How many standard deviations a shard set may have above its fraction of a share. */
const deviations = 5;
/** The series of a large histogram, which all fall into one shard. */
const bucketSeries = 30;

/** The series that share one budget, as far as one shard set knows them. */
export class Pool {
  readonly id: number;
  readonly name: PoolName;
  readonly key: string;
  /**
   * The rejected samples of each metric since the pool began to reject, by the bytes of its name.
   */
  readonly rejectedMetrics: Map<string, number> = new Map();
  /** The settings that are in force, or soon will be; undefined if the budget has been deleted. */
  settings: Budget | undefined;
  isEnforced = false;
  /** The number of places, counted or not. */
  places = 0;
  /** The estimated number of live series in all shard sets together. */
  used = 0;
  rejectedSamples = 0;
  rejectedMillis: number = -Infinity;
  rejectedPassThroughMillis: number = -Infinity;
  /** The timestamp of its newest staleness marker. */
  endedMillis: number = -Infinity;
  /**
   * Extra room beyond the share, for series that replace outputs which have not had their staleness
   * markers yet.
   */
  changeReserve = 0;
  /**
   * The counted places of each kind: those of live series, the outputs among them, and those that
   * have ended.
   */
  readonly #live = new Int32Array(4);
  readonly #outputs = new Int32Array(4);
  readonly #ended = new Int32Array(4);

  constructor(id: number, name: PoolName) {
    this.id = id;
    this.name = name;
    this.key = keyOfPool(name);
  }

  /** Adds `change` to the counter of places in the given state. */
  count(state: number, change: number): void {
    const counts = (state & endedFlag) === 0 ? this.#live : this.#ended;
    counts[kindOf(state)] = (counts[kindOf(state)] ?? 0) + change;
    if ((state & (endedFlag | outputFlag)) === outputFlag)
      this.#outputs[kindOf(state)] = (this.#outputs[kindOf(state)] ?? 0) + change;
  }

  /**
   * The live series that this shard set sends.
   * @param passesDirect - Whether it sends the direct ones.
   */
  sent(passesDirect: boolean): number {
    const all = this.#live.reduce((sum, count) => sum + count, 0);
    return passesDirect ? all : all - (this.#live[kinds.direct] ?? 0);
  }

  /** Estimates {@link Pool.used} in a shard set that holds `fraction` of the shards. */
  estimate(fraction: number): number {
    return this.settings === undefined ? 0 : scaled(this.#live, fraction);
  }

  /** The same for its output series alone, up to one share. */
  outputs(fraction: number): number {
    return Math.min(scaled(this.#outputs, fraction), this.settings?.share ?? 0);
  }

  /** Whether more than a share of series has ended in the last five minutes. */
  hasChurn(fraction: number): boolean {
    return scaled(this.#ended, fraction) > (this.settings?.share ?? 0);
  }

  /**
   * How far {@link Pool.used} may be too high, because more series hash to this shard set than to
   * others.
   */
  uncertainty(fraction: number): number {
    const buckets = this.#live[kinds.bucket] ?? 0;
    const series = (this.#live[kinds.spread] ?? 0) + buckets;
    const deviation = Math.sqrt((1 - fraction) * (series + bucketSeries * buckets));
    return Math.min(series * (1 - fraction), deviations * (deviation + 1)) / fraction;
  }
}

function scaled(counts: Int32Array, fraction: number): number {
  const spread = (counts[kinds.spread] ?? 0) + (counts[kinds.bucket] ?? 0);
  return (counts[kinds.direct] ?? 0) + (counts[kinds.whole] ?? 0) + spread / fraction;
}
