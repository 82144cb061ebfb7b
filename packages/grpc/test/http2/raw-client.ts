import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { HpackDecoder } from "../../src/hpack/hpack-decoder.ts";
import { FrameFlag, FrameType } from "../../src/http2/frame.ts";
import {
  block,
  call,
  describeFrame,
  errorName,
  type Field,
  type FieldChanges,
  type Frame,
  FrameReader,
  headers,
  ping,
  preface,
  settings,
  settingsAck,
} from "./frames.ts";

/** How long a test waits for an expected frame. */
const deadlineMillis = 60_000;

/** How a {@link RawClient} behaves by itself. */
export interface RawClientOptions {
  /** Identifiers and values of its first SETTINGS. */
  readonly settings?: readonly (readonly [number, number])[];
  /** Acknowledges SETTINGS and PING of the server. @default true */
  readonly isPolite?: boolean;
  /** A socket that is connected already, for TLS. */
  readonly socket?: Socket;
}

/** A frame as it came, with its fields if it ended a field block. */
export interface ReceivedFrame extends Frame {
  readonly fields: readonly Field[] | undefined;
}

/** What the server said on one stream. */
export interface Answer {
  readonly httpStatus: string | undefined;
  readonly grpcStatus: string | undefined;
  /** The message as received, percent-encoded. */
  readonly grpcMessage: string | undefined;
  readonly body: Buffer;
  /** The error code of the RST_STREAM that ended the stream. */
  readonly reset: string | undefined;
}

/**
 * A client that only knows frames. It sends exactly what the test says, and collects the received
 * frames for the test.
 */
