/** Reads pasted drops back, in each spelling that `spellings.ts` writes. */
import { isMap, isSeq, parseDocument } from "yaml";
import { pasteHints, remoteWriteFields, type Spelling } from "./spellings.ts";

/** A relabeling, as it was printed or after somebody has added to it. */
export interface PastedDrops {
  readonly spelling: Spelling;
  readonly entries: readonly PastedEntry[];
}

/** One step of a relabeling. */
export interface PastedEntry {
  /** The offset of its first line in the text. The comments above it do not belong to it. */
  readonly start: number;
  /** The offset after its last line. */
  readonly end: number;
  /** The pattern of the metric names that it drops; undefined if it does anything else. */
  readonly pattern: string | undefined;
  /** The names that the pattern matches; undefined unless it is a list of names. */
  readonly names: readonly string[] | undefined;
}

/** @returns Undefined if the text is no relabeling, such as a file of rules. */
export function readPastedDrops(text: string): PastedDrops | undefined {
  return readYaml(text) ?? readAlloy(text);
}

function readYaml(text: string): PastedDrops | undefined {
  const document = parseDocument(text);
  const { contents, errors } = document;
  if (errors.length > 0) return undefined;
  const keyed = (["prometheus", "operator"] as const).find(
    (each) => isMap(contents) && contents.has(remoteWriteFields[each].list),
  );
  const { list, source } = remoteWriteFields[keyed ?? "prometheus"];
  const steps = keyed === undefined ? contents : document.get(list);
  if (!isSeq(steps)) return undefined;
  const entries: PastedEntry[] = [];
  for (const step of steps.items) {
    if (!isMap(step)) return undefined;
    const plain: Record<string, unknown> = step.toJS(document);
    const { [source]: labels, ...fields } = plain;
    // Rules of stream aggregation and of Adaptive Metrics are bare lists too.
    const isStep = labels !== undefined || "action" in fields || "target_label" in fields;
    if (!isStep && keyed === undefined) return undefined;
    const [start = 0, end = 0] = step.range ?? [];
    entries.push(entryOf(text, start, end, { ...fields, source_labels: labels }));
  }
  return { spelling: keyed ?? "vmagent", entries };
}

const alloyString = /"(?:[^"\\\n]|\\.)*"|`[^`]*`/.source;
// Alloy has no comments with #, but a file of rules may come here.
const alloyComment = /(?:\/\/|#).*|\/\*[^]*?\*\//.source;
const alloyToken = new RegExp(`${alloyComment}|${alloyString}|\\w+|\\S`, "g");

function readAlloy(text: string): PastedDrops | undefined {
  const tokens = [...text.matchAll(alloyToken)].filter(([token]) => !/^(?:\/[/*]|#)/.test(token));
  const words = tokens.map(([token]) => token);
  const entries: PastedEntry[] = [];
  for (const [at, word] of words.entries()) {
    if (word !== "write_relabel_config" || words[at + 1] !== "{") continue;
    const last = words.indexOf("}", at);
    if (last < 0) return undefined;
    const [start = 0, end = 0] = [tokens[at]?.index, tokens[last]?.index];
    entries.push(entryOf(text, start, end + 1, alloyFields(words.slice(at + 2, last))));
  }
  // Alloy has no way to write an empty list of blocks.
  const isEmpty = words.length === 0 && text.includes(pasteHints.alloy);
  return entries.length > 0 || isEmpty ? { spelling: "alloy", entries } : undefined;
}

/** The attributes of a block. A value that is neither a string nor a list of them is undefined. */
function alloyFields(words: readonly string[]): Record<string, unknown> {
  const starts = words.flatMap((_, at) => (words[at + 1] === "=" ? at : []));
  return Object.fromEntries(
    starts.map((start, index) => {
      const value = words
        .slice(start + 2, starts[index + 1])
        .map((word) => (word.startsWith("`") ? JSON.stringify(word.slice(1, -1)) : word));
      try {
        return [words[start], JSON.parse(value.join("").replace(/,\]$/, "]"))];
      } catch {
        return [words[start], undefined];
      }
    }),
  );
}

function entryOf(
  text: string,
  start: number,
  end: number,
  { source_labels: labels, regex, action, ...others }: Record<string, unknown>,
): PastedEntry {
  const dropsNames =
    action === "drop" &&
    JSON.stringify(labels) === '["__name__"]' &&
    Object.keys(others).length === 0;
  const pattern = dropsNames && typeof regex === "string" ? regex : undefined;
  return {
    start: text.lastIndexOf("\n", start) + 1,
    end: text.indexOf("\n", end - 1) + 1 || text.length,
    pattern,
    names: pattern === undefined ? undefined : namesOf(pattern),
  };
}

/** A pattern that multiplies to more names than this was not printed from a list. */
const namesMax = 100_000;

/** Lists what a pattern of literals, groups and alternatives matches; undefined for any other. */
function namesOf(pattern: string): readonly string[] | undefined {
  const tokens = pattern.match(/\(\?:|\\x\{[\da-f]{1,5}\}|\\[^]|[^]/gu) ?? [];
  let at = 0;
  const readGroup = (): string[] | undefined => {
    const finished: string[] = [];
    let open = [""];
    for (let token = tokens[at++]; token !== undefined && token !== ")"; token = tokens[at++]) {
      if (token === "|") {
        finished.push(...open);
        open = [""];
        continue;
      }
      const ends = token.startsWith("(") ? readGroup() : literalOf(token);
      if (ends === undefined || open.length * ends.length > namesMax) return undefined;
      open = open.flatMap((start) => ends.map((end) => start + end));
    }
    return [...finished, ...open];
  };
  const names = readGroup();
  // Brackets that do not match end the reading too early or too late.
  return at === tokens.length + 1 ? names : undefined;
}

function literalOf(token: string): readonly string[] | undefined {
  if (token.startsWith("\\x{")) return [String.fromCodePoint(parseInt(token.slice(3, -1), 16))];
  if (/^\\\W$/.test(token)) return [token.slice(1)];
  return /^[\\.+*?[\]{}^$]/.test(token) ? undefined : [token];
}
