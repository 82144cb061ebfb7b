import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { NodeClock, NodeTimers } from "@quorate/platform";
import { SeededRandom } from "../../../../test/support/sim/index.ts";
import { RecordingLogger } from "../../../../test/support/platform/index.ts";
import protobuf from "protobufjs";
import { uncompressSync } from "snappy";
import { encodeLabels, type Flush, type SeriesKey } from "../../src/index.ts";
import { decodeQueued, plainBody } from "../../src/model/queued-request.ts";
import { RemoteWriteFlushBuilder } from "../../src/storage/remote-write-flush-builder.ts";
import type { RemoteWriterDependencies } from "../../src/remote-write/remote-writer.ts";
import { SeriesCursor, SeriesSamples } from "../../src/model/write-request.ts";

export const minute = 60_000;

export function key(name: string): SeriesKey {
  return encodeLabels([{ name: "__name__", value: name }]);
}

/** A flush with one sample for each metric name in `values`. */
export function flushOf(endMillis: number, values: ReadonlyMap<string, number>): Flush {
  const builder = new RemoteWriteFlushBuilder({ windowMillis: minute, endMillis });
  for (const [name, value] of values) builder.add(key(name), endMillis, value);
  return builder.finish();
}

/** One sample: `[series, time, value]`. */
export type Row = readonly [key: SeriesKey, timeMillis: number, value: number];

export function rowsOf(requests: readonly Uint8Array[]): readonly Row[] {
  const samples = new SeriesSamples();
  return requests.flatMap((request) => {
    const rows: Row[] = [];
    const cursor = new SeriesCursor(plainBody(decodeQueued(request)));
    while (cursor.next()) {
      cursor.readSamples(samples);
      const { timesMillis, values } = samples;
      timesMillis.forEach((time, i) => rows.push([cursor.key, time, values[i] ?? NaN]));
    }
    return rows;
  });
}

/** Dependencies for a `RemoteWriter` that never waits between retries. */
export function dependencies(): RemoteWriterDependencies & { readonly logger: RecordingLogger } {
  const timers = new NodeTimers();
  return {
    clock: new NodeClock(),
    timers: {
      // Fire all timers at once, except the 30 s timeout of a request.
      setTimer: (millis, callback) => timers.setTimer(millis === 30_000 ? millis : 0, callback),
      setImmediate: (callback) => timers.setImmediate(callback),
    },
    random: new SeededRandom(1n),
    logger: new RecordingLogger(),
  };
}

/**
 * A receiver that stores samples as Prometheus does: if it rejects one sample of a remote-write 1.0
 * request, it stores none.
 */
export class MockReceiver {
  readonly series = new Map<SeriesKey, { readonly timeMillis: number; readonly value: number }>();
  /** Samples older than this are rejected as out of bounds. */
  minValidMillis = 0;
  /** If false, a 2.0 request is treated as an empty 1.0 request, as Prometheus did before 2.54. */
  knowsVersion2 = false;
  requests = 0;
  /** A hook that rejects a request by its samples or size, by returning a status and a text. */
  judge: (rows: readonly Row[], sizeBytes: number) => readonly [number, string] | undefined = () =>
    undefined;
  /** A hook that may respond to a request itself, and then returns true. */
  intercept: (request: IncomingMessage, response: ServerResponse) => boolean = () => false;
  readonly #server = createServer((request, response) => void this.#serve(request, response));

  async start(): Promise<string> {
    await new Promise<void>((resolve) => this.#server.listen(0, "127.0.0.1", resolve));
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/api/v1/write`;
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(Buffer.from(chunk));
    this.requests += 1;
    if (this.intercept(request, response)) return;
    const body = uncompressSync(Buffer.concat(chunks)) as Buffer;
    const isVersion2 = request.headers["content-type"]?.includes("write.v2.Request") === true;
    if (isVersion2 && !this.knowsVersion2) {
      response.writeHead(204).end();
      return;
    }
    const rows = isVersion2 ? rowsOfVersion2(body) : rowsOf([body]);
    const verdict = this.judge(rows, body.length);
    if (verdict !== undefined) {
      response.writeHead(verdict[0]).end(verdict[1]);
      return;
    }
    const problems = rows.flatMap((row) => this.#problemOf(row) ?? []);
    const stored = rows.filter((row) => this.#problemOf(row) === undefined);
    if (isVersion2) response.setHeader("x-prometheus-remote-write-samples-written", stored.length);
    if (isVersion2 || problems.length === 0) {
      for (const [series, timeMillis, value] of stored) {
        this.series.set(series, { timeMillis, value });
      }
    }
    const text = isVersion2
      ? problems.map((each) => `${each} for series {}`).join("\n")
      : problems[0];
    response.writeHead(problems.length === 0 ? 204 : 400).end(text);
  }

  #problemOf([series, timeMillis, value]: Row): string | undefined {
    if (timeMillis < this.minValidMillis) return "out of bounds";
    const last = this.series.get(series);
    if (last === undefined || last.timeMillis < timeMillis) return undefined;
    if (last.timeMillis > timeMillis) return "out of order sample";
    return last.value === value ? undefined : "duplicate sample for timestamp";
  }
}

const version2 = protobuf.parse(`
  syntax = "proto3";
  message Request { repeated string symbols = 4; repeated TimeSeries timeseries = 5; }
  message TimeSeries { repeated uint32 labels_refs = 1; repeated Sample samples = 2; }
  message Sample { double value = 1; int64 timestamp = 2; }
`).root;

interface Version2 {
  readonly symbols: readonly string[];
  readonly timeseries: readonly {
    readonly labelsRefs: readonly number[];
    readonly samples: readonly { readonly value: number; readonly timestamp: number }[];
  }[];
}

export function rowsOfVersion2(body: Uint8Array): readonly Row[] {
  const type = version2.lookupType("Request");
  const options = { longs: Number, arrays: true, defaults: true };
  const { symbols, timeseries } = type.toObject(type.decode(body), options) as Version2;
  return timeseries.flatMap(({ labelsRefs, samples }) => {
    const texts = labelsRefs.map((index) => symbols[index] ?? "");
    const labels = texts.flatMap((name, i) =>
      i % 2 === 0 ? [{ name, value: texts[i + 1] ?? "" }] : [],
    );
    return samples.map(({ timestamp, value }): Row => [encodeLabels(labels), timestamp, value]);
  });
}
