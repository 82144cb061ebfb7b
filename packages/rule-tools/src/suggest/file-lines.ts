/** Changes some lines of a file that people also edit, and leaves every other byte as it is. */

/** The lines from `start` up to, but without, `end`. The first line is 0. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

/** Lines that take the place of a span. */
export interface Edit extends Span {
  readonly lines: readonly string[];
}

/** An item of a list, with the comments directly above it. */
export interface Item extends Span {
  /** The first line after the comments. */
  readonly body: number;
}

const commentStart = /^\s*(?:#|\/\/) ?/;

/** Matches the comment that marks an item as `suggest`'s own. */
export const savingComment: RegExp = /^Saves (?:\d|series\. )/;

/** The text of a line that is only a comment; undefined for any other. */
export function commentOf(line: string): string | undefined {
  return commentStart.test(line) ? line.replace(commentStart, "") : undefined;
}

export function indentOf(line: string): string {
  return /^[ \t]*/.exec(line)?.[0] ?? "";
}

/** Moves lines as a block, so that the first has this indentation. */
export function indented(lines: readonly string[], indent: string): readonly string[] {
  const old = indentOf(lines[0] ?? "");
  return lines.map((line) =>
    line !== "" && line.startsWith(old) ? indent + line.slice(old.length) : line,
  );
}

/** A text as lines. */
export class FileLines {
  /** The lines without their ends. */
  readonly lines: readonly string[];
  readonly #text: string;
  readonly #whole: readonly string[];
  readonly #starts: number[] = [];

  constructor(text: string) {
    this.#text = text;
    this.#whole = text.match(/[^\n]*\n|[^\n]+/g) ?? [];
    this.lines = this.#whole.map((line) => line.replace(/\r?\n$/, ""));
    let offset = 0;
    for (const line of this.#whole) {
      this.#starts.push(offset);
      offset += line.length;
    }
  }

  /** The line that holds a character. */
  lineAt(offset: number): number {
    let begin = 0;
    for (let end = this.#starts.length; begin < end;) {
      const middle = (begin + end) >>> 1;
      if ((this.#starts[middle] ?? 0) <= offset) begin = middle + 1;
      else end = middle;
    }
    return begin - 1;
  }

  /** The item between two characters. Comments after its last line are not its own. */
  itemAt(from: number, to: number): Item {
    const line = (at: number): string => this.lines[at] ?? "";
    const body = this.lineAt(from);
    let start = body;
    while (commentOf(line(start - 1)) !== undefined) start -= 1;
    let end = this.lineAt(to - 1) + 1;
    while (line(end - 1).trim() === "" || commentOf(line(end - 1)) !== undefined) end -= 1;
    return { start, body, end };
  }

  /** The item of a YAML list, from its dash on. */
  listItemAt([from, to]: readonly [number, number, number]): Item {
    const dash = [...this.#text.slice(0, from).matchAll(/^[ \t]*-(?=\s|$)/gm)].at(-1);
    return this.itemAt(dash?.index ?? from, to);
  }

  commentsOf({ start, body }: Item): readonly string[] {
    return this.lines.slice(start, body).flatMap((line) => commentOf(line) ?? []);
  }

  /** The text after some edits that do not overlap. */
  edited(edits: readonly Edit[]): string {
    const ending = this.#text.includes("\r\n") ? "\r\n" : "\n";
    let text = "";
    let at = 0;
    for (const { start, end, lines } of edits.toSorted(
      (a, b) => a.start - b.start || a.end - b.end,
    )) {
      text += this.#whole.slice(at, start).join("");
      if (lines.length > 0 && text !== "" && !text.endsWith("\n")) text += ending;
      text += lines.map((line) => line + ending).join("");
      at = Math.max(at, end);
    }
    return text + this.#whole.slice(at).join("");
  }
}
