/**
 * The readers that an operator has set aside. Each is a key
 * `<notesPrefix>@set-aside/<hash of its name>` with JSON.
 */
import { createHash } from "node:crypto";
import type { CallOptions, Client } from "@quorate/client";
import { parseFields } from "@quorate/platform";
import type { PlacedExpression } from "@quorate/rule-tools";
import { expressionSource } from "../text/expression-source.ts";

/** A reader that prevents no rule, even after its source is refreshed or forgotten. */
export interface SetAside {
  /**
   * A dashboard's URL, a file, the name of an alert or recording rule, the text of an
   * expression, or its place as reports print it.
   */
  readonly name: string;
  readonly reason: string;
  readonly author: string;
  /** When it was set aside, in Unix milliseconds. */
  readonly atMillis: number;
}

/** The client and the `notesPrefix` of a rule store. */
export interface Notes {
  readonly client: Client;
  readonly notesPrefix: string;
}

/** A browser shows a dashboard's URL with its title and its variables after the uid. */
const browserUrl = /^(https?:\/\/[^?#\s]+?\/d\/[^/?#]+)[/?#]\S*$/;

/** Reads all entries. */
export async function readSetAside(
  { client, notesPrefix }: Notes,
  call: CallOptions,
): Promise<readonly SetAside[]> {
  const { kvs } = await client.getAll({ prefix: `${notesPrefix}@set-aside/` }, call);
  const all = kvs.flatMap(({ value }) => {
    const { name, reason, author, atMillis } = parseFields(Buffer.from(value).toString());
    if (typeof name !== "string") return [];
    return { name, reason: String(reason), author: String(author), atMillis: Number(atMillis) };
  });
  return all.sort((one, other) => one.atMillis - other.atMillis);
}

/** The key of the entry for a name. */
export function setAsideKey({ notesPrefix }: Notes, name: string): string {
  return `${notesPrefix}@set-aside/${createHash("sha256").update(name).digest("hex")}`;
}

/** Marks the expressions that one of the names stands for. */
export function withSetAside(
  expressions: readonly PlacedExpression[],
  names: readonly string[] = [],
): readonly PlacedExpression[] {
  if (names.length === 0) return expressions;
  const all = new Set(names.map((name) => oneLine(name).replace(browserUrl, "$1")));
  // `refresh` stores a file's absolute path, and `suggest` prints the path that it was given.
  const paths = names.map((name) => `/${name.replace(/^\.?\//, "")}`);
  const isSameFile = (file: string): boolean =>
    paths.some(
      (path) =>
        /\.\w+$/.test(path) &&
        (`/${file}`.endsWith(path) || (path.endsWith(`/${file}`) && file.includes("/"))),
    );
  return expressions.map((each) => {
    const { file, text, rule, place } = each;
    const reported = oneLine(`${place} (${expressionSource(each)})`);
    const isNamed = [file, oneLine(text), rule?.name, reported].some(
      (own) => own !== undefined && all.has(own),
    );
    return isNamed || isSameFile(file) ? { ...each, setAside: true } : each;
  });
}

/** Leaves out the problems of the files that are set aside. Each begins with its file. */
export function withoutSetAside(
  problems: readonly string[],
  names: readonly string[],
): readonly string[] {
  return problems.filter((problem) => {
    const file = /^(.*?)(?::\d+)?: /.exec(problem)?.[1] ?? "";
    return !withSetAside([{ file, line: 0, place: "", text: "" }], names)[0]?.setAside;
  });
}

/** An expression is copied from advice that shows it on one line. */
function oneLine(text: string): string {
  return text.trim().replace(/\s+/g, " ");
}
