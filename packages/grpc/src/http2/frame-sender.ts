import type { Duplex } from "node:stream";
import { HpackEncoder } from "../hpack/hpack-encoder.ts";
import { ErrorCode } from "./error-code.ts";
import {
  FrameFlag,
  maxFrameBytes,
  frameHeadBytes,
  FrameType,
  initialWindowBytes,
} from "./frame.ts";
import type { Http2Stream } from "./http2-stream.ts";
import { StreamQueue } from "./stream-queue.ts";
import type { WriteBuffer } from "./write-buffer.ts";

/** Events that a {@link FrameSender} reports to its connection. */
export interface SenderOwner {
  /** Frames of streams were sent. */
  onStreamFrames(): void;
  /** The last frame of a response was sent. */
  onResponseSent(stream: Http2Stream): void;
  /** The socket accepts data again. */
  onWritable(): void;
  /** A flush failed because of a bug in this program. */
  onInternalError(error: unknown): void;
}

/** Collects the connections with pending frames and flushes them together. */
export interface FlushQueue {
  /** Schedules one call of the sender's `flush`. */
  add(sender: FrameSender): void;
}

const noBytes = Buffer.alloc(0);
/** A TLS socket never completes a write immediately. This much may be pending in it. */
const maxUnfinishedBytes = 65_536;
const controlBytesAtFirst = 64;
/** Above this many waiting bytes, new requests are refused. */
const maxWaitingBytes = 67_108_864;
/** Above this many, responses larger than an initial window may no longer start waiting. */
const maxWaitingLargeBytes = 134_217_728;
/** Above this many, no response may start waiting. */
const maxWaitingAllBytes = 268_435_456;
/**
 * After writing this much, the connection yields to the rest of the event loop, however fast the
 * client reads.
 */
const maxIterationBytes = 1_048_576;
/** Estimated memory of a waiting stream besides the bytes it has to send. */
const waitingStreamBytes = 1_024;

/**
 * The sending half of a connection.
 *
 * Responses are not written immediately. Streams with something to send wait in a queue. Once the
 * running code has returned, a flush takes one frame from each, round by round, as far as the
 * flow-control windows and the socket allow, and writes them together. So small responses need not
 * wait behind a large one. Where a stream waits:
 *
 * ```
 *            is the stream's window open?   is the connection's window open?
 * ready ───┬─ yes ──────────────────────┬─ yes → send a frame, then to the end of ready
 *          └─ no → in no queue; its      └─ no → in windowBlocked, which is served
 *             WINDOW_UPDATE wakes it            before ready once the window opens
 * ```
 */
export class FrameSender {
  readonly encoder: HpackEncoder = new HpackEncoder();
  sendWindow: number = initialWindowBytes;
  /**
   * Whether sending has to pause: the kernel did not accept all bytes, or other work comes first.
   */
  isBlocked = false;
  isDirty = false;
  /** Memory held by the streams that wait for a window, without responses that take turns. */
  waitingBytes = 0;
  readonly #socket: Duplex;
  readonly #isKernelSocket: boolean;
  readonly #buffer: WriteBuffer;
  readonly #flushes: FlushQueue;
  readonly #owner: SenderOwner;
  readonly #onWritten: () => void;
  readonly #ready = new StreamQueue();
  readonly #windowBlocked = new StreamQueue();
  /** Frames that belong to no response. They are sent first. */
  #control: Buffer = Buffer.alloc(controlBytesAtFirst);
  #controlBytes = 0;
  /** Bytes written since this connection last yielded to the event loop. */
  #iterationBytes = 0;
  #isYielding = false;
  #isEnded = false;

  /** @param isKernelSocket - Whether the buffer can be reused once a write has completed. */
  constructor(
    socket: Duplex,
    isKernelSocket: boolean,
    shared: { readonly buffer: WriteBuffer; readonly flushes: FlushQueue },
    owner: SenderOwner,
  ) {
    this.#socket = socket;
    this.#isKernelSocket = isKernelSocket;
    this.#buffer = shared.buffer;
    this.#flushes = shared.flushes;
    this.#owner = owner;
    this.#onWritten = () => this.#handleWritten();
  }

  /** Bytes of the frames that belong to no response and wait for the socket. */
  get controlBytes(): number {
    return this.#controlBytes;
  }

  /** Whether so much is waiting for the client that new requests should be refused. */
  get isFull(): boolean {
    return this.waitingBytes > maxWaitingBytes;
  }

  /** Queues a stream that is not queued yet. */
  enqueue(stream: Http2Stream): void {
    if (stream.isWindowBlocked) {
      // A stream with data keeps its place in the queue. One that only has to end needs no window.
      const bytesLeft = stream.source?.bytesLeft ?? 0;
      if (bytesLeft > 0 && !this.#isOverflow(stream, bytesLeft)) {
        this.#count(stream, bytesLeft);
        return;
      }
      this.#unblock(stream);
    }
    stream.isQueued = true;
    this.#ready.push(stream);
    if (!this.isDirty) this.#markDirty();
  }

