import { type FamilyMetadata, kindOfName } from "@quorate/samples";

export { type SeriesType, seriesTypes, typeLabel } from "@quorate/planner";

/** A metric whose type is not the one that its name suggests. */
export interface TypeException {
  readonly tenant: string;
  readonly name: string;
}

/** Bounds the remembered metric names; far more than any installation has. */
const maxNames = 100_000;

/**
 * Decides whether a metric is a counter or a gauge when a request does not say. It goes by the metadata
 * that senders of remote write 1.0 send from time to time, or else by the name's suffix.
 */
export class MetricTypes {
  /** The tenants whose metadata contradicts a metric's suffix, by metric name. */
  readonly #exceptions = new Map<string, Set<string>>();
  #size = 0;
  /** The metric names seen with the suffix `_total`, stored without it. */
  readonly #totals = new Set<string>();
  /** A cache for the name that was looked up last. */
  #last = { name: "", isCounter: false };

  get exceptions(): readonly TypeException[] {
    return [...this.#exceptions].flatMap(([name, tenants]) =>
      [...tenants].map((tenant) => ({ tenant, name })),
    );
  }

  typeOf(tenant: string, name: string): "counter" | "gauge" {
    const isException = this.#size > 0 && this.#exceptions.get(name)?.has(tenant) === true;
    if (name !== this.#last.name) this.#last = { name, isCounter: isNamedAsCounter(name) };
    return this.#last.isCounter === isException ? "gauge" : "counter";
  }

  /** The type of a metric, if metadata has contradicted its name. */
  exceptionOf(tenant: string, name: string): "counter" | "gauge" | undefined {
    return this.#exceptions.get(name)?.has(tenant) === true ? this.typeOf(tenant, name) : undefined;
  }

  /** Records the type in a family's metadata. @returns Whether a type has changed. */
  learn(tenant: string, { name, type }: Pick<FamilyMetadata, "name" | "type">): boolean {
    switch (type) {
      case 1:
        // OpenMetrics calls the family of the counter `x_total` just `x`, and Go's client has gauges
        // named `x` too.
        return !this.#totals.has(name) && this.#set(tenant, name, true);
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

  /** Records that a series with this name exists. @returns Whether that has changed a type. */
  notice(name: string): boolean {
    if (!name.endsWith("_total") || this.#totals.size >= maxNames) return false;
    const family = name.slice(0, -"_total".length);
    this.#totals.add(family);
    const tenants = isNamedAsCounter(family) ? [] : [...(this.#exceptions.get(family) ?? [])];
    for (const tenant of tenants) this.#set(tenant, family, false);
    return tenants.length > 0;
  }

  restore(exceptions: readonly TypeException[]): void {
    for (const { tenant, name } of exceptions) this.#set(tenant, name, !isNamedAsCounter(name));
  }

  #set(tenant: string, name: string, isCounter: boolean): boolean {
    if ((this.typeOf(tenant, name) === "counter") === isCounter) return false;
    const tenants = this.#exceptions.get(name) ?? new Set();
    if (tenants.delete(tenant)) this.#size -= 1;
    else if (this.#size >= maxNames || name.length > 1_000) return false;
    else {
      tenants.add(tenant);
      this.#size += 1;
    }
    if (tenants.size > 0) this.#exceptions.set(name, tenants);
    else this.#exceptions.delete(name);
    return true;
  }
}

function isNamedAsCounter(name: string): boolean {
  return kindOfName(name) === "counter";
}
