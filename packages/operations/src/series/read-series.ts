import { createReadStream } from "node:fs";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { encodingOf, toFields } from "@quorate/platform";
import { MetricError, parseMetric } from "@quorate/rules";
import type { StatedType } from "@quorate/samples";
import { OperationError } from "../io/operation-error.ts";
import { reasonOf } from "../io/files.ts";
import type { SeriesCollector } from "./series-collector.ts";

/** A file, standard input, or a text in memory. */
export interface TextSource {
  /** The name that error messages use. */
  readonly name: string;
  readonly open: () => AsyncIterable<string | Uint8Array> | Iterable<string | Uint8Array>;
}

/** A source that opens a file when it is read. */
export function fileSource(path: string): TextSource {
  return { name: path, open: () => createReadStream(path) };
}

/** A source for a text in memory. */
export function textSource(name: string, text: string): TextSource {
  return { name, open: () => [text] };
}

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
 * Reads series, one per line, and their types from `# TYPE` lines.
 *
 * @throws {@link OperationError} naming the line.
 */
export async function readSeries(source: TextSource, series: SeriesCollector): Promise<void> {
  await readSeriesText(source.name, textOf(source), series);
}

/**
 * Reads series from decoded text, such as the response to an aggregator's `/arrivals`.
 *
 * @returns Whether the text has an end marker, `# EOF` or `# CUT`.
 */
export async function readSeriesText(
  source: string,
  text: AsyncIterable<string>,
  series: SeriesCollector,
): Promise<boolean> {
  let rest = "";
  let number = 0;
  let hasEnd = false;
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
        throw new OperationError(
          "invalid-input",
          `${source}:${number + 1}: expected one series a line`,
        );
    }
    take(rest.trim());
  } catch (error) {
    if (!(error instanceof MetricError)) throw error;
    throw new OperationError("invalid-input", `${source}:${number}: ${error.message}`, error);
  }
  return hasEnd;
}

async function* textOf({ name, open }: TextSource): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  try {
    for await (const piece of open()) {
      const bytes = typeof piece === "string" ? Buffer.from(piece) : piece;
      decoder ??= new TextDecoder(encodingOf(bytes), { fatal: true });
      yield decoder.decode(bytes, { stream: true });
    }
    yield decoder?.decode() ?? "";
  } catch (error) {
    if (toFields(error)["code"] === "ERR_ENCODING_INVALID_ENCODED_DATA")
      throw new OperationError("invalid-input", `${name}: not text; save it as UTF-8`, error);
    throw new OperationError("io", `Cannot read "${name}": ${reasonOf(error)}`, error);
  }
}

/**
 * Reads lines, without empty ones and comments, so that a copy of `/metrics` will do.
 *
 * @throws {@link OperationError} if there is no such file.
 */
export async function* readLines(source: TextSource): AsyncGenerator<string, void, undefined> {
  const stream = Readable.from(textOf(source));
  for await (const line of createInterface({ input: stream, crlfDelay: Infinity }))
    if (!/^\s*(#|$)/.test(line)) yield line;
}