  /** Extends the window of the connection. */
  extendWindow(bytes: number): void {
    this.sendWindow += bytes;
    if (this.#windowBlocked.isEmpty || this.sendWindow <= 0) return;
    this.#markDirty();
  }

  /** Removes a stream that has ended. Its remaining data is not sent. */
  forget(stream: Http2Stream): void {
    this.#uncount(stream);
    if (stream.isWindowBlocked) this.#unblock(stream);
  }

  /** Sends a frame that belongs to no response, before all responses. */
  control(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    const at = this.#reserveControl(frameHeadBytes + payload.length);
    const control = this.#control;
    control.writeUIntBE(payload.length, at, 3);
    control[at + 3] = type;
    control[at + 4] = flags;
    control.writeUInt32BE(streamId, at + 5);
    control.set(payload, at + frameHeadBytes);
  }

  /** Sends a frame whose payload is one number: RST_STREAM or WINDOW_UPDATE. */
  controlNumber(type: number, streamId: number, value: number): void {
    const at = this.#reserveControl(frameHeadBytes + 4);
    const control = this.#control;
    control.writeUIntBE(4, at, 3);
    control[at + 3] = type;
    control[at + 4] = 0;
    control.writeUInt32BE(streamId, at + 5);
    control.writeUInt32BE(value, at + frameHeadBytes);
  }

  /** Writes the pending frames, as far as the windows and the socket allow. Never throws. */
  flush(): void {
    this.isDirty = false;
    if (this.isBlocked || this.#isEnded) return;
    try {
      this.#flush(this.#buffer);
    } catch (error) {
      this.#buffer.clear();
      this.#owner.onInternalError(error);
    }
  }

  /** Sends no more frames of streams. Closes the sending side after the pending control frames. */
  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    if (this.#controlBytes > 0) {
      this.#socket.write(this.#control.subarray(0, this.#controlBytes));
      // The socket may read this buffer later, so it must not be reused.
      this.#control = Buffer.alloc(0);
      this.#controlBytes = 0;
    }
    this.#socket.end();
  }

  /** Stops sending, because the socket is gone. */
  stop(): void {
    this.#isEnded = true;
  }

  #flush(buffer: WriteBuffer): void {
    if (this.#controlBytes > 0) {
      buffer.append(this.#control, this.#controlBytes);
      this.#controlBytes = 0;
      if (this.#control.length > 1_024) this.#control = Buffer.alloc(controlBytesAtFirst);
    }
    let stream = this.#next();
    if (stream !== undefined) this.#owner.onStreamFrames();
    while (stream !== undefined) {
      if (buffer.isFull) {
        this.#write(buffer);
        if (this.isBlocked) {
          stream.isQueued = true;
          this.#ready.unshift(stream);
          return;
        }
      }
      stream.isQueued = false;
      if (!stream.isClosed) this.#sendOf(stream, buffer);
      stream = this.#next();
    }
    if (buffer.length > 0) this.#write(buffer);
  }

  /**
   * Takes the next stream. Streams that wait for the connection's window are taken only while it is
   * open. There may be thousands of them, and a client may open the window byte by byte.
   */
  #next(): Http2Stream | undefined {
    if (this.#windowBlocked.isEmpty || this.sendWindow <= 0) return this.#ready.shift();
    const stream = this.#windowBlocked.shift();
    if (stream !== undefined) stream.isWindowBlocked = false;
    return stream;
  }

  /**
   * Sends a stream's next frames: its headers, at most one frame of data, and its end if reached.
   */
  #sendOf(stream: Http2Stream, buffer: WriteBuffer): void {
    const { source, id } = stream;
    if (stream.head !== undefined) {
      if (this.waitingBytes > maxWaitingLargeBytes) this.#refuseToWait(stream);
      const isAll = stream.isEnding && stream.trailers === undefined;
      const block = this.encoder.encode(stream.head);
      stream.head = undefined;
      buffer.headers(block, isAll ? FrameFlag.END_STREAM : 0, id);
      if (isAll) {
        this.#endStream(stream, buffer);
        return;
      }
    }
    if (source !== undefined && source.bytesLeft > 0) {
      const isMore = this.#sendData(stream, source.bytesLeft, buffer);
      stream.handler?.onSent();
      if (isMore) return;
    }
    if (stream.isEnding && stream.trailers !== undefined) {
      buffer.headers(this.encoder.encode(stream.trailers), FrameFlag.END_STREAM, id);
      this.#endStream(stream, buffer);
    }
  }

  /** @returns Whether there is more data. The stream is then waiting in the right place. */
  #sendData(stream: Http2Stream, bytesLeft: number, buffer: WriteBuffer): boolean {
    let length = bytesLeft < maxFrameBytes ? bytesLeft : maxFrameBytes;
    if (length > stream.sendWindow) length = stream.sendWindow;
    if (length > this.sendWindow) length = this.sendWindow;
    if (length > 0) {
      buffer.frameHead(length, FrameType.DATA, 0, stream.id);
      stream.source?.copyTo(buffer.bytes, buffer.length, length);
      buffer.length += length;
      stream.sendWindow -= length;
      this.sendWindow -= length;
      if (length === bytesLeft) {
        if (stream.waitingBytes > 0) this.#uncount(stream);
        return false;
      }
    }
    // A stream that used up the connection's window goes to the end of the ready queue, so that the
    // streams blocked before it are served first.
    if (stream.sendWindow > 0 && (this.sendWindow > 0 || length > 0)) {
      if (stream.waitingBytes > 0) this.#uncount(stream);
      stream.isQueued = true;
      this.#ready.push(stream);
      return true;
    }
    const rest = bytesLeft - Math.max(0, length);
    const isOverflow = this.#isOverflow(stream, rest);
    this.#count(stream, rest);
    if (stream.sendWindow > 0) {
      stream.isWindowBlocked = true;
      this.#windowBlocked.push(stream);
    }
    if (isOverflow) stream.handler?.onOverflow();
    return true;
  }

