/**
 * Maps a StatsD name to a metric name and labels, as statsd_exporter's mappings do:
 *
 * ```text
 * match "shop.*.orders", name "orders_total", labels { region: "$1" }
 * shop.eu.orders    orders_total{region="eu"}
 * shop.eu.returns   shop_eu_returns
 * ```
 *
 * Globs are tried before regular expressions. Within each group, the first match wins.
 */
import type { RE2JS } from "re2js";
import { Text } from "../text.ts";
import type {
  Layout,
  MappedName,
  ReadyLabel,
  StatsdKind,
  StatsdMappings,
  MappingOptions,
} from "./mappings.ts";

/** A template such as `orders_$1`, split into literal strings and the numbers of capture groups. */
export type Template = readonly (string | number)[];

/** One entry of a statsd_exporter mapping file. */
export interface Mapping extends MappingOptions {
  /** The pattern for StatsD names: a glob split at its dots, or a regular expression. */
  readonly match: readonly string[] | RE2JS;
  /**
   * The StatsD type that the mapping is restricted to (`match_metric_type`); undefined for all
   * types.
   */
  readonly kind: StatsdKind | undefined;
  readonly name: Template;
  readonly labels: readonly { readonly name: Text; readonly value: Template }[];
}

/** The settings from the `defaults` section of a mapping file that apply to the file as a whole. */
export interface MappingDefaults {
  /**
   * The histogram buckets for timers that match no mapping; undefined if those become summaries.
   */
  readonly layout: Layout | undefined;
  /** Whether the first matching glob in the file wins. If false, the most specific glob wins. */
  readonly isOrdered: boolean;
}

interface GlobNode {
  readonly next: Map<string, GlobNode>;
  /** The globs that end at this node of the trie, each with its position in the file. */
  readonly ends: GlobEnd[];
}

interface GlobEnd {
  readonly mapping: Mapping;
  readonly glob: readonly string[];
  readonly place: number;
}

interface Match {
  readonly mapping: Mapping;
  /** The captured texts, indexed by group number. Index 0 is the whole match. */
  readonly groups: readonly string[];
}

/**
 * The cache of mapped StatsD names is cleared when it holds this many. Names longer than
 * `cachedLengthMax` are not cached.
 */
const cachedNamesMax = 32_768;
const cachedLengthMax = 256;
const nameLabel = Text.of("__name__");

/** Finds and applies the mapping for a StatsD name, and caches the results for recent names. */
export class Mapper implements StatsdMappings {
  readonly count: number;
  readonly #globs: GlobNode = { next: new Map(), ends: [] };
  readonly #regexes: { readonly mapping: Mapping; readonly regex: RE2JS }[] = [];
  readonly #isOrdered: boolean;
  readonly #unmapped: MappingOptions;
  readonly #cache = new Map<string, MappedName>();

  constructor(mappings: readonly Mapping[], { layout, isOrdered }: MappingDefaults) {
    this.count = mappings.length;
    this.#isOrdered = isOrdered;
    this.#unmapped = { isDropped: false, honorsLabels: false, scale: 1, layout, help: undefined };
    for (const [place, mapping] of mappings.entries()) {
      const { match } = mapping;
      if ("matcher" in match) this.#regexes.push({ mapping, regex: match });
      else this.#nodeOf(match).ends.push({ mapping, glob: match, place });
    }
  }

  map(name: string, kind: StatsdKind): MappedName {
    if (name.length > cachedLengthMax) return this.#resolve(name, kind);
    const key = `${kind} ${name}`;
    let mapped = this.#cache.get(key);
    if (mapped === undefined) {
      if (this.#cache.size >= cachedNamesMax) this.#cache.clear();
      mapped = this.#resolve(name, kind);
      this.#cache.set(key, mapped);
    }
    return mapped;
  }

  #resolve(name: string, kind: StatsdKind): MappedName {
    const match = this.#matchGlob(name, kind) ?? this.#matchRegex(name, kind);
    if (match === undefined)
      return { name: metricName(name), labels: [], treatment: this.#unmapped };
    const { mapping, groups } = match;
    const expand = (template: Template): string =>
      template.map((part) => (typeof part === "string" ? part : groups[part])).join("");
    const labels = mapping.labels.map((label) => ({
      name: label.name,
      value: Text.of(expand(label.value)),
    }));
    return { name: metricName(expand(mapping.name)), labels, treatment: mapping };
  }

  #matchGlob(name: string, kind: StatsdKind): Match | undefined {
    const parts = name.split(".");
    // Walk the trie of globs. Exact parts are tried before `*`, so `nodes` stays ordered from most
    // to least specific.
    let nodes = [this.#globs];
    for (const part of parts) {
      const reached: GlobNode[] = [];
      for (const { next } of nodes) {
        const exact = next.get(part);
        const any = next.get("*");
        if (exact !== undefined) reached.push(exact);
        if (any !== undefined && any !== exact) reached.push(any);
      }
      if (reached.length === 0) return undefined;
      nodes = reached;
    }
    let best: GlobEnd | undefined;
    for (const { ends } of nodes) {
      const end = ends.find(({ mapping }) => (mapping.kind ?? kind) === kind);
      if (end === undefined) continue;
      if (best === undefined || (this.#isOrdered && end.place < best.place)) best = end;
    }
    if (best === undefined) return undefined;
    const { mapping, glob } = best;
    return { mapping, groups: [name, ...parts.filter((_, at) => glob[at] === "*")] };
  }

  #matchRegex(name: string, kind: StatsdKind): Match | undefined {
    for (const { mapping, regex } of this.#regexes) {
      if ((mapping.kind ?? kind) !== kind) continue;
      const matcher = regex.matcher(name);
      if (!matcher.find()) continue;
      const length = regex.groupCount() + 1;
      return { mapping, groups: Array.from({ length }, (_, at) => matcher.group(at) ?? "") };
    }
    return undefined;
  }

  #nodeOf(glob: readonly string[]): GlobNode {
    let node = this.#globs;
    for (const part of glob) {
      const next = node.next.get(part) ?? { next: new Map(), ends: [] };
      node.next.set(part, next);
      node = next;
    }
    return node;
  }
}

function metricName(name: string): ReadyLabel {
  const valid = name.replace(/-+|\W/gu, "_").replace(/^(?=\d)/, "_");
  return { name: nameLabel, value: Text.of(valid) };
}
