import { responseHead, trailersOf, trailersOnly } from "./response-fields.ts";
import { ErrorCode } from "./http2/error-code.ts";
import { initialWindowBytes } from "./http2/frame.ts";
import type { Http2Stream, StreamHandler } from "./http2/http2-stream.ts";
import { decodeBinaryValue } from "./message/binary-value.ts";
import type { Deadline, DeadlineOwner, DeadlineQueue } from "./message/deadline-queue.ts";
import { maxMessageBytes, messageHeadBytes, MessageQueue } from "./message-queue.ts";
import { messageBytes } from "./message-reader.ts";
import { RequestBody, type RequestBodyContext, type RequestBodyOwner } from "./request-body.ts";
import type { RequestMemory } from "./request-memory.ts";
import type { CallHead } from "./request-head.ts";
import type { ResponseTurns, TurnWaiter } from "./response-turns.ts";
import type { BidiStream, RpcObserver, RpcStatus, UnaryCall } from "./rpc-server.ts";
import { StatusCode } from "./status-code.ts";

/** What the calls of a connection share. */
export interface CallConnection {
  /** The client's address. */
  readonly address: string;
  readonly commonName: string | undefined;
  readonly memory: RequestMemory;
  readonly turns: ResponseTurns;
  drain(): void;
}

/** What all calls of a server share. */
export interface Http2CallContext extends RequestBodyContext {
  readonly writeBufferBytes: number;
  readonly observer: RpcObserver | undefined;
  readonly deadlines: DeadlineQueue;
  onHandlerError(path: string, error: unknown): void;
}

/** Status of the calls that remain when the server closes. It makes clients try another server. */
const closingStatus = { code: StatusCode.UNAVAILABLE, message: "server is shutting down" } as const;

const overflowText = "too many answers of one connection wait to be sent";

/** A client that cancels sooner than this did not wait for the response, whatever its deadline. */
const minWaitMillis = 100;

/**
 * A call on an HTTP/2 stream.
 *
 * States: open → ended (response or error sent) or cancelled (client gone, deadline passed, message
 * too large). Both are final and are reported to the observer once. The stream may live on until
 * everything written has been sent.
 */
