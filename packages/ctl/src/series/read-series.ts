import { createReadStream } from "node:fs";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { MetricError, parseMetric, type Metric } from "@quorate/rules";
import type { Input } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { nameOf, reasonOf } from "../program/text-file.ts";

/**
 * Reads series from a file, one a line.
 *
 * @param path - `-` is standard input.
 * @throws {@link Failure} naming the line.
 */
export async function* readSeries(
  path: string,
  input: Input,
): AsyncGenerator<Metric, void, undefined> {
  const lines = new LineNumbers();
  try {
    for await (const text of readLines(path, input, lines)) yield parseMetric(text);
  } catch (error) {
    if (!(error instanceof MetricError)) throw error;
    throw new Failure("invalidInput", `${nameOf(path)}:${lines.last}: ${error.message}`, error);
  }
}

/** Notes which line was read last. */
export class LineNumbers {
  last = 0;
}

/**
 * Reads lines, without empty ones and comments, so that a copy of `/metrics` will do.
 *
 * @param path - `-` is standard input.
 * @throws {@link Failure} if there is no such file.
 */
export async function* readLines(
  path: string,
  input: Input,
  numbers: LineNumbers = new LineNumbers(),
): AsyncGenerator<string, void, undefined> {
  const stream = path === "-" ? Readable.from(input) : createReadStream(path);
  try {
    for await (const line of createInterface({ input: stream, crlfDelay: Infinity })) {
      numbers.last += 1;
      const text = numbers.last === 1 ? line.replace(/^\ufeff/, "") : line;
      if (!/^\s*(#|$)/.test(text)) yield text;
    }
  } catch (error) {
    throw new Failure("io", `Cannot read "${path}": ${reasonOf(error)}`, error);
  }
}
