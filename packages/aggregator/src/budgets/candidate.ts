import { shardOf } from "@quorate/placement";
import { lastKeyOf, type Plan } from "@quorate/planner";
import { hashLabels, type SeriesKey, withoutType } from "@quorate/samples";
import { mix } from "../model/mix.ts";
import { shardKeyOf, spreadOfLabels } from "../model/ownership.ts";
import { viewOf } from "../series/interner.ts";
import { SeriesRef } from "../series/series-ref.ts";
import { kinds } from "./places.ts";

/**
 * A series on its way to the receivers. One object stands for each series of a batch or flush in
 * turn.
 */
export class Candidate {
  readonly series: SeriesRef = new SeriesRef();
  /** The 64-bit hash of the series' labels and tenant. */
  low = 0;
  high = 0;
  isOutput = false;
  /** Whether this is a pass-through series that did not come through a router. */
  isEverywhere = false;
  /**
   * Whether the series has a sample other than a staleness marker, and whether it ends with such a
   * marker.
   */
  hasValue = false;
  hasEnded = false;
  /** The timestamp of the last sample of a pass-through series. */
  atMillis: number = -Infinity;
  /**
   * The time between samples that does not count as silence: the window of an output series, else 0.
   */
  intervalMillis = 0;
  /** The plan of an output series; undefined for a pass-through series. */
  plan: Plan | undefined;
  keepsHistogramsWhole = true;
  #tenantHash = 0;
  readonly #labelHash = new Int32Array(2);
  #keyBytes = Buffer.alloc(0);

  setTenant(tenant: string): void {
    if (tenant === this.series.tenant) return;
    this.series.tenant = tenant;
    this.#tenantHash = shardOf(tenant, 2 ** 32) | 0;
  }

  /**
   * Takes the hash of the labels from `words[at]` and the next word. It must not change: places are
   * saved.
   */
  setHash(words: Int32Array, at: number): void {
    const first = mix((this.#labelHash[0] = words[at] ?? 0) ^ this.#tenantHash);
    this.high = mix((this.#labelHash[1] = words[at + 1] ?? 0) ^ first);
    this.low = mix(first ^ this.high);
  }

  setKey(key: SeriesKey): this {
    const { series } = this;
    if (key.length > this.#keyBytes.length) {
      this.#keyBytes = Buffer.alloc(2 * key.length);
      series.bytes = viewOf(this.#keyBytes);
    }
    series.begin = 0;
    series.end = this.#keyBytes.write(key, "latin1");
    hashLabels(series.bytes, 0, series.end, this.#labelHash, 0);
    this.setHash(this.#labelHash, 0);
    return this;
  }

  /**
   * Computes the kind of place, and the hash that gives the shard. Called only when a place is
   * assigned.
   */
  locate(): readonly [kind: number, spread: number] {
    const { plan } = this;
    if (plan === undefined)
      return [this.isEverywhere ? kinds.direct : kinds.spread, spreadOfLabels(this.#labelHash, 0)];
    const key = lastKeyOf(plan);
    const shardKey = this.keepsHistogramsWhole ? shardKeyOf(key) : withoutType(key);
    const isAlone = shardKey === withoutType(this.series.key());
    const kind = plan.isShardedByName ? kinds.whole : isAlone ? kinds.spread : kinds.bucket;
    return [kind, shardOf(shardKey, 2 ** 32)];
  }
}
