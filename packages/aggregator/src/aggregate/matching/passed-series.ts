import type { PassCause, PassedDespite } from "@quorate/planner/internal";
import { mix } from "../../model/mix.ts";
import { lookbackMillis } from "../counter.ts";
import type { MetricTypes } from "./series-type.ts";

/** The input series that a rule matches but does not count, for one cause. */
export interface PassedCount {
  readonly rule: string;
  readonly cause: PassCause;
  /** The distinct series of the last five to ten minutes. It is an estimate, within about 3 %. */
  readonly series: number;
  /**
   * Whether a result lacks them in a way that passing through cannot make up for, as under a new
   * name or in an average.
   */
  readonly isMissing: boolean;
}

/** One sample of a series that a rule does not count. */
export interface Sighting {
  readonly tenant: string;
  readonly name: string;
  /** A hash of the series' labels. */
  readonly hash: number;
  readonly isMissing: boolean;
  readonly nowMillis: number;
}

interface Row extends PassedDespite {
  last: Sighting;
  missingMillis: number;
  /** The registers of a HyperLogLog for the period of `last`, and for the one before. */
  current: Uint8Array;
  before: Uint8Array;
}

const maxRows = 1_000;
const placeBits = 11;
const registers = 1 << placeBits;

/** Counts the series that are not aggregated although a rule matches them, in 4 KiB for each rule. */
export class PassedSeries {
  readonly #types: MetricTypes;
  readonly #rows = new Map<PassCause, Map<string, Row>>();
  #size = 0;

  constructor(types: MetricTypes) {
    this.#types = types;
  }

  note({ rule, cause }: PassedDespite, sighting: Sighting): void {
    const row = this.#rows.get(cause)?.get(rule) ?? this.#add(rule, cause, sighting);
    if (row === undefined) return;
    const periods = periodOf(sighting.nowMillis) - periodOf(row.last.nowMillis);
    if (periods !== 0) {
      row.before = periods === 1 ? row.current : new Uint8Array(registers);
      row.current = new Uint8Array(registers);
    }
    row.last = sighting;
    if (sighting.isMissing) row.missingMillis = sighting.nowMillis;
    let hash = mix(sighting.hash);
    for (let at = 0; at < sighting.tenant.length; at++)
      hash = mix(hash ^ sighting.tenant.charCodeAt(at));
    const place = hash & (registers - 1);
    const rank = 1 + Math.clz32(hash | (registers - 1));
    if (rank > (row.current[place] ?? 0)) row.current[place] = rank;
  }

  counts(nowMillis: number): readonly PassedCount[] {
    this.#forget(nowMillis);
    const rows = [...this.#rows.values()].flatMap((byRule) => [...byRule.values()]);
    return rows.map(({ rule, cause, last, missingMillis, current, before }) => {
      const isBoth = periodOf(last.nowMillis) === periodOf(nowMillis);
      const ranks = isBoth ? current.map((rank, at) => Math.max(rank, before[at] ?? 0)) : current;
      const isMissing = nowMillis - missingMillis < lookbackMillis;
      return { rule, cause, series: estimateOf(ranks), isMissing };
    });
  }

  #add(rule: string, cause: PassCause, last: Sighting): Row | undefined {
    if (this.#size >= maxRows) return undefined;
    const [current, before] = [new Uint8Array(registers), new Uint8Array(registers)];
    const row = { rule, cause, last, missingMillis: -Infinity, current, before };
    this.#rows.set(cause, (this.#rows.get(cause) ?? new Map<string, Row>()).set(rule, row));
    this.#size += 1;
    return row;
  }

  /** Removes the rows that have had no series lately, or whose metric has got a type. */
  #forget(nowMillis: number): void {
    for (const byRule of this.#rows.values()) {
      for (const { rule, cause, last } of byRule.values()) {
        const isTyped = this.#types.typeOf(last.tenant, last.name) !== undefined;
        const isOver = nowMillis - last.nowMillis >= lookbackMillis;
        if (!isOver && !(cause === "unknown_type" && isTyped)) continue;
        byRule.delete(rule);
        this.#size -= 1;
      }
    }
  }
}

function periodOf(millis: number): number {
  return Math.floor(millis / lookbackMillis);
}

function estimateOf(ranks: Uint8Array): number {
  const empty = ranks.reduce((count, rank) => count + Number(rank === 0), 0);
  const estimate = (0.7209 * registers ** 2) / ranks.reduce((sum, rank) => sum + 2 ** -rank, 0);
  const isSmall = estimate <= 2.5 * registers && empty > 0;
  return Math.round(isSmall ? registers * Math.log(registers / empty) : estimate);
}
