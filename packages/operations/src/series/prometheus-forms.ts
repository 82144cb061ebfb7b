/** Forms that several readers of Prometheus' API need. */
import { formatSelector } from "@quorate/rules";

/** A selector with the name inside its braces: before them, it could be a keyword. */
export function selectorOfName(
  name: string,
  matchers: Parameters<typeof formatSelector>[0],
): string {
  const others = formatSelector(matchers.filter(({ label }) => label !== "__name__"));
  return `{__name__=${JSON.stringify(name)}${others === "{}" ? "}" : `, ${others.slice(1)}`}`;
}

/** A list of a response; empty if the value is none. */
export function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}
