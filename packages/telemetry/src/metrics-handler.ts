import type { IncomingMessage, ServerResponse } from "node:http";
import { promisify } from "node:util";
import { constants, gzip } from "node:zlib";
import type { processMetrics } from "./catalogue/process-metrics.ts";
import type { Histogram } from "@quorate/platform";
import {
  expositionContentTypes,
  type ExpositionFormat,
  negotiateFormat,
  renderMetrics,
} from "./exposition.ts";
import type { Instruments, MetricRegistry } from "./metric-registry.ts";

/** Metrics about the handler itself. All are optional. */
export interface MetricsHandlerInstruments {
  readonly scrapes?: Instruments<typeof processMetrics>["promhttp_metric_handler_requests_total"];
  readonly inFlight?: { shift(amount: number): void };
  /** Seconds on the event loop for each slice of rendering. */
  readonly sliceSeconds?: Histogram;
}

/** Serves requests for metrics. It fits `node:http` and express. */
export type MetricsHandler = (request: IncomingMessage, response: ServerResponse) => void;

const compress = promisify(gzip);
/** Smaller responses are not compressed. */
const minGzipBytes = 1_024;

/**
 * Creates the handler of `/metrics`. It negotiates the text format and gzip.
 *
 * Concurrent scrapes in the same format share one text, so that many cost no more than one.
 */
export function createMetricsHandler(
  registry: Pick<MetricRegistry, "collect">,
  instruments: MetricsHandlerInstruments = {},
): MetricsHandler {
  const running = new Map<ExpositionFormat, Promise<string>>();
  instruments.scrapes?.with({ code: "200" });
  instruments.scrapes?.with({ code: "500" });
  const render = (format: ExpositionFormat): Promise<string> => {
    const shared = running.get(format);
    if (shared !== undefined) return shared;
    const text = renderMetrics(registry, format, (millis) => {
      instruments.sliceSeconds?.observe(millis / 1_000);
    }).finally(() => running.delete(format));
    running.set(format, text);
    return text;
  };
  const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const format = negotiateFormat(request.headers.accept);
    const text = Buffer.from(await render(format));
    const isGzip = text.length >= minGzipBytes && acceptsGzip(request.headers["accept-encoding"]);
    const body = isGzip ? await compress(text, { level: constants.Z_BEST_SPEED }) : text;
    instruments.scrapes?.with({ code: "200" }).add();
    response.writeHead(200, {
      "Content-Type": expositionContentTypes[format],
      "Content-Length": body.length,
      Vary: "Accept, Accept-Encoding",
      ...(isGzip && { "Content-Encoding": "gzip" }),
    });
    response.end(request.method === "HEAD" ? undefined : body);
  };
  return (request, response) => {
    if (request.method !== "GET" && request.method !== "HEAD") {
      response.writeHead(405, { Allow: "GET, HEAD" }).end();
      return;
    }
    instruments.inFlight?.shift(1);
    respond(request, response)
      .catch(() => {
        instruments.scrapes?.with({ code: "500" }).add();
        if (response.headersSent) response.destroy();
        else
          response
            .writeHead(500, { "Content-Type": "text/plain; charset=utf-8" })
            .end("Internal Server Error\n");
      })
      .finally(() => instruments.inFlight?.shift(-1));
  };
}

/** Whether an `Accept-Encoding` header allows gzip. */
function acceptsGzip(header: string | string[] | undefined): boolean {
  for (const part of String(header ?? "").split(",")) {
    const [coding = "", ...parameters] = part.split(";").map((each) => each.trim().toLowerCase());
    if (coding !== "gzip" && coding !== "*") continue;
    return !parameters.some((each) => /^q=0(\.0*)?$/.test(each));
  }
  return false;
}
