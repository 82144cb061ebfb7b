import type { IncomingMessage, ServerResponse } from "node:http";
import { listenOn } from "@quorate/operations/io";
import {
  answerFailure,
  answerTaken,
  decodeLabels,
  type HttpAnswer,
  httpInput,
  inputProtocol,
  readHttpBody,
  readBatch,
  familyTypes,
  listSeries,
} from "@quorate/samples";
import { anyone, createRouter, guardOf, HttpListener, route } from "@quorate/http";
import { deferred, NodeTimers, within } from "@quorate/platform";
import { prometheusMetric } from "@quorate/rules";
import { Failure } from "../program/failure.ts";
import type { SeriesIntake } from "./series-intake.ts";

/** Where and for how long to receive series. */
export interface RemoteWriteListener {
  /** Such as `http://127.0.0.1:9201/write`; port 0 takes a free one. */
  readonly url: string;
  readonly listenMillis: number;
  /** Ends it early. What has arrived counts. */
  readonly signal: AbortSignal;
  /** Told the address once it listens. */
  readonly onListening: (address: string) => void;
}

/** Receives series as the aggregator does, such as by remote write, until the time is up or there are enough. */
export async function receiveRemoteWrite(
  { url, listenMillis, signal, onListening }: RemoteWriteListener,
  series: SeriesIntake,
): Promise<void> {
  const { hostname, port, protocol } = URL.canParse(url) ? new URL(url) : new URL("none:");
  if (protocol !== "http:") {
    const example = "http://127.0.0.1:9201/write";
    throw new Failure("badArguments", `--listen-remote-write is "${url}": expected ${example}`);
  }
  const { promise: isFull, resolve: finish } = deferred();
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
  series: SeriesIntake,
): Promise<void> {
  const { url = "", method = "", headers } = request;
  // Any path is for remote write, unless it belongs to another protocol.
  const path = inputProtocol(url) === undefined ? "/api/v1/write" : url;
  let answer: HttpAnswer;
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
    answer = answerTaken(input.format, counts);
  } catch (error) {
    answer = answerFailure({ path, headers }, error);
  }
  response.writeHead(answer.status, answer.headers).end(answer.body);
}
