/**
 * Makes the next version of pasted drops. `suggest`'s own entries are the lists of names below a
 * comment such as `# Saves 19 series: …`. All others are hand-written.
 */
import { LabelMatcher } from "@quorate/rules";
import type { Counted, Drops } from "../drops/drops.ts";
import { type PastedDrops, readPastedDrops } from "../drops/read-spellings.ts";
import { formatDrops, seriesOf } from "../drops/relabel-file.ts";
import type { Spelling } from "../drops/spellings.ts";
import { namesOf } from "../expressions/uses.ts";
import { mentions, wordsOf } from "../expressions/words.ts";
import { nameLabel } from "../labels.ts";
import {
  commentOf,
  type Edit,
  FileLines,
  indented,
  indentOf,
  type Item,
  savingComment,
} from "./file-lines.ts";
import type { Readers } from "./readers.ts";
import type { Change } from "./revisions.ts";

/** The next version of a file. */
export interface Maintained {
  readonly text: string;
  readonly changes: readonly Change[];
  /** The broken readers and open savings of what is hand-written, as sentences. */
  readonly findings: readonly string[];
}

/** What the next version of pasted drops depends on. */
export interface DropFacts extends Pick<Drops, "metrics" | "keptFor"> {
  readonly readers: Readers;
  /** The number of series of each metric that was read. */
  readonly counts: ReadonlyMap<string, number>;
  /** The fewest series that further drops must save together. */
  readonly leastSaving: number;
}

const shownNames = 3;
const regexField = /(\bregex\s*[:=]\s*)(?:'[^']*'|"(?:[^"\\]|\\.)*"|\S+)/;

export function maintainDrops(text: string, pasted: PastedDrops, facts: DropFacts): Maintained {
  const file = new FileLines(text);
  const { spelling } = pasted;
  const needOf = needsIn(facts);
  const edits: Edit[] = [];
  const changes: Change[] = [];
  const findings: string[] = [];
  const matchers: LabelMatcher[] = [];
  const items = pasted.entries.map(({ start, end }) => file.itemAt(start, end));
  let removed = 0;
  for (const [index, { pattern, names }] of pasted.entries.entries()) {
    const item = items[index];
    if (pattern === undefined || item === undefined) continue;
    const matcher = new LabelMatcher(nameLabel, "=~", pattern);
    matchers.push(matcher);
    if (names === undefined || !file.commentsOf(item).some((each) => savingComment.test(each))) {
      const known = names ?? knownNames(facts).filter((name) => matcher.matches(name));
      for (const [place, read] of byNeed(known, (name) => readerOf(name, facts.readers)))
        findings.push(
          `The hand-written drop in line ${item.body + 1} breaks a reader: ${place} reads ${listed(read)}.`,
        );
      continue;
    }
    const left = names.filter((name) => needOf(name) === undefined);
    if (left.length === names.length) continue;
    for (const [place, read] of byNeed(names, needOf)) {
      const cost = countedIn(read, facts);
      changes.push({
        action: left.length === 0 ? "remove" : "loosen",
        name: listed(read),
        reason: `${place} needs these series`,
        savedSeries: cost && -seriesOf(cost),
      });
    }
    if (left.length === 0) removed += 1;
    edits.push({ ...item, lines: entryLines(file, item, left, spelling, facts) });
  }
  const further = facts.metrics.filter(({ name }) => !matchers.some((each) => each.matches(name)));
  const saved = seriesOf(further);
  if (saved >= Math.max(1, facts.leastSaving)) {
    const largest = further.toSorted((one, other) => other.series - one.series);
    const name = listed(largest.map((each) => each.name));
    changes.push({
      action: "add",
      name,
      reason: "nothing known reads these series",
      savedSeries: saved,
    });
    edits.push(...additions(file, items.at(-1), further, spelling));
  } else if (removed > 0 && removed === items.length) edits.push(...emptied(file, spelling));
  const outdated = file.lines.flatMap((line, start) =>
    /^(?:Dropping \d+ metrics? saves|Aggregation would save) \d+ /.test(commentOf(line) ?? "")
      ? { start, end: start + 1, lines: [] }
      : [],
  );
  const own = outdated.filter(({ start }) => edits.every((e) => start < e.start || start >= e.end));
  return { text: file.edited(edits.length === 0 ? [] : [...edits, ...own]), changes, findings };
}

/**
 * Returns a function that says who needs a metric. One that the series lack may have been dropped
 * before they were read, and is needed only by a reader that names it.
 */
function needsIn({
  readers,
  counts,
  metrics,
  keptFor,
}: DropFacts): (name: string) => string | undefined {
  const free = new Set(metrics.map(({ name }) => name));
  // A store can keep a native histogram under other names.
  const renamedReaderOf = (name: string): string | undefined =>
    counts.has(name) ? undefined : readerOf(`${name}_bucket`, readers);
  const keeperOf = (name: string): string | undefined =>
    keptFor.find((each) => !each.isByName && each.metrics.includes(name))?.place;
  return (name) =>
    free.has(name)
      ? undefined
      : (readerOf(name, readers) ?? renamedReaderOf(name) ?? keeperOf(name));
}

