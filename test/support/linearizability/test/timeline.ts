import type { Operation, RegisterInput, RegisterOutput } from "../index.ts";

/** An operation on registers. */
export type RegisterOperation = Operation<RegisterInput, RegisterOutput>;

/**
 * Parses a history from a drawing with one line for each operation. `|` marks its call and its
 * return, and `>` at the end an operation that never returned.
 *
 * ```text
 * a  |---|       x=1
 * b     |-----|  x:1
 * c        |-->  x?1=2
 * ```
 *
 * `x=1` writes 1, `x:1` reads 1, `x:` finds no value. `x?1=2` sets x from 1 to 2: `+` at the end
 * means that it was 1, `-` that it was not.
 */
export function timeline(picture: string): readonly RegisterOperation[] {
  return picture
    .split("\n")
    .map((line) => line.trimEnd())
    .filter((line) => line !== "")
    .map(toOperation);
}

const linePattern = /^(\w+) +(\|-*[|>])\s+(\w+)([=:?])(\w*)(?:=(\w+)([+-]?))?$/;

function toOperation(line: string): RegisterOperation {
  const match = linePattern.exec(line.trimStart());
  if (match === null) throw new Error(`Cannot read "${line}"`);
  const [, client = "", bar = "", key = "", sign, first = "", second = "", end] = match;
  const callTime = line.indexOf("|");
  const { input, output } = toAction(key, { sign, first, second, end });
  if (bar.endsWith(">"))
    return { client, input, output: undefined, callTime, returnTime: undefined };
  return { client, input, output, callTime, returnTime: callTime + bar.length - 1 };
}

function toAction(
  key: string,
  parts: {
    readonly sign: string | undefined;
    readonly first: string;
    readonly second: string;
    readonly end: string | undefined;
  },
): { readonly input: RegisterInput; readonly output: RegisterOutput } {
  const { sign, first, second, end } = parts;
  if (sign === "=")
    return { input: { key, kind: "write", value: first }, output: { kind: "done" } };
  if (sign === ":") {
    const value = first === "" ? undefined : first;
    return { input: { key, kind: "read" }, output: { kind: "value", value } };
  }
  return {
    input: { key, kind: "compare-and-set", expected: first, value: second },
    output: { kind: "compared", isSet: end === "+" },
  };
}
