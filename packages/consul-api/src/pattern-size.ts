/** One part of a regular expression: a repetition count, a bracket of a group, or anything else. */
const part =
  /\{(\d+)(?:,(\d*))?\}|\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\.|\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]])*\]|./gs;

/**
 * About how many instructions a regular expression is compiled to, without compiling it. A counted
 * repetition makes that many copies of what precedes it, so nested ones multiply.
 */
export function patternSize(source: string): number {
  /** The sizes of the groups that are open, up to where the inner one begins. */
  const outer: number[] = [];
  let size = 0;
  let last = 0;
  for (const [text, low, high] of source.matchAll(part)) {
    if (low !== undefined) {
      const copies = Math.max(Number(low), Number(high ?? 0), 1);
      size += last * (copies - 1);
      last *= copies;
    } else if (text === "(") {
      outer.push(size);
      size = 0;
      last = 0;
    } else if (text === ")") {
      last = size + 1;
      size = (outer.pop() ?? 0) + last;
    } else if (/^[*+?]$/.test(text)) {
      size = size + 1;
      last = last + 1;
    } else {
      last = text.startsWith("\\Q") ? text.length : 1;
      size += last;
    }
  }
  return outer.reduce((sum, each) => sum + each, size);
}
