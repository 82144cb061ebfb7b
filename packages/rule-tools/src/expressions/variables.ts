/** Stands in PromQL for a variable of Grafana whose value is not known here. */
export const variableName = "__variable";

const variable = String.raw`\$\{[^{}]*\}|\$\w+`;
const stringsAndVariables = new RegExp(
  // A string that is not closed matches too, so that it is not searched again from each quote in it.
  String.raw`#.*|"(?:\\.|[^"\\])*"?|'(?:\\.|[^'\\])*'?|\x60[^\x60]*\x60?|(\[\s*|:\s*|\boffset\s+)?(?:${variable})(\w*)`,
  "g",
);

/**
 * Makes PromQL of an expression with variables of Grafana: `rate(x[$interval])` becomes
 * `rate(x[5m])`, and `by ($label)` becomes `by (__variable)`. In strings they stay: see
 * {@link hasVariable}.
 */
export function replaceVariables(expression: string): string {
  // The older notation.
  const modern = expression.replace(/\[\[(\w+)(?::\w+)?\]\]/g, "$${$1}");
  return modern.replace(stringsAndVariables, (found, before?: string, after = "") => {
    if (/^["'`#]/.test(found)) return found;
    // A duration, perhaps with a unit of its own: `[${minutes}m]`.
    return before === undefined ? `${variableName}${after}` : `${before}5m`;
  });
}

/** Whether a string contains a variable of Grafana. */
export function hasVariable(text: string): boolean {
  return new RegExp(variable).test(text);
}