export class Http2Call
  implements UnaryCall, BidiStream, StreamHandler, RequestBodyOwner, DeadlineOwner, TurnWaiter
{
  readonly #context: Http2CallContext;
  readonly #connection: CallConnection;
  readonly #stream: Http2Stream;
  readonly #head: CallHead;
  #state: "open" | "ended" | "cancelled" = "open";
  #deadline: Deadline | undefined;
  #cancelListeners: (() => void)[] | undefined;

  readonly #queue = new MessageQueue();
  #hasBegun = false;
  #needsDrain = false;
  #drainListener: (() => void) | undefined;
  /** Set while the handler waits for its turn. */
  #resume: (() => void) | undefined;
  /** What the turns of the connection count of the response. */
  #turnBytes = 0;

  /** The request of a call that takes only one, kept until the client has finished sending. */
  #request: Buffer | undefined;
  /** Created only if the request is not exactly one message in one frame. */
  #body: RequestBody | undefined;
  #messageListener: ((message: Uint8Array) => void) | undefined;
  #halfCloseListener: (() => void) | undefined;

  constructor(
    context: Http2CallContext,
    connection: CallConnection,
    stream: Http2Stream,
    head: CallHead,
  ) {
    this.#context = context;
    this.#connection = connection;
    this.#stream = stream;
    this.#head = head;
  }

  get peer(): string {
    return this.#connection.address;
  }

  drainConnection(): void {
    this.#connection.drain();
  }

  get peerCommonName(): string | undefined {
    return this.#connection.commonName;
  }

  get isCancelled(): boolean {
    return this.#state === "cancelled";
  }

  get bufferedBytes(): number {
    return this.#queue.bytesLeft;
  }

  /** Starts accepting the request. Called once, before any of its body arrives. */
  start(): void {
    const { method, timeoutMillis } = this.#head;
    this.#context.observer?.callStarted(method, this);
    if (timeoutMillis !== undefined) {
      const millis = this.#stream.startedMillis + timeoutMillis;
      this.#deadline = this.#context.deadlines.add(millis, this);
    }
    if (method.kind !== "bidi-stream") return;
    this.#stream.isResumable = true;
    try {
      method.handle(this);
    } catch (error) {
      this.#onHandlerError(error);
    }
  }

  header(name: string): string | undefined {
    for (const field of this.#head.metadata) {
      if (field.name !== name) continue;
      return name.endsWith("-bin") ? decodeBinaryValue(field.value) : field.value;
    }
    return undefined;
  }

  remainingMillis(): number | undefined {
    const { timeoutMillis } = this.#head;
    if (timeoutMillis === undefined) return undefined;
    return Math.max(0, this.#stream.startedMillis + timeoutMillis - performance.now());
  }

  onCancel(listener: () => void): void {
    if (this.#state === "open") (this.#cancelListeners ??= []).push(listener);
    else if (this.#state === "cancelled") process.nextTick(() => this.#run(listener));
  }

  respond(chunks: readonly Uint8Array[]): void {
    if (this.#state !== "open") return;
    const bytes = this.#send(chunks);
    if (this.#stream.takesTurns) {
      this.#turnBytes = this.#queue.bytesLeft;
      this.#connection.turns.add(this.#turnBytes);
    }
    this.#stream.isLarge = bytes > initialWindowBytes;
    if (bytes <= maxMessageBytes) this.#end(StatusCode.OK, "");
    else this.#end(StatusCode.RESOURCE_EXHAUSTED, `grpc: ${tooLargeToSend(bytes)}`);
  }

  waitForTurn(resume: () => void): boolean {
    const { turns } = this.#connection;
    this.#stream.takesTurns = true;
    if (!turns.isFull || this.#state !== "open") return false;
    this.#resume = resume;
    turns.wait(this);
    return true;
  }

  onTurn(): void {
    const resume = this.#resume;
    this.#resume = undefined;
    if (resume !== undefined) process.nextTick(() => this.#run(resume));
  }

  onNoTurn(): void {
    this.takeFault(StatusCode.RESOURCE_EXHAUSTED, overflowText);
  }

  write(chunks: readonly Uint8Array[]): boolean {
    if (this.#state !== "open") return true;
    const bytes = this.#send(chunks);
    if (bytes > maxMessageBytes) {
      this.#cancel(StatusCode.RESOURCE_EXHAUSTED, tooLargeToSend(bytes));
      return true;
    }
    this.#stream.wake();
    return this.#hasRoom();
  }

  writeFramed(framed: Uint8Array, count: number): boolean {
    if (this.#state !== "open") return true;
    this.#queue.pushFramed(framed);
    this.#begin();
    this.#stream.wake();
    const { observer } = this.#context;
    for (let index = 0, begin = 0; index < count && observer !== undefined; index += 1) {
      const bytes = messageBytes(framed, begin);
      observer.messageSent(this.#head.method, bytes);
      begin += messageHeadBytes + bytes;
    }
    return this.#hasRoom();
  }

  onDrain(listener: () => void): void {
    this.#drainListener = listener;
  }

  end(): void {
    if (this.#state !== "open") return;
    // Unlike one that was broken off, a stream that is complete is read to its end.
    this.#stream.isResumable = false;
    this.#stream.isLarge = this.#hasBegun;
    this.#end(StatusCode.OK, "");
  }

  fail(status: RpcStatus): void {
    if (this.#state === "open") this.#end(status.code, status.message, status.details);
  }

  onMessage(listener: (message: Uint8Array) => void): void {
    this.#messageListener = listener;
  }

  onHalfClose(listener: () => void): void {
    this.#halfCloseListener = listener;
  }

  pause(): void {
    (this.#body ?? this.#openBody()).pause();
  }

  resume(): void {
    this.#body?.resume();
  }

  onData(bytes: Buffer, begin: number, end: number, isLast: boolean): void {
    if (this.#state !== "open") return;
    if (
      this.#body === undefined &&
      (isLast || this.#head.method.kind === "bidi-stream") &&
      this.#isWholeMessage(bytes, begin, end) &&
      this.#stream.receiveWindow * 2 >= initialWindowBytes
    ) {
      // Hot: for most calls, this is all there is to do.
      this.takeRequest(bytes.subarray(begin + messageHeadBytes, end));
    } else {
      (this.#body ?? this.#openBody()).push(bytes, begin, end);
    }
  }

  onEnd(): void {
    if (this.#body === undefined) this.takeEnd();
    else this.#body.end();
  }

  onReset(): void {
    this.#queue.clear();
    this.#releaseTurn();
    if (this.#state === "open") this.#cancel(StatusCode.CANCELLED, undefined);
  }

  isOverdue(nowMillis: number): boolean {
    const { timeoutMillis } = this.#head;
    if (timeoutMillis === undefined) return false;
    // Half of the deadline, because the client's clock started before we read the request.
    const waitMillis = Math.max(timeoutMillis / 2, minWaitMillis);
    return nowMillis >= this.#stream.startedMillis + waitMillis;
  }

  onSent(): void {
    this.#releaseTurn();
    if (!this.#needsDrain) return;
    if (this.#queue.bytesLeft * 2 > this.#context.writeBufferBytes) return;
    this.#needsDrain = false;
    // After the current flush, because the listener's messages belong to the next one.
    process.nextTick(() => {
      if (this.#state === "open" && this.#drainListener !== undefined)
        this.#run(this.#drainListener);
    });
  }

  onOverflow(): void {
    if (this.#state === "open") {
      this.#cancel(StatusCode.RESOURCE_EXHAUSTED, overflowText);
    } else {
      this.#queue.dropWaiting();
      this.#sendStatus(StatusCode.RESOURCE_EXHAUSTED, overflowText);
    }
    if (this.#queue.bytesLeft === 0) return;
    // A partly sent message cannot be left incomplete. Clients read this reset as
    // RESOURCE_EXHAUSTED, too.
    this.#queue.clear();
    this.#stream.reset(ErrorCode.ENHANCE_YOUR_CALM);
  }

  onShutdown(): void {
    if (this.#state === "open") this.#cancel(closingStatus.code, closingStatus.message);
  }

  onDeadline(): void {
    if (this.#state !== "open") return;
    this.#cancel(StatusCode.DEADLINE_EXCEEDED, "context deadline exceeded");
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  takeRequest(message: Buffer): void {
    const { method } = this.#head;
    this.#context.observer?.messageReceived(method, message.length);
    if (method.kind !== "bidi-stream") {
      if (this.#request === undefined) this.#request = message;
      else this.#failCardinality("received more than one request message");
      return;
    }
    try {
      this.#messageListener?.(message);
    } catch (error) {
      this.#onHandlerError(error);
    }
  }

  takeEnd(): void {
    if (this.#state !== "open") return;
    const { method } = this.#head;
    const request = this.#request;
    this.#request = undefined;
    try {
      if (method.kind === "bidi-stream") this.#halfCloseListener?.();
      else if (request === undefined) this.#failCardinality("received no request message");
      else if (method.kind === "unary") method.handle(request, this);
      else method.handle(request, this);
    } catch (error) {
      this.#onHandlerError(error);
    }
  }

  takeFault(code: StatusCode, message: string): void {
    if (this.#state === "open") this.#cancel(code, message);
  }

  #openBody(): RequestBody {
    const options = {
      isKept: this.#head.method.kind !== "bidi-stream",
      isCompressible: this.#head.isCompressible,
    };
    const { memory } = this.#connection;
    this.#body = new RequestBody(this.#context, options, memory, this.#stream, this);
    return this.#body;
  }

  #isWholeMessage(bytes: Buffer, begin: number, end: number): boolean {
    const length = end - begin - messageHeadBytes;
    return (
      length >= 0 &&
      length <= this.#context.maxRequestBytes &&
      bytes[begin] === 0 &&
      bytes[begin + 1] === 0 &&
      bytes[begin + 2] === length >>> 16 &&
      bytes[begin + 3] === ((length >>> 8) & 0xff) &&
      bytes[begin + 4] === (length & 0xff)
    );
  }

  /** @returns The length of the message. It was not sent if it is too large. */
  #send(chunks: readonly Uint8Array[]): number {
    const bytes = this.#queue.push(chunks);
    if (bytes > maxMessageBytes) return bytes;
    this.#context.observer?.messageSent(this.#head.method, bytes);
    this.#begin();
    return bytes;
  }

  #begin(): void {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    this.#stream.begin(responseHead, this.#queue);
  }

  #releaseTurn(): void {
    if (this.#turnBytes === 0) return;
    const { bytesLeft } = this.#queue;
    if (bytesLeft < this.#turnBytes) this.#connection.turns.release(this.#turnBytes - bytesLeft);
    this.#turnBytes = bytesLeft;
  }

  #hasRoom(): boolean {
    if (this.#queue.bytesLeft >= this.#context.writeBufferBytes) this.#needsDrain = true;
    return !this.#needsDrain;
  }

  #failCardinality(what: string): void {
    this.#end(StatusCode.INTERNAL, `cardinality violation: ${what}`);
  }

  #end(code: StatusCode, message: string, details?: Uint8Array): void {
    this.#finish("ended", code);
    this.#sendStatus(code, message, details);
  }

  /**
   * Ends the call and notifies the handler. Without a message the client is gone and gets no
   * response.
   */
  #cancel(code: StatusCode, message: string | undefined): void {
    this.#finish("cancelled", code);
    if (message !== undefined) {
      this.#queue.dropWaiting();
      this.#sendStatus(code, message);
    }
    const listeners = this.#cancelListeners;
    this.#cancelListeners = undefined;
    if (listeners !== undefined) for (const listener of listeners) this.#run(listener);
  }

  #sendStatus(code: StatusCode, message: string, details?: Uint8Array): void {
    if (this.#hasBegun) this.#stream.end(trailersOf(code, message, details));
    else this.#stream.respondWithHeaders(trailersOnly(code, message, details));
  }

  #finish(state: "ended" | "cancelled", code: StatusCode): void {
    this.#state = state;
    if (this.#deadline !== undefined) this.#context.deadlines.remove(this.#deadline);
    if (this.#resume !== undefined) {
      this.#connection.turns.leave(this);
      this.onTurn();
    }
    this.#body?.stop();
    this.#request = undefined;
    const { observer } = this.#context;
    if (observer === undefined) return;
    observer.callEnded(this.#head.method, code, performance.now() - this.#stream.startedMillis);
  }

  #run(listener: () => void): void {
    try {
      listener();
    } catch (error) {
      this.#onHandlerError(error);
    }
  }

  #onHandlerError(error: unknown): void {
    if (this.#state === "open") this.#end(StatusCode.INTERNAL, "internal error");
    this.#context.onHandlerError(this.#head.method.path, error);
  }
}

/** The text of grpc-go, which adds its own name in front for calls with one response. */
function tooLargeToSend(bytes: number): string {
  return `trying to send message larger than max (${bytes} vs. ${maxMessageBytes})`;
}
