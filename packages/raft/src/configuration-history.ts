/**
 * Which configuration is in force at which index.
 *
 * A configuration is in force from the moment its entry is in the log, committed or not (thesis
 * §4.1). So when the tail of the log is overwritten, the configuration before it comes back:
 *
 * ```
 *   base 5: {A B C}    9: {A B C D}    <- entry 9 is in force, but not yet committed
 *   a new leader replaces entry 9: {A B C} is in force again
 * ```
 *
 * There is at most one uncommitted change, so the list is short: the base, and the changes since
 * the last compaction.
 */
import { assert } from "@quorate/encoding";
import type { Configuration } from "./configuration.ts";

interface Change {
  readonly index: number;
  readonly configuration: Configuration;
}

/** The configurations of a log, by index. */
export class ConfigurationHistory {
  #base: Change;
  /** The changes above the base, ascending by index. */
  #changes: Change[] = [];

  constructor(index: number, configuration: Configuration) {
    this.#base = { index, configuration };
  }

  /** The configuration in force now. */
  get latest(): Configuration {
    return (this.#changes.at(-1) ?? this.#base).configuration;
  }

  /** Index of the entry that holds {@link latest}, or of the base. */
  get latestIndex(): number {
    return (this.#changes.at(-1) ?? this.#base).index;
  }

  /**
   * The configuration in force just before {@link latest}; the same one if the log holds no older
   * one.
   */
  get previous(): Configuration {
    if (this.#changes.length === 0) return this.#base.configuration;
    return (this.#changes.at(-2) ?? this.#base).configuration;
  }

  /** The configuration in force at `index`, which is at or above the base. */
  at(index: number): Configuration {
    assert(index >= this.#base.index, "configuration is asked for below the compacted index");
    return (this.#changes.findLast((change) => change.index <= index) ?? this.#base).configuration;
  }

  /** Puts a configuration in force from `index` on. */
  append(index: number, configuration: Configuration): void {
    assert(index > this.latestIndex, "configurations are appended in ascending order");
    this.#changes.push({ index, configuration });
  }

  /** Removes every configuration at `index` or after it. */
  truncateFrom(index: number): void {
    this.#changes = this.#changes.filter((change) => change.index < index);
  }

  /** Forgets what was in force before `index`. */
  compactThrough(index: number): void {
    this.#base = { index, configuration: this.at(index) };
    this.#changes = this.#changes.filter((change) => change.index > index);
  }

  /** Starts over from a snapshot. */
  reset(index: number, configuration: Configuration): void {
    this.#base = { index, configuration };
    this.#changes = [];
  }
}
