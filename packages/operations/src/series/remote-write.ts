import type { IncomingMessage, ServerResponse } from "node:http";
import {
  decodeLabels,
  type HttpResponse,
  httpInput,
  inputProtocol,
  readHttpBody,
  readBatch,
  familyTypes,
  listSeries,
  responseToFailure,
  responseToTaken,
} from "@quorate/samples";
import { anyone, createRouter, guardOf, HttpListener, route } from "@quorate/http";
import { NodeTimers, within } from "@quorate/platform";
import { prometheusMetric } from "@quorate/rules";
import { listenOn } from "../io/listen.ts";
import type { SeriesCollector } from "./series-collector.ts";

/** Where and for how long to receive series. */
export interface RemoteWriteListener {
  /** An `http` URL, such as `http://127.0.0.1:9201/write`. Port 0 picks a free port. */
  readonly url: string;
  readonly listenMillis: number;
  /** Stops listening early. The series received so far are kept. */
  readonly signal: AbortSignal;
  /** Called with the address once the port is open. */
  readonly onListening: (address: string) => void;
}

/**
 * Receives series over the aggregator's HTTP protocols, until the time is up or the limit is
 * reached.
 */
export async function receiveRemoteWrite(
  { url, listenMillis, signal, onListening }: RemoteWriteListener,
  series: SeriesCollector,
): Promise<void> {
  const { hostname, port } = new URL(url);
  const { promise: isFull, resolve: finish } = Promise.withResolvers<void>();
  const anyPath = route({
    methods: "any",
    path: "*",
    access: anyone,
    handle: async ({ request, response }) => {
      await receive(request, response, series);
      if (series.isFull) finish();
    },
  });
  const guard = guardOf({ listenHost: hostname });
  const server = new HttpListener(createRouter([{ routes: [anyPath] }], { guard }));
  try {
    onListening(await listenOn(server, hostname, Number(port || 80)));
    await within(new NodeTimers(), listenMillis, isFull, signal);
  } finally {
    await server.close();
  }
}

async function receive(
  request: IncomingMessage,
  response: ServerResponse,
  series: SeriesCollector,
): Promise<void> {
  const { url = "", method = "", headers } = request;
  // Any path is for remote write, unless it belongs to another protocol.
  const path = inputProtocol(url) === undefined ? "/api/v1/write" : url;
  let answer: HttpResponse;
  try {
    const body = await readHttpBody(request);
    const input = httpInput({
      method,
      path,
      headers,
      body,
      source: "",
      receivedMillis: Date.now(),
    });
    const batch = readBatch(input);
    for (const { name, type } of batch.metadata)
      series.types.declare(name, familyTypes[type] ?? "");
    const bytes = Buffer.from(batch.bytes.buffer, batch.bytes.byteOffset, batch.bytes.length);
    listSeries(batch, (begin, end, type) => {
      series.add(prometheusMetric(decodeLabels(bytes.toString("latin1", begin, end))), type);
    });
    const counts = {
      samples: batch.sampleCount - batch.histograms.size,
      histograms: batch.histograms.size,
      exemplars: batch.exemplarCount,
      skipped: batch.skipped,
    };
    answer = responseToTaken(input.format, counts);
  } catch (error) {
    answer = responseToFailure({ path, headers }, error);
  }
  response.writeHead(answer.status, answer.headers).end(answer.body);
}
