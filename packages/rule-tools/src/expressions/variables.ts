/**
 * The placeholder that replaces a Grafana variable of unknown value, so that the expression parses.
 */
export const variableName = "__variable";

/** The placeholder for Grafana's built-in numeric variables, such as `$__range_s`. */
export const numberName = "__number";

/**
 * The placeholders for Grafana variables that are durations. They are values that nobody would
 * write.
 */
export const variableDurations = {
  rateInterval: "99991y",
  dashboardRange: "99992y",
  unknown: "99993y",
} as const;

const variable = String.raw`\$\{[^{}]*\}|\$\w+`;
const tokens = new RegExp(
  // An unclosed string also matches, so that the search does not restart at each quote inside it.
  String.raw`#.*|"(?:\\.|[^"\\])*"?|'(?:\\.|[^'\\])*'?|\x60[^\x60]*\x60?|(?:[\w.]|${variable})+|\S`,
  "g",
);

/**
 * Replaces Grafana variables with placeholders, so that the expression is valid PromQL. Variables
 * inside strings are kept: see {@link hasVariable}.
 *
 * ```text
 * rate(x[$interval])   rate(x[99993y])         x{job=$job}   x{job="$_"}
 * by ($label)          by (__variable)         x{$filter}    x{__variable="$_"}
 * ```
 *
 * @param onReplace - Gets the position of each variable in {@link withModernVariables}' text, its
 *   length, and the length of its placeholder.
 */
export function replaceVariables(
  expression: string,
  onReplace?: (at: number, length: number, newLength: number) => void,
): string {
  const modern = withModernVariables(expression);
  let open = "";
  let previous = "";
  let isInLabelList = false;
  const replace = (token: string, at: number): string => {
    const before = previous;
    if (token !== "-") previous = token.toLowerCase();
    if (token === "(" || token === ")")
      isInLabelList = token === "(" && /^(?:by|without|on|ignoring)$/.test(before);
    if (token === "[" || token === "{") open = token;
    if (token === "]" || token === "}") open = "";
    if (/^["'`#]/.test(token) || !hasVariable(token)) return token;
    if (open === "[" || before === "offset") return durationOf(token);
    if (before === "@") return "0";
    if (open === "{" && /[=~]/.test(before)) return '"$_"';
    if (open === "" && /^\$\{?__\w+\}?$/.test(token)) return numberName;
    const name = token.replace(new RegExp(variable, "g"), variableName);
    // In `by (job $more)`, the variable's value begins with the comma.
    if (isInLabelList && /\w$/.test(before)) return `, ${name}`;
    const isWholeMatcher = open === "{" && !/^\s*[=!]/.test(modern.slice(at + token.length));
    return isWholeMatcher ? `${name}="$_"` : name;
  };
  return modern.replace(tokens, (token: string, at: number) => {
    const replaced = replace(token, at);
    if (replaced !== token) onReplace?.(at, token.length, replaced.length);
    return replaced;
  });
}

/**
 * Replaces each Grafana variable with its value, if `valueOf` returns one. Strings stay as they
 * are, except those that give a metric's name.
 */
export function substituteVariables(
  expression: string,
  valueOf: (name: string) => string | undefined,
): string {
  const modern = withModernVariables(expression);
  return modern.replace(tokens, (token, at: number) =>
    /^["'`#]/.test(token) && !isNameValue(modern, at)
      ? token
      : token.replace(
          new RegExp(variable, "g"),
          (found) => valueOf(/\w+/.exec(found)?.[0] ?? "") ?? found,
        ),
  );
}

/**
 * Adds matchers to the selectors whose metric name comes from a variable that lists metrics.
 *
 * ```text
 * $metric{a="b"}   {__name__="$metric",__name__=~"(?:node_.*)",a="b"}
 * ```
 *
 * @param patterns - For each such variable, regular expressions that all its values match.
 */
export function withNamePatterns(
  expression: string,
  patterns: ReadonlyMap<string, readonly string[]>,
): string {
  if (patterns.size === 0) return expression;
  const matchersFor = (name: string): string => {
    const [, start = "", inner = "", end = ""] =
      new RegExp(String.raw`^([\w:]*)(${variable})([\w:]*)$`).exec(name) ?? [];
    return (patterns.get(/\w+/.exec(inner)?.[0] ?? "") ?? [])
      .filter((pattern) => start + end === "" || !/[$^]/.test(pattern))
      .map((pattern) => `,__name__=~${JSON.stringify(`${start}(?:${pattern})${end}`)}`)
      .join("");
  };
  const modern = withModernVariables(expression);
  let previous = "";
  let closing = "";
  let ownBraceAt = -1;
  return modern.replace(tokens, (token, at: number) => {
    const isLabelList = token === "(" && /^(?:by|without|on|ignoring|group_\w+)$/i.test(previous);
    previous = token;
    if (token === closing) closing = "";
    else if (isLabelList) closing = ")";
    else if (token === "[") closing = "]";
    else if (token === "{") closing = "}";
    if (at === ownBraceAt) return ",";
    if (isNameValue(modern, at)) return token + matchersFor(token.slice(1, -1));
    const matchers = closing === "" && token.includes("$") ? matchersFor(token) : "";
    if (matchers === "") return token;
    const space = /^\s*(?=\{)/.exec(modern.slice(at + token.length))?.[0];
    if (space !== undefined) ownBraceAt = at + token.length + space.length;
    return `{__name__="${token}"${matchers}${space === undefined ? "}" : ""}`;
  });
}

/** Whether the string of `__name__="…"` or `__name__=~"…"` begins at a position. */
function isNameValue(text: string, at: number): boolean {
  return (
    /["'`]/.test(text.charAt(at)) &&
    /\b__name__\s*=~?\s*$/.test(text.slice(Math.max(0, at - 20), at))
  );
}

/** Whether a text contains a Grafana variable, such as `$job` or `${job}`. */
export function hasVariable(text: string): boolean {
  return new RegExp(variable).test(text);
}

/**
 * Turns a metric name that contains variables into a regular expression for all names it can stand
 * for.
 */
export function patternOfName(name: string): string {
  return name
    .split(new RegExp(`${variable}|${variableName}`))
    .map((part) => part.replace(/[^\w:]/g, "."))
    .join(".*");
}

/** Replaces the variables in a regular expression with a wildcard. */
export function withWildcards(pattern: string): string {
  return pattern.replace(new RegExp(variable, "g"), "(?:.*)");
}

/** Spells Grafana's old `[[name]]` as `${name}`. */
export function withModernVariables(expression: string): string {
  return expression.replace(/\[\[(\w+)(?::\w+)?\]\]/g, "$${$1}");
}

function durationOf(token: string): string {
  if (/^\$\{?__rate_interval\}?$/.test(token)) return variableDurations.rateInterval;
  const isRange = /^\$\{?__range(?:\}?|_s\}s|_ms\}ms)$/.test(token);
  return isRange ? variableDurations.dashboardRange : variableDurations.unknown;
}
