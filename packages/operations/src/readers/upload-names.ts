/** Gives uploaded files names under which they replace nothing but an equal copy. */
import type { PlacedExpression } from "@quorate/rule-tools";

/** What was found in some uploaded files. */
export interface Upload {
  /** When they were read, in Unix milliseconds. */
  readonly readMillis: number;
  readonly expressions: readonly PlacedExpression[];
  readonly problems: readonly string[];
}

/** The first of `name`, `name (2)`, `name (3)` and so on that `isFree` accepts. */
export function numberedName(name: string, isFree: (name: string) => boolean): string {
  let candidate = name;
  for (let number = 2; !isFree(candidate); number++) candidate = `${name} (${number})`;
  return candidate;
}

/** The name under which each added file is stored, by its given name. */
export function uploadNames(
  added: readonly PlacedExpression[],
  stored: readonly PlacedExpression[],
): ReadonlyMap<string, string> {
  const taken = contentsOf(stored);
  const names = new Map<string, string>();
  for (const [name, content] of contentsOf(added)) {
    const used = new Set(names.values());
    const free = numberedName(
      name,
      (each) => !used.has(each) && (taken.get(each) ?? content) === content,
    );
    names.set(name, free);
  }
  return names;
}

/** An upload with its files under other names. */
export function withNames(upload: Upload, names: ReadonlyMap<string, string>): Upload {
  return {
    readMillis: upload.readMillis,
    expressions: upload.expressions.map((each) => ({
      ...each,
      file: names.get(each.file) ?? each.file,
    })),
    problems: upload.problems.map((problem) => {
      const [name = "", free = ""] =
        [...names].find(([own]) => problem.startsWith(`${own}:`)) ?? [];
      return free + problem.slice(name.length);
    }),
  };
}

function contentsOf(expressions: readonly PlacedExpression[]): Map<string, string> {
  const files = Map.groupBy(expressions, ({ file }) => file);
  return new Map(
    Array.from(files, ([name, own]) => [
      name,
      JSON.stringify(own.map(({ place, text, rule }) => [place, text, rule])),
    ]),
  );
}
