import { bytesSize, int64Size, stringSize, Writer } from "@quorate/api";
import { headerOf, inputProtocol, type HttpRequest } from "./http-input.ts";
import type { InputCounts } from "./input-counts.ts";
import { InputError } from "./input-error.ts";
import type { InputFormat } from "./sample-sink.ts";

/** The HTTP response to a request that carried samples. */
export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array;
}

/** Windows wait for a sender only as long as the lateness, so it is asked to come back soon. */
const retryAfterSeconds = 1;

const text = { "content-type": "text/plain; charset=utf-8" };
const json = { "content-type": "application/json" };
const protobuf = { "content-type": "application/x-protobuf" };

/**
 * Builds the response to an accepted request. It reports any skipped samples as the format
 * prescribes.
 */
export function responseToTaken(format: InputFormat, counts: InputCounts): HttpResponse {
  const { samples, histograms, exemplars, skipped } = counts;
  const left = skipped.reduce((sum, { count }) => sum + count, 0);
  const examples = skipped.map(({ count, example }) => `${example} (${count} left out)`).join("; ");
  switch (format) {
    case "otlp": {
      if (left === 0) return { status: 200, headers: protobuf, body: "" };
      // Encode an ExportMetricsServiceResponse with its field 1, partial_success.
      const partial = encode(left, examples);
      const writer = new Writer(1 + bytesSize(partial.length));
      writer.byte(0x0a);
      writer.view(partial);
      return { status: 200, headers: protobuf, body: writer.finish() };
    }
    case "otlp-json": {
      const partialSuccess = { rejectedDataPoints: String(left), errorMessage: examples };
      const body = JSON.stringify(left === 0 ? {} : { partialSuccess });
      return { status: 200, headers: json, body };
    }
    case "m3":
      if (left === 0) return { status: 200, headers: json, body: "" };
      return {
        status: 400,
        headers: json,
        body: JSON.stringify({ status: "error", error: examples }),
      };
    default: {
      // Remote write 2.0 senders need these headers. Without them they assume that the receiver
      // only speaks 1.0.
      const written = {
        "x-prometheus-remote-write-samples-written": String(samples),
        "x-prometheus-remote-write-histograms-written": String(histograms),
        "x-prometheus-remote-write-exemplars-written": String(exemplars),
      };
      const headers = format === "prometheus-2" ? written : {};
      if (left === 0) return { status: 204, headers, body: "" };
      // Both remote write versions require status 400 if any sample was skipped, even though the
      // rest was ingested.
      return { status: 400, headers: { ...headers, ...text }, body: `${examples}\n` };
    }
  }
}

/**
 * Builds the response to a request that failed as a whole.
 *
 * @param error - An {@link InputError} gives a 4xx status, which senders do not retry. Other errors
 *   give 503 with `Retry-After`.
 */
export function responseToFailure(
  request: Pick<HttpRequest, "path" | "headers">,
  error: unknown,
): HttpResponse {
  // Use 503, because OTLP senders retry after 503 but not after 500.
  const status = error instanceof InputError ? error.status : 503;
  const message = error instanceof Error ? error.message : String(error);
  // Close the connection, since a load balancer may move a sender only when it reconnects.
  const retry = status === 503 && { "retry-after": String(retryAfterSeconds), connection: "close" };
  const respond = (type: typeof text, body: HttpResponse["body"]): HttpResponse => ({
    status,
    headers: { ...type, ...retry },
    body,
  });
  switch (inputProtocol(request.path)) {
    case "otlp": {
      // The body is a google.rpc.Status with the code UNAVAILABLE (14) or INVALID_ARGUMENT (3).
      const code = status === 503 ? 14 : 3;
      return headerOf(request, "content-type").startsWith("application/json")
        ? respond(json, JSON.stringify({ code, message }))
        : respond(protobuf, encode(code, message));
    }
    case "m3":
      return respond(json, JSON.stringify({ status: "error", error: message }));
    default:
      return respond(text, `${message}\n`);
  }
}

/**
 * Encodes a protobuf message with a number as field 1 and a string as field 2. OTLP's partial
 * success and its error status both have this form.
 */
function encode(number: number, message: string): Uint8Array {
  const writer = new Writer(2 + int64Size(number) + stringSize(message));
  writer.byte(0x08);
  writer.varint(number);
  writer.byte(0x12);
  writer.string(message);
  return writer.finish();
}
