/**
 * The boundary between the client and the network: bytes in, bytes out, one connection to one
 * server.
 *
 * Everything above it runs unchanged on a simulated network: retries, tokens, watches and leases. A
 * channel never retries. Each call ends once, with a response or a {@link CallError}.
 */

/**
 * A failed call as gRPC reports it. The status comes from the server or from the transport.
 * @internal
 */
export class CallError extends Error {
  override readonly name = "CallError";
  /** gRPC status number, 1 to 16. */
  readonly grpcCode: number;
  /** The status text, by which {@link classifyError} recognises the error. */
  readonly details: string;

  constructor(grpcCode: number, details: string) {
    super(details);
    this.grpcCode = grpcCode;
    this.details = details;
  }
}

/** What is sent with a request besides its bytes. @internal */
export interface CallSettings {
  /** Request headers with lower-case names. Read before the call returns. */
  readonly headers: ReadonlyMap<string, string>;
  /** Time after which the call ends with DEADLINE_EXCEEDED. @default never */
  readonly deadlineMillis?: number | undefined;
}

/** A call under way. @internal */
export interface ChannelCall {
  /**
   * Ends the call with CANCELLED, but not before `cancel` has returned. Does nothing if it has
   * ended.
   */
  cancel(): void;
}

/** The responses of a stream. Iterate them once. Reading slowly slows the server down. @internal */
export interface ServerStreamCall extends ChannelCall, AsyncIterable<Uint8Array> {}

/** A stream in both directions. @internal */
export interface BidiCall extends ChannelCall {
  /**
   * Sends a message, unless the call has ended. The caller must not change the bytes afterwards.
   */
  write(message: Uint8Array): void;
}

/** Receives the messages of a {@link BidiCall}. Never called before `bidiStream` has returned. */
export interface BidiListener {
  onMessage(message: Uint8Array): void;
  /** Called once, after all messages; undefined when the server ended the stream with OK. */
  onEnd(error: CallError | undefined): void;
}

/**
 * One server and the connection to it, which is made when first needed and again after it breaks.
 *
 * Make a call only after {@link Channel.connect} has returned true. If the connection is lost in
 * between, the call ends with UNAVAILABLE and a text by which {@link classifyError} knows that
 * nothing was sent.
 * @internal
 */
export interface Channel {
  /**
   * Waits until the connection is established.
   *
   * @returns False if the connection was refused, `waitMillis` have passed or the signal aborted.
   */
  connect(waitMillis: number, signal: AbortSignal | undefined): Promise<boolean>;
  /**
   * Why the last {@link Channel.connect} returned false, such as `connect ECONNREFUSED`, if known.
   */
  readonly connectFailure?: string | undefined;
  /** Whether a server has accepted the connection, and has yet to finish the handshake. */
  readonly isShakingHands?: boolean;
  /** Changes before each new connection, which may lead to another server. */
  readonly connections?: number;
  /**
   * A call with one response.
   *
   * @param onOutcome - Runs once, never before `unary` has returned, with the error or the
   *   response.
   */
  unary(
    path: string,
    request: Uint8Array,
    settings: CallSettings,
    onOutcome: (outcome: CallError | Uint8Array) => void,
  ): ChannelCall;
  /** A call with many responses. Iterating it throws {@link CallError}. */
  serverStream(path: string, request: Uint8Array, settings: CallSettings): ServerStreamCall;
  /** A call with messages in both directions. */
  bidiStream(path: string, settings: CallSettings, listener: BidiListener): BidiCall;
  /** Accepts no more calls. The connection closes when the last open call has ended. Idempotent. */
  close(): void;
}
