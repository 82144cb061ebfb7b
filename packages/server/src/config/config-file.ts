import { type FileEntry, parseFile } from "@quorate/program";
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
  for (const entry of merged(entries ?? [])) addEntry(path, entry, source);
  return source;
}

/** A map in a file. The flag for one of its keys is in `names`, or has the prefix. */
interface Section {
  readonly prefix: string;
  readonly names?: ReadonlyMap<string, string>;
}

/** The maps of etcd's file, by their own keys or by what those of the map around them stand for. */
const sections: ReadonlyMap<string, Section> = new Map([
  ["client-transport-security", { prefix: "", names: allowedNamesOf("client") }],
  ["peer-transport-security", { prefix: "peer-", names: allowedNamesOf("peer") }],
  ["socket-options", { prefix: "socket-" }],
  ["discovery-config", { prefix: "discovery-" }],
  ["discovery-client", { prefix: "discovery-" }],
  ["discovery-secure", { prefix: "discovery-" }],
  ["discovery-auth", { prefix: "discovery-auth-" }],
]);

function allowedNamesOf(side: string): ReadonlyMap<string, string> {
  return new Map(["allowed-cn", "allowed-hostname"].map((key) => [key, `${side}-cert-${key}`]));
}

/** Keys that have another name as a flag. */
const renamedKeys: ReadonlyMap<string, string> = new Map([
  ["experimental-snapshot-catch-up-entries", "snapshot-catchup-entries"],
  ["log-output", "log-outputs"],
  ["discovery-auth-username", "discovery-user"],
  ["discovery-auth-password", "discovery-password"],
]);

/** Keys that have no flag, and do nothing in etcd, or only together with a flag that is refused. */
const idleKeys: ReadonlySet<string> = new Set([
  ...["grpc-additional-server-options", "skip-client-san-verification", "discovery-server-name"],
  ...["discovery-max-request-bytes", "discovery-max-recv-bytes", "discovery-auth-token"],
]);

/** The entries of a map, with those of its merge keys (`<<: *other`) that it lacks. */
function merged(entries: readonly FileEntry[]): readonly FileEntry[] {
  const all = entries.filter(({ key }) => key !== "<<");
  for (const merge of entries.filter(({ key }) => key === "<<")) {
    const maps = merge.entries === undefined ? merge.maps : [merge.entries];
    if (maps === undefined) all.push(merge);
    for (const entry of maps?.flatMap(merged) ?? [])
      if (!all.some(({ key }) => key === entry.key)) all.push(entry);
  }
  return all;
}

function addEntry(path: string, entry: FileEntry, source: SettingsSource): void {
  const { key, place } = entry;
  const name = renamedKeys.get(key) ?? key;
  if (idleKeys.has(name)) return;
  const section = sections.get(name);
  if (section !== undefined) {
    if (entry.entries === undefined && entry.items?.length !== 0)
      source.problems.add(`${place}: ${name} has a value of the wrong type, expected a map`);
    for (const inner of merged(entry.entries ?? [])) {
      const flag = section.names?.get(inner.key) ?? section.prefix + inner.key;
      addEntry(path, { ...inner, key: flag }, source);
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
