/**
 * One gRPC call on a stream of HTTP/2: its messages, deadline and status (gRPC's PROTOCOL-HTTP2).
 */
import { constants, type ClientHttp2Stream, type IncomingHttpHeaders } from "node:http2";
import { unescape } from "node:querystring";
import type { Timer, Timers } from "@quorate/platform";

import { CallError, type BidiListener } from "../endpoints/channel.ts";
import { statusCode } from "../calls/status-code.ts";

/** What a call needs besides its stream. */
export interface Http2CallOptions {
  readonly timers: Timers;
  readonly deadlineMillis: number;
  readonly maxMessageBytes: number;
  /** Called once, when the stream is no longer needed. */
  readonly onEnd: () => void;
}

/** A flag for compression, and the length. */
const prefixBytes = 5;

/** gRPC codes by HTTP status, for a response that is not gRPC's, such as a proxy's. */
const codesOfHttp: ReadonlyMap<number, number> = new Map([
  [401, statusCode.unauthenticated],
  [403, statusCode.permissionDenied],
  [404, statusCode.unimplemented],
  ...[429, 502, 503, 504].map((status) => [status, statusCode.unavailable] as const),
]);

/**
 * One gRPC call on a stream of HTTP/2. The texts of its errors are those that `classifyError`
 * knows.
 */
export class Http2Call {
  /** The call's stream; undefined once the call has ended. */
  #stream: ClientHttp2Stream | undefined;
  readonly #listener: BidiListener;
  readonly #options: Http2CallOptions;
  readonly #timer: Timer | undefined;
  readonly #unsent: Uint8Array[] = [];
  /** The beginning of a message, and how many bytes it takes to read on. */
  #chunks: Buffer[] = [];
  #heldBytes = 0;
  #neededBytes = prefixBytes;
  #httpStatus = 200;
  #trailers: IncomingHttpHeaders | undefined;

  /** @param stream - Undefined if there is no connection. */
  constructor(
    stream: ClientHttp2Stream | undefined,
    listener: BidiListener,
    options: Http2CallOptions,
  ) {
    this.#stream = stream;
    this.#listener = listener;
    this.#options = options;
    if (stream === undefined) {
      const details = "No connection established: it was closed";
      process.nextTick(() => listener.onEnd(new CallError(statusCode.unavailable, details)));
      return;
    }
    if (options.deadlineMillis < Infinity)
      this.#timer = options.timers.setTimer(options.deadlineMillis, () =>
        this.#fail(statusCode.deadlineExceeded, "Deadline exceeded"),
      );
    const { session } = stream;
    const finish = (): void => {
      if (this.#stream === undefined) return;
      // A connection that fails passes its own code on to its streams.
      const isRefused = stream.rstCode === constants.NGHTTP2_REFUSED_STREAM && !session?.destroyed;
      this.#end(this.#outcome(isRefused, stream.readableEnded));
    };
    stream.on("response", (headers) => {
      this.#httpStatus = headers[":status"] ?? 0;
      this.#trailers = headers;
    });
    stream.on("trailers", (trailers) => (this.#trailers = trailers));
    stream.on("data", (chunk: Buffer) => this.#read(chunk));
    stream.on("end", finish).on("error", finish).on("close", finish);
  }

  /** Sends a message. Those of one tick leave in one write. */
  write(message: Uint8Array): void {
    if (!this.#maySend(message) || this.#unsent.push(message) > 1) return;
    process.nextTick(() => this.#stream?.write(toFrames(this.#unsent.splice(0))));
  }

  /** Sends the only message. */
  writeLast(message: Uint8Array): void {
    if (this.#maySend(message)) this.#stream?.end(toFrames([message]));
  }

  pause(): void {
    this.#stream?.pause();
  }

  resume(): void {
    this.#stream?.resume();
  }

  cancel(): void {
    this.#fail(statusCode.cancelled, "Cancelled on client");
  }

  #maySend({ length }: Uint8Array): boolean {
    const { maxMessageBytes } = this.#options;
    if (length > maxMessageBytes) {
      const details = `Attempted to send message with a size larger than ${maxMessageBytes}`;
      this.#fail(statusCode.resourceExhausted, details);
    }
    return this.#stream !== undefined;
  }

  #read(chunk: Buffer): void {
    if (this.#stream === undefined || this.#httpStatus !== 200) return;
    this.#chunks.push(chunk);
    this.#heldBytes += chunk.length;
    if (this.#heldBytes < this.#neededBytes) return;
    // A copy also of a single chunk, which would keep all that Node has read with it in memory.
    const bytes = Buffer.concat(this.#chunks);
    let at = 0;
    for (this.#neededBytes = prefixBytes; at + prefixBytes <= bytes.length;) {
      const length = bytes.readUInt32BE(at + 1);
      if (bytes[at] !== 0) return this.#fail(statusCode.internal, "Received a compressed message");
      if (length > this.#options.maxMessageBytes) {
        const details = `Received message larger than max (${length} vs ${this.#options.maxMessageBytes})`;
        return this.#fail(statusCode.resourceExhausted, details);
      }
      if (at + prefixBytes + length > bytes.length) {
        this.#neededBytes += length;
        break;
      }
      at += prefixBytes + length;
      this.#listener.onMessage(
        new Uint8Array(bytes.buffer, bytes.byteOffset + at - length, length),
      );
      if (this.#hasEnded()) return;
    }
    this.#heldBytes = bytes.length - at;
    this.#chunks = this.#heldBytes === 0 ? [] : [bytes.subarray(at)];
  }

  #hasEnded(): boolean {
    return this.#stream === undefined;
  }

  /** @param isRead - False if the connection has ended first: Node then drops unread messages. */
  #outcome(isRefused: boolean, isRead: boolean): CallError | undefined {
    const { "grpc-status": status, "grpc-message": message = "" } = this.#trailers ?? {};
    if (status === "0" && isRead && this.#heldBytes === 0) return undefined;
    if (status !== undefined && status !== "0")
      return new CallError(Number(status) || statusCode.unknown, unescape(String(message)));
    if (this.#httpStatus !== 200)
      return new CallError(
        codesOfHttp.get(this.#httpStatus) ?? statusCode.unknown,
        `Received HTTP status code ${this.#httpStatus}`,
      );
    const details = isRefused ? "Stream refused by server" : "Connection dropped";
    return new CallError(statusCode.unavailable, details);
  }

  #fail(code: number, details: string): void {
    if (this.#stream === undefined) return;
    this.#stream.close(constants.NGHTTP2_CANCEL);
    this.#end(new CallError(code, details));
  }

  #end(error: CallError | undefined): void {
    if (this.#stream?.writableEnded === false) this.#stream.close(constants.NGHTTP2_CANCEL);
    // Node frees a stream only when all of it has been read.
    this.#stream?.resume();
    this.#stream = undefined;
    this.#timer?.cancel();
    process.nextTick(() => {
      this.#options.onEnd();
      this.#listener.onEnd(error);
    });
  }
}

function toFrames(messages: readonly Uint8Array[]): Buffer {
  const frames = Buffer.allocUnsafe(
    messages.reduce((sum, { length }) => sum + prefixBytes + length, 0),
  );
  let at = 0;
  for (const message of messages) {
    frames[at] = 0;
    frames.writeUInt32BE(message.length, at + 1);
    frames.set(message, at + prefixBytes);
    at += prefixBytes + message.length;
  }
  return frames;
}
