import { decodeText } from "@quorate/platform";
import {
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  Pair,
  parseAllDocuments,
  Scalar,
  type Alias,
  type Document,
} from "yaml";
import { flagsByName } from "./flags.ts";
import { foreignFlags } from "./foreign-flags.ts";
import { currentName, SettingsSource, suggest } from "./sources.ts";

const maxFileBytes = 256 * 1024;
/** Aliases that are followed in one file. An alias may stand for a list of aliases, or for itself. */
const maxAliases = 100;

/** Finds what an alias stands for; undefined if there is nothing, or past the limit. */
type Resolve = (alias: Alias) => unknown;

/**
 * Reads a configuration file in YAML or JSON. Keys are flag names; durations are nanoseconds or
 * texts such as `5s`. An empty value counts as not set.
 */
export function readConfigFile(path: string, bytes: Uint8Array): SettingsSource {
  const source = new SettingsSource();
  const { problems } = source;
  if (bytes.length > maxFileBytes) {
    problems.add(
      `Cannot read configuration file "${path}": it is larger than ${maxFileBytes} bytes`,
    );
    return source;
  }
  const decoded = decodeText(bytes);
  if ("wrongLine" in decoded) {
    const place = `${path}:${decoded.wrongLine}`;
    problems.add(`${place}: expected UTF-8, found other bytes; save the file as UTF-8`);
    return source;
  }
  const { text } = decoded;
  const lines = new LineCounter();
  const documents = parseDocuments(text, lines);
  if (documents === undefined) {
    problems.add(`Cannot read configuration file "${path}": it is nested too deeply`);
    return source;
  }
  const at = (offset = 0): string => `${path}:${lines.linePos(offset).line}`;
  const [document, second] = documents.filter((each) => !isEmpty(each));
  const errors = documents.flatMap((each) => each.errors);
  if (errors.length > 0 || (document !== undefined && !isMap(document.contents))) {
    const foreign = findForeignLines(path, text);
    for (const sentence of foreign) problems.add(sentence);
    if (foreign.length > 0) return source;
    for (const { pos, message } of errors) problems.add(`${at(pos[0])}: ${message}`);
    if (errors.length === 0) {
      problems.add(
        `Cannot read configuration file "${path}": expected settings such as "name: one"`,
      );
    }
  } else if (document === undefined) {
    problems.add(`Cannot read configuration file "${path}": it has no settings, expected some`);
  } else if (second !== undefined) {
    problems.add(`${at(second.range[0])}: expected one document, found another after "---"`);
  } else if (isMap(document.contents)) {
    let aliases = 0;
    const resolve: Resolve = (alias) => {
      aliases += 1;
      if (aliases === maxAliases + 1)
        problems.add(`${at(alias.range?.[0])}: more than ${maxAliases} aliases are used`);
      return aliases > maxAliases ? undefined : alias.resolve(document);
    };
    for (const pair of document.contents.items) addPair(path, pair, resolve, at, source);
  }
  return source;
}

/** @returns Undefined if the stack is not deep enough for them. */
function parseDocuments(
  text: string,
  lineCounter: LineCounter,
): readonly Document.Parsed[] | undefined {
  try {
    const options = { lineCounter, prettyErrors: false, uniqueKeys: false };
    const documents = parseAllDocuments(text, options);
    const errors = documents.flatMap((each) => each.errors);
    return errors.some(({ code }) => code === "RESOURCE_EXHAUSTION") ? undefined : documents;
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

function isEmpty({ contents, errors }: Document.Parsed): boolean {
  return (
    errors.length === 0 && (contents === null || (isScalar(contents) && contents.value === null))
  );
}

/**
 * Finds lines in the syntax of TOML or of an environment file, and those without the space that
 * YAML requires after a colon.
 */
function findForeignLines(path: string, text: string): readonly string[] {
  return text.split("\n").flatMap((line, i) => {
    const [, key = "", value = ""] =
      /^\s*(?:export\s+)?([\w.-]+)(?:\s*=\s*|:(?=\S))(.*)$/s.exec(line) ?? [];
    const name = key
      .replace(/^(ETCD|QUORATE)_/, "")
      .toLowerCase()
      .replaceAll("_", "-");
    if (currentName(name) === undefined) return [];
    return [`${path}:${i + 1}: expected \`${name}: ${value}\`, found \`${line.trim()}\``];
  });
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

function addPair(
  path: string,
  { key, value }: Pair,
  resolve: Resolve,
  at: (offset?: number) => string,
  source: SettingsSource,
): void {
  const name = isScalar(key) ? String(key.value) : String(key);
  const place = at(isScalar(key) ? key.range?.[0] : 0);
  const section = transportSections.get(name);
  if (section !== undefined && isMap(value)) {
    for (const inner of value.items) {
      const short = isScalar(inner.key) ? String(inner.key.value) : String(inner.key);
      const known = new Scalar(section.names.get(short) ?? `${section.prefix}${short}`);
      known.range = (isScalar(inner.key) && inner.key.range) || null;
      addPair(path, new Pair(known, inner.value), resolve, at, source);
    }
    return;
  }
  const current = currentName(name);
  if (current === undefined) {
    source.problems.add(`${place}: unknown setting "${name}"${suggest(name)}`);
    return;
  }
  const text = textOf(value, current, resolve);
  if (text === undefined) {
    source.problems.add(`${place}: ${name} has a value of the wrong type, expected a single text`);
  } else if (text !== "") {
    source.add(name, { text, label: `${place}: ${name}`, origin: path });
  }
}

/**
 * The text of a value. A list yields its items, joined by commas; a map such as
 * `client-transport-security` yields the keys that it sets. A name such as `01` or `1.10` stays as
 * written, although YAML takes it for a number.
 */
function textOf(node: unknown, name: string, resolve: Resolve): string | undefined {
  if (isAlias(node)) return textOf(resolve(node), name, resolve);
  if (isSeq(node)) {
    const items = node.items.map((item) => textOf(item, name, resolve));
    return items.includes(undefined) ? undefined : items.join(",");
  }
  const kind = flagsByName.get(name)?.kind ?? foreignFlags.get(name)?.kind;
  if (isMap(node) && foreignFlags.has(name)) {
    const enabled = node.items.filter(({ value }) => {
      return isScalar(value) && !["null", "", "false"].includes(String(value.value));
    });
    return enabled.map(({ key }) => String(key)).join(",");
  }
  if (!isScalar(node)) return node === null ? "" : undefined;
  const { value, source = "" } = node;
  if (value === null) return "";
  if (typeof value !== "number" || kind === "text" || kind === "path") return source;
  // A duration below one millisecond is a forgotten unit: passed on bare, it is reported as such.
  return kind === "duration" && (value === 0 || value >= 1e6) ? `${value}ns` : String(value);
}
