/**
 * Makes up input series for a check that has no real ones: for each selector of a reader and each
 * rule, one series that both match, with every label that either of them mentions.
 */
import {
  admitsName,
  NameIndex,
  namesOf,
  type Reader,
  seriesMatching,
  type Use,
  otherLabel,
} from "@quorate/rule-tools";
import {
  type AggregationDefinition,
  defaultNamespace,
  LabelMatcher,
  type MappingDefinition,
  type Metric,
  parseFilter,
  parseSelector,
  prometheusMetric,
  resultName,
  type RollupDefinition,
  sameName,
} from "@quorate/rules";

/** A rule that can change what a receiver gets, with its namespace. */
export interface PlacedRule {
  readonly namespace: string;
  readonly rule: AggregationDefinition | MappingDefinition | RollupDefinition;
}

/** A series that a rule matches, and that a reader selects or reads through the rule's results. */
export interface SupposedInput extends PlacedRule {
  readonly reader: Reader;
  readonly series: Metric;
}

/** Whether the real series of a metric are known to have a label. */
export type LabelTest = (metric: string, label: string) => boolean;

const nameLabel = "__name__";

/** @param isRecorded - Whether a name is that of a rule's results, which no wide rule meets. */
export function supposeInputs(
  rules: readonly PlacedRule[],
  readers: readonly Reader[],
  isRecorded: (name: string) => boolean,
  isSeen?: LabelTest,
): readonly SupposedInput[] {
  const byName = new Map<string | undefined, Reader[]>();
  const unnamed = new NameIndex<Reader>();
  for (const reader of readers) {
    const names = namesOf(reader.use);
    if (names === undefined) unnamed.add(reader.use, reader);
    for (const name of names ?? [undefined]) byName.getOrInsert(name, []).push(reader);
  }
  const places = new Map(Array.from(byName.keys(), (name, place) => [name, place]));
  const readNames = NameIndex.ofNames(byName.keys().filter((name) => name !== undefined));
  return rules.flatMap((placed) =>
    alternativesOf(placed).flatMap((matchers) => {
      const listed = namesOf({ matchers });
      const inputs: SupposedInput[] = [];
      const add = (reader: Reader, read: readonly LabelMatcher[], name?: string): void => {
        for (const own of [read, ...excludedBy(read)]) {
          const series = seriesFor([...own, ...matchers], name, reader.use, placed, isSeen);
          if (series !== undefined) inputs.push({ ...placed, reader, series });
        }
      };
      const near = [{ matchers }, ...resultSelectorsOf(placed.rule, listed)];
      const names = [...new Set([undefined, ...near.flatMap((each) => readNames.meeting(each))])];
      names.sort((one, other) => (places.get(one) ?? 0) - (places.get(other) ?? 0));
      for (const name of names) {
        if (name === undefined) {
          for (const reader of unnamed.meeting({ matchers }))
            for (const each of listed ?? [undefined]) add(reader, reader.use.matchers, each);
          continue;
        }
        const own = byName.get(name) ?? [];
        if (listed?.includes(name) ?? (admitsName({ matchers }, name) && !isRecorded(name)))
          for (const reader of own) add(reader, reader.use.matchers, name);
        const set = new Set([nameLabel, ...placed.rule.tags.map((tag) => tag.name)]);
        for (const source of sourcesOf(placed.rule, matchers, name))
          for (const reader of own) {
            const read = reader.use.matchers.filter(({ label }) => !set.has(label));
            add(reader, read, source);
          }
      }
      return inputs;
    }),
  );
}

/** Makes a test for the names that rules give to their results in place of the inputs' names. */
export function resultTest(rules: readonly PlacedRule[]): (name: string) => boolean {
  const recording = new NameIndex<PlacedRule & Pick<Use, "matchers">>();
  for (const placed of rules.filter(({ rule }) => resultPatternsOf(rule).length > 0))
    for (const matchers of alternativesOf(placed))
      for (const results of resultSelectorsOf(placed.rule, namesOf({ matchers })))
        recording.add(results, { ...placed, matchers });
  return (name) =>
    recording
      .admitting(name)
      .some(({ rule, matchers }) => sourcesOf(rule, matchers, name).length > 0);
}

/** A series that a reader selects whether or not the rule of an input matches it. */
export function neighbourOf(input: SupposedInput, isSeen?: LabelTest): Metric | undefined {
  const { reader, series } = input;
  return seriesFor(reader.use.matchers, series.name, reader.use, input, isSeen);
}

/** The names of the inputs from which a rule makes results of another name. */
function sourcesOf(
  rule: PlacedRule["rule"],
  matchers: readonly LabelMatcher[],
  name: string,
): readonly string[] {
  return resultPatternsOf(rule).flatMap((pattern) => {
    const [start = "", end] = pattern.split("\n");
    if (end === undefined) {
      if (name !== start) return [];
      return namesOf({ matchers }) ?? seriesMatching(matchers, undefined)?.name ?? [];
    }
    const source = name.slice(start.length, name.length - end.length);
    const fits = source !== name && start + source + end === name;
    return fits && admitsName({ matchers }, source) ? source : [];
  });
}

