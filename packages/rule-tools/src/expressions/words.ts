/** Finds the metrics that a text mentions, without parsing it. */

/**
 * The distinct words of a text that could be metric names. A word before a wildcard or variable
 * ends in `*`.
 */
export function wordsOf(text: string): ReadonlySet<string> {
  const words = text.replace(/\\[nrt]/g, " ").matchAll(/([a-zA-Z_:][\w:]*)(\.?[*+]|\$|(?<=_)\()?/g);
  return new Set(Array.from(words, ([, word = "", open]) => (open ? `${word}*` : word)));
}

/** Whether one of the {@link wordsOf} a text stands for this metric. */
export function mentions(words: ReadonlySet<string>, name: string): boolean {
  // An OpenTelemetry name with dots falls apart into several words.
  if (name.split(/[^\w:]+/).every((part) => words.has(part))) return true;
  return Array.from(name, (_, at) => `${name.slice(0, at + 1)}*`).some((each) => words.has(each));
}

/**
 * Whether an expression may select a metric that `isWanted` accepts. It errs towards yes, and is
 * much faster than parsing.
 */
export function maySelect(expression: string, isWanted: (name: string) => boolean): boolean {
  const bare = withoutStrings(expression);
  const hasNoName =
    /__name__|#|\binfo\s*\(|(?:^|[^\w:\s]|\b(?:and|or|unless|atan2|bool|group_\w+))\s*\{/i;
  if (hasNoName.test(bare)) return true;
  const outside = bare.replace(/\{[^{}]*\}|\[[^[\]]*\](?!\])/g, " ");
  return /[$[]/.test(outside) || (outside.match(/[\w:]+/g) ?? []).some(isWanted);
}

/** Empties the strings of an expression. An unclosed string ends with the text. */
export function withoutStrings(expression: string): string {
  return expression.replace(/"(?:\\.|[^"\\])*"?|'(?:\\.|[^'\\])*'?|`[^`]*`?/g, '""');
}
