import { DecodeError } from "@quorate/api";
import { assertNever } from "@quorate/encoding";
import type { InputCounts } from "./input-counts.ts";
import { InputError } from "./input-error.ts";
import { InputBudget } from "./input-limits.ts";
import { JsonNode, parseJson } from "./json-node.ts";
import { readM3 } from "./m3.ts";
import { decodeOtlp } from "./otlp-messages.ts";
import { readOtlp } from "./otlp.ts";
import { readRemoteWrite2 } from "./remote-write-2.ts";
import { readRemoteWrite } from "./remote-write.ts";
import { SampleBuffer } from "./sample-buffer.ts";
import type { Input, InputFormat, SampleSink } from "./sample-sink.ts";
import { readStatsd } from "./statsd.ts";

/** What errors call the formats. */
const titles: Readonly<Record<InputFormat, string>> = {
  "prometheus-1": "remote write 1.0",
  "prometheus-2": "remote write 2.0",
  otlp: "OTLP metrics",
  "otlp-json": "OTLP metrics in JSON",
  statsd: "StatsD lines",
  m3: "M3 samples in JSON",
};

/**
 * Reads one input and passes its samples on. The same input always gives the same samples: neither
 * the time nor other inputs matter.
 *
 * @param sink - Called only once the whole input has been read.
 * @param options - `isConfirmed`: the input was taken before, and no limit applies to it.
 * @throws {@link InputError} if the input is damaged or past a limit. Then nothing of it has been
 *   passed on.
 */
export function readInput(
  input: Input,
  sink: SampleSink,
  options: { readonly isConfirmed?: boolean } = {},
): InputCounts {
  const budget = new InputBudget(titles[input.format], options.isConfirmed !== true);
  // Samples of Prometheus have some 200 bytes with their labels.
  const taken = new SampleBuffer(budget, input.bytes.length >>> 7);
  try {
    read(input, taken);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    const problem = error.message.replace(/^Cannot decode message: /, "");
    const size = `${input.bytes.length} bytes`;
    throw new InputError(titles[input.format], `${problem} of ${size}, expected protobuf`, {
      cause: error,
    });
  }
  return taken.writeTo(sink);
}

function read({ format, bytes, receivedMillis }: Input, taken: SampleBuffer): void {
  const { budget } = taken;
  switch (format) {
    case "prometheus-1":
      return readRemoteWrite(bytes, taken);
    case "prometheus-2":
      return readRemoteWrite2(bytes, taken);
    case "otlp":
      return readOtlp(new JsonNode(decodeOtlp(bytes, budget), titles.otlp), receivedMillis, taken);
    case "otlp-json":
      return readOtlp(parseJson(bytes, titles[format], budget), receivedMillis, taken);
    case "statsd":
      return readStatsd(bytes, receivedMillis, taken);
    case "m3":
      return readM3(parseJson(bytes, titles.m3, budget), taken);
    default:
      return assertNever(format);
  }
}
