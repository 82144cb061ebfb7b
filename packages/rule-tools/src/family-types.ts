/** The role of a metric name within its family, according to metadata. */
export type Role =
  | "counter"
  | "gauge"
  /** The `_bucket`, `_sum` or `_count` series of a classic histogram. */
  | "histogram"
  | "native-histogram"
  | "gauge-histogram"
  /** The `_sum` or `_count` series of a summary. */
  | "summary"
  | "quantile"
  | "info"
  /** The `_created` series, which holds a counter's start time. */
  | "created"
  /** Targets declare different types for this name. */
  | "mixed";

/** Maps a family's type, and then the suffix of a series' name, to that series' role. */
const roles: Readonly<Record<string, Readonly<Record<string, Role>>>> = {
  counter: { "": "counter", _total: "counter", _created: "created" },
  gauge: { "": "gauge" },
  histogram: {
    "": "native-histogram",
    _bucket: "histogram",
    _sum: "histogram",
    _count: "histogram",
    _created: "created",
  },
  gaugehistogram: {
    "": "gauge-histogram",
    _bucket: "gauge-histogram",
    _gsum: "gauge-histogram",
    _gcount: "gauge-histogram",
  },
  summary: { "": "quantile", _sum: "summary", _count: "summary", _created: "created" },
  info: { "": "info", _info: "info" },
  stateset: { "": "gauge" },
};

/** The types of metric families, as declared by `# TYPE` lines or Prometheus' metadata. */
export class FamilyTypes {
  readonly #types = new Map<string, Set<string>>();

  /** The number of families with a declared type. */
  get size(): number {
    return this.#types.size;
  }

  /**
   * Records a family's type.
   * @param type - A word such as `counter`. `unknown` and unrecognised words are ignored.
   */
  declare(family: string, type: string): void {
    if (Object.hasOwn(roles, type)) this.#types.getOrInsert(family, new Set()).add(type);
  }

  /**
   * Returns the role of a series' metric name. A family with exactly this name wins over one
   * without the suffix.
   */
  roleOf(name: string): Role | undefined {
    const suffix = /_(total|bucket|g?sum|g?count|created|info)$/.exec(name)?.[0];
    const own = this.#roleIn(name, "");
    if (own !== undefined || suffix === undefined) return own;
    return this.#roleIn(name.slice(0, -suffix.length), suffix);
  }

  /**
   * Returns the type that the aggregator treats a metric as; undefined if the metadata does not
   * decide it.
   */
  typeOf(name: string): "counter" | "gauge" | undefined {
    const role = this.roleOf(name);
    if (role === undefined || ["mixed", "native-histogram", "created"].includes(role))
      return undefined;
    return role === "counter" || role === "histogram" || role === "summary" ? "counter" : "gauge";
  }

  #roleIn(family: string, suffix: string): Role | undefined {
    const types = this.#types.get(family);
    if (types === undefined) return undefined;
    const [role, other] = new Set([...types].flatMap((type) => roles[type]?.[suffix] ?? []));
    return other === undefined ? role : "mixed";
  }
}
