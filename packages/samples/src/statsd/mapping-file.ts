/** Parses statsd_exporter's mapping files, including the keys of its older versions. */
import { RE2JS } from "re2js";
import { Text } from "../text.ts";
import { layoutOf } from "./buckets.ts";
import { type Mapping, Mapper, type Template } from "./mapper.ts";
import type { Layout, StatsdMappings } from "./mappings.ts";
import { Setting } from "./setting.ts";

/** A valid mapping file, parsed. */
export interface ParsedMappings {
  readonly mappings: StatsdMappings;
  /** Warnings about settings in the file that have no effect, or a surprising one. */
  readonly warnings: readonly string[];
}

/** The settings that a mapping inherits from the `defaults` section unless it overrides them. */
interface Inherited {
  readonly isRegex: boolean;
  readonly isHistogram: boolean;
  readonly layout: Layout;
}

const inheritedKeys = [
  "match_type",
  "observer_type",
  "timer_type",
  "histogram_options",
  "buckets",
  "summary_options",
  "quantiles",
  "ttl",
] as const;

const mappingKeys = [
  "match",
  "name",
  "labels",
  "honor_labels",
  "match_metric_type",
  "action",
  "scale",
  "help",
  ...inheritedKeys,
] as const;

const summaryKeys = ["quantiles", "max_age", "age_buckets", "buf_cap"] as const;
const nativeKeys = ["native_histogram_bucket_factor", "native_histogram_max_buckets"] as const;
const kinds = { counter: "delta", gauge: "gauge", observer: "timer", timer: "timer" } as const;
/** The default histogram buckets of Prometheus' client libraries. */
const defaultBounds = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];
const boundsMax = 1_000;

/**
 * Parses a statsd_exporter mapping file.
 * @throws StatsdMappingError with the path of the first mistake.
 */
export function parseStatsdMappings(text: string): ParsedMappings {
  const file = Setting.parse(text).allow(["defaults", "mappings"]);
  const defaults = file.get("defaults").allow([...inheritedKeys, "glob_disable_ordering"]);
  const warnings = new Warnings();
  const builtIn = { isRegex: false, isHistogram: false, layout: layoutOf(defaultBounds) };
  const inherited = readInherited(defaults, builtIn, warnings);
  const entries = file.get("mappings").list();
  const mappings = new Mapper(
    entries.map((entry) => readMapping(entry.allow(mappingKeys), inherited, warnings)),
    {
      layout: inherited.isHistogram ? inherited.layout : undefined,
      isOrdered: !defaults.get("glob_disable_ordering").isTrue(),
    },
  );
  return { mappings, warnings: warnings.list() };
}

/**
 * Collects warnings. Each is reported once, with its first location, since it may recur in a
 * thousand mappings.
 */
class Warnings {
  readonly #places = new Map<string, { readonly first: string; count: number }>();

  /** Records a warning about a setting, but only if the file contains that setting. */
  add(setting: Setting, problem: string): void {
    if (!setting.isGiven) return;
    const key = `${setting.key} ${problem}`;
    const places = this.#places.get(key) ?? { first: setting.path, count: 0 };
    places.count += 1;
    this.#places.set(key, places);
  }

  list(): readonly string[] {
    return Array.from(this.#places, ([problem, { first, count }]) =>
      count === 1 ? `${problem} (${first})` : `${problem} (${first} and ${count - 1} more)`,
    );
  }
}

function readInherited(entry: Setting, defaults: Inherited, warnings: Warnings): Inherited {
  const histogram = entry.get("histogram_options").allow(["buckets", ...nativeKeys]);
  const summary = entry.get("summary_options").allow(summaryKeys);
  warnings.add(
    entry.get("ttl"),
    "has no effect: a series goes stale 5 minutes after its last sample",
  );
  for (const key of nativeKeys)
    warnings.add(histogram.get(key), "has no effect: only classic buckets are made");
  for (const setting of [entry.get("quantiles"), ...summaryKeys.map((key) => summary.get(key))])
    warnings.add(setting, "has no effect: rules choose the quantiles and windows of timers");
  const matchType = entry.get("match_type").oneOf({ glob: false, regex: true });
  const observer = entry.get("observer_type").or(entry.get("timer_type"));
  return {
    isRegex: matchType ?? defaults.isRegex,
    isHistogram: observer.oneOf({ histogram: true, summary: false }) ?? defaults.isHistogram,
    layout: readLayout(histogram.get("buckets").or(entry.get("buckets"))) ?? defaults.layout,
  };
}

