import { createReadStream } from "node:fs";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { reasonOf } from "@quorate/operations/io";
import { encodingOf, toFields } from "@quorate/platform";
import { MetricError, parseMetric } from "@quorate/rules";
import type { StatedType } from "@quorate/samples";
import type { Input } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { nameOf } from "../program/text-file.ts";
import type { SeriesIntake } from "./series-intake.ts";

const lineLengthMax = 1024 * 1024;
const statedTypes: readonly StatedType[] = [
  "counter",
  "gauge",
  "delta",
  "timer",
  "set",
  "counter-histogram",
  "gauge-histogram",
  "delta-histogram",
];

/**
 * Reads series from a file, one a line, and types from its lines `# TYPE`.
 *
 * @param path - `-` is standard input.
 * @throws {@link Failure} naming the line.
 */
export async function readSeries(path: string, input: Input, series: SeriesIntake): Promise<void> {
  await readSeriesText(nameOf(path), textOf(path, input), series);
}

/**
 * The same for any text, such as what an aggregator lists at `/arrivals`.
 *
 * @returns Whether it has a line that marks the end.
 */
export async function readSeriesText(
  source: string,
  text: AsyncIterable<string>,
  series: SeriesIntake,
): Promise<boolean> {
  let [rest, number, hasEnd] = ["", 0, false];
  let stated: { name: string; type: StatedType | undefined } | undefined;
  const take = (line: string): void => {
    number += 1;
    if (!line.startsWith("#")) {
      if (line === "") return;
      const metric = parseMetric(line);
      return series.add(metric, metric.name === stated?.name ? stated.type : undefined);
    }
    const [, keyword, name = "", type = ""] = line.split(/\s+/, 4);
    if (keyword === "TYPE") series.types.declare(name.replace(/^"(.*)"$/, "$1"), type);
    if (keyword === "STATED") stated = { name, type: statedTypes.find((each) => each === type) };
    if (keyword === "CUT") series.gaps.add(`Series of ${source} are missing: ${line.slice(6)}.`);
    hasEnd ||= keyword === "EOF" || keyword === "CUT";
  };
  try {
    for await (const piece of text) {
      const lines = piece.split("\n");
      lines[0] = rest + (lines[0] ?? "");
      rest = lines.pop() ?? "";
      for (const line of lines) take(line.trim());
      if (series.isFull) return hasEnd;
      if (rest.length > lineLengthMax)
        throw new Failure("invalidInput", `${source}:${number + 1}: expected one series a line`);
    }
    take(rest.trim());
  } catch (error) {
    if (!(error instanceof MetricError)) throw error;
    throw new Failure("invalidInput", `${source}:${number}: ${error.message}`, error);
  }
  return hasEnd;
}

async function* textOf(path: string, input: Input): AsyncGenerator<string> {
  const pieces: Input = path === "-" ? input : createReadStream(path);
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  try {
    for await (const piece of pieces) {
      const bytes = typeof piece === "string" ? Buffer.from(piece) : piece;
      decoder ??= new TextDecoder(encodingOf(bytes), { fatal: true });
      yield decoder.decode(bytes, { stream: true });
    }
    yield decoder?.decode() ?? "";
  } catch (error) {
    if (toFields(error)["code"] === "ERR_ENCODING_INVALID_ENCODED_DATA")
      throw new Failure("invalidInput", `${nameOf(path)}: not text; save it as UTF-8`, error);
    throw new Failure("io", `Cannot read "${path}": ${reasonOf(error)}`, error);
  }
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
): AsyncGenerator<string, void, undefined> {
  const stream = Readable.from(textOf(path, input));
  for await (const line of createInterface({ input: stream, crlfDelay: Infinity }))
    if (!/^\s*(#|$)/.test(line)) yield line;
}