  /** Fails a response before it starts, if its remaining data would not be allowed to wait. */
  #refuseToWait(stream: Http2Stream): void {
    const bytesLeft = stream.source?.bytesLeft ?? 0;
    const isWaiting = bytesLeft > stream.sendWindow || bytesLeft > this.sendWindow;
    if (isWaiting && this.#isOverflow(stream, bytesLeft)) stream.handler?.onOverflow();
  }

  /**
   * Whether a stream with this many bytes must not wait, because too much is waiting already. One
   * response may always wait, however large it is. A stream that is already waiting may stay,
   * unless it gets more data.
   */
  #isOverflow(stream: Http2Stream, bytes: number): boolean {
    if (stream.takesTurns || bytes + waitingStreamBytes <= stream.waitingBytes) return false;
    const max = bytes > initialWindowBytes ? maxWaitingLargeBytes : maxWaitingAllBytes;
    return this.waitingBytes - stream.waitingBytes > max;
  }

  #count(stream: Http2Stream, bytes: number): void {
    const counted = (stream.takesTurns ? 0 : bytes) + waitingStreamBytes;
    this.waitingBytes += counted - stream.waitingBytes;
    stream.waitingBytes = counted;
  }

  #uncount(stream: Http2Stream): void {
    this.waitingBytes -= stream.waitingBytes;
    stream.waitingBytes = 0;
  }

  #unblock(stream: Http2Stream): void {
    stream.isWindowBlocked = false;
    this.#windowBlocked.remove(stream);
  }

  #endStream(stream: Http2Stream, buffer: WriteBuffer): void {
    // Waiting data may have been discarded, for instance by a deadline.
    if (stream.waitingBytes > 0) this.#uncount(stream);
    if (!stream.isRemoteClosed) {
      // As grpc-go does: the rest of the request is no longer needed.
      buffer.reset(ErrorCode.NO_ERROR, stream.id);
    }
    this.#owner.onResponseSent(stream);
  }

  #write(buffer: WriteBuffer): void {
    const socket = this.#socket;
    this.#iterationBytes += buffer.length;
    if (this.#iterationBytes >= maxIterationBytes) this.#yield();
    if (this.#isKernelSocket) {
      // Hot: nearly always the kernel accepts all, and a callback would cost a tick.
      socket.write(buffer.view());
      if (socket.writableLength === 0) {
        buffer.clear();
        return;
      }
      buffer.replace();
      this.isBlocked = true;
      socket.write(noBytes, this.#onWritten);
    } else {
      // These sockets read the bytes later, so they need a copy.
      socket.write(Buffer.from(buffer.view()), this.#onWritten);
      buffer.clear();
      if (socket.writableLength >= maxUnfinishedBytes) this.isBlocked = true;
    }
  }

  /**
   * Pauses sending until the event loop has handled other work. Streaming handlers continue as soon
   * as the socket has accepted their data, so a client that reads as fast as they write would block
   * timers and consensus.
   */
  #yield(): void {
    this.#iterationBytes = 0;
    this.#isYielding = true;
    this.isBlocked = true;
    setImmediate(() => {
      this.#isYielding = false;
      this.#handleWritten();
    });
  }

  #handleWritten(): void {
    if (!this.isBlocked || this.#isYielding || this.#isEnded) return;
    if (this.#socket.writableLength > 0) return;
    this.isBlocked = false;
    this.#markDirty();
    this.#owner.onWritable();
  }

  #reserveControl(bytes: number): number {
    const at = this.#controlBytes;
    if (at + bytes > this.#control.length) {
      const larger = Buffer.alloc(Math.max(this.#control.length * 2, at + bytes));
      this.#control.copy(larger, 0, 0, at);
      this.#control = larger;
    }
    this.#controlBytes = at + bytes;
    this.#markDirty();
    return at;
  }

  #markDirty(): void {
    if (this.isDirty) return;
    this.isDirty = true;
    this.#flushes.add(this);
  }
}