/** The place of a reader that names a metric, and is not set aside. */
function readerOf(name: string, readers: Readers): string | undefined {
  const reader =
    readers.of(name)[0] ??
    readers.waivedOf(name).find(({ waiver }) => waiver === "once") ??
    readers.unreadable.find(({ text }) => mentions(wordsOf(text), name));
  return reader?.place ?? readers.mentioning(name)[0];
}

function knownNames({ counts, readers }: DropFacts): readonly string[] {
  return [...new Set([...counts.keys(), ...readers.all.flatMap(({ use }) => namesOf(use) ?? [])])];
}

function byNeed(
  names: readonly string[],
  needOf: (name: string) => string | undefined,
): readonly (readonly [place: string, names: readonly string[]])[] {
  return [...Map.groupBy(names, needOf)].flatMap(([place, own]) =>
    place === undefined ? [] : [[place, own] as const],
  );
}

/** The series of some metrics; undefined if one of them was not read. */
function countedIn(names: readonly string[], { counts }: DropFacts): Counted[] | undefined {
  const all = names.map((name) => ({ name, series: counts.get(name) ?? 0 }));
  return all.every(({ series }) => series > 0) ? all : undefined;
}

function listed(names: readonly string[]): string {
  const more = names.length > shownNames ? ` and ${names.length - shownNames} more` : "";
  return names.slice(0, shownNames).join(", ") + more;
}

/** An entry that drops only these names. What people have written above and within it stays. */
function entryLines(
  file: FileLines,
  item: Item,
  names: readonly string[],
  spelling: Spelling,
  facts: DropFacts,
): readonly string[] {
  const above = file.lines.slice(item.start, item.body);
  const body = file.lines.slice(item.body, item.end);
  const isSaving = (line: string): boolean => savingComment.test(commentOf(line) ?? "");
  if (names.length === 0) {
    const notes = body.flatMap((line) => /(?:^|\s)((?:#|\/\/).*)/.exec(line)?.[1] ?? []);
    const indent = indentOf(body[0] ?? "");
    return [...above.filter((line) => !isSaving(line)), ...notes.map((note) => indent + note)];
  }
  const printed = formatDrops(
    names.map((name) => ({ name, series: 1 })),
    spelling,
    [],
  );
  const pattern =
    readPastedDrops(printed)
      ?.entries.map((each) => each.pattern)
      .join("|") ?? "";
  const quoted = spelling === "alloy" ? JSON.stringify(pattern) : `'${pattern}'`;
  const counted = countedIn(names, facts);
  const saving = (old: string): string =>
    counted ? `Saves ${seriesOf(counted)} series` : `Saves ${/\d+/.exec(old)?.[0]} series or fewer`;
  return [
    ...above.map((line) =>
      isSaving(line) ? line.replace(/Saves.*/, (old) => `${saving(old)}: ${listed(names)}.`) : line,
    ),
    ...body
      .join("\n")
      .replace(regexField, (_, key: string) => key + quoted)
      .split("\n"),
  ];
}

/** Writes further entries after the last one, or in place of an empty list. */
function additions(
  file: FileLines,
  last: Item | undefined,
  metrics: readonly Counted[],
  spelling: Spelling,
): readonly Edit[] {
  const text = formatDrops(metrics, spelling, []);
  const printed = new FileLines(text);
  const first = printed.lineAt(readPastedDrops(text)?.entries[0]?.start ?? 0);
  const lines = printed.lines.slice(first - 1);
  if (last !== undefined) {
    const indent = indentOf(file.lines[last.body] ?? "");
    return [{ start: last.end, end: last.end, lines: indented(lines, indent) }];
  }
  const start = file.lines.findIndex((line) => /^[^#/]*\[\s*\]/.test(line));
  const list = file.lines[start];
  if (list === undefined) return [{ start: file.lines.length, end: file.lines.length, lines }];
  const key = list.replace(/ ?\[\s*\]/, "");
  const indent = indentOf(list) + (spelling === "vmagent" ? "" : "  ");
  return [
    { start, end: start + 1, lines: [...(key === "" ? [] : [key]), ...indented(lines, indent)] },
  ];
}

/** Keeps a list that has lost all its entries a list. */
function emptied({ lines }: FileLines, spelling: Spelling): readonly Edit[] {
  if (spelling === "alloy") return [];
  if (spelling === "vmagent") return [{ start: lines.length, end: lines.length, lines: ["[]"] }];
  const start = lines.findIndex((line) => /^\s*write_?relabel_?configs:/i.test(line));
  return [{ start, end: start + 1, lines: [lines[start]?.replace(":", ": []") ?? ""] }];
}
