/**
 * What a filter asks of the value of one tag, in M3's grammar.
 *
 * A `*` splits a pattern in two: what the value starts with, and what it ends with. The two are
 * checked apart and may overlap, so `foo*o` fits `foo`. The rest is a sequence of atoms:
 *
 * ```text
 * web            the whole value       web-?        any byte in place of ?
 * api-*          its start             [a-c0-9]     one byte of these ranges
 * *-api          its end               [!abc]       one byte that is none of these
 * *api*          anywhere              {eu,us}-*    one of these texts
 * !api-*         any value that `api-*` does not fit
 * ```
 *
 * There is no escape, and nothing nests.
 */
import { eatStart, fitsEnd, type Atom } from "./atom.ts";
import { toByteString } from "./byte-string.ts";
import { parseAtoms, PatternProblem } from "./parse-atoms.ts";

/** A compiled pattern. Matching takes time linear in the lengths of pattern and value. */
export class Pattern {
  /** The pattern as it was written. */
  readonly text: string;
  readonly isNegated: boolean;
  readonly #body: Body;
  /** `?` and `[` stand for a byte, not a character. */
  readonly #countsBytes: boolean;

  /** @throws PatternProblem where the text is no pattern. */
  constructor(text: string) {
    this.text = text;
    this.isNegated = text.startsWith("!");
    const body = parseBody(text, this.isNegated ? 1 : 0);
    const atoms = atomsOf(body);
    this.#countsBytes = atoms.some(({ kind }) => kind === "byte");
    this.#body = this.#countsBytes ? mapAtoms(body, toBytes) : body;
  }

  matches(value: string): boolean {
    const subject = this.#countsBytes ? toByteString(value) : value;
    return fits(this.#body, subject) !== this.isNegated;
  }

  /**
   * What an index can look values up by. Every value that fits is one of `values`, or begins with
   * `start`, or ends with `end`; undefined where no such thing can be said.
   */
  literals(): Literals | undefined {
    const body = this.#body;
    if (this.isNegated || this.#countsBytes || body.kind === "contains") return undefined;
    if (body.kind === "whole") {
      const values = expand(body.start, Math.min(expandedMax, expansionMax * this.text.length));
      if (values !== undefined) return { kind: "values", values };
    }
    const first = body.start[0];
    if (first?.kind === "text") return { kind: "start", text: first.text };
    const last = body.kind === "ends" ? body.end.at(-1) : undefined;
    return last?.kind === "text" ? { kind: "end", text: last.text } : undefined;
  }
}

/** The type of {@link Pattern.literals}. */
export type Literals =
  | { readonly kind: "values"; readonly values: readonly string[] }
  | { readonly kind: "start" | "end"; readonly text: string };

type Body =
  | { readonly kind: "whole"; readonly start: readonly Atom[] }
  | { readonly kind: "ends"; readonly start: readonly Atom[]; readonly end: readonly Atom[] }
  | { readonly kind: "contains"; readonly text: string };

/** Most characters that alternatives are written out to for an index. */
const expandedMax = 100_000;
/**
 * Written-out alternatives are at most this many times as long as the pattern: `{a,b}{c,d}…`
 * doubles with each part.
 */
const expansionMax = 32;

function fits(body: Body, value: string): boolean {
  switch (body.kind) {
    case "whole":
      return eatStart(body.start, value) === value.length;
    case "ends":
      return eatStart(body.start, value) >= 0 && fitsEnd(body.end, value);
    case "contains":
      return value.includes(body.text);
  }
}

function parseBody(text: string, begin: number): Body {
  const body = text.slice(begin);
  if (body === "") {
    const problem = begin === 0 ? "the pattern is empty" : '"!" stands alone';
    throw new PatternProblem(0, problem, `write as in "${begin === 0 ? "" : "!"}web"`);
  }
  const star = text.indexOf("*", begin);
  if (star < 0) return { kind: "whole", start: parseAtoms(text, begin, text.length) };
  const second = text.indexOf("*", star + 1);
  if (second < 0) {
    const start = parseAtoms(text, begin, star);
    return { kind: "ends", start, end: parseAtoms(text, star + 1, text.length) };
  }
  const inner = text.slice(star + 1, second);
  if (star !== begin || second !== text.length - 1 || inner === "") {
    const remedy = 'write one *, or two around plain text as in "*api*"';
    throw new PatternProblem(second, "a second * is only allowed at the end", remedy);
  }
  const special = inner.search(/[?[{]/);
  if (special >= 0) {
    const remedy = "write plain text there, or leave out one *";
    const problem = `"${inner[special]}" has no meaning between two *`;
    throw new PatternProblem(star + 1 + special, problem, remedy);
  }
  return { kind: "contains", text: inner };
}

function atomsOf(body: Body): readonly Atom[] {
  switch (body.kind) {
    case "whole":
      return body.start;
    case "ends":
      return [...body.start, ...body.end];
    case "contains":
      return [];
  }
}

function mapAtoms(body: Body, change: (atom: Atom) => Atom): Body {
  switch (body.kind) {
    case "whole":
      return { kind: "whole", start: body.start.map(change) };
    case "ends":
      return { kind: "ends", start: body.start.map(change), end: body.end.map(change) };
    case "contains":
      return body;
  }
}

function toBytes(atom: Atom): Atom {
  switch (atom.kind) {
    case "text":
      return { kind: "text", text: toByteString(atom.text) };
    case "alternatives":
      return { kind: "alternatives", texts: atom.texts.map(toByteString) };
    case "byte":
      return atom;
  }
}

/** All texts that atoms without sets can stand for; undefined if they are too many or too long. */
function expand(atoms: readonly Atom[], sizeMax: number): readonly string[] | undefined {
  let texts: readonly string[] = [""];
  for (const atom of atoms) {
    if (atom.kind === "byte") return undefined;
    const next = atom.kind === "text" ? [atom.text] : atom.texts;
    const size = texts.length * lengthOf(next) + next.length * lengthOf(texts);
    if (texts.length * next.length > 1 && size > sizeMax) return undefined;
    texts = texts.flatMap((text) => next.map((more) => text + more));
  }
  return [...new Set(texts)];
}

function lengthOf(texts: readonly string[]): number {
  return texts.reduce((sum, text) => sum + text.length, 0);
}
