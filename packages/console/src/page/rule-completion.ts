/**
 * Completes the keys and values of a rule file from its JSON schema, and the names of metrics and
 * labels from the series that have arrived. It goes by indentation, because half-typed YAML has no
 * useful tree.
 */
import type { Completion, CompletionContext, CompletionResult } from "@codemirror/autocomplete";
import type { MetricLabels } from "../api.ts";

/** The parts of JSON Schema that completion reads. */
interface Schema {
  readonly $ref?: string;
  readonly description?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly definitions?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly enum?: readonly unknown[];
  readonly examples?: readonly unknown[];
}

/** The content of `rules.schema.json`, which the build puts in. */
declare const ruleSchema: Schema;

const labelKeys = new Set(["by", "without", "replicaLabel", "groupBy", "excludeBy"]);
/** Splits a line into its indentation with any dashes, its key, and the rest. */
const lineParts = /^([ -]*)(?:(\w+):(?: |$))?(.*)$/;

export function completeRules(
  context: CompletionContext,
  metrics: MetricLabels,
): CompletionResult | null {
  const { doc } = context.state;
  const line = doc.lineAt(context.pos);
  const before = line.text.slice(0, context.pos - line.from);
  const [word = ""] = /(?:[a-z_][\w:]*)?$/i.exec(before) ?? [];
  const [, indent = "", key, rest = ""] = lineParts.exec(before) ?? [];
  const isAtValue = key !== undefined && /(?:: |[[{] ?|, ?)$/.test(before);
  if (/(?:^|\s)#/.test(before) || (word === "" && !isAtValue && !context.explicit)) return null;
  if (key !== undefined && before.endsWith(`${key}:`) && rest === "") return null;
  const above = [...doc.iterLines(1, line.number)];
  const path = [...keysAbove(above, indent), ...(key === undefined ? [] : [key])];
  const schemas = path.reduce<readonly Schema[]>(
    (all, name) => all.flatMap(({ properties }) => expand(properties?.[name])),
    [ruleSchema],
  );
  const labelsIn = (selector: string): readonly Completion[] => {
    const named = (selector.match(/[\w:]+/g) ?? []).filter((name) => Object.hasOwn(metrics, name));
    const labels = (named.length > 0 ? named : Object.keys(metrics)).flatMap(
      (name) => metrics[name] ?? [],
    );
    return [...new Set(labels)].map((label) => ({ label }));
  };
  const last = path.at(-1) ?? "";
  let options: readonly Completion[];
  if (last === "match" && /[=~]\s*"[^"]*$/.test(rest)) return null;
  if (last === "match" && /\{[^}]*$/.test(rest)) options = labelsIn(rest);
  else if (last === "match") options = Object.keys(metrics).map((label) => ({ label }));
  else if (labelKeys.has(last))
    options = labelsIn(above.findLast((each) => /^[ -]*match:/.test(each)) ?? "");
  else options = schemas.flatMap((schema) => optionsOf(schema, key === undefined));
  return { from: context.pos - word.length, options, validFor: /^\w*$/ };
}

/** Lists the keys that enclose a line with this indentation, the outermost first. */
function keysAbove(lines: readonly string[], indent: string): readonly string[] {
  const keys: string[] = [];
  let depth = indent.length;
  for (const line of lines.toReversed()) {
    const [, own = "", key] = lineParts.exec(line) ?? [];
    if (key === undefined || own.length >= depth) continue;
    keys.unshift(key);
    depth = own.length;
  }
  return keys;
}

/** Returns a schema with all that it refers to, its alternatives, and the schemas of its items. */
function expand(schema: Schema | undefined): readonly Schema[] {
  if (schema === undefined) return [];
  const target = ruleSchema.definitions?.[schema.$ref?.split("/").at(-1) ?? ""];
  return [schema, ...[target, schema.items, ...(schema.anyOf ?? [])].flatMap(expand)];
}

function optionsOf(schema: Schema, allowsKeys: boolean): readonly Completion[] {
  const keys = Object.entries((allowsKeys && schema.properties) || {}).map(([label, each]) => {
    const info = expand(each).find(({ description }) => description !== undefined)?.description;
    return { label, apply: `${label}: `, ...(info !== undefined && { info }) };
  });
  const values = [...(schema.enum ?? []), ...(schema.examples ?? [])].filter(
    (each) => each !== null,
  );
  return [...keys, ...values.map((each) => ({ label: String(each) }))];
}
