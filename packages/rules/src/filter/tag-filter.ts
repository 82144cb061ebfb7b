import { compareUtf8 } from "@quorate/encoding";
import type { Tag } from "../model.ts";
import { FilterError } from "./filter-error.ts";
import { PatternProblem } from "./parse-atoms.ts";
import { Pattern } from "./pattern.ts";

/** Conditions on the tags of a metric, all of which must hold: `name:http_* service:!api-*`. */
export class TagFilter {
  /** The filter as it was written. */
  readonly text: string;
  /** The clauses, in the order of their tags. Without any, every metric matches. */
  readonly clauses: readonly FilterClause[];

  /** @internal Use {@link parseFilter}. */
  constructor(text: string, clauses: readonly FilterClause[]) {
    this.text = text;
    this.clauses = clauses;
  }

  /**
   * @param tags - Of a metric, and its name under the tag that filters use for it: see
   *   `Metric.tags`.
   */
  matches(tags: readonly Tag[]): boolean {
    for (const { tag, pattern } of this.clauses) {
      const value = valueOf(tags, tag);
      if (value === undefined || !pattern.matches(value)) return false;
    }
    return true;
  }

  /** Whether at most one clause does not hold. */
  isNear(tags: readonly Tag[]): boolean {
    let failed = 0;
    for (const { tag, pattern } of this.clauses) {
      const value = valueOf(tags, tag);
      if (value === undefined || !pattern.matches(value)) failed += 1;
      if (failed > 1) return false;
    }
    return true;
  }

  /** Which clauses hold, in the order of {@link clauses}. */
  check(tags: readonly Tag[]): readonly CheckedClause[] {
    return this.clauses.map(({ tag, pattern }) => {
      const value = valueOf(tags, tag);
      const holds = value !== undefined && pattern.matches(value);
      return { tag, pattern: pattern.text, value, holds };
    });
  }
}

/** What a filter asks of one tag. A metric without the tag never matches, even if it is negated. */
export interface FilterClause {
  readonly tag: string;
  readonly pattern: Pattern;
}

/** A clause beside what the metric has. */
export interface CheckedClause {
  readonly tag: string;
  readonly pattern: string;
  /** The tag's value; undefined if the metric has no such tag. */
  readonly value: string | undefined;
  readonly holds: boolean;
}

/** The value of a tag; undefined if it is not among them. */
export function valueOf(tags: readonly Tag[], name: string): string | undefined {
  // Hot: for the few tags of a metric this takes less than making a Map of them.
  for (const tag of tags) if (tag.name === name) return tag.value;
  return undefined;
}

/**
 * Reads a filter as M3 does: `tag:pattern` pairs between blanks, a tag once, no escapes.
 *
 * @example
 *   parseFilter("name:http_*
 *   service:{web,api}").matches(parseMetric("http_requests{service=\"web\"}").tags);
 *
 * @throws {@link FilterError} if it is no filter.
 */
export function parseFilter(text: string): TagFilter {
  const clauses = new Map<string, FilterClause>();
  const trimmed = text.trimEnd();
  let at = trimmed.length - trimmed.trimStart().length;
  while (at < trimmed.length) {
    const blank = trimmed.indexOf(" ", at);
    const end = blank < 0 ? trimmed.length : blank;
    if (end > at) {
      const clause = parseClause(text, at, end);
      if (clauses.has(clause.tag)) {
        const remedy = 'name it once, with a pattern such as "{eu,us}" for several values';
        throw new FilterError(text, { position: at, problem: twice(clause.tag), remedy });
      }
      clauses.set(clause.tag, clause);
    }
    at = end + 1;
  }
  return new TagFilter(
    text,
    [...clauses.values()].toSorted((a, b) => compareUtf8(a.tag, b.tag)),
  );
}

function parseClause(text: string, begin: number, end: number): FilterClause {
  const field = text.slice(begin, end);
  const [tag = "", pattern, ...more] = field.split(":");
  const fail = (offset: number, problem: string, remedy: string): never => {
    throw new FilterError(text, { position: begin + offset, problem, remedy });
  };
  if (pattern === undefined)
    return fail(0, `"${field}" is no pair of a tag and a pattern`, 'write as in "service:web"');
  if (more.length > 0) {
    const remedy = 'write "?" in place of a ":" in a value, and a space between two pairs';
    return fail(tag.length + 1 + pattern.length, 'there is a second ":"', remedy);
  }
  if (tag === "") return fail(0, 'there is no tag before ":"', `write as in "service:${pattern}"`);
  if (pattern === "")
    return fail(tag.length + 1, `tag "${tag}" has no pattern`, `write "${tag}:*" for any value`);
  try {
    return { tag, pattern: new Pattern(pattern) };
  } catch (error) {
    if (!(error instanceof PatternProblem)) throw error;
    return fail(tag.length + 1 + error.position, error.problem, error.remedy);
  }
}

function twice(tag: string): string {
  return `tag "${tag}" is there twice`;
}