function readLayout(buckets: Setting): Layout | undefined {
  const bounds: number[] = [];
  for (const bucket of buckets.list()) {
    const bound = bucket.number() ?? bucket.fail("a number");
    if (bound <= (bounds.at(-1) ?? -Infinity)) bucket.fail("a bound above the one before it");
    if (bounds.push(bound) > boundsMax) buckets.fail(`up to ${boundsMax} bounds`);
  }
  return bounds.length === 0 ? undefined : layoutOf(bounds);
}

function readMapping(entry: Setting, defaults: Inherited, warnings: Warnings): Mapping {
  const { isRegex, isHistogram, layout } = readInherited(entry, defaults, warnings);
  if (!isHistogram) {
    const buckets = entry.get("histogram_options").get("buckets").or(entry.get("buckets"));
    warnings.add(buckets, 'has no effect without "observer_type: histogram"');
  }
  const match = isRegex ? readRegex(entry.get("match")) : readGlob(entry.get("match"));
  const isDropped = entry.get("action").oneOf({ map: false, drop: true }) ?? false;
  const name = entry.get("name");
  if (!isDropped && !/^(?!\d)\w+$/.test(name.text().replace(/\$\{?\w+\}?/g, "_")))
    name.fail("the name of a metric, made of letters, digits, _ and groups such as ${1}");
  const labels = entry.get("labels").members();
  for (const label of labels)
    if (!/^(?!\d|__)\w+$/.test(label.key))
      label.failKey("the name of a label: letters, digits and _, with no digit or __ first");
  const scale = entry.get("scale").number() ?? 1;
  if (!Number.isFinite(scale)) entry.get("scale").fail("a finite number");
  return {
    match,
    kind: entry.get("match_metric_type").oneOf(kinds),
    name: readTemplate(name, match, warnings),
    labels: labels.map((label) => ({
      name: Text.of(label.key),
      value: readTemplate(label, match, warnings),
    })),
    isDropped,
    honorsLabels: entry.get("honor_labels").isTrue(),
    scale,
    layout: isHistogram ? layout : undefined,
    help: entry.get("help").text() || undefined,
  };
}

function readGlob(match: Setting): readonly string[] {
  const parts = match.text().split(".");
  if (!parts.every((part) => /^(\*|[\w-]+)$/.test(part)))
    match.fail('words or * between dots, such as "shop.*.orders", or "match_type: regex"');
  return parts;
}

function readRegex(match: Setting): RE2JS {
  if (!match.isGiven) match.fail("a regular expression");
  const pattern = match.text();
  try {
    return RE2JS.compile(pattern);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return match.fail(`a regular expression of RE2 (${error.message.slice(0, 200)})`);
  }
}

/**
 * Matches a reference to a capture group, such as `$1`, in a glob mapping's name or labels. Unlike
 * `regexReference`, it reads `$1$2` as a single (invalid) reference.
 */
const globReference = /(\$\{?[\w$]+\}?)/;
const regexReference = /(\$\$|\$\w+|\$\{\w+\})/;

function readTemplate(setting: Setting, match: Mapping["match"], warnings: Warnings): Template {
  const isRegex = "matcher" in match;
  const [first, last] = isRegex
    ? [0, match.groupCount()]
    : [1, match.filter((part) => part === "*").length];
  const named = new Map(isRegex ? Object.entries(match.namedGroups()) : []);
  const parts = setting.text().split(isRegex ? regexReference : globReference);
  return parts.map((part, at) => {
    if (at % 2 === 0) return part;
    if (isRegex && part === "$$") return "$";
    const reference = part.replace(/^\$\{?|\}$/g, "");
    const group = /^\d+$/.test(reference) ? Number(reference) : named.get(reference);
    if (group !== undefined && group >= first && group <= last) return group;
    warnings.add(
      setting,
      `has "${part}", which is no group and is left out; write \${1}_a for $1_a`,
    );
    return "";
  });
}