export class RawClient {
  readonly socket: Socket;
  /** All frames that came. */
  readonly seen: ReceivedFrame[] = [];
  /** Sees each frame as it comes. */
  onFrame: (frame: ReceivedFrame) => void = () => undefined;
  readonly #options: RawClientOptions;
  readonly #reader = new FrameReader();
  readonly #decoder = new HpackDecoder({
    maxTableBytes: 4_096,
    maxListBytes: 1_000_000,
    maxFields: 1_000,
  });
  /**
   * The frames that nobody has taken, in order: of all streams under undefined, and of each under
   * its id.
   */
  readonly #untaken = new Map<number | undefined, Set<ReceivedFrame>>();
  #block: Buffer[] = [];
  /** Called whenever something arrives. */
  readonly #waiting: (() => void)[] = [];
  #isClosed = false;
  #pings = 0;
  #nextStream = 1;

  constructor(port: number, options: RawClientOptions = {}) {
    this.#options = options;
    this.socket = options.socket ?? connect({ port, host: "127.0.0.1", noDelay: true });
    this.socket.on("error", () => undefined); // Tests look at the close.
    this.socket.on("data", (chunk: Buffer) => {
      for (const frame of this.#reader.read(chunk)) this.#receive(frame);
      this.#wake();
    });
    for (const event of ["end", "close"]) {
      this.socket.on(event, () => {
        this.#isClosed = true;
        this.#wake();
      });
    }
  }

  /** Connects, and exchanges preface and SETTINGS. */
  static async open(port: number, options: RawClientOptions = {}): Promise<RawClient> {
    const client = new RawClient(port, options);
    client.send(preface, settings(...(options.settings ?? [])));
    await client.expect("SETTINGS", ({ type }) => type === FrameType.SETTINGS);
    await client.expect("the acknowledgement of SETTINGS", ({ type, flags }) => {
      return type === FrameType.SETTINGS && (flags & FrameFlag.ACK) !== 0;
    });
    return client;
  }

  /** Whether the server has closed the connection, or its half of it. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Sends bytes as they are, in one write. */
  send(...chunks: readonly Uint8Array[]): void {
    if (this.socket.writable) this.socket.write(Buffer.concat(chunks));
  }

  /** The next odd stream identifier. */
  newStream(): number {
    const stream = this.#nextStream;
    this.#nextStream += 2;
    return stream;
  }

  /** Opens a stream by a HEADERS frame of a gRPC request. */
  open(path: string, changes: FieldChanges = {}): number {
    const stream = this.newStream();
    this.send(headers(stream, block(path, changes)));
    return stream;
  }

  /** A whole unary call: one message of at most a window, and the answer to it. */
  async call(path: string, message: string | Uint8Array): Promise<Answer> {
    const stream = this.newStream();
    this.send(call(stream, path, message));
    return this.answer(stream);
  }

  /** Waits for a frame and takes it: the first that nobody took. */
  async expect(
    what: string,
    matches: (frame: ReceivedFrame) => boolean,
    stream?: number,
  ): Promise<ReceivedFrame> {
    const find = (): ReceivedFrame | undefined => {
      for (const frame of this.#untaken.get(stream) ?? []) if (matches(frame)) return frame;
      return undefined;
    };
    await this.until(what, () => find() !== undefined);
    const taken = find() ?? assert.fail(`Another wait has taken ${what}`);
    for (const key of [undefined, taken.stream]) this.#untaken.get(key)?.delete(taken);
    return taken;
  }

  /** Waits for a frame of a type, on one stream if it is named. */
  expectType(type: number, stream?: number): Promise<ReceivedFrame> {
    return this.expect(`a frame of type ${type} on stream ${stream}`, (frame) => {
      return frame.type === type && (stream === undefined || frame.stream === stream);
    });
  }

  /** Waits for a GOAWAY with an error and for the close that follows, and checks the code. */
  async expectGoAway(code: string): Promise<ReceivedFrame> {
    const frame = await this.expect(`GOAWAY ${code}`, ({ type, payload }) => {
      return type === FrameType.GOAWAY && payload.readUInt32BE(4) !== 0;
    });
    assert.equal(errorName(frame.payload.readUInt32BE(4)), code);
    await this.expectClose();
    return frame;
  }

  /** Waits until the server has closed the connection. */
  async expectClose(): Promise<void> {
    await this.until("the end of the connection", () => this.isClosed);
  }

  /** Takes all frames of a stream to its end. */
  async answer(stream: number): Promise<Answer> {
    const fields = new Map<string, string>();
    const body: Buffer[] = [];
    let reset: string | undefined;
    let isEnding = false;
    for (let isOver = false; !isOver;) {
      const frame = await this.expect(
        `the answer on stream ${stream}`,
        ({ type }) => type !== FrameType.WINDOW_UPDATE,
        stream,
      );
      if (frame.type === FrameType.DATA) body.push(frame.payload);
      if (frame.type === FrameType.RST_STREAM) reset = errorName(frame.payload.readUInt32BE(0));
      for (const [name, value] of frame.fields ?? []) fields.set(name, value);
      isEnding ||=
        frame.type !== FrameType.CONTINUATION && (frame.flags & FrameFlag.END_STREAM) !== 0;
      const isWithinBlock = frame.type !== FrameType.DATA && frame.fields === undefined;
      isOver = reset !== undefined || (isEnding && !isWithinBlock);
    }
    return {
      httpStatus: fields.get(":status"),
      grpcStatus: fields.get("grpc-status"),
      grpcMessage: fields.get("grpc-message"),
      body: Buffer.concat(body),
      reset,
    };
  }

  /**
   * A round trip. Afterwards the responses to everything sent earlier have arrived, except for
   * deferred work.
   */
  async barrier(): Promise<void> {
    this.#pings += 1;
    const opaque = Buffer.alloc(8);
    opaque.writeUInt32BE(this.#pings, 4);
    this.send(ping(opaque));
    await this.expect("the answer to a PING", ({ type, payload }) => {
      return type === FrameType.PING && payload.equals(opaque);
    });
  }

  /** Waits until so many bytes of DATA came in all, and checks that no more follow. */
  async expectBytes(total: number): Promise<void> {
    const count = (): number => {
      const frames = this.seen.filter(({ type }) => type === FrameType.DATA);
      return frames.reduce((sum, { payload }) => sum + payload.length, 0);
    };
    await this.until(`${total} bytes of DATA`, () => count() >= total);
    for (let round = 0; round < 2; round += 1) await this.barrier();
    assert.equal(count(), total);
  }

  /** Waits until a condition holds. It is checked whenever data arrives. */
  async until(what: string, isDone: () => boolean): Promise<void> {
    const wait = { isLate: false };
    const timer = setTimeout(() => {
      wait.isLate = true;
      this.#wake();
    }, deadlineMillis);
    while (!isDone()) {
      if (this.isClosed || wait.isLate) {
        clearTimeout(timer);
        const frames = this.seen.slice(-20).map((frame) => `  ${describeFrame(frame)}`);
        const state = this.isClosed ? "closed" : "open";
        const text = `Expected ${what}; the connection is ${state}; the last frames:`;
        throw new Error([text, ...frames].join("\n"));
      }
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    clearTimeout(timer);
  }

  /** Frames of a type on a stream that came and were not taken. */
  untaken(type: number, stream: number): readonly ReceivedFrame[] {
    return [...(this.#untaken.get(stream) ?? [])].filter((frame) => frame.type === type);
  }

  /** Cuts the connection and waits until it is gone on this side. */
  async destroy(): Promise<void> {
    this.socket.destroy();
    if (!this.socket.closed) await once(this.socket, "close");
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  #receive(frame: Frame): void {
    let fields: readonly Field[] | undefined;
    if (frame.type === FrameType.HEADERS || frame.type === FrameType.CONTINUATION) {
      this.#block.push(frame.payload);
      if ((frame.flags & FrameFlag.END_HEADERS) !== 0) {
        const list = this.#decoder.decode(Buffer.concat(this.#block));
        fields = list.fields.map(({ name, value }) => [name, value]);
        this.#block = [];
      }
    }
    const received = { ...frame, fields };
    this.seen.push(received);
    for (const key of [undefined, received.stream])
      this.#untaken.set(key, (this.#untaken.get(key) ?? new Set<ReceivedFrame>()).add(received));
    this.onFrame(received);
    if (this.#options.isPolite === false || (frame.flags & FrameFlag.ACK) !== 0) return;
    if (frame.type === FrameType.SETTINGS) this.send(settingsAck);
    if (frame.type === FrameType.PING) this.send(ping(frame.payload, FrameFlag.ACK));
  }
}
