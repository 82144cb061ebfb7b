/** Settings whose texts are a choice among a few words, or a name that all clients know. */
const shownTexts = new Set([
  "aclDefaultPolicy",
  "datacenter",
  "dnsZone",
  "grpcTransport",
  "logLevel",
  "mode",
  "prefix",
  "role",
]);

/** Maps whose keys and values the user chooses. */
const freeForm = /headers|meta|labels/i;

/** A program's options by their paths, such as `backups.intervalMillis`. */
export type PlainSettings = Readonly<Record<string, string | number | boolean>>;

/**
 * The options of a program as anybody may see them: numbers, switches and a few choices. Every
 * other text may be a secret, and is shown as `(set)`.
 */
export function plainSettings(options: object): PlainSettings {
  return Object.fromEntries(Object.entries(options).flatMap(([key, each]) => flatten(key, each)));
}

function flatten(path: string, value: unknown): (readonly [string, PlainSettings[string]])[] {
  const name = path.slice(path.lastIndexOf(".") + 1);
  if (typeof value === "boolean") return [[path, value]];
  if (typeof value === "number") return [[path, Number.isFinite(value) ? value : String(value)]];
  if (typeof value === "string")
    return value === "" ? [] : [[path, shownTexts.has(name) ? value : "(set)"]];
  if (typeof value !== "object" || value === null) return [];
  const isData = Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;
  if (!isData) return [];
  const entries = Object.entries(value);
  if (freeForm.test(name)) return entries.length === 0 ? [] : [[path, "(set)"]];
  return entries.flatMap(([key, each]) => flatten(`${path}.${key}`, each));
}
