import { SpanKind, type Tracer } from "@opentelemetry/api";
import { endSpan } from "@quorate/platform";
import { readQuery } from "./query.ts";
import type { Responder } from "./responder.ts";
import { rcodeOf } from "./response.ts";

/** Gives each query a span, which lasts until its response is ready. */
export function traceResponder(respond: Responder, tracer: Tracer): Responder {
  return (packet, transport, defer) =>
    tracer.startActiveSpan("DNS query", { kind: SpanKind.SERVER, root: true }, (span) => {
      if (!span.isRecording()) return respond(packet, transport, defer);
      const question = readQuery(packet)?.question;
      const end = (response: Buffer | undefined): void => {
        const rcode = response && rcodeOf(response);
        span.setAttributes({
          "network.transport": transport,
          "dns.question.name": question?.labels.join("."),
          "dns.question.type": question?.type,
          "dns.response_code": rcode,
        });
        endSpan(span, rcode === "SERVFAIL" ? rcode : undefined);
      };
      let isDeferred = false;
      const wait = (later: Promise<Buffer>): void => {
        isDeferred = true;
        void later.then(end);
        defer?.(later);
      };
      const response = respond(packet, transport, defer && wait);
      if (!isDeferred) end(response);
      return response;
    });
}