/**
 * Selectors that admit at least the names that a rule gives to its results.
 *
 * @param inputs - The names of its inputs, if they can be listed.
 */
function resultSelectorsOf(
  rule: PlacedRule["rule"],
  inputs: readonly string[] | undefined,
): readonly Pick<Use, "matchers">[] {
  return resultPatternsOf(rule).flatMap((pattern) => {
    const [start = "", end] = pattern.split("\n");
    const names = end === undefined ? [start] : inputs?.map((name) => start + name + end);
    if (names === undefined) return { matchers: [] };
    return names.map((name) => ({ matchers: [new LabelMatcher(nameLabel, "=", name)] }));
  });
}

/** The names of a rule's results, with a line break in place of the input's name. */
function resultPatternsOf(rule: PlacedRule["rule"]): readonly string[] {
  if ("aggregate" in rule) {
    const { aggregate } = rule;
    if (aggregate.record === sameName) return [];
    return aggregate.outputs.map((output) => resultName(aggregate, "\n", output));
  }
  return ("targets" in rule ? rule.targets : []).flatMap(({ pipeline }) =>
    pipeline.flatMap((op) => ("newName" in op ? op.newName.replace(/\{\{.*?\}\}/, "\n") : [])),
  );
}

/** The matchers of each way in which a rule selects series. */
export function alternativesOf({
  namespace,
  rule,
}: PlacedRule): readonly (readonly LabelMatcher[])[] {
  const scope =
    namespace === defaultNamespace ? [] : [new LabelMatcher("namespace", "=", namespace)];
  if ("aggregate" in rule)
    return parseSelector(rule.filter).alternatives.map((matchers) => [...matchers, ...scope]);
  const matchers = parseFilter(rule.filter).clauses.flatMap(({ tag, pattern }) => {
    const label = tag === "name" ? nameLabel : tag;
    const glob = pattern.text.slice(pattern.isNegated ? 1 : 0);
    return [new LabelMatcher(label, pattern.isNegated ? "!~" : "=~", expressionOf(glob))];
  });
  return [[...matchers, ...scope]];
}

/** Translates one of M3's patterns into a regular expression. */
function expressionOf(glob: string): string {
  const escaped = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
  return glob.replace(/\{([^}]*)\}|\[(!?)([^\]]+)\]|./gs, (part, list, not, range) => {
    if (typeof list === "string") return `(?:${list.split(",").map(escaped).join("|")})`;
    if (typeof range === "string") return `[${not ? "^" : ""}${range.replace(/[\\^[]/g, "\\$&")}]`;
    return part === "*" ? ".*" : part === "?" ? "." : escaped(part);
  });
}

/** The matchers of the series that a selector leaves out by `!=`, and that a rule may merge in. */
function excludedBy(matchers: readonly LabelMatcher[]): readonly (readonly LabelMatcher[])[] {
  return matchers.flatMap(({ label, operator, value }, index) =>
    operator === "!=" && value !== "" && label !== nameLabel
      ? [matchers.with(index, new LabelMatcher(label, "=", value))]
      : [],
  );
}

function seriesFor(
  matchers: readonly LabelMatcher[],
  name: string | undefined,
  use: Use,
  { rule }: PlacedRule,
  isSeen: LabelTest | undefined,
): Metric | undefined {
  const bare = seriesMatching(matchers, name);
  if (bare === undefined || (name !== undefined && bare.name !== name)) return undefined;
  const aggregate = "aggregate" in rule ? rule.aggregate : undefined;
  // That a reader writes a label is no sign that the series have it.
  const made = aggregate === undefined ? [] : (use.madeLabels ?? []);
  const isRead = (label: string): boolean =>
    !made.includes(label) || isSeen?.(bare.name, label) === true;
  const mentioned = new Set([
    "job",
    "instance",
    ...(use.labels.kind === "only" ? [...use.labels.names].filter(isRead) : []),
    ...(aggregate?.labels ?? []),
    ...(aggregate?.grouping === "without" ? [] : [otherLabel]),
  ]);
  // These labels decide how the planner treats a series, so a mere mention must not add them.
  for (const label of ["le", "quantile", "vmrange"]) mentioned.delete(label);
  if (bare.name.endsWith("_bucket")) mentioned.add("le");
  for (const { label } of [...matchers, { label: nameLabel }]) mentioned.delete(label);
  const added = Array.from(mentioned, (label) => ({ name: label, value: "1" }));
  return prometheusMetric([...bare.labels, ...added]);
}
