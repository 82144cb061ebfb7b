/** What {@link parseInstant} understands, for messages and help. */
export const instantForms = "a date such as 2026-01-31T12:00Z, or Unix milliseconds";

/**
 * Parses an instant: a date in the form of ISO 8601, or Unix time in milliseconds.
 *
 * @returns Unix time in milliseconds; undefined when the text is neither. A date without a time
 *   zone is in UTC, so that a command means the same on every machine.
 */
export function parseInstant(text: string): number | undefined {
  if (/^\d{1,16}$/.test(text)) return Number(text);
  const match =
    /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?)(Z|[+-]\d\d:?\d\d)?)?$/i.exec(
      text,
    );
  if (match === null) return undefined;
  const [, date, time = "00:00", zone = "Z"] = match;
  const millis = Date.parse(`${date}T${time}${zone.replace(/(\d\d)(\d\d)$/, "$1:$2")}`);
  return Number.isNaN(millis) ? undefined : millis;
}

/** Formats Unix milliseconds for people: `2026-01-31 12:00:00Z`. */
export function formatInstant(millis: number): string {
  return new Date(millis)
    .toISOString()
    .replace("T", " ")
    .replace(/\.000Z$/, "Z");
}
