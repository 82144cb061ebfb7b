/**
 * A rule file that `suggest` maintains. Its own rules are those of the default namespace below a
 * comment such as `# Saves 19: …`. All others are hand-written.
 */
import {
  type AggregationDefinition,
  defaultNamespace,
  formatRules,
  mergeRules,
  parseRules,
} from "@quorate/rules";
import { isMap, isNode, isScalar, isSeq, Lexer, parseAllDocuments } from "yaml";
import { comment, writtenComment } from "./advice-file.ts";
import {
  type Edit,
  FileLines,
  indented,
  indentOf,
  type Item,
  savingComment,
} from "./file-lines.ts";

/** A rule with the lines of its comment. */
export interface CommentedRule {
  readonly rule: AggregationDefinition;
  readonly comment: readonly string[];
}

/** Rules that take the place of others. Either list may be empty. */
export interface RuleEdit {
  readonly before: readonly AggregationDefinition[];
  readonly after: readonly CommentedRule[];
}

/** The place for further rules. */
interface ListEnd extends Edit {
  readonly indent: string;
}

/** Matches the figures at the start of a file's first version. */
const summaryLine =
  /^# (?:\d+ rules? would save \d|Little is to be had by|Dropping what nothing known reads)/;

/** Finds `suggest`'s own rules in a valid rule file, and writes changes of them. */
export class MaintainedRules {
  readonly own: CommentedRule[] = [];
  readonly #file: FileLines;
  readonly #items = new Map<string, Item>();
  /** The place for further rules; undefined if they are in brackets, as in JSON. */
  #end: ListEnd | undefined;
  /** The line `rules:` of each list, with the names of its rules. */
  readonly #lists: { readonly line: number; readonly names: readonly string[] }[] = [];

  constructor(text: string) {
    this.#file = new FileLines(text);
    const { length } = this.#file.lines;
    this.#end = { start: length, end: length, lines: ["---", "rules:"], indent: "  " };
    const parsed = parseRules(text);
    const documents = parseAllDocuments(text).flatMap(({ contents }) =>
      isMap(contents) ? contents : [],
    );
    if (documents.length === 0) this.#end = { ...this.#end, lines: ["rules:"] };
    for (const [index, document] of documents.entries()) {
      const { namespace = defaultNamespace, aggregationRules = [] } = parsed[index] ?? {};
      const pair = document.items.find(({ key }) => isScalar(key) && key.value === "rules");
      if (document.flow === true) this.#end = undefined;
      else if (namespace === defaultNamespace && pair !== undefined)
        this.#readList(this.#file.lineAt(pair.key.range[0]), pair.value, aggregationRules);
    }
  }

  /** Whether the file has a place for further rules. */
  get takesRules(): boolean {
    return this.#end !== undefined;
  }

