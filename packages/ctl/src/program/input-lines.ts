import { isUtf8 } from "node:buffer";
import type { Input } from "./context.ts";
import { Failure } from "./failure.ts";

/**
 * Yields the lines of standard input as they arrive, without line ends. @throws {@link Failure} for
 * invalid UTF-8.
 */
export async function* inputLines(input: Input): AsyncGenerator<string, void> {
  let parts: Uint8Array[] = [];
  const take = (): string => {
    const line = Buffer.concat(parts);
    parts = [];
    if (!isUtf8(line))
      throw new Failure("invalidInput", "Cannot read standard input: expected UTF-8");
    return line.toString().replace(/\r$/, "");
  };
  for await (const chunk of input) {
    let rest = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
    for (let end = rest.indexOf(10); end >= 0; end = rest.indexOf(10)) {
      parts.push(rest.subarray(0, end));
      rest = rest.subarray(end + 1);
      yield take();
    }
    if (rest.length > 0) parts.push(rest);
  }
  if (parts.length > 0) yield take();
}
