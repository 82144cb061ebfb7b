import type { PassCause, PassedDespite } from "@quorate/planner";
import { mix } from "../../model/mix.ts";
import { lookbackMillis } from "../counter.ts";
import type { MetricTypes } from "./series-type.ts";

/** The input series that a rule matches but does not count, for one cause. */
export interface PassedCount {
  readonly rule: string;
  readonly cause: PassCause;
  /** The series that are not stale. Beyond {@link maxKept} it is an estimate, within about 3 %. */
  readonly series: number;
  /** The first few of their metric names. */
  readonly metrics: readonly string[];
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

interface Row {
  /** The last sighting of each series whose id begins with `zeros` zero bits. */
  readonly kept: Map<number, Sighting>;
  zeros: number;
}

const maxRules = 1_000;
const maxKept = 2_048;
const shownMetrics = 3;

/** Counts the series that are not aggregated although a rule matches them, from a bounded sample. */
export class PassedSeries {
  readonly #types: MetricTypes;
  readonly #rows = new Map<string, Map<PassCause, Row>>();

  constructor(types: MetricTypes) {
    this.#types = types;
  }

  get isEmpty(): boolean {
    return this.#rows.size === 0;
  }

  note({ rule, cause }: PassedDespite, sighting: Sighting): void {
    const row = this.#rows.get(rule)?.get(cause) ?? this.#add(rule, cause);
    const id = idOf(sighting);
    if (row === undefined || Math.clz32(id) < row.zeros) return;
    row.kept.set(id, sighting);
    if (row.kept.size <= maxKept) return;
    row.zeros += 1;
    for (const each of row.kept.keys()) if (Math.clz32(each) < row.zeros) row.kept.delete(each);
  }

  /** Removes a series that has ended, or that the rule may count now. */
  remove(rule: string, series: Pick<Sighting, "tenant" | "hash">): void {
    for (const { kept } of this.#rows.get(rule)?.values() ?? []) kept.delete(idOf(series));
  }

  counts(nowMillis: number): readonly PassedCount[] {
    const counts: PassedCount[] = [];
    for (const [rule, byCause] of this.#rows) {
      for (const [cause, row] of byCause) {
        this.#forget(row, cause, nowMillis);
        const sightings = [...row.kept.values()];
        const series = sightings.length * 2 ** row.zeros;
        const names = new Set(sightings.map(({ name }) => name));
        const metrics = [...names].toSorted().slice(0, shownMetrics);
        const isMissing = sightings.some((each) => each.isMissing);
        if (series > 0) counts.push({ rule, cause, series, metrics, isMissing });
        // Too few are left for an estimate, so the next scrape counts them anew.
        const isThin = row.zeros > 0 && sightings.length < maxKept / 4;
        if (series === 0 || isThin) byCause.delete(cause);
      }
      if (byCause.size === 0) this.#rows.delete(rule);
    }
    return counts;
  }

  #add(rule: string, cause: PassCause): Row | undefined {
    if (this.#rows.size >= maxRules) return undefined;
    const row = { kept: new Map<number, Sighting>(), zeros: 0 };
    this.#rows.set(rule, (this.#rows.get(rule) ?? new Map<PassCause, Row>()).set(cause, row));
    return row;
  }

  /** Removes the series that are stale, or whose metric has got a type. */
  #forget({ kept }: Row, cause: PassCause, nowMillis: number): void {
    for (const [id, last] of kept) {
      const isTyped =
        cause === "unknown_type" && this.#types.typeOf(last.tenant, last.name) !== undefined;
      if (isTyped || nowMillis - last.nowMillis >= lookbackMillis) kept.delete(id);
    }
  }
}

function idOf({ tenant, hash }: Pick<Sighting, "tenant" | "hash">): number {
  let id = mix(hash);
  for (let at = 0; at < tenant.length; at++) id = mix(id ^ tenant.charCodeAt(at));
  return id | 0;
}
