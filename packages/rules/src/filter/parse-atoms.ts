import type { Atom } from "./atom.ts";
import { toByteString } from "./byte-string.ts";

/** What is wrong with a pattern, and where in it. */
export class PatternProblem extends Error {
  readonly position: number;
  readonly problem: string;
  readonly remedy: string;

  constructor(position: number, problem: string, remedy: string) {
    super(problem);
    this.position = position;
    this.problem = problem;
    this.remedy = remedy;
  }
}

/** Reads the part of a pattern between two positions; it has no `*`. */
export function parseAtoms(pattern: string, begin: number, end: number): readonly Atom[] {
  const atoms: Atom[] = [];
  let at = begin;
  while (at < end) {
    const character = pattern[at];
    if (character === "?") {
      atoms.push({ kind: "byte", members: "", hasRanges: false, isNegated: true });
      at++;
    } else if (character === "[" || character === "{") {
      const close = closing(pattern, at, end);
      const inner = pattern.slice(at + 1, close);
      atoms.push(character === "[" ? parseSet(inner, at) : parseAlternatives(inner));
      at = close + 1;
    } else {
      const special = pattern.slice(at, end).search(/[?[{]/);
      const next = special < 0 ? end : at + special;
      atoms.push({ kind: "text", text: pattern.slice(at, next) });
      at = next;
    }
  }
  return atoms;
}

/** Position of the bracket that closes the one at `open`; there is something in between. */
function closing(pattern: string, open: number, end: number): number {
  const [bracket, partner, example] =
    pattern[open] === "[" ? ["[", "]", "[a-z]"] : ["{", "}", "{eu,us}"];
  const close = pattern.indexOf(partner, open);
  if (close < 0 || close >= end) {
    const problem = `"${bracket}" is not closed`;
    throw new PatternProblem(open, problem, `write "${partner}" behind it, before any *`);
  }
  if (close === open + 1)
    throw new PatternProblem(open, `"${bracket}${partner}" is empty`, `write as in "${example}"`);
  return close;
}

/** Ranges if the second character is a dash, else single characters: `a-c0-9`, `abc-`. */
function parseSet(inner: string, open: number): Atom {
  const isNegated = inner.startsWith("!");
  const members = toByteString(isNegated ? inner.slice(1) : inner);
  const hasRanges = members[1] === "-";
  if (hasRanges && members.length % 3 !== 0) {
    const remedy = 'write ranges only, as in "[a-c0-9]", or "-" as the first character';
    throw new PatternProblem(open, `"[${inner}]" begins with a range and ends in none`, remedy);
  }
  for (let at = 0; hasRanges && at < members.length; at += 3) {
    const low = members.charAt(at);
    const dash = members.charAt(at + 1);
    const high = members.charAt(at + 2);
    if (dash !== "-") {
      const problem = `"[${inner}]" begins with a range, and "${low}${dash}${high}" is none`;
      throw new PatternProblem(open, problem, 'write ranges only, as in "[a-c0-9]"');
    }
    if (low > high) {
      const problem = `range "${low}-${high}" runs backwards`;
      throw new PatternProblem(open, problem, `write "${high}-${low}"`);
    }
  }
  return { kind: "byte", members, hasRanges, isNegated };
}

/** Texts between commas. An empty one never fits. */
function parseAlternatives(inner: string): Atom {
  const texts = inner.split(",").filter((text) => text !== "");
  return { kind: "alternatives", texts: texts.toSorted((a, b) => b.length - a.length) };
}