  /** The next version of the file. Without edits, it has the same bytes. */
  edited(all: readonly RuleEdit[]): string {
    const edits = all.flatMap(({ before, after }) =>
      before.flatMap((rule, index) => this.#replace(rule, index === 0 ? after : [])),
    );
    const added = all.flatMap(({ before, after }) => (before.length === 0 ? after : []));
    if (this.#end !== undefined && added.length > 0) {
      const { indent, lines } = this.#end;
      const texts = added.flatMap((each) => ["", ...linesOf(each, indent)]);
      edits.push({ ...this.#end, lines: [...lines, ...texts.slice(lines.length > 0 ? 1 : 0)] });
    }
    const gone = new Set(
      all.flatMap(({ before, after }) => before.slice(Math.min(1, after.length))).map(nameOf),
    );
    for (const list of this.#lists) {
      const isRefilled = added.length > 0 && list === this.#lists.at(-1);
      if (isRefilled || !list.names.every((name) => gone.has(name))) continue;
      const empty = this.#file.lines[list.line]?.replace(":", ": []") ?? "";
      edits.push({ start: list.line, end: list.line + 1, lines: [empty] });
    }
    return this.#file.edited(all.length === 0 ? [] : [...edits, ...this.#outdated(all)]);
  }

  #readList(line: number, list: unknown, rules: readonly AggregationDefinition[]): void {
    const { lines } = this.#file;
    if (rules.length === 0) {
      const key = (lines[line] ?? "").replace(/:\s*(?:\[\s*\]|null|~)/, ":");
      this.#end = { start: line, end: line + 1, lines: [key], indent: `${indentOf(key)}  ` };
      return;
    }
    this.#end = undefined;
    if (!isSeq(list) || list.flow === true) return;
    this.#lists.push({ line, names: rules.map(nameOf) });
    for (const [index, node] of list.items.entries()) {
      const rule = rules[index];
      if (rule === undefined || !isNode(node) || !node.range) continue;
      const item = this.#file.listItemAt(node.range);
      const indent = indentOf(lines[item.body] ?? "");
      this.#end = { start: item.end, end: item.end, lines: [], indent };
      const comments = this.#file.commentsOf(item);
      // A rule that has an anchor or an alias was worked on by hand.
      const isShared = tokensOf(lines.slice(item.body, item.end)).some((each) =>
        /^[&*]/.test(each),
      );
      if (isShared || !comments.some((each) => savingComment.test(each))) continue;
      this.own.push({ rule, comment: comments.filter((each) => writtenComment.test(each)) });
      this.#items.set(rule.name, item);
    }
  }

  /** Replaces one rule. What people have written above and within it stays. */
  #replace(old: AggregationDefinition, [first, ...others]: readonly CommentedRule[]): Edit[] {
    const item = this.#items.get(old.name);
    if (item === undefined) return [];
    const { lines } = this.#file;
    const body = lines.slice(item.body, item.end);
    const indent = indentOf(body[0] ?? "");
    const comments = this.#file.commentsOf(item);
    const above = lines
      .slice(item.start, item.body)
      .filter((_, index) => !writtenComment.test(comments[index] ?? ""));
    const notes = tokensOf(body).filter((each) => each.startsWith("#"));
    const lostFrom = (kept: readonly string[]): readonly string[] =>
      notes
        .filter((note) => !kept.some((line) => line.includes(note)))
        .map((note) => indent + note);
    if (first === undefined) {
      const left = [...above, ...lostFrom([])];
      const hasGap = left.length === 0 && lines[item.end] === "";
      return [{ start: item.start, end: item.end + (hasGap ? 1 : 0), lines: left }];
    }
    const previous = ["rules:", ...indented(body, "  "), ""].join("\n");
    const merged = itemOf(mergeRules(previous, { aggregationRules: [first.rule] }), indent);
    const next = [
      ...above,
      ...lostFrom(merged),
      ...commentLines(first.comment, indent),
      ...merged,
      ...others.flatMap((each) => ["", ...linesOf(each, indent)]),
    ];
    return [{ start: item.start, end: item.end, lines: next }];
  }

  /** Removes what the first version said of the whole file, and of metrics that now have a rule. */
  #outdated(all: readonly RuleEdit[]): readonly Edit[] {
    const names = new Set(all.flatMap(({ after }) => after.map(({ rule }) => rule.name)));
    return this.#file.lines.flatMap((line, start) => {
      const [, leftAlone = ""] = /^# {3}(\S+), \d+ series: /.exec(line) ?? [];
      const isOutdated = summaryLine.test(line) || names.has(leftAlone);
      return isOutdated ? { start, end: start + 1, lines: [] } : [];
    });
  }
}

function nameOf({ name }: AggregationDefinition): string {
  return name;
}

function tokensOf(lines: readonly string[]): readonly string[] {
  return [...new Lexer().lex(lines.join("\n"))];
}

function linesOf(each: CommentedRule, indent: string): readonly string[] {
  const text = formatRules({ aggregationRules: [each.rule] });
  return [...commentLines(each.comment, indent), ...itemOf(text, indent)];
}

function commentLines(lines: readonly string[], indent: string): readonly string[] {
  return comment(lines, indent).split("\n").slice(0, -1);
}

/** The lines of the one rule of a document. */
function itemOf(document: string, indent: string): readonly string[] {
  return indented(document.trimEnd().split("\n").slice(1), indent);
}
