/** What a part of a regular expression becomes. */
type Part =
  | { readonly kind: "text"; readonly text: string }
  /** Eats one character: `?` or `[a-z]`. */
  | { readonly kind: "one"; readonly text: string }
  | { readonly kind: "any" }
  | { readonly kind: "choice"; readonly options: readonly string[] };

/**
 * Translates a regular expression that has to match a whole value into a pattern of M3.
 *
 * @returns Undefined if no pattern matches the same values.
 */
export function globOfRegExp(expression: string): string | undefined {
  const group = /^(?:\^)?(?:\((?:\?:)?([^()]*)\)|(.*?))(?:\$)?$/s.exec(expression);
  const whole = group?.[1] ?? group?.[2] ?? expression;
  const options = literalsOf(whole);
  if (options !== undefined) return options.length === 1 ? options[0] : `{${options.join(",")}}`;
  const parts = partsOf(whole);
  if (parts === undefined || !isAllowed(parts)) return undefined;
  return parts.map(textOf).join("");
}

/** `web|api\.v2` as a list; undefined if there is anything but text in it. */
function literalsOf(expression: string): readonly string[] | undefined {
  const options = expression.split("|").map((option) => partsOf(option));
  const texts = options.map((parts) => {
    const isText =
      parts !== undefined && parts.length > 0 && parts.every(({ kind }) => kind === "text");
    return isText ? parts.map(textOf).join("") : undefined;
  });
  const known = texts.filter((text) => text !== undefined);
  const isListable = known.length === 1 || !known.some((text) => /[,}]/.test(text));
  return known.length === texts.length && isListable ? known : undefined;
}

const tokens =
  /(\.\*)|(\.\+)|(\.)|\\(d)|(\[\^?[^\]\\]+\])|\((?:\?:)?([^()]*)\)|\\([^\w\s])|([^\\()[\]{}|^$?*+\s:])/gy;

function partsOf(expression: string): readonly Part[] | undefined {
  const parts: Part[] = [];
  let end = 0;
  for (const match of expression.matchAll(tokens)) {
    const [found, any, some, one, digit, set, choice, escaped, plain] = match;
    end = match.index + found.length;
    if (any !== undefined) parts.push({ kind: "any" });
    else if (some !== undefined) parts.push({ kind: "one", text: "?" }, { kind: "any" });
    else if (one !== undefined) parts.push({ kind: "one", text: "?" });
    else if (digit !== undefined) parts.push({ kind: "one", text: "[0-9]" });
    else if (set !== undefined) {
      const text = set.replace("^", "!");
      if (!/^\[!?(?:(?:[^-]-[^-])+|[^-!]+)\]$/.test(text)) return undefined;
      parts.push({ kind: "one", text });
    } else if (choice !== undefined) {
      const options = literalsOf(choice);
      if (options === undefined) return undefined;
      parts.push({ kind: "choice", options });
    } else {
      const text = escaped ?? plain ?? "";
      if (/[*?[{:]/.test(text) || (text === "!" && parts.length === 0)) return undefined;
      parts.push({ kind: "text", text });
    }
  }
  // What follows is no token: a repetition, or something that patterns cannot say.
  return end === expression.length ? parts : undefined;
}

/** Whether M3 takes the pattern, and takes it as it was meant. */
function isAllowed(parts: readonly Part[]): boolean {
  const wildcards = parts.flatMap(({ kind }, index) => (kind === "any" ? [index] : []));
  const isContained =
    wildcards.length === 2 &&
    wildcards[0] === 0 &&
    wildcards[1] === parts.length - 1 &&
    parts.length > 2 &&
    parts.slice(1, -1).every(({ kind }) => kind === "text");
  if (wildcards.length > 1 && !isContained) return false;
  // With text on both sides of a wildcard M3 lets them overlap: "a*a" matches "a".
  const [wildcard] = wildcards;
  const isInside = wildcard !== undefined && wildcard > 0 && wildcard < parts.length - 1;
  if (isInside && !isContained && canOverlap(parts, wildcard)) return false;
  // Of options M3 takes the longest that fits, and does not go back.
  return parts.every(
    (part) =>
      part.kind !== "choice" ||
      !(
        hasPrefix(part.options) ||
        hasPrefix(part.options.map((each) => [...each].reverse().join("")))
      ),
  );
}

/** Whether one text begins with another; in sorted order they are then neighbours. */
function hasPrefix(texts: readonly string[]): boolean {
  const sorted = [...new Set(texts)].sort();
  return sorted.some((text, index) => sorted[index + 1]?.startsWith(text));
}

function canOverlap(parts: readonly Part[], wildcard: number): boolean {
  const [before, after] = [parts.slice(0, wildcard), parts.slice(wildcard + 1)];
  if ([...before, ...after].some(({ kind }) => kind !== "text")) return true;
  const [start, end] = [before, after].map((side) => side.map(textOf).join(""));
  const [left, right] = [start ?? "", end ?? ""];
  // Comparing all tails of very long texts is not worth the time.
  if (Math.min(left.length, right.length) > 1_000) return true;
  return Array.from(left, (_, index) => left.slice(index)).some((tail) => right.startsWith(tail));
}

function textOf(part: Part): string {
  if (part.kind === "any") return "*";
  return part.kind === "choice" ? `{${part.options.join(",")}}` : part.text;
}
