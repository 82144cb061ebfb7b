import type { Duplex } from "node:stream";
import type { StatusCode } from "./status-code.ts";

/**
 * A gRPC server that handles bytes, not messages. A request arrives as the bytes of one message,
 * and responses are sent as bytes. So nothing is decoded or encoded twice, and an event for a
 * thousand watchers is encoded once.
 *
 * It uses callbacks instead of promises, which saves microtasks on each call. Handlers should not
 * throw. If one does, its call ends with INTERNAL, and `onHandlerError` gets the error.
 */
export interface RpcServer {
  /** Adds a method. Add all methods before the first connection. */
  addMethod(method: RpcMethod): void;
  /** Takes over a connected socket that speaks HTTP/2, recognised by its preface or by ALPN. */
  accept(socket: Duplex): void;
  /**
   * Accepts no more calls, waits for the open ones, and ends those that remain after the deadline.
   *
   * @param deadlineMillis - How long to wait before ending the remaining calls.
   */
  close(deadlineMillis: number): Promise<void>;
}

/**
 * Observes the start and end of each call, for metrics. Calls to unknown methods are not reported.
 *
 * It is called on the hot path, so implementations should only count.
 */
export interface RpcObserver {
  callStarted(method: RpcMethod, call: RpcCall): void;
  /** A request message arrived. `bytes` is its length without framing. */
  messageReceived(method: RpcMethod, bytes: number): void;
  /** A response message was passed to the transport. `bytes` is its length without framing. */
  messageSent(method: RpcMethod, bytes: number): void;
  /**
   * The call has ended for the handler: successfully, with an error, cancelled (CANCELLED) or too
   * late (DEADLINE_EXCEEDED).
   */
  callEnded(method: RpcMethod, code: StatusCode, durationMillis: number): void;
}

/** One method of a service; `path` is `/package.Service/Method`. */
export type RpcMethod =
  | { readonly kind: "unary"; readonly path: string; readonly handle: UnaryHandler }
  | { readonly kind: "server-stream"; readonly path: string; readonly handle: ServerStreamHandler }
  | { readonly kind: "bidi-stream"; readonly path: string; readonly handle: BidiStreamHandler };

/**
 * Responds exactly once, with `call.respond` or `call.fail`, now or later. Further responses are
 * ignored.
 */
export type UnaryHandler = (request: Uint8Array, call: UnaryCall) => void;
/** Sends many responses to one request. */
export type ServerStreamHandler = (request: Uint8Array, stream: RpcStream) => void;
/** Must set the listeners of the stream before it returns. */
export type BidiStreamHandler = (stream: BidiStream) => void;

/** Common part of all calls. */
export interface RpcCall {
  /**
   * First value of a request header. The name is in lower case. Binary values (`-bin`) are
   * base64-decoded.
   */
  header(name: string): string | undefined;
  /** Remote address as `host:port`, for logs; `unknown` if the socket has none. */
  readonly peer: string;
  /** Common name of the client certificate that TLS verified; undefined without one. */
  readonly peerCommonName: string | undefined;
  /** Milliseconds until the caller's deadline; undefined if there is none. */
  remainingMillis(): number | undefined;
  /**
   * Runs the listener once if the call is cancelled: the caller goes away, its deadline passes or
   * the transport gives up. Several listeners are possible. If the call has already been cancelled,
   * the listener runs soon, after the current code.
   */
  onCancel(listener: () => void): void;
  readonly isCancelled: boolean;
  /** Bytes of responses not yet passed to the socket, even if the call has ended. */
  readonly bufferedBytes: number;
  /**
   * Ends the call with an error, after all messages written so far. Ignored if the call has ended.
   */
  fail(status: RpcStatus): void;
  /** Asks the client to make its next calls on a new connection. Absent if the transport cannot. */
  drainConnection?(): void;
}

/** A unary call. */
export interface UnaryCall extends RpcCall {
  /**
   * Ends the call with one message, the concatenation of `chunks`. They are not copied, so never
   * modify them afterwards.
   */
  respond(chunks: readonly Uint8Array[]): void;
  /**
   * Call this before composing a response that may be large, and before each part of it. Such a
   * response is never cut, however slowly the client reads. Absent if the transport has no turns.
   *
   * @param resume - Runs once, later: when the connection has room, or the call is cancelled.
   * @returns Whether the handler has to stop until then. After `resume` it asks again.
   */
  waitForTurn?(resume: () => void): boolean;
}

/** The sending half of a streaming call. */
export interface RpcStream extends RpcCall {
  /**
   * Sends one message, as {@link UnaryCall.respond}. If it returns false, wait for `onDrain` before
   * sending more.
   */
  write(chunks: readonly Uint8Array[]): boolean;
  /**
   * Sends messages that already have gRPC's framing: before each, a byte 0 and the length as four
   * bytes, big-endian. So messages for many streams can be framed and joined once.
   *
   * @param framed - Complete messages. Not copied, so never modify them afterwards.
   * @param count - Number of messages.
   * @returns As {@link RpcStream.write}.
   */
  writeFramed(framed: Uint8Array, count: number): boolean;
  /** Runs each time the stream can accept more after a `write` returned false. */
  onDrain(listener: () => void): void;
  /** Ends the call with OK, after all messages written so far. */
  end(): void;
}

/** Both halves of a bidirectional call. */
export interface BidiStream extends RpcStream {
  /** Runs for each message. Set it once, in the handler. */
  onMessage(listener: (message: Uint8Array) => void): void;
  /** Runs once when the caller has finished sending. The call continues until it is ended here. */
  onHalfClose(listener: () => void): void;
  /**
   * Stops reading, for back-pressure. No message and no half close is delivered before `resume`,
   * and the caller is stopped by the flow-control window of its stream.
   */
  pause(): void;
  /** Continues reading. Buffered messages may be delivered before `resume` returns. */
  resume(): void;
}

/** How a call ended. `message` goes over the wire byte for byte. */
export interface RpcStatus {
  readonly code: StatusCode;
  readonly message: string;
  /**
   * An encoded `google.rpc.Status`, for `grpc-status-details-bin`. Only `Http2RpcServer` sends it.
   */
  readonly details?: Uint8Array;
}
