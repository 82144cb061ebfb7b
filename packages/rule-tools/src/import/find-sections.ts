/**
 * Finds rules by their shape, anywhere in a file. Kubernetes resources, lists of them and Helm
 * values therefore need no special code.
 */
import { parseText, RuleDocumentError, type Tree } from "@quorate/rules";
import { type Fields, fieldsOf, isFields, listOf, textOf } from "./fields.ts";

/** A part of an imported file that holds rules in one program's format. */
export interface Section {
  readonly format: "coordinator" | "prometheus" | "vmagent" | "adaptive";
  /** The `downsample` object for M3's coordinator; for other formats, a list of groups or rules. */
  readonly value: unknown;
  /** The objects that enclose the section, innermost first. */
  readonly owners: readonly Fields[];
}

/** A file cannot be imported. The message names the file and the reason. */
export class ImportError extends Error {
  override readonly name = "ImportError";
  readonly code = "invalid-import";
}

/** Recognises a string value that is itself a rule file, as in a ConfigMap. */
const embeddedRules =
  /^[ -]*(record|outputs|downsample):|"(record|outputs|drop_labels|keep_labels|drop)" *:/m;

/**
 * Finds the sections with rules.
 * @throws {@link ImportError} if the file, or an embedded one, is not YAML or JSON.
 */
export function findSections(name: string, text: string): readonly Section[] {
  const sections: Section[] = [];
  const visit = (value: unknown, key: string, owners: readonly Fields[], isInner: boolean) => {
    const format = formatOf(value, key, owners);
    if (format !== undefined) sections.push({ format, value, owners });
    else if (Array.isArray(value)) for (const item of value) visit(item, "", owners, isInner);
    else if (isFields(value)) {
      const around = [value, ...owners];
      for (const [inner, item] of Object.entries(value)) visit(item, inner, around, isInner);
    } else if (!isInner && isEmbedded(key, textOf(value))) {
      for (const document of documentsOf(`${name}, "${key}"`, textOf(value)))
        visit(document, "", owners, true);
    }
  };
  for (const document of documentsOf(name, text)) visit(document, "", [], false);
  return sections;
}

function isEmbedded(key: string, text: string): boolean {
  // Skip kubectl's copy of the resource, and Grafana dashboards, which have keys that look like
  // rules.
  if (key.endsWith("/last-applied-configuration") || text.includes('"panels"')) return false;
  return embeddedRules.test(text);
}

function formatOf(
  value: unknown,
  key: string,
  owners: readonly Fields[],
): Section["format"] | undefined {
  const { rules } = fieldsOf(value);
  const { mappingRules, rollupRules } = fieldsOf(rules);
  if ((mappingRules ?? rollupRules) !== undefined) return "coordinator";
  // Where the place shows the format, rules with misspelt keys are found too, and so are reported.
  if (key === "downsample" && Object.keys(fieldsOf(rules)).length > 0) return "coordinator";
  if (key === "rules" && isStreamAggrConfig(owners) && listOf(value).length > 0) return "vmagent";
  // A `streamAggrConfig` without rules still matters: it may refer to a ConfigMap, or only
  // deduplicate.
  if (key === "streamAggrConfig" && isFields(value) && !Array.isArray(rules)) return "vmagent";
  if (!Array.isArray(value)) return undefined;
  const items = value.map(fieldsOf);
  const has = (...keys: string[]): boolean =>
    items.some((item) => keys.some((each) => Object.hasOwn(item, each)));
  if (key === "groups" && has("rules")) return "prometheus";
  if (has("metric") && has("aggregations", "drop", "drop_labels", "keep_labels")) return "adaptive";
  // A top-level `rules` list is Quorate's own format, which also has the keys `outputs` and
  // `match`.
  if (key === "rules" && owners.length === 1 && !has("keep_metric_names")) return undefined;
  return has("outputs") && has("interval", "match") ? "vmagent" : undefined;
}

/** Whether the innermost of some owners is the `streamAggrConfig` of a resource. */
export function isStreamAggrConfig([own, outer]: readonly Fields[]): boolean {
  return own !== undefined && outer?.["streamAggrConfig"] === own;
}

function documentsOf(name: string, text: string): readonly unknown[] {
  try {
    return parseText(text, (tree) => ({ value: plainOf(tree) })).map(({ value }) => value);
  } catch (error) {
    if (!(error instanceof RuleDocumentError)) throw error;
    const { line = 1, message = "" } = error.problems[0] ?? {};
    const hint = text.includes("{{") ? "; if it is a template, import what it renders" : "";
    throw new ImportError(`${name}:${line}: ${message}${hint}`, { cause: error });
  }
}

function plainOf(tree: Tree): unknown {
  if (tree === null || typeof tree === "string") return tree;
  if (!("get" in tree)) return tree.map(plainOf);
  return Object.fromEntries([...tree].map(([key, value]) => [key, plainOf(value)]));
}
