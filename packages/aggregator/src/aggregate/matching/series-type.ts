import { typeOfName } from "@quorate/planner";
import { type FamilyMetadata, kindOfName } from "@quorate/samples";

export { type SeriesType, seriesTypes, typeLabel } from "@quorate/planner";

export type MetricType = "counter" | "gauge";

/** A metric whose type is known, although its name does not tell it. */
export interface TypeException {
  readonly tenant: string;
  readonly name: string;
  /** The type; undefined in a change that takes one back. */
  readonly type?: MetricType | undefined;
  /**
   * Whether an earlier release has guessed the type and aggregated the metric so. Its results go on
   * until metadata says something else, such as "untyped".
   */
  readonly isInherited?: boolean | undefined;
}

/**
 * Bounds on the remembered metric names. One tenant's is far more than any installation has, and
 * leaves room for the other tenants.
 */
const maxNamesOfTenant = 100_000;
const maxNames = 500_000;
const maxNameLength = 1_000;

/** The type of a family's series by their suffix, for each type of remote write's metadata. */
const familyTypes: Readonly<Record<number, Readonly<Record<string, MetricType>>>> = {
  1: { "": "counter" },
  2: { "": "gauge" },
  // A histogram, a gauge histogram, and a summary.
  3: { _bucket: "counter", _sum: "counter", _count: "counter" },
  4: { _bucket: "gauge", _sum: "gauge", _count: "gauge", _gsum: "gauge", _gcount: "gauge" },
  5: { "": "gauge", _sum: "counter", _count: "counter" },
  // An info, and a set of states.
  6: { "": "gauge", _info: "gauge" },
  7: { "": "gauge" },
};

/**
 * Knows whether a metric is a counter or a gauge when a request does not say: from the metadata
 * that senders of remote write 1.0 send from time to time, from the suffix `_total` or `_bucket`,
 * or from the other series of a histogram or summary. A tenant's names and metadata affect only its
 * own metrics.
 */
export class MetricTypes {
  /** Whether unknown types are guessed, to follow the log of a release that did so. */
  isGuessing = false;
  #exceptions = new TenantNames<MetricType>();
  #inherited = new TenantNames<MetricType>();
  /** The metric names seen with the suffix `_total`, stored without it. */
  readonly #totals = new TenantNames<true>();
  #changes: TypeException[] = [];

  get exceptions(): readonly TypeException[] {
    return [
      ...this.#exceptions.list().map(([tenant, name, type]) => ({ tenant, name, type })),
      ...this.#inherited
        .list()
        .map(([tenant, name, type]) => ({ tenant, name, type, isInherited: true })),
    ];
  }

  /** What has been learnt since {@link MetricTypes.forgetChanges}, in order. */
  get changes(): readonly TypeException[] {
    return this.#changes;
  }

  forgetChanges(): void {
    if (this.#changes.length > 0) this.#changes = [];
  }

  typeOf(tenant: string, name: string): MetricType | undefined {
    const known = this.#exceptions.get(tenant, name) ?? typeOfName(name);
    return known ?? (this.isGuessing ? guessedTypeOf(name) : this.#inherited.get(tenant, name));
  }

  /** The type of a metric, if it is known from more than its name. */
  exceptionOf(tenant: string, name: string): MetricType | undefined {
    return this.#exceptions.get(tenant, name);
  }

  /** Records the types in a family's metadata. @returns Whether one has changed. */
  learn(tenant: string, { name, type }: Pick<FamilyMetadata, "name" | "type">): boolean {
    // OpenMetrics calls the family of the counter `x_total` just `x`, and Go's client has gauges
    // named `x` too.
    if (type === 1 && this.#totals.get(tenant, name) === true) return false;
    let hasChanged = this.set({ tenant, name, isInherited: true });
    for (const [suffix, each] of Object.entries(familyTypes[type] ?? {}))
      hasChanged = this.set({ tenant, name: name + suffix, type: each }) || hasChanged;
    return hasChanged;
  }

  /**
   * Records that a tenant has a series with this name.
   *
   * @param isQuantile - Whether the series has the label `quantile`.
   * @returns Whether that has changed a type.
   */
  notice(tenant: string, name: string, isQuantile: boolean = false): boolean {
    if (name.endsWith("_total")) {
      const family = name.slice(0, -"_total".length);
      this.#totals.set(tenant, family, true);
      const isMistaken = this.exceptionOf(tenant, family) === "counter";
      return isMistaken && !isSumOrCount(family) && this.set({ tenant, name: family });
    }
    if (isQuantile) return this.#noticeFamily(tenant, name);
    if (!name.endsWith("_bucket") || this.typeOf(tenant, name) !== "counter") return false;
    return this.#noticeFamily(tenant, name.slice(0, -"_bucket".length));
  }

  /** Records the type of one metric. @returns Whether it has changed. */
  set({ tenant, name, type, isInherited }: TypeException): boolean {
    const exception = type === typeOfName(name) ? undefined : type;
    const names = isInherited === true ? this.#inherited : this.#exceptions;
    if (!names.set(tenant, name, exception)) return false;
    this.#changes.push({ tenant, name, type: exception, isInherited });
    return true;
  }

  /** Replaces the exceptions. */
  restore(exceptions: readonly TypeException[]): void {
    this.#exceptions = new TenantNames();
    this.#inherited = new TenantNames();
    for (const each of exceptions) this.set(each);
    this.forgetChanges();
  }

  /** The sum and count of a histogram or summary are counters, unless metadata says otherwise. */
  #noticeFamily(tenant: string, family: string): boolean {
    const names = [`${family}_sum`, `${family}_count`];
    const unknown = names.filter((name) => this.exceptionOf(tenant, name) === undefined);
    return unknown.filter((name) => this.set({ tenant, name, type: "counter" })).length > 0;
  }
}

/** The type that releases up to 0.6.0 assumed for a metric without metadata. */
export function guessedTypeOf(name: string): MetricType {
  return kindOfName(name) ?? "gauge";
}

/** Whether a metric is a counter if it belongs to a histogram or summary. */
export function isSumOrCount(name: string): boolean {
  return name.endsWith("_sum") || name.endsWith("_count");
}

/** A bounded map of metric names for each tenant. */
class TenantNames<Value> {
  readonly #names = new Map<string, Map<string, Value>>();
  #size = 0;

  list(): readonly (readonly [tenant: string, name: string, value: Value])[] {
    return [...this.#names].flatMap(([tenant, names]) =>
      [...names].map(([name, value]) => [tenant, name, value] as const),
    );
  }

  get(tenant: string, name: string): Value | undefined {
    return this.#names.get(tenant)?.get(name);
  }

  /**
   * @param value - Undefined removes the name.
   * @returns False if the name has this value already, or exceeds a bound.
   */
  set(tenant: string, name: string, value: Value | undefined): boolean {
    const names = this.#names.get(tenant) ?? new Map<string, Value>();
    const before = names.get(name);
    if (before === value) return false;
    const isFull = names.size >= maxNamesOfTenant || this.#size >= maxNames;
    if (before === undefined && (isFull || name.length > maxNameLength)) return false;
    this.#size += Number(value !== undefined) - Number(before !== undefined);
    if (value === undefined) names.delete(name);
    else names.set(name, value);
    if (names.size === 0) this.#names.delete(tenant);
    else this.#names.set(tenant, names);
    return true;
  }
}
