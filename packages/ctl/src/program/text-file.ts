import { buffer } from "node:stream/consumers";
import { readBytes } from "@quorate/operations";
import { decodeText } from "@quorate/platform";
import type { Input } from "./context.ts";
import { Failure } from "./failure.ts";

/** A text with the name that messages give it. */
export interface NamedText {
  readonly name: string;
  readonly text: string;
}

/**
 * Reads a text file, or standard input for `-`.
 *
 * @throws {@link Failure}
 */
export async function readText(path: string, input: Input): Promise<NamedText> {
  const name = nameOf(path);
  const decoded = decodeText(await readInput(path, input));
  if ("wrongLine" in decoded) {
    throw new Failure("invalidInput", `${name}:${decoded.wrongLine}: not text; save it as UTF-8`);
  }
  return { name, text: decoded.text };
}

/** Reads a file, or standard input for `-`. */
export function readInput(path: string, input: Input): Promise<Uint8Array> {
  return path === "-" ? buffer(input) : readBytes(path);
}

/** What messages call a path that may be `-`. */
export function nameOf(path: string): string {
  return path === "-" ? "standard input" : path;
}
