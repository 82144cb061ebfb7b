import { type FamilyMetadata, kindOfName } from "@quorate/samples";

export { type SeriesType, seriesTypes, typeLabel } from "@quorate/planner";

/** A metric whose type is not the one that its name suggests. */
export interface TypeException {
  readonly tenant: string;
  readonly name: string;
}

/** Far above the names of any installation. */
const maxNames = 100_000;

/**
 * Tells counters from gauges where a request does not: by the metadata that senders of remote write 1.0
 * deliver now and then, or else by the name.
 */
export class MetricTypes {
  /** By name, the tenants whose metadata contradicts it. */
  readonly #exceptions = new Map<string, Set<string>>();
  #size = 0;
  /** Names of series that end in `_total`, without that. */
  readonly #totals = new Set<string>();
  /** The name that was asked for last. */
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

  /** @returns Whether a type has changed. */
  learn(tenant: string, { name, type }: Pick<FamilyMetadata, "name" | "type">): boolean {
    switch (type) {
      case 1:
        // In OpenMetrics the family `x` has the counter `x_total`, and Go has gauges `x` beside those.
        return !this.#totals.has(name) && this.#set(tenant, name, true);
      case 2:
        return this.#set(tenant, name, false);
      case 3:
      case 4:
        // Histograms, and those of present values.
        return this.#set(tenant, `${name}_bucket`, type === 3);
      default:
        return false;
    }
  }

  /** Notes that series have this name. @returns Whether a type has changed. */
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
