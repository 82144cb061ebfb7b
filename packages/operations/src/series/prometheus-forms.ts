import { formatSelector } from "@quorate/rules";

/**
 * Formats a selector as `{__name__="name", …}`: in front of the braces, a name could be a PromQL
 * keyword.
 */
export function selectorOfName(
  name: string,
  matchers: Parameters<typeof formatSelector>[0],
): string {
  const others = formatSelector(matchers.filter(({ label }) => label !== "__name__"));
  return `{__name__=${JSON.stringify(name)}${others === "{}" ? "}" : `, ${others.slice(1)}`}`;
}

/** The value if it is an array, else an empty array. */
export function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}
