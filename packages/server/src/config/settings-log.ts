import type { LogField } from "@quorate/platform";
import { parseBoolean, parseList } from "@quorate/program";
import { flagsByName, type FlagKind } from "./flags.ts";
import { type Setting, shownText } from "./setting.ts";

/**
 * The settings in force as fields for the log: one line for each origin, defaults last.
 */
export function settingsByOrigin(
  settings: ReadonlyMap<string, Setting>,
): readonly Readonly<Record<string, LogField>>[] {
  const lines = new Map<string, Record<string, LogField>>();
  const origins = [...new Set([...settings.values()].map(({ origin }) => origin))];
  const isDefault = (origin: string): number => (origin === "default" ? 1 : 0);
  for (const from of origins.sort((a, b) => isDefault(a) - isDefault(b))) lines.set(from, { from });
  for (const [name, { text, origin }] of settings) {
    const line = lines.get(origin);
    const kind = flagsByName.get(name)?.kind;
    const isCommand = name === "help" || name === "version";
    if (line === undefined || kind === undefined || text === "" || isCommand) continue;
    line[name] = toField(shownText(name, text), kind);
  }
  return [...lines.values()];
}

function toField(text: string, kind: FlagKind): LogField {
  switch (kind) {
    case "integer":
    case "bytes":
    case "millis":
      // A value with a unit, such as `1GiB`, is shown as it was written.
      return Number.isNaN(Number(text)) ? text : Number(text);
    case "boolean":
      return parseBoolean(text) ?? text;
    case "list":
    case "url-list":
      return parseList(text);
    default:
      return text;
  }
}
