/** Configuration files. An entry point of its own, because most starts need no YAML parser. */
import { closeSync, openSync, readSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { nearestName } from "@quorate/encoding";
import { decodeText, systemReason } from "@quorate/platform";
import {
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  parseAllDocuments,
} from "yaml";
import { parseList } from "./grammar.ts";
import { byFlag, type Setting, type Settings } from "./setting.ts";
import type { Given, Source } from "./sources.ts";

const maxFileBytes = 256 * 1024;
/**
 * Aliases that are followed in one file. An alias may stand for a list of aliases, or for itself.
 */
const maxAliases = 100;
/** A file with more problems is not meant as a configuration. */
const maxProblems = 100;

/** One key of a file, with its value. */
export interface FileEntry {
  readonly key: string;
  /** `path:line`. */
  readonly place: string;
  /**
   * The value, or the items of a list; absent for anything else. A text such as `01` or `1.10`
   * stays as written, although YAML takes it for a number.
   */
  readonly items?: ReadonlyArray<{ readonly text: string; readonly value: unknown }>;
  /** The value, if it is a map. */
  readonly entries?: readonly FileEntry[];
  /** The value, if it is a list of maps. */
  readonly maps?: ReadonlyArray<readonly FileEntry[]>;
}

/** What a file contains. */
export interface ParsedFile {
  /** The file's entries; absent if it is empty or cannot be read. */
  readonly entries?: readonly FileEntry[];
  readonly problems: readonly string[];
}

/**
 * Reads settings from a file whose keys are the names of flags. An empty value counts as not set.
 *
 * @param problems - Gets a sentence for each mistake, with its line.
 */
export function readFile(path: string, settings: Settings, problems: string[]): Source {
  const flags = byFlag(settings);
  const file = parseFile(path, (name) => flags.has(name));
  problems.push(...file.problems.slice(0, maxProblems));
  return sourceOf(file.entries ?? [], settings, problems);
}

/**
 * Reads a profile: settings whose paths are relative to the file. Otherwise as {@link readFile}.
 */
export function readProfile(path: string, settings: Settings, problems: string[]): Source {
  const entries = [...readFile(path, settings, problems)].map(([flag, entry]) => {
    if (!["cacert", "cert", "key", "password-file"].includes(flag)) return [flag, entry] as const;
    const texts = entry.texts.map((each) => resolve(dirname(path), each));
    return [flag, { ...entry, texts }] as const;
  });
  return new Map(entries);
}

function sourceOf(entries: readonly FileEntry[], settings: Settings, problems: string[]): Source {
  const flags = byFlag(settings);
  const source = new Map<string, Given>();
  for (const entry of entries) {
    const { key, place, maps } = entry;
    if (problems.length >= maxProblems) break;
    const label = `${place}: ${key}`;
    const setting = flags.get(key);
    const texts = textsOf(entry, setting?.takesMap === true);
    if (setting === undefined) {
      const meant = nearestName(key, [...flags.keys()]);
      problems.push(`${place}: unknown setting "${key}"${meant ? `; did you mean ${meant}?` : ""}`);
    } else if (source.has(key)) {
      problems.push(`${label} is set twice: expected only ${source.get(key)?.label}`);
    } else if (setting.fields !== undefined && texts?.length !== 0) {
      const { fields } = setting;
      const sections = maps?.map((each, index) => {
        const name = `${each[0]?.place ?? place}: entry ${index + 1} of ${key}`;
        return sectionOf(each, name, fields, problems);
      });
      if (sections !== undefined) source.set(key, { texts: [], label, sections });
      else problems.push(`${label} has a value of the wrong type, expected a list of maps`);
    } else if (texts === undefined || (texts.length > 1 && !setting.isRepeatable)) {
      problems.push(`${label} has a value of the wrong type, expected ${typeOf(setting)}`);
    } else if (setting.insteadOfEmpty !== undefined && texts.flatMap(parseList).length === 0) {
      problems.push(`${label} is empty: expected ${setting.insteadOfEmpty}`);
    } else if (texts.length > 0) source.set(key, { texts, label });
  }
  return source;
}

/** One of a list of maps. */
function sectionOf(
  entries: readonly FileEntry[],
  name: string,
  fields: Settings,
  problems: string[],
): Source {
  const before = problems.length;
  const section = sourceOf(entries, fields, problems);
  // A key that is misspelled is not also missing.
  if (problems.length > before || before >= maxProblems) return section;
  for (const [flag, { isRequired }] of byFlag(fields)) {
    if (isRequired === true && !section.has(flag))
      problems.push(`${name} has no "${flag}"; each "-" begins another entry`);
  }
  return section;
}

function typeOf({ takesMap, isRepeatable }: Setting<unknown>): string {
  if (takesMap) return "a map such as { Name: value }, with a space after each colon";
  return isRepeatable ? "a list" : "a single text";
}

/** Returns an entry's value as texts, or undefined if it is of another type. */
function textsOf({ items, entries }: FileEntry, takesMap: boolean): readonly string[] | undefined {
  if (takesMap && entries?.every((each) => each.items?.length === 1)) {
    return entries.map((each) => `${each.key}: ${each.items?.[0]?.text}`);
  }
  return items?.map(({ text }) => text).filter((text) => text !== "");
}

/**
 * Parses a file in YAML or JSON, in UTF-8 or UTF-16.
 *
 * @param isKnown - Whether there is a flag of that name, to recognize a file in another syntax.
 * @param bytes - The content, if it is not to be read from `path`.
 */
export function parseFile(
  path: string,
  isKnown: (name: string) => boolean,
  bytes?: Uint8Array,
): ParsedFile {
  try {
    const content = bytes ?? readHead(path);
    if (content.length > maxFileBytes)
      return refusal(path, `it is larger than ${maxFileBytes} bytes`);
    const decoded = decodeText(content);
    if ("text" in decoded) return parseText(path, decoded.text, isKnown);
    const problem = "expected UTF-8, found other bytes; save the file as UTF-8";
    return { problems: [`${path}:${decoded.wrongLine}: ${problem}`] };
  } catch (error) {
    if (error instanceof RangeError) return refusal(path, "it is nested too deeply");
    if (!(error instanceof Error && "code" in error)) throw error;
    return refusal(path, systemReason(String(error.code)));
  }
}

function refusal(path: string, reason: string): ParsedFile {
  return { problems: [`Cannot read configuration file "${path}": ${reason}`] };
}

/** Reads at most one byte more than is allowed. The file may be a pipe, which has no size. */
function readHead(path: string): Uint8Array {
  const bytes = new Uint8Array(maxFileBytes + 1);
  const descriptor = openSync(path, "r");
  try {
    for (let length = 0; ;) {
      const count = readSync(descriptor, bytes, length, bytes.length - length, null);
      if (count === 0) return bytes.subarray(0, length);
      length += count;
    }
  } finally {
    closeSync(descriptor);
  }
}

/** @throws RangeError if the stack is not deep enough. */
function parseText(path: string, text: string, isKnown: (name: string) => boolean): ParsedFile {
  const lineCounter = new LineCounter();
  const at = (offset = 0): string => `${path}:${lineCounter.linePos(offset).line}`;
  const documents = parseAllDocuments(text, {
    lineCounter,
    prettyErrors: false,
    uniqueKeys: false,
  });
  const errors = documents.flatMap((each) => each.errors);
  if (errors.some(({ code }) => code === "RESOURCE_EXHAUSTION")) throw new RangeError();
  const [document, second] = documents.filter(
    ({ contents }) => contents !== null && !(isScalar(contents) && contents.value === null),
  );
  if (errors.length > 0 || (document !== undefined && !isMap(document.contents))) {
    const foreign = findForeignLines(path, text, isKnown);
    if (foreign.length > 0) return { problems: foreign };
    if (errors.length === 0) return refusal(path, 'expected settings such as "name: one"');
    const problems = errors.map(({ pos, message }) => {
      const hint = text[pos[0]] === "*" ? '; write "*" in quotes' : "";
      return `${at(pos[0])}: ${message}${hint}`;
    });
    return { problems };
  }
  if (second !== undefined) {
    return {
      problems: [`${at(second.range[0])}: expected one document, found another after "---"`],
    };
  }
  return document === undefined ? { problems: [] } : entriesOf(document, at);
}

function entriesOf(document: Document.Parsed, at: (offset?: number) => string): ParsedFile {
  const problems: string[] = [];
  let aliases = 0;
  const valueOf = (node: unknown): Pick<FileEntry, "items" | "entries" | "maps"> => {
    if (isAlias(node)) {
      aliases += 1;
      if (aliases === maxAliases + 1) {
        problems.push(`${at(node.range?.[0])}: more than ${maxAliases} aliases are used`);
      }
      return aliases > maxAliases ? {} : valueOf(node.resolve(document));
    }
    if (isMap(node)) {
      const entries = node.items.map(({ key, value }) => ({
        key: String(isScalar(key) ? key.value : key),
        place: at(isScalar(key) ? key.range?.[0] : 0),
        ...valueOf(value),
      }));
      return { entries };
    }
    if (isSeq(node)) {
      const values = node.items.map(valueOf);
      const maps = values.flatMap(({ entries }) => (entries === undefined ? [] : [entries]));
      if (maps.length > 0 && maps.length === values.length) return { maps };
      const lists = values.map(({ items }) => items);
      return lists.includes(undefined) ? {} : { items: lists.flatMap((each) => each ?? []) };
    }
    if (!isScalar(node)) return node === null ? { items: [] } : {};
    return { items: node.value === null ? [] : [{ text: node.source ?? "", value: node.value }] };
  };
  return { ...valueOf(document.contents), problems };
}

/**
 * Finds lines in the syntax of TOML or of an environment file, and those without the space that
 * YAML requires after a colon.
 */
function findForeignLines(
  path: string,
  text: string,
  isKnown: (name: string) => boolean,
): readonly string[] {
  return text.split("\n").flatMap((line, i) => {
    const [, key = "", value = ""] =
      /^\s*(?:export\s+)?([\w.-]+)(?:\s*=\s*|:(?=\S))(.*)$/s.exec(line) ?? [];
    const words = key.toLowerCase().split(/[_-]/);
    // A variable begins with a prefix of one or two words.
    const name = (/[a-z]/.test(key) ? [0] : [0, 1, 2])
      .map((skipped) => words.slice(skipped).join("-"))
      .find(isKnown);
    if (name === undefined) return [];
    return [`${path}:${i + 1}: expected \`${name}: ${value}\`, found \`${line.trim()}\``];
  });
}
