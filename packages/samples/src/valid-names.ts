/**
 * Turns an OTLP attribute's or StatsD tag's name into a valid label name, as Prometheus' OTLP
 * receiver does by default:
 *
 * ```text
 * http.method  http_method      2xx  key_2xx      _id  key_id      __name__  __name__
 * ```
 */
export function validLabelName(name: string): string {
  const valid = name.replace(/[^a-zA-Z0-9_]/gu, "_");
  if (/^\d/.test(valid)) return `key_${valid}`;
  return /^_(?!_)/.test(valid) ? `key${valid}` : valid;
}
