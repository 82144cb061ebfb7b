/**
 * The file `member/generation` has a member's {@link Generation}. A cluster that was never
 * recovered has none.
 */
import { type FileSystem, parseFields, readText, replaceFile, toFields } from "@quorate/platform";
import type { Generation } from "./report.ts";

/** Reads the generation of a data directory, or of one of its folders with earlier data. */
export async function readGeneration(
  files: FileSystem,
  directory: string,
  folder: string = "member",
): Promise<Generation> {
  const text = await readText(files, `${directory}/${folder}/generation`);
  const { generation, isUnstarted, origin } = parseFields(text ?? "");
  const { revision, atMillis } = toFields(origin);
  return {
    generation: typeof generation === "number" ? generation : 0,
    isUnstarted: isUnstarted === true,
    ...(typeof revision === "number" && { origin: { revision, atMillis: Number(atMillis) } }),
  };
}

/** Replaces the generation of a data directory, durably. */
export function writeGeneration(
  files: FileSystem,
  directory: string,
  generation: Generation,
): Promise<void> {
  return replaceFile(files, `${directory}/member/generation`, JSON.stringify(generation));
}
