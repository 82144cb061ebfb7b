/**
 * Writes control characters as `\u001b`, so that a text cannot give commands to a terminal. Tabs and
 * line ends stay. JSON keeps its meaning, as it has such characters only in strings.
 */
export function escapeControls(text: string): string {
  return text.replace(
    /(?![\t\n]|\r\n)\p{Cc}/gu,
    (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
