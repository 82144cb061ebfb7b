import { compareUtf8 } from "@quorate/encoding";
import type { Tag } from "../model.ts";

/** A time series by its name and tags. */
export interface Metric {
  readonly scheme: IdScheme;
  /** The id in the form of its scheme, tags in order. */
  readonly id: string;
  /** The metric's name; empty if it has none. */
  readonly name: string;
  /** The labels, sorted by the bytes of their names. No name occurs twice. */
  readonly labels: readonly Tag[];
  /**
   * What filters see: {@link labels}, and the name under each tag that filters may use for it. No
   * name is there twice.
   */
  readonly tags: readonly Tag[];
}

/**
 * How a family of ids names things. M3's own ids are `m3+name+tag=value`; Prometheus and M3's
 * coordinator have the name as one of the tags.
 */
export interface IdScheme {
  readonly kind: "m3" | "prometheus";
  /** Tag that `{{ .MetricName }}` in the name of a rollup stands for. */
  readonly nameTag: string;
  /** Tag whose value is the namespace of the rules for a metric. */
  readonly namespaceTag: string;
  /** Tag that marks what a rollup rule has made, with the value `true`. */
  readonly rollupTag: string;
  /** Whether a tag only controls how a metric is treated, and is not passed on to new ones. */
  isInternal(tag: string): boolean;
  /** The id of a metric; `tags` are sorted. A name among them replaces `name`. */
  print(name: string, tags: readonly Tag[]): string;
}

/** Makes a metric of its parts. The id is printed when it is first asked for. */
export function createMetric(parts: Omit<Metric, "id">): Metric {
  return new ParsedMetric(parts);
}

// Hot: a class creates metrics in a fraction of the time of an object with a getter.
class ParsedMetric implements Metric {
  readonly scheme: IdScheme;
  readonly name: string;
  readonly labels: readonly Tag[];
  readonly tags: readonly Tag[];
  #id: string | undefined;

  constructor({ scheme, name, labels, tags }: Omit<Metric, "id">) {
    this.scheme = scheme;
    this.name = name;
    this.labels = labels;
    this.tags = tags;
  }

  get id(): string {
    return (this.#id ??= this.scheme.print(this.name, this.labels));
  }
}

/** Namespace of metrics that name none. */
export const defaultNamespace = "default";

/** Sorts tags as ids have them. */
export function sortTags(tags: readonly Tag[]): readonly Tag[] {
  // Most come sorted.
  const isSorted = tags.every(({ name }, index) => {
    const before = tags[index - 1];
    return before === undefined || compareUtf8(before.name, name) <= 0;
  });
  return isSorted ? tags : tags.toSorted((a, b) => compareUtf8(a.name, b.name));
}
