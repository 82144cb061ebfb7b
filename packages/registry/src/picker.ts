import { backoffMillis, type Clock, NodeClock } from "@quorate/platform";
import type { Catalog } from "./catalog.ts";
import { hasTags, weightOf, zoneOf, type Instance, type Service } from "./views.ts";
import { WeightedRoundRobin } from "./weighted-round-robin.ts";

/** What a picker reads of a `Catalog`. */
export type PickerCatalog = Pick<Catalog, "service" | "ageMillis">;

/** Options of a {@link Picker}. */
export interface PickerOptions {
  /** The tags that an instance must all have to be picked. @default none */
  readonly tags?: readonly string[];
  /**
   * The caller's zone. Other zones are picked only while it has no healthy instance. @default none
   */
  readonly zone?: string | undefined;
  /** @internal */
  readonly clock?: Clock;
}

/** How long an instance is skipped after a failure. The time doubles with each further failure. */
const skipBounds = { firstMillis: 1_000, lastMillis: 16_000 };

/** No instance of a service can take a request. The message says why. */
export class NoInstanceError extends Error {
  override readonly name = "NoInstanceError";
  readonly code = "no-instance";
  readonly service: string;

  constructor(catalog: PickerCatalog, service: string, tags: readonly string[]) {
    const tagged =
      tags.length === 0 ? "" : ` tagged ${tags.map((tag) => `"${tag}"`).join(" and ")}`;
    super(
      `Cannot find an instance of service "${service}"${tagged}: ${reasonOf(catalog, service, tags)}`,
    );
    this.service = service;
  }
}

/**
 * Spreads requests over the available instances of a service, by the weight that each has in its
 * present state. It follows the catalog and needs no closing.
 */
export class Picker {
  readonly #catalog: PickerCatalog;
  readonly #service: string;
  readonly #tags: readonly string[];
  readonly #zone: string;
  readonly #rotation = new WeightedRoundRobin<Instance>();
  readonly #clock: Clock;
  /**
   * The instances that have failed. One that registers again is a new object, and so is not among
   * them.
   */
  readonly #failures = new WeakMap<Instance, { count: number; untilMillis: number }>();
  #view: Service | undefined;
  /** When the next skipped instance may be picked again, on the monotonic clock. */
  #reviewMillis = Infinity;

  constructor(catalog: PickerCatalog, service: string, options: PickerOptions = {}) {
    this.#catalog = catalog;
    this.#service = service;
    this.#tags = options.tags ?? [];
    this.#zone = options.zone ?? "";
    this.#clock = options.clock ?? new NodeClock();
  }

  /** The instance for the next request. O(instances). @throws {@link NoInstanceError} */
  pick(): Instance {
    const view = this.#catalog.service(this.#service);
    const isDue =
      this.#reviewMillis < Infinity && this.#reviewMillis <= this.#clock.monotonicMillis();
    if (view !== this.#view || isDue) this.#update(view);
    const instance = this.#rotation.pick();
    if (instance === undefined) throw new NoInstanceError(this.#catalog, this.#service, this.#tags);
    return instance;
  }

  /**
   * Reports that an instance could not be reached, or could not serve. It is skipped for a while,
   * unless all others are too.
   */
  reportFailure(instance: Instance): void {
    const nowMillis = this.#clock.monotonicMillis();
    const { count = 0, untilMillis = -Infinity } = this.#failures.get(instance) ?? {};
    // Requests that fail together count once.
    if (nowMillis < untilMillis) return;
    const millis = backoffMillis(count, skipBounds);
    this.#failures.set(instance, { count: count + 1, untilMillis: nowMillis + millis });
    this.#view = undefined;
  }

  /** Reports that an instance has responded, so that its earlier failures no longer count. */
  reportSuccess(instance: Instance): void {
    if (this.#failures.delete(instance)) this.#view = undefined;
  }

  #update(view: Service): void {
    const nowMillis = this.#clock.monotonicMillis();
    this.#view = view;
    this.#reviewMillis = Infinity;
    const matching = view.available.filter((instance) => hasTags(instance, this.#tags));
    const well = matching.filter((instance) => {
      const untilMillis = this.#failures.get(instance)?.untilMillis ?? -Infinity;
      if (untilMillis > nowMillis) this.#reviewMillis = Math.min(this.#reviewMillis, untilMillis);
      return untilMillis <= nowMillis;
    });
    // One row of another program can hold several instances.
    const keyOf = ({ key, definition }: Instance): string => `${key}\0${definition.id}`;
    this.#rotation.update(
      (well.length > 0 ? preferZone(well, this.#zone) : matching).map((value) => ({
        key: keyOf(value),
        weight: well.length > 0 ? weightOf(value) : 1,
        value,
      })),
    );
  }
}

/**
 * The instances of one zone if it has one that can take requests, and otherwise all. Instances that
 * are only protected or have no weight do not keep requests in the zone. An empty zone prefers
 * none.
 */
export function preferZone(instances: readonly Instance[], zone: string): readonly Instance[] {
  const near = zone === "" ? [] : instances.filter((each) => zoneOf(each) === zone);
  return near.some((each) => each.status !== "critical" && weightOf(each) > 0) ? near : instances;
}

function reasonOf(catalog: PickerCatalog, service: string, tags: readonly string[]): string {
  if (catalog.ageMillis === Infinity) return "the catalog has not been read from the store yet";
  const { instances, available } = catalog.service(service);
  const matches = (instance: Instance): boolean => hasTags(instance, tags);
  // Only a caller that needs a port rejects an available instance.
  if (available.some(matches)) return "no available instance has a port";
  const count = instances.filter(matches).length;
  return count === 0 ? "none is registered" : `${count} registered, all critical or in maintenance`;
}
