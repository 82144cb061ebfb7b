/**
 * M3 has no regular expressions and no quotes, and takes their characters for parts of the value.
 */
import { FilterError } from "../filter/filter-error.ts";
import { type FilterClause, parseFilter } from "../filter/tag-filter.ts";

/** A warning with the right spelling, if a clause looks like PromQL. */
export function promqlHabitIn({ tag, pattern }: FilterClause): string | undefined {
  const written = `${tag}:${pattern.text}`;
  // What is typed by hand is short, and the expressions below take more than linear time.
  if (written.length > 300) return undefined;
  const meant = respell(tag, pattern.text);
  const isRegexp = /\\[dws.]|\.[*+].*\.[*+]|[\])][*+?]?[+{]|\(.*\|/.test(meant);
  if (meant === written && !isRegexp) return undefined;
  const remedy =
    !isRegexp && isFilter(meant)
      ? `write '${meant}'`
      : 'use a rule under "rules", whose "match" is PromQL';
  return `'${written}' is taken literally, not as in PromQL; ${remedy}`;
}

function respell(tag: string, text: string): string {
  const [, name, inner] = /^([\w.]+)\{([^{}=]*=[^{}]*)\},?$/.exec(text) ?? [];
  if (name !== undefined && inner !== undefined) {
    const clauses = inner.split(",").map((matcher) => {
      const at = matcher.search(/[!=]/);
      return at < 0 ? matcher : respellPair(matcher.slice(0, at), matcher.slice(at));
    });
    return [`${tag}:${name}`, ...clauses].join(" ");
  }
  return tag.startsWith("!") ? respellPair(tag.slice(1), `!${text}`) : respellPair(tag, text);
}

function respellPair(tag: string, text: string): string {
  const [operator = ""] = /^!?=?~?/.exec(text) ?? [];
  const isRegexp = operator.endsWith("~");
  let value = text
    .slice(operator.length)
    .replace(/,$/, "")
    .replace(/^(["'])(.*)\1$/, "$2")
    .replace(/^\^|\$$/g, "");
  // Names of StatsD and OpenTelemetry have dots, so `app.*` may be meant as it is.
  const mayBeDotted = !isRegexp && (tag === "__name__" || tag === "name");
  value = value
    .replace(mayBeDotted ? /(?<![a-zA-Z\d?\]}])\.\*|\.\+/g : /(?<!\d\.\d{1,3})\.\*|\.\+/g, "*")
    .replace(isRegexp ? /\.+/g : /\.{2,}/g, (dots) => "?".repeat(dots.length))
    .replace(/\(([^()|]*\|[^()]*)\)/g, (_, parts: string) => `{${parts.replaceAll("|", ",")}}`);
  if (/[|,]/.test(value) && !/[{[]/.test(value)) value = `{${value.replaceAll("|", ",")}}`;
  return `${tag}:${operator.startsWith("!") ? "!" : ""}${value}`;
}

function isFilter(text: string): boolean {
  try {
    parseFilter(text);
    return true;
  } catch (error) {
    if (error instanceof FilterError) return false;
    throw error;
  }
}
