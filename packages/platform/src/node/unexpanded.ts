import { homedir } from "node:os";

/**
 * Finds what only a shell would have understood in the value of a setting: `~`, a variable, or
 * typographic quotes.
 *
 * @returns The end of a sentence about it, or undefined.
 */
export function unexpandedProblem(text: string): string | undefined {
  if (/^~(\/|$)|\$[A-Z_a-z{(]/.test(text)) {
    const home = text.replace(/^(~|\$HOME|\$\{HOME\})(?=\/|$)/, homedir());
    const example = home === text || home.includes("$") ? "the value itself" : `"${home}"`;
    return `"~" and variables are not expanded here, expected ${example}`;
  }
  if (!/^[“”„‘’«»]/.test(text)) return undefined;
  const bare = text.replace(/[“”„‘’«»]/g, "");
  return `these quotation marks would be part of the value, expected ${bare}`;
}
