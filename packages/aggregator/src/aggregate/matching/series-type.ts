import { type FamilyMetadata, kindOfName } from "@quorate/samples";

export { type SeriesType, seriesTypes, typeLabel } from "@quorate/planner";

/** A metric whose type is not the one that its name suggests. */
export interface TypeException {
  readonly tenant: string;
  readonly name: string;
}

/**
 * Bounds on the remembered metric names. One tenant's is far more than any installation has, and
 * leaves room for the other tenants.
 */
const maxNamesOfTenant = 100_000;
const maxNames = 500_000;
const maxNameLength = 1_000;

/**
 * Decides whether a metric is a counter or a gauge when a request does not say. It goes by the
 * metadata that senders of remote write 1.0 send from time to time, or else by the name's suffix. A
 * tenant's names and metadata affect only its own metrics.
 */
export class MetricTypes {
  /** The metric names whose suffix the metadata contradicts. */
  #exceptions = new TenantNames();
  /** The metric names seen with the suffix `_total`, stored without it. */
  readonly #totals = new TenantNames();
  /** A cache for the name that was looked up last. */
  #last = { name: "", isCounter: false };

  /** A number that increases whenever an exception is added or removed. */
  get version(): number {
    return this.#exceptions.version;
  }

  get exceptions(): readonly TypeException[] {
    return this.#exceptions.list();
  }

  typeOf(tenant: string, name: string): "counter" | "gauge" {
    const isException = this.#exceptions.has(tenant, name);
    if (name !== this.#last.name) this.#last = { name, isCounter: isNamedAsCounter(name) };
    return this.#last.isCounter === isException ? "gauge" : "counter";
  }

  /** The type of a metric, if metadata has contradicted its name. */
  exceptionOf(tenant: string, name: string): "counter" | "gauge" | undefined {
    return this.#exceptions.has(tenant, name) ? this.typeOf(tenant, name) : undefined;
  }

  /** Records the type in a family's metadata. @returns Whether a type has changed. */
  learn(tenant: string, { name, type }: Pick<FamilyMetadata, "name" | "type">): boolean {
    switch (type) {
      case 1:
        // OpenMetrics calls the family of the counter `x_total` just `x`, and Go's client has
        // gauges named `x` too.
        return !this.#totals.has(tenant, name) && this.#set(tenant, name, true);
      case 2:
        return this.#set(tenant, name, false);
      case 3:
      case 4:
        // Type 3 is a histogram, whose buckets are counters; 4 is a gauge histogram.
        return this.#set(tenant, `${name}_bucket`, type === 3);
      default:
        return false;
    }
  }

  /**
   * Records that a tenant has a series with this name. @returns Whether that has changed a type.
   */
  notice(tenant: string, name: string): boolean {
    if (!name.endsWith("_total")) return false;
    const family = name.slice(0, -"_total".length);
    this.#totals.add(tenant, family);
    return !isNamedAsCounter(family) && this.#exceptions.delete(tenant, family);
  }

  /** Replaces the exceptions. */
  restore(exceptions: readonly TypeException[]): void {
    this.#exceptions = new TenantNames();
    for (const { tenant, name } of exceptions) this.#exceptions.add(tenant, name);
  }

  /** @returns Whether the type has changed. */
  #set(tenant: string, name: string, isCounter: boolean): boolean {
    return isCounter === isNamedAsCounter(name)
      ? this.#exceptions.delete(tenant, name)
      : this.#exceptions.add(tenant, name);
  }
}

/** A bounded set of metric names for each tenant. */
class TenantNames {
  version = 0;
  readonly #names = new Map<string, Set<string>>();
  #size = 0;

  list(): readonly TypeException[] {
    return [...this.#names].flatMap(([tenant, names]) =>
      [...names].map((name) => ({ tenant, name })),
    );
  }

  has(tenant: string, name: string): boolean {
    return this.#size > 0 && this.#names.get(tenant)?.has(name) === true;
  }

  /** @returns False if the name is known already, or exceeds a bound. */
  add(tenant: string, name: string): boolean {
    const names = this.#names.get(tenant) ?? new Set();
    const isFull = names.size >= maxNamesOfTenant || this.#size >= maxNames;
    if (isFull || name.length > maxNameLength || names.has(name)) return false;
    this.#names.set(tenant, names.add(name));
    this.#size += 1;
    this.version += 1;
    return true;
  }

  /** @returns Whether the name was known. */
  delete(tenant: string, name: string): boolean {
    const names = this.#names.get(tenant);
    if (names?.delete(name) !== true) return false;
    if (names.size === 0) this.#names.delete(tenant);
    this.#size -= 1;
    this.version += 1;
    return true;
  }
}

function isNamedAsCounter(name: string): boolean {
  return kindOfName(name) === "counter";
}
