/** Collapses all white space in a text, including line breaks, into single spaces. */
export function oneLine(text: string): string {
  return text.replace(/\s+/g, " ").trim();
}

/**
 * Quotes untrusted text as one word of a command that the user will paste into a shell.
 *
 * @param placeholder - Returned instead if the text cannot be quoted safely, or looks like a flag.
 */
export function shellWord(text: string, placeholder: string): string {
  if (/^-|[\\\p{C}\ufffd]|[^\S ]| {2}/u.test(text)) return placeholder;
  return /^[\w./:@][\w./:@=,-]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
