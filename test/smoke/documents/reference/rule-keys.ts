import assert from "node:assert/strict";
import { code, linkTo, page, prose, read, table } from "./markdown.ts";

/** The part of JSON Schema that the schema of rule files uses. */
interface Schema {
  readonly $ref?: string;
  readonly description?: string;
  readonly type?: string | readonly string[];
  readonly enum?: readonly (string | number | null)[];
  readonly minimum?: number;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly definitions?: Readonly<Record<string, Schema>>;
}

const file = JSON.parse(read("packages/rules/schema/rules.schema.json")) as Schema;

/** The headings of the definitions that are maps. */
const headings = new Map([
  ["aggregationRule", "Aggregation rule"],
  ["thinningRule", "Thinning rule"],
  ["budget", "Budget"],
  ["mappingRule", "M3's mapping rule"],
  ["rollupRule", "M3's rollup rule"],
  ["target", "M3's target"],
  ["step", "M3's step"],
  ["rollup", "M3's rollup"],
  ["tag", "M3's tag"],
]);
/** Definitions whose names say more than their types. */
const words = new Map([
  ["duration", "duration"],
  ["flag", "`true`, `false`"],
  ["storagePolicy", "`WINDOW:RETENTION`"],
]);

function nameOf({ $ref = "" }: Schema): string {
  return $ref.replace("#/definitions/", "");
}

function definition(name: string): Schema {
  return file.definitions?.[name] ?? assert.fail(`The schema has no ${name}`);
}

/** What may be written. The first alternative is the usual one; the others are for tolerance. */
function valuesOf(schema: Schema): string {
  const name = nameOf(schema);
  const heading = headings.get(name);
  if (heading !== undefined) return linkTo(heading);
  if (name !== "") return words.get(name) ?? valuesOf(definition(name));
  if (schema.anyOf?.[0] !== undefined) return valuesOf(schema.anyOf[0]);
  if (schema.enum !== undefined) {
    const choices = new Set(schema.enum.map((each) => code(String(each ?? ""))));
    return [...choices].filter((each) => each !== "").join(", ");
  }
  const types = [schema.type].flat();
  if (schema.items !== undefined)
    return types.includes("string") ? "text or list" : `list of ${valuesOf(schema.items)}`;
  if (schema.minimum !== undefined) return "number";
  assert.equal(schema.properties, undefined, "A map with keys needs a heading");
  return types.includes("object") ? "map" : "text";
}

function keyTable(schema: Schema): string {
  const forms = schema.properties === undefined ? (schema.anyOf ?? []) : [schema];
  const rows = forms.flatMap((form) =>
    Object.entries(form.properties ?? {}).map(([key, value]) => {
      const referred = nameOf(value) === "" ? {} : definition(nameOf(value));
      const fallback = forms.length > 1 ? form.description : "";
      return [
        code(key) + (schema.required?.includes(key) ? " (required)" : ""),
        valuesOf(value),
        prose(value.description ?? fallback ?? "") || prose(referred.description ?? ""),
      ];
    }),
  );
  return table(["key", "value", "meaning"], rows);
}

/** The keys of a rule file, from its JSON schema. */
export function ruleKeysPage(): string {
  return page(
    "Keys of a rule file",
    "[Rule files](../rules.md) are YAML or JSON. Keys that begin with `x-` are ignored, and other unknown keys are errors. " +
      "A duration is written like `30s` or `1h30m`.",
    "## The file",
    keyTable(file),
    ...[...headings].flatMap(([name, heading]) => [`## ${heading}`, keyTable(definition(name))]),
  );
}
