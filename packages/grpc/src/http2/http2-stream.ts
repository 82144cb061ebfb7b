import type { HeaderField } from "../hpack/header-field.ts";
import type { ErrorCode } from "./error-code.ts";
import { initialWindowBytes } from "./frame.ts";

/** Handles the request of a stream. `onReset` is always the last event. */
export interface StreamHandler {
  /**
   * Receives `bytes[begin, end)`, a part of the body. It may be kept as a view but must not be
   * modified. A client cannot send more than the stream's window without
   * {@link Http2Stream.extendReceiveWindow}.
   *
   * @param isLast - Whether `onEnd` follows immediately.
   */
  onData(bytes: Buffer, begin: number, end: number, isLast: boolean): void;
  /** The client has sent the whole body. */
  onEnd(): void;
  /** The stream was reset by either side, or its connection was lost. */
  onReset(): void;
  /**
   * Whether the client has waited for about as long as its deadline, so that giving up is
   * reasonable.
   */
  isOverdue(nowMillis: number): boolean;
  /** Some bytes of the source were passed to the socket. */
  onSent(): void;
  /**
   * Too many responses are waiting for this client. The handler must discard its unsent data now.
   */
  onOverflow(): void;
  /** The server is closing. The handler must end its call now. */
  onShutdown(): void;
}

/** The source of a response body. */
export interface BodySource {
  /** Number of bytes waiting to be sent. */
  readonly bytesLeft: number;
  /** Moves the next `length <= bytesLeft` bytes to `target`. */
  copyTo(target: Uint8Array, offset: number, length: number): void;
}

/** What a stream needs from its connection. */
export interface StreamConnection {
  /** A stream has something to send. */
  enqueue(stream: Http2Stream): void;
  extendWindow(stream: Http2Stream, bytes: number): void;
  /** Ends a stream immediately, without notifying its handler. */
  reset(stream: Http2Stream, code: ErrorCode): void;
}

/**
 * A request and its response (RFC 9113, 5.1). States: open → one side closed → closed, or reset
 * from any state.
 *
 * Fields without a comment are used only by the connection.
 *
 * @internal
 */
export class Http2Stream {
  readonly id: number;
  readonly #connection: StreamConnection;
  /** Monotonic time at which the request arrived. */
  readonly startedMillis: number;
  handler: StreamHandler | undefined;
  /** The client has finished sending. */
  isRemoteClosed = false;
  /** Ended on both sides or reset. Nothing may be sent any more. */
  isClosed = false;

  /** How many bytes the client may still send. */
  receiveWindow: number = initialWindowBytes;
  /** Length of the body received so far. */
  receivedBytes = 0;
  /** The client's content-length; -1 without one. */
  expectedBytes = -1;

  /** How many bytes may still be sent. Negative if the client has reduced its initial window. */
  sendWindow: number;
  head: readonly HeaderField[] | undefined;
  source: BodySource | undefined;
  trailers: readonly HeaderField[] | undefined;
  isEnding = false;
  /** The memory counted for this stream while it waits for the client; 0 if it does not. */
  waitingBytes = 0;
  /**
   * Whether its handler limits the memory of its response, so that the sender does not count it.
   */
  takesTurns = false;
  /** Whether its response may be more than the client's socket takes at once. */
  isLarge = false;
  /** Whether the client loses nothing without the end of the response, as with a watch. */
  isResumable = false;
  isQueued = false;
  /** Whether it is queued for the window of the connection. Then `isQueued` is false. */
  isWindowBlocked = false;
  previousInQueue: Http2Stream | undefined;
  nextInQueue: Http2Stream | undefined;

  constructor(id: number, sendWindow: number, startedMillis: number, connection: StreamConnection) {
    this.id = id;
    this.sendWindow = sendWindow;
    this.startedMillis = startedMillis;
    this.#connection = connection;
  }

  /** Whether there was a response and all of it has been sent. */
  get hasSentAll(): boolean {
    return this.source?.bytesLeft === 0 && this.head === undefined;
  }

  /** Starts the response: its headers, and a body of all that `source` will provide. */
  begin(head: readonly HeaderField[], source: BodySource): void {
    this.head = head;
    this.source = source;
  }

  /** Call this when the source has more data. */
  wake(): void {
    if (!this.isQueued && !this.isClosed) this.#connection.enqueue(this);
  }

  /**
   * Ends the response after the remaining data of the source. Frozen lists are encoded only once.
   */
  end(trailers: readonly HeaderField[]): void {
    this.trailers = trailers;
    this.isEnding = true;
    this.wake();
  }

  /** Sends a response that consists only of headers. */
  respondWithHeaders(head: readonly HeaderField[]): void {
    this.head = head;
    this.isEnding = true;
    this.wake();
  }

  /** Allows the client to send this many more bytes. */
  extendReceiveWindow(bytes: number): void {
    this.receiveWindow += bytes;
    if (!this.isClosed) this.#connection.extendWindow(this, bytes);
  }

  /** Ends the stream without a response and without notifying its handler. */
  reset(code: ErrorCode): void {
    if (!this.isClosed) this.#connection.reset(this, code);
  }
}
