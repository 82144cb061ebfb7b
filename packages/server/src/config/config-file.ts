import { type FileEntry, parseFile } from "@quorate/program/file";
import { flagsByName } from "./flags.ts";
import { foreignFlags } from "./foreign-flags.ts";
import { currentName, SettingsSource, suggest } from "./sources.ts";

/**
 * Reads a configuration file in YAML or JSON. Keys are flag names; durations are nanoseconds or
 * texts such as `5s`. An empty value counts as not set.
 *
 * @param bytes - The content, if it is not to be read from `path`.
 */
export function readConfigFile(path: string, bytes?: Uint8Array): SettingsSource {
  const source = new SettingsSource();
  const { entries, problems } = parseFile(path, (name) => currentName(name) !== undefined, bytes);
  for (const problem of problems) source.problems.add(problem);
  if (entries === undefined && problems.length === 0) {
    source.problems.add(
      `Cannot read configuration file "${path}": it has no settings, expected some`,
    );
  }
  for (const entry of entries ?? []) addEntry(path, entry, source);
  return source;
}

/** The maps for TLS in a file, and the flags that their keys stand for. */
const transportSections: ReadonlyMap<string, TransportSection> = new Map([
  [
    "client-transport-security",
    { prefix: "", names: new Map([["allowed-hostname", "client-cert-allowed-hostname"]]) },
  ],
  [
    "peer-transport-security",
    {
      prefix: "peer-",
      names: new Map([
        ["allowed-cn", "peer-cert-allowed-cn"],
        ["allowed-hostname", "peer-cert-allowed-hostname"],
      ]),
    },
  ],
]);

/** The flag for a key is in `names`, or has the prefix. */
interface TransportSection {
  readonly prefix: string;
  readonly names: ReadonlyMap<string, string>;
}

function addEntry(path: string, entry: FileEntry, source: SettingsSource): void {
  const { key: name, place } = entry;
  const section = transportSections.get(name);
  if (section !== undefined && entry.entries !== undefined) {
    for (const inner of entry.entries) {
      const key = section.names.get(inner.key) ?? section.prefix + inner.key;
      addEntry(path, { ...inner, key }, source);
    }
    return;
  }
  const current = currentName(name);
  if (current === undefined) {
    source.problems.add(`${place}: unknown setting "${name}"${suggest(name)}`);
    return;
  }
  const text = textOf(entry, current);
  if (text === undefined) {
    source.problems.add(`${place}: ${name} has a value of the wrong type, expected a single text`);
  } else if (text !== "") {
    source.add(name, { text, label: `${place}: ${name}`, origin: path });
  }
}

/** The text of a value. A list yields its items, joined by commas; a map the keys that it sets. */
function textOf({ items, entries }: FileEntry, name: string): string | undefined {
  if (entries !== undefined && foreignFlags.has(name)) {
    const enabled = entries.filter((each) =>
      each.items?.some(({ value }) => !["", "false"].includes(String(value))),
    );
    return enabled.map(({ key }) => key).join(",");
  }
  const kind = flagsByName.get(name)?.kind ?? foreignFlags.get(name)?.kind;
  const texts = items?.map(({ text, value }) => {
    if (typeof value !== "number" || kind === "text" || kind === "path") return text;
    // A duration below one millisecond is a forgotten unit: passed on bare, it is reported as such.
    return kind === "duration" && (value === 0 || value >= 1e6) ? `${value}ns` : String(value);
  });
  return texts?.join(",");
}
