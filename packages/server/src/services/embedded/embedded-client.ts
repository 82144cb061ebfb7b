/**
 * A client of this member inside its own process.
 *
 * The election and lock services are recipes made of simpler calls. They make them here, for the
 * client whose call they serve, and each is checked as if it had come over a connection:
 *
 *     client ── Lock ──► lock service ── Txn, Range ──► KV service
 *                         with the headers of the client's call
 */
import { unknownMethod, type Method } from "@quorate/api";
import type { RpcMethod } from "@quorate/grpc";
import { noopLogger, type Logger } from "@quorate/platform";
import { cancelledError, EmbeddedCallError, type Caller } from "./embedded-call.ts";
import { EmbeddedStream, type StreamReceiver } from "./embedded-stream.ts";

export class EmbeddedClient {
  readonly #methods: ReadonlyMap<string, RpcMethod>;
  readonly #logger: Logger;

  /** @param logger - Gets the exceptions that end a call. */
  constructor(methods: readonly RpcMethod[], logger: Logger = noopLogger) {
    this.#logger = logger;
    this.#methods = new Map(methods.map((method) => [method.path, method]));
  }

  /** @throws EmbeddedCallError, also when the caller cancels. */
  unary<Request, RequestInit, Response, ResponseInit>(
    method: Method<"unary", Request, RequestInit, Response, ResponseInit>,
    request: RequestInit,
    caller: Caller,
  ): Promise<Response> {
    return new Promise((resolve, reject) => {
      // A method need not respond to a call that was cancelled.
      caller.onCancel(() => reject(cancelledError()));
      const call = this.open(method.path, caller, {
        receive: (message) => {
          resolve(method.decodeResponse(message));
          return true;
        },
        end: (status) => {
          if (status !== undefined) reject(new EmbeddedCallError(status));
        },
      });
      call.send(method.encodeRequest(request));
    });
  }

  /** Opens a call of any kind; a unary one is a stream with one message each way. */
  open(path: string, caller: Caller, receiver: StreamReceiver): EmbeddedStream {
    const stream = new EmbeddedStream(caller, receiver, (error) => {
      this.#logger.error("request failed", { path, error: String(error) });
    });
    const method = this.#methods.get(path);
    if (method === undefined) {
      const [, service = "", name = ""] = path.split("/");
      stream.fail(unknownMethod(name, service));
    } else if (method.kind === "bidi-stream") {
      stream.guard(() => method.handle(stream));
    } else {
      stream.onMessage((request) => method.handle(request, stream));
    }
    return stream;
  }
}

/** The same caller, except that only a signal ends the calls made for it; without one, nothing. */
export function callerUntil(caller: Caller, signal?: AbortSignal): Caller {
  return {
    peer: caller.peer,
    peerCommonName: caller.peerCommonName,
    header: (name) => caller.header(name),
    remainingMillis: () => undefined,
    get isCancelled() {
      return signal?.aborted ?? false;
    },
    onCancel: (listener) => signal?.addEventListener("abort", listener, { once: true }),
  };
}
