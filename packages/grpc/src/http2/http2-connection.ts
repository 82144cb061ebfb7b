import { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { readSocket } from "@quorate/platform";
import type { HeaderList } from "../hpack/header-field.ts";
import { HpackError } from "../hpack/hpack-error.ts";
import { PingPolicy } from "../ping-policy.ts";
import { AbuseBudget } from "./abuse-budget.ts";
import { ConnectionError, ErrorCode, frameSizeError, protocolError } from "./error-code.ts";
import { FrameFlag, FrameType, maxWindowBytes } from "./frame.ts";
import { type FrameHandler, FrameReader } from "./frame-reader.ts";
import { type FlushQueue, FrameSender, type SenderOwner } from "./frame-sender.ts";
import type { Http2Stream } from "./http2-stream.ts";
import { PeerSettings, SettingId, settingsPayload } from "./peer-settings.ts";
import { KeepaliveMonitor } from "./keepalive-monitor.ts";
import { RequestStreams, type RequestStreamsOwner } from "./request-streams.ts";
import type { LoopBudget, DeferredWork } from "./loop-budget.ts";
import type { WriteBuffer } from "./write-buffer.ts";

/** Settings of a {@link Http2Connection}. */
export interface Http2ConnectionOptions {
  readonly maxConcurrentStreams: number;
  readonly maxHeaderBytes: number;
  readonly minPingIntervalMillis: number;
  /** How long the client may be silent before it is pinged. */
  readonly silenceMillis: number;
  readonly keepaliveTimeoutMillis: number;
  /** How long the client may take to acknowledge settings, or to complete a header block. */
  readonly answerTimeoutMillis: number;
}

/** What the connections of a server share. */
export interface SharedByConnections {
  readonly buffer: WriteBuffer;
  readonly flushes: FlushQueue;
  readonly loopBudget: LoopBudget;
}

/** The owner of a connection. */
export interface Http2ConnectionOwner {
  /** Receives a new request, as {@link RequestStreamsOwner.onRequest} does. */
  onRequest(stream: Http2Stream, list: HeaderList): void;
  /** The socket is closed and all streams have ended. */
  onClosed(): void;
  /** An unexpected error, because of which the connection was ended. */
  onInternalError(error: unknown): void;
}

/** How long a client that violated the protocol may take to read the reason and close. */
const faultLingerMillis = 1_000;
/** How long a closing server waits for a client to which it owes nothing. */
const farewellMillis = 250;
const settingsPrice = 10;
const probePing = Buffer.from("quiet?\0\0", "latin1");
const drainPing = Buffer.from("drained?", "latin1");
const emptyPayload = Buffer.alloc(0);

/**
 * One HTTP/2 connection, server side (RFC 9113).
 *
 * States: open → draining (GOAWAY sent, open streams finish) → ended (last frame sent, the client
 * may still read it) → closed. A protocol violation leads from any state to ended, the loss of the
 * socket to closed. Event handlers of the socket never throw.
 *
 * If the {@link LoopBudget} of the event loop is spent, the connection holds back its next event: a
 * chunk of data, the end or the close. While it holds a chunk the socket is paused, so these three
 * stay in order and there is at most one chunk.
 */
export class Http2Connection
  implements FrameHandler, RequestStreamsOwner, SenderOwner, DeferredWork
{
  /** Time of the last chunk. */
  nowMillis: number = performance.now();
  readonly #options: Http2ConnectionOptions;
  readonly #owner: Http2ConnectionOwner;
  readonly #socket: Duplex;
  readonly #reader: FrameReader;
  readonly #sender: FrameSender;
  readonly #streams: RequestStreams;
  readonly #peer = new PeerSettings();
  readonly #abuseBudget = new AbuseBudget(this.nowMillis);
  readonly #pings: PingPolicy;
  readonly #keepalive: KeepaliveMonitor;
  #state: "open" | "draining" | "ended" | "closed" = "open";
  #hasSettings = false;
  #isPaused = false;
  readonly #loopBudget: LoopBudget;
  readonly #isKernelSocket: boolean;
  #heldChunk: Buffer | undefined;
  #isEndHeld = false;
  #isLost = false;
  #settingsTimer: NodeJS.Timeout | undefined;
  #blockTimer: NodeJS.Timeout | undefined;
  #lingerTimer: NodeJS.Timeout | undefined;
  #farewellTimer: NodeJS.Timeout | undefined;
  /** When the last large response was passed to the socket. */
  #largeSentMillis = -Infinity;

  constructor(
    options: Http2ConnectionOptions,
    socket: Duplex,
    shared: SharedByConnections,
    owner: Http2ConnectionOwner,
  ) {
    this.#options = options;
    this.#owner = owner;
    this.#socket = socket;
    this.#reader = new FrameReader(this);
    this.#loopBudget = shared.loopBudget;
    this.#isKernelSocket = socket instanceof Socket && !(socket instanceof TLSSocket);
    this.#sender = new FrameSender(socket, this.#isKernelSocket, shared, this);
    this.#pings = new PingPolicy(options.minPingIntervalMillis);
    this.#streams = new RequestStreams(
      {
        maxConcurrentStreams: options.maxConcurrentStreams,
        maxHeaderBytes: options.maxHeaderBytes,
      },
      this.#sender,
      this.#peer,
      this.#abuseBudget,
      this,
    );
    this.#keepalive = new KeepaliveMonitor(
      { silenceMillis: options.silenceMillis, responseMillis: options.keepaliveTimeoutMillis },
      () => this.#sender.control(FrameType.PING, 0, 0, probePing),
      () => socket.destroy(),
    );
  }

  /**
   * Whether new requests are refused with REFUSED_STREAM, after which clients may try another
   * server.
   */
  get isRefusing(): boolean {
    return this.#state !== "open";
  }

  /** Starts handling the socket. */
  start(): void {
    const socket = this.#socket;
    this.#sendSettings();
    this.#streams.openWindow();
    this.#settingsTimer = setTimeout(() => {
      this.#fail(ErrorCode.SETTINGS_TIMEOUT, "settings not acknowledged in time");
    }, this.#options.answerTimeoutMillis);
    this.#settingsTimer.unref();
    socket.on("error", () => undefined); // The close that follows is what counts.
    socket.on("close", () => this.#handleClose());
    socket.allowHalfOpen = true; // Otherwise the socket would close before we have handled its end.
    socket.on("end", () => this.#takeEnd());
    readSocket(socket, (chunk) => this.#takeChunk(chunk));
  }

  /**
   * Accepts no more requests, and closes when the last stream has ended (RFC 9113, 6.8). A client
   * that is owed nothing is not waited for: it may be suspended, and nobody is served meanwhile.
   */
  drain(): void {
    if (this.#state !== "open") return;
    this.#handleHeldChunk(); // This chunk arrived earlier.
    this.#state = "draining";
    let wasOwed = this.#isOwed();
    this.#farewellTimer = setInterval(() => {
      const isOwed = this.#isOwed();
      if (!wasOwed && !isOwed) this.#socket.destroy();
      wasOwed = isOwed;
    }, farewellMillis);
    if (this.#streams.table.size > 0) {
      this.#goAway(maxWindowBytes, ErrorCode.NO_ERROR, "server is shutting down");
      this.#sender.control(FrameType.PING, 0, 0, drainPing);
    }
    this.#endIfDrained();
  }

  /** Asks the handlers of all streams to end now. */
  shutDown(): void {
    for (const stream of this.#streams.table.values()) stream.handler?.onShutdown();
  }

  /** Closes the socket. */
  destroy(): void {
    this.#socket.destroy();
  }

  runDeferred(): void {
    if (this.#state === "closed") this.#lose();
    else if (this.#isEndHeld) this.#handleEnd();
    else this.#handleHeldChunk();
  }

  /** Ends a stream because its request is malformed (RFC 9113, 8.1.1). */
  refuseMalformed(stream: Http2Stream): void {
    this.#streams.failStream(stream, ErrorCode.PROTOCOL_ERROR);
  }

  onFrame(
    type: number,
    flags: number,
    id: number,
    bytes: Buffer,
    begin: number,
    end: number,
  ): void {
    if (this.#streams.isWithinBlock && type !== FrameType.CONTINUATION) {
      throw protocolError("frame within a header block");
    }
    if (!this.#hasSettings && type !== FrameType.SETTINGS) {
      throw protocolError("first frame is not SETTINGS");
    }
    switch (type) {
      case FrameType.DATA:
        return this.#streams.onData(id, flags, bytes, begin, end);
      case FrameType.HEADERS:
        return this.#streams.onHeaders(id, flags, bytes, begin, end);
      case FrameType.CONTINUATION:
        return this.#streams.onContinuation(id, flags, bytes, begin, end);
      case FrameType.RST_STREAM:
        if (id === 0) throw protocolError("RST_STREAM on stream 0");
        return this.#streams.onReset(id, end - begin);
      case FrameType.WINDOW_UPDATE:
        return this.#streams.onWindowUpdate(id, bytes, begin, end);
      case FrameType.SETTINGS:
        return this.#onSettings(flags, id, bytes, begin, end);
      case FrameType.PING:
        return this.#onPing(flags, id, bytes, begin, end);
      case FrameType.PRIORITY:
        if (id === 0) throw protocolError("PRIORITY on stream 0");
        return this.#onPriority(id, end - begin);
      case FrameType.GOAWAY:
        if (id !== 0) throw protocolError(`GOAWAY on stream ${id}`);
        if (end - begin < 8) throw frameSizeError("GOAWAY", end - begin);
        return;
      case FrameType.PUSH_PROMISE:
        throw protocolError("PUSH_PROMISE from a client");
      default: // Ignore unknown types (RFC 9113, 4.1), but not unlimited numbers of them.
        this.#pay(1, "too_many_unknown_frames");
    }
  }

  onRequest(stream: Http2Stream, list: HeaderList): void {
    this.#owner.onRequest(stream, list);
  }

  onStreamClosed(): void {
    // Later, because the end of the last response may not have been written yet.
    if (this.#state === "draining") process.nextTick(() => this.#endIfDrained());
  }

  onStreamFrames(): void {
    this.#pings.forgive();
  }

  onResponseSent(stream: Http2Stream): void {
    if (stream.isLarge) this.#largeSentMillis = performance.now();
    this.#streams.onResponseSent(stream);
  }

  onWritable(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    if (this.#heldChunk === undefined) this.#socket.resume();
  }

  onInternalError(error: unknown): void {
    this.#owner.onInternalError(error);
    this.#fail(ErrorCode.INTERNAL_ERROR, "internal error");
  }

  #takeChunk(chunk: Buffer): void {
    if (this.#state === "ended" || this.#state === "closed") return;
    this.nowMillis = performance.now();
    this.#keepalive.lastMillis = this.nowMillis;
    if (!this.#loopBudget.isSpent(this.nowMillis)) {
      this.#handleChunk(chunk);
      return;
    }
    this.#heldChunk = chunk;
    this.#socket.pause();
    this.#loopBudget.hold(this, chunk.length);
  }

  #handleHeldChunk(): void {
    const chunk = this.#dropChunk();
    if (chunk === undefined) return;
    if (this.#state !== "ended") this.#handleChunk(chunk);
    if (!this.#isPaused) this.#socket.resume();
  }

  #dropChunk(): Buffer | undefined {
    const chunk = this.#heldChunk;
    if (chunk === undefined) return undefined;
    this.#heldChunk = undefined;
    this.#loopBudget.release(chunk.length);
    return chunk;
  }

  #handleChunk(chunk: Buffer): void {
    // The flush below sends everything that the handlers write, so no other needs to be scheduled.
    this.#sender.isDirty = true;
    try {
      this.#reader.push(chunk);
    } catch (error) {
      this.#sender.flush();
      if (error instanceof ConnectionError) this.#fail(error.errorCode, error.message);
      else if (error instanceof HpackError) this.#fail(ErrorCode.COMPRESSION_ERROR, error.message);
      else this.onInternalError(error);
      return;
    }
    this.#sender.flush();
    this.#watchBlock();
    // Do not read from a client that does not read its responses.
    if (this.#sender.isBlocked && !this.#isPaused) {
      this.#isPaused = true;
      this.#socket.pause();
    }
  }

  #watchBlock(): void {
    if (this.#streams.isWithinBlock === (this.#blockTimer !== undefined)) return;
    clearTimeout(this.#blockTimer);
    this.#blockTimer = undefined;
    if (!this.#streams.isWithinBlock) return;
    this.#blockTimer = setTimeout(() => {
      this.#fail(ErrorCode.ENHANCE_YOUR_CALM, "header block not finished in time");
    }, this.#options.answerTimeoutMillis);
    this.#blockTimer.unref();
  }

  #onSettings(flags: number, id: number, bytes: Buffer, begin: number, end: number): void {
    const length = end - begin;
    if (id !== 0) throw protocolError(`SETTINGS on stream ${id}`);
    if ((flags & FrameFlag.ACK) !== 0) {
      if (length !== 0) throw frameSizeError("SETTINGS acknowledgement", length);
      if (!this.#hasSettings) throw protocolError("first frame is not SETTINGS");
      clearTimeout(this.#settingsTimer);
      return;
    }
    if (length % 6 !== 0) throw frameSizeError("SETTINGS", length);
    if (this.#hasSettings) this.#pay(settingsPrice, "too_many_settings");
    this.#hasSettings = true;
    const { headerTableBytes, initialWindowBytes } = this.#peer;
    this.#peer.apply(bytes, begin, end);
    const { minHeaderTableBytes } = this.#peer;
    if (
      this.#peer.headerTableBytes !== headerTableBytes ||
      minHeaderTableBytes < headerTableBytes
    ) {
      // If the table was smaller in between, it is empty now (RFC 7541, 4.2).
      this.#sender.encoder.setMaxTableBytes(minHeaderTableBytes);
      this.#sender.encoder.setMaxTableBytes(this.#peer.headerTableBytes);
    }
    const change = this.#peer.initialWindowBytes - initialWindowBytes;
    if (change !== 0) this.#streams.onInitialWindow(change);
    this.#sender.control(FrameType.SETTINGS, FrameFlag.ACK, 0, emptyPayload);
  }

  #onPing(flags: number, id: number, bytes: Buffer, begin: number, end: number): void {
    if (id !== 0) throw protocolError(`PING on stream ${id}`);
    if (end - begin !== 8) throw frameSizeError("PING", end - begin);
    const payload = bytes.subarray(begin, end);
    if ((flags & FrameFlag.ACK) !== 0) {
      if (this.#state === "draining" && payload.equals(drainPing)) {
        // Requests sent before the client saw the first GOAWAY have arrived by now.
        this.#goAway(this.#streams.table.lastId, ErrorCode.NO_ERROR, "server is shutting down");
      }
      return;
    }
    if (this.#pings.isAbuse(this.nowMillis)) {
      throw new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, "too_many_pings");
    }
    this.#sender.control(FrameType.PING, FrameFlag.ACK, 0, payload);
  }

  #onPriority(id: number, length: number): void {
    this.#pay(1, "too_many_priorities");
    if (length === 5) return;
    const stream = this.#streams.table.get(id);
    if (stream === undefined) throw frameSizeError("PRIORITY", length);
    this.#streams.failStream(stream, ErrorCode.FRAME_SIZE_ERROR);
  }

  #sendSettings(): void {
    const { maxConcurrentStreams, maxHeaderBytes } = this.#options;
    const settings: [number, number][] = [[SettingId.MAX_HEADER_LIST_SIZE, maxHeaderBytes]];
    if (maxConcurrentStreams < 2 ** 32 - 1) {
      settings.push([SettingId.MAX_CONCURRENT_STREAMS, maxConcurrentStreams]);
    }
    this.#sender.control(FrameType.SETTINGS, 0, 0, settingsPayload(settings));
  }

  #goAway(lastId: number, code: ErrorCode, text: string): void {
    const payload = Buffer.alloc(8 + Buffer.byteLength(text));
    payload.writeUInt32BE(lastId, 0);
    payload.writeUInt32BE(code, 4);
    payload.write(text, 8);
    this.#sender.control(FrameType.GOAWAY, 0, 0, payload);
  }

  /** Whether the client would lose a response if the socket were closed now. O(streams). */
  #isOwed(): boolean {
    // The end of a large response may still wait in the kernel for a slow client.
    if (performance.now() - this.#largeSentMillis < this.#options.keepaliveTimeoutMillis)
      return true;
    for (const stream of this.#streams.table.values())
      if (!(stream.isResumable && stream.isEnding)) return true;
    return false;
  }

  #endIfDrained(): void {
    if (this.#state !== "draining" || this.#streams.table.size > 0) return;
    this.#goAway(this.#streams.table.lastId, ErrorCode.NO_ERROR, "server is shutting down");
    // The last responses may still be on their way to a slow client. Closing the socket would cut
    // them off.
    this.#end(this.#options.keepaliveTimeoutMillis);
  }

  /** Ends the connection because of an error, the client's or ours. */
  #fail(code: ErrorCode, text: string): void {
    if (this.#state === "ended" || this.#state === "closed") return;
    this.#goAway(this.#streams.table.lastId, code, text);
    this.#end(faultLingerMillis);
    this.#streams.onConnectionLost();
  }

  /** @param lingerMillis - How long the client may take to close the connection. */
  #end(lingerMillis: number): void {
    this.#state = "ended";
    this.#reader.stop();
    this.#stopTimers();
    this.#sender.end();
    this.#dropChunk();
    this.#isPaused = false;
    this.#socket.resume(); // To notice when the client closes.
    this.#lingerTimer = setTimeout(() => this.#socket.destroy(), lingerMillis);
  }

  #takeEnd(): void {
    this.#isEndHeld = this.#loopBudget.isSpent(performance.now());
    if (this.#isEndHeld) this.#loopBudget.holdClose(this);
    else this.#handleEnd();
  }

  #handleEnd(): void {
    this.#isEndHeld = false;
    this.#sender.stop();
    this.#streams.onConnectionLost();
    const hasWrittenAll = this.#isKernelSocket && this.#socket.writableLength === 0;
    if (this.#state === "ended" || hasWrittenAll) this.#socket.destroy();
    else this.#socket.end();
  }

  #handleClose(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#reader.stop();
    this.#sender.stop();
    this.#stopTimers();
    clearTimeout(this.#lingerTimer);
    clearInterval(this.#farewellTimer);
    this.#dropChunk();
    if (this.#isEndHeld) return; // The held end will be handled later.
    if (this.#loopBudget.isSpent(performance.now())) this.#loopBudget.holdClose(this);
    else this.#lose();
  }

  /** Ends the remaining streams of a closed connection. */
  #lose(): void {
    if (this.#isLost) return;
    this.#isLost = true;
    this.#streams.onConnectionLost();
    this.#owner.onClosed();
  }

  #stopTimers(): void {
    this.#keepalive.stop();
    clearTimeout(this.#settingsTimer);
    clearTimeout(this.#blockTimer);
  }

  #pay(price: number, what: string): void {
    if (this.#abuseBudget.pay(this.nowMillis, price)) return;
    throw new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, what);
  }
}
