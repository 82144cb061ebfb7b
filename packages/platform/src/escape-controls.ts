/**
 * Writes control characters as `\u001b`, so that a text cannot give commands to a terminal, nor
 * reverse what follows it on the line. Tabs and line ends stay. JSON keeps its meaning, as it has
 * such characters only in strings.
 */
export function escapeControls(text: string): string {
  return text.replace(
    /(?![\t\n]|\r\n)[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu,
    (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
