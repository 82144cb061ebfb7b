import type { Tracer } from "@opentelemetry/api";
import { type BidiStream, Http2RpcServer, PortServer, StatusCode } from "@quorate/grpc";
import {
  Certificates,
  type Clock,
  inSpan,
  inTraceOf,
  type Logger,
  messageOf,
  RefusalLog,
} from "@quorate/platform";
import type { Address, ListenTls } from "@quorate/program";
import {
  type Input,
  type InputCounts,
  InputError,
  maxInputBytes,
  parseTenant,
  responseToTaken,
} from "@quorate/samples";
import { fieldOf } from "../model/write-request.ts";
import type { SenderCredentials } from "./sender-credentials.ts";

export interface OtlpGrpcDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly tracer: Tracer | undefined;
  readonly credentials: Pick<SenderCredentials, "problemOf">;
  /**
   * Ingests a request, and resolves when it may be acknowledged.
   * @throws InputError if a retry cannot help.
   */
  accept(input: Input): Promise<InputCounts>;
}

const method = "opentelemetry.proto.collector.metrics.v1.MetricsService/Export";
/**
 * The most concurrent calls on one connection; the sender queues the rest. A collector makes 10 at
 * a time.
 */
const maxCalls = 64;
/** How long `close` waits for calls in progress. */
const closeMillis = 2_000;

/** Receives OTLP over gRPC, on a port of its own. */
export class OtlpGrpcListener {
  readonly #dependencies: OtlpGrpcDependencies;
  readonly #certificates: Certificates | undefined;
  readonly #rpc: Http2RpcServer;
  readonly #port: PortServer;

  /** @throws CertificateError if the TLS files cannot be used. */
  constructor(address: Address, tls: ListenTls | undefined, dependencies: OtlpGrpcDependencies) {
    const { clock, logger } = dependencies;
    this.#dependencies = dependencies;
    this.#rpc = new Http2RpcServer(
      { maxRequestBytes: maxInputBytes, maxConcurrentStreams: maxCalls },
      {
        onHandlerError: (_, error) =>
          logger.error("A call of OTLP failed", { error: messageOf(error) }),
      },
    );
    // Export is unary, but serving it as a stream lets us check the credentials before reading the
    // message.
    this.#rpc.addMethod({
      kind: "bidi-stream",
      path: `/${method}`,
      handle: (call) => this.#begin(call),
    });
    const trustedCaFile = tls?.clientCaFile;
    const isCertificateRequired = trustedCaFile !== undefined;
    this.#certificates =
      tls && new Certificates({ ...tls, trustedCaFile, isCertificateRequired }, logger);
    const refusals = new RefusalLog({ clock, logger });
    this.#port = new PortServer(
      {
        address: { kind: "tcp", ...address },
        ...(this.#certificates && { tls: this.#certificates.server }),
      },
      {
        rpc: this.#rpc,
        onRefused: (_, peer, problem) => {
          if (problem !== undefined) refusals.add(peer, problem);
        },
      },
    );
    this.#certificates?.onChange((changed) => this.#port.setSecureContext(changed));
  }

  /**
   * Starts listening. @returns The port, which the system picks if it was 0. @throws ListenError
   */
  async start(): Promise<number> {
    const address = await this.#port.listen();
    const port = address.kind === "tcp" ? address.port : 0;
    this.#dependencies.logger.info("Receiving OTLP over gRPC", { port });
    return port;
  }

  async close(): Promise<void> {
    this.#certificates?.close();
    this.#port.stopListening();
    await this.#rpc.close(closeMillis);
    await this.#port.close();
  }

  #begin(call: BidiStream): void {
    const { credentials, tracer } = this.#dependencies;
    const problem = credentials.problemOf(call.header("authorization"));
    if (problem !== undefined)
      return call.fail({ code: StatusCode.UNAUTHENTICATED, message: problem });
    const trace = { traceparent: call.header("traceparent") };
    call.onMessage((bytes) => {
      call.pause();
      void inTraceOf(trace, () => inSpan(tracer, method, {}, () => this.#export(bytes, call)));
    });
    call.onHalfClose(() => {
      const message = "Cannot read OTLP metrics: the call has no message, expected one";
      call.fail({ code: StatusCode.INVALID_ARGUMENT, message });
    });
  }

  async #export(bytes: Uint8Array, call: BidiStream): Promise<void> {
    try {
      const counts = await this.#dependencies.accept({
        format: "otlp",
        bytes,
        source: call.peer.replace(/^\[|\]?:\d+$/g, ""),
        receivedMillis: this.#dependencies.clock.wallMillis(),
        tenant: parseTenant(call.header("x-scope-orgid")),
      });
      call.write([Buffer.from(responseToTaken("otlp", counts).body)]);
      call.end();
    } catch (error) {
      // OTLP senders retry a request after UNAVAILABLE, but not after INVALID_ARGUMENT.
      const message = messageOf(error);
      if (error instanceof InputError)
        return call.fail({ code: StatusCode.INVALID_ARGUMENT, message });
      // A load balancer can move the sender to another instance only when the sender reconnects.
      call.drainConnection?.();
      call.fail({ code: StatusCode.UNAVAILABLE, message, details: retryDetails(message) });
    }
  }
}

/** Encodes a `google.rpc.Status` with the code UNAVAILABLE and a `RetryInfo` of one second. */
function retryDetails(message: string): Uint8Array {
  const retryInfo = [
    ...fieldOf(0x0a, [Buffer.from("type.googleapis.com/google.rpc.RetryInfo")]),
    ...fieldOf(0x12, fieldOf(0x0a, [Uint8Array.of(0x08, 1)])),
  ];
  return Buffer.concat([
    Uint8Array.of(0x08, StatusCode.UNAVAILABLE),
    // Clients limit the size of trailers, which have the message twice.
    ...fieldOf(0x12, [Buffer.from(message.slice(0, 500))]),
    ...fieldOf(0x1a, retryInfo),
  ]);
}
