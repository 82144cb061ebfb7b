import { prometheusMetric, type Tag } from "@quorate/rules";
import { noteKinds } from "../src/batch-writer.ts";
import { readBatch } from "../src/read-batch.ts";
import type { Input, InputFormat } from "../src/sample-sink.ts";
import { decode } from "./messages.ts";
import { receivedMillis } from "./read.ts";

interface Timed {
  readonly value?: number;
  readonly timestamp?: number;
}

interface Decoded {
  readonly timeseries: readonly {
    readonly labels: readonly Tag[];
    readonly samples: readonly Timed[];
    readonly exemplars: readonly (Timed & { readonly labels: readonly Tag[] })[];
    readonly histograms: readonly object[];
    readonly kindNote?: number;
    readonly startNote?: number;
    readonly streamNote?: string;
  }[];
  readonly metadata: readonly object[];
}

/** One decoded `timeseries` entry of a batch. */
export interface NormalSeries {
  readonly id: string;
  /** The labels, in the order they were written. */
  readonly labels: readonly Tag[];
  /** The samples as `value@timestamp`, such as `1@10 2@20`. */
  readonly samples: string;
  readonly exemplars: readonly string[];
  readonly histograms: readonly object[];
  readonly kind: string | undefined;
  readonly startMillis: number;
  /** The stream id in Base64. */
  readonly stream: string | undefined;
}

/**
 * Translates an input into the normal form, and decodes that with an independent protobuf
 * implementation.
 */
export function normalForm(
  format: InputFormat,
  bytes: Uint8Array,
  otlp?: Input["otlp"],
): { readonly series: readonly NormalSeries[]; readonly metadata: readonly object[] } {
  const batch = readBatch({ format, bytes, source: "test", receivedMillis, otlp });
  const { timeseries, metadata } = decode("WriteRequest", batch.bytes) as Decoded;
  const print = ({ value = 0, timestamp = 0 }: Timed): string => `${value}@${timestamp}`;
  const series = timeseries.map((one) => ({
    id: prometheusMetric(one.labels).id,
    labels: one.labels,
    samples: one.samples.map(print).join(" "),
    exemplars: one.exemplars.map((each) =>
      [...each.labels.map(({ name, value }) => `${name}=${value}`), print(each)].join(" "),
    ),
    histograms: one.histograms,
    kind: noteKinds[one.kindNote ?? 0],
    startMillis: one.startNote ?? 0,
    stream: one.streamNote,
  }));
  return { series, metadata };
}
