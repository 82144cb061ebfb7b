import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { decodeText } from "@quorate/platform";
import { findExpressions, type PlacedExpression } from "@quorate/rule-tools";
import { Failure } from "../program/failure.ts";
import { readBytes, reasonOf } from "../program/text-file.ts";

/** What was found in some folders. */
export interface FoundExpressions {
  readonly expressions: readonly PlacedExpression[];
  /** Files that could not be read, and why. */
  readonly problems: readonly string[];
}

/**
 * Reads all YAML and JSON files in and below folders.
 *
 * @param paths - Folders or files.
 * @throws {@link Failure} if one does not exist, or there are no such files at all.
 */
export async function readExpressions(paths: readonly string[]): Promise<FoundExpressions> {
  const files = (await Promise.all(paths.map(filesOf))).flat();
  if (files.length === 0) {
    throw new Failure(
      "io",
      `Cannot find expressions in "${paths.join('", "')}": no YAML or JSON there`,
    );
  }
  const expressions: PlacedExpression[] = [];
  const problems: string[] = [];
  for (const file of files) {
    const decoded = decodeText(await readBytes(file));
    try {
      if ("wrongLine" in decoded) problems.push(`${file}:${decoded.wrongLine}: not text`);
      else for (const each of findExpressions(file, decoded.text)) expressions.push(each);
    } catch (error) {
      problems.push(reasonOf(error));
    }
  }
  return { expressions, problems };
}

async function filesOf(path: string): Promise<readonly string[]> {
  try {
    if (!(await stat(path)).isDirectory()) return [path];
    const names = await readdir(path, { recursive: true });
    return names
      .filter((name) => /\.(ya?ml|json|rules)$/i.test(name))
      .sort()
      .map((name) => join(path, name));
  } catch (error) {
    throw new Failure("io", `Cannot read "${path}": ${reasonOf(error)}`, error);
  }
}
