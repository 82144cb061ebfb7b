import type { KeyValue } from "@quorate/client";
import { hexEscapes } from "./go-string.ts";

/** The flags that control how keys and values are printed. */
export interface PairFlags {
  readonly hex: boolean;
  readonly printValueOnly?: boolean;
}

/** A line for each key and one for each value, as etcdctl prints them. */
export function pairLines(
  pairs: ReadonlyArray<KeyValue | undefined>,
  { hex, printValueOnly = false }: PairFlags,
): Array<string | Uint8Array> {
  return pairs
    .flatMap((pair) =>
      pair === undefined ? [] : printValueOnly ? [pair.value] : [pair.key, pair.value],
    )
    .map((bytes) => (hex ? hexEscapes(bytes) : bytes));
}
