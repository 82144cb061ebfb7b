import { ErrorCode } from "../../src/http2/error-code.ts";
import { FrameFlag, FrameType } from "../../src/http2/frame.ts";

/** The first bytes of a client. */
export const preface: Buffer = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1");

/** A received frame. */
export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
  readonly payload: Buffer;
}

/** What {@link encodeFrame} takes beside the payload. */
export interface FrameHead {
  readonly type: number;
  readonly flags?: number;
  /** The stream's id, including the reserved bit if that is to be set. */
  readonly stream?: number;
  /** A false length of the payload. */
  readonly length?: number;
}

/** Encodes any frame, valid or not. */
export function encodeFrame(head: FrameHead, payload: Uint8Array = Buffer.alloc(0)): Buffer {
  const bytes = Buffer.alloc(9);
  bytes.writeUIntBE(head.length ?? payload.length, 0, 3);
  bytes[3] = head.type;
  bytes[4] = head.flags ?? 0;
  bytes.writeUInt32BE((head.stream ?? 0) >>> 0, 5);
  return Buffer.concat([bytes, payload]);
}

/** How a DATA or HEADERS frame differs from the plain one. */
export interface FrameOptions {
  readonly endStream?: boolean;
  /** @default true */
  readonly endHeaders?: boolean;
  /** Bytes of padding; undefined sends no PADDED flag. */
  readonly padding?: number;
  /** A false length of the padding. */
  readonly padLength?: number;
  readonly paddingByte?: number;
  /** Stream that this one depends on; undefined sends no PRIORITY flag. */
  readonly dependsOn?: number;
}

/** A DATA frame. */
export function data(stream: number, bytes: Uint8Array, options: FrameOptions = {}): Buffer {
  const flags = (options.endStream === true ? FrameFlag.END_STREAM : 0) | paddedFlag(options);
  return encodeFrame({ type: FrameType.DATA, flags, stream }, pad(bytes, options));
}

/** The whole content of a request, in as many DATA frames as it takes. */
export function dataFrames(stream: number, bytes: Buffer, frameBytes = 16_384): Buffer {
  const frames: Buffer[] = [];
  for (let at = 0; at === 0 || at < bytes.length; at += frameBytes) {
    const endStream = at + frameBytes >= bytes.length;
    frames.push(data(stream, bytes.subarray(at, at + frameBytes), { endStream }));
  }
  return Buffer.concat(frames);
}

/** A HEADERS frame. */
export function headers(stream: number, block: Uint8Array, options: FrameOptions = {}): Buffer {
  let flags = paddedFlag(options);
  if (options.endStream === true) flags |= FrameFlag.END_STREAM;
  if (options.endHeaders !== false) flags |= FrameFlag.END_HEADERS;
  let payload = block;
  if (options.dependsOn !== undefined) {
    flags |= FrameFlag.PRIORITY;
    payload = Buffer.concat([uint32(options.dependsOn), Buffer.from([15]), block]);
  }
  return encodeFrame({ type: FrameType.HEADERS, flags, stream }, pad(payload, options));
}

/** A CONTINUATION frame. */
export function continuation(stream: number, block: Uint8Array, endHeaders: boolean): Buffer {
  const flags = endHeaders ? FrameFlag.END_HEADERS : 0;
  return encodeFrame({ type: FrameType.CONTINUATION, flags, stream }, block);
}

/** A PRIORITY frame. */
export function priority(stream: number, dependsOn: number): Buffer {
  const payload = Buffer.concat([uint32(dependsOn), Buffer.from([15])]);
  return encodeFrame({ type: FrameType.PRIORITY, stream }, payload);
}

/** A RST_STREAM frame. */
export function rstStream(stream: number, code: number): Buffer {
  return encodeFrame({ type: FrameType.RST_STREAM, stream }, uint32(code));
}

/** A SETTINGS frame with pairs of identifier and value. */
export function settings(...pairs: readonly (readonly [number, number])[]): Buffer {
  const payload = Buffer.alloc(pairs.length * 6);
  for (const [index, [identifier, value]] of pairs.entries()) {
    payload.writeUInt16BE(identifier, index * 6);
    payload.writeUInt32BE(value, index * 6 + 2);
  }
  return encodeFrame({ type: FrameType.SETTINGS }, payload);
}

/** The acknowledgement of a SETTINGS frame. */
export const settingsAck: Buffer = encodeFrame({ type: FrameType.SETTINGS, flags: FrameFlag.ACK });

/** A PING frame of eight bytes. */
export function ping(opaque: Uint8Array = Buffer.alloc(8), flags = 0): Buffer {
  return encodeFrame({ type: FrameType.PING, flags }, opaque);
}

/** A GOAWAY frame. */
export function goAway(lastStream: number, code: number, debug = ""): Buffer {
  const payload = Buffer.concat([uint32(lastStream), uint32(code), Buffer.from(debug)]);
  return encodeFrame({ type: FrameType.GOAWAY }, payload);
}

/** A WINDOW_UPDATE frame; stream 0 is the connection. */
export function windowUpdate(stream: number, increment: number): Buffer {
  return encodeFrame({ type: FrameType.WINDOW_UPDATE, stream }, uint32(increment));
}

/** Four bytes, most significant first. */
function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value >>> 0);
  return bytes;
}

/** A field line: name and value, one character a byte. */
export type Field = readonly [name: string, value: string];

/** Fields that replace the usual ones of a request or, by undefined, remove them. */
export type FieldChanges = Readonly<Record<string, string | undefined>>;

/** Writes field lines as literals without indexing and without Huffman code (RFC 7541, 6.2.2). */
export function encodeFields(fields: readonly Field[]): Buffer {
  return Buffer.concat(fields.flatMap(([name, value]) => [Buffer.of(0), text(name), text(value)]));
}

/** The field block of a gRPC request. */
export function block(path: string, changes: FieldChanges = {}): Buffer {
  const fields: FieldChanges = {
    ":method": "POST",
    ":scheme": "http",
    ":path": path,
    ":authority": "localhost",
    "content-type": "application/grpc",
    te: "trailers",
    ...changes,
  };
  return encodeFields(
    Object.entries(fields).flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])),
  );
}

/** A whole unary call: HEADERS and one message. */
export function call(stream: number, path: string, message: string | Uint8Array = "hello"): Buffer {
  return Buffer.concat([headers(stream, block(path)), dataFrames(stream, grpcMessage(message))]);
}

/** One message in gRPC's framing. `length` replaces its true length. */
export function grpcMessage(message: string | Uint8Array, flag = 0, length?: number): Buffer {
  const bytes = Buffer.from(message);
  return Buffer.concat([Buffer.from([flag]), uint32(length ?? bytes.length), bytes]);
}

/** Cuts bytes into pieces of these sizes, again and again. */
export function* pieces(bytes: Buffer, sizes: readonly number[]): Generator<Buffer> {
  let begin = 0;
  for (let index = 0; begin < bytes.length; index += 1) {
    const end = begin + (sizes[index % sizes.length] ?? 1);
    yield bytes.subarray(begin, end);
    begin = end;
  }
}

/** Takes the whole frames out of a stream of bytes. */
export class FrameReader {
  #rest: Buffer = Buffer.alloc(0);

  read(chunk: Buffer): readonly Frame[] {
    this.#rest = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    const frames: Frame[] = [];
    for (;;) {
      const bytes = this.#rest;
      if (bytes.length < 9) return frames;
      const end = 9 + bytes.readUIntBE(0, 3);
      if (bytes.length < end) return frames;
      frames.push({
        type: bytes.readUInt8(3),
        flags: bytes.readUInt8(4),
        stream: bytes.readUInt32BE(5),
        payload: Buffer.from(bytes.subarray(9, end)),
      });
      this.#rest = bytes.subarray(end);
    }
  }
}

/** Describes a frame in one line. */
export function describeFrame({ type, flags, stream, payload }: Frame): string {
  const name = Object.keys(FrameType)[type] ?? type;
  return `${name} stream ${stream} flags ${flags} ${payload.toString("latin1", 0, 60)}`;
}

/** Name of an error code (RFC 9113, 7). */
export function errorName(code: number): string {
  return Object.keys(ErrorCode)[code] ?? String(code);
}

function paddedFlag(options: FrameOptions): number {
  return options.padding === undefined && options.padLength === undefined ? 0 : FrameFlag.PADDED;
}

function pad(bytes: Uint8Array, options: FrameOptions): Uint8Array {
  if (paddedFlag(options) === 0) return bytes;
  const padding = options.padding ?? 0;
  return Buffer.concat([
    Buffer.from([options.padLength ?? padding]),
    bytes,
    Buffer.alloc(padding, options.paddingByte ?? 0),
  ]);
}

/** A string without Huffman code (RFC 7541, 5.2), of less than 16 KiB. */
function text(value: string): Buffer {
  const bytes = Buffer.from(value, "latin1");
  const rest = bytes.length - 127;
  if (rest < 0) return Buffer.concat([Buffer.of(bytes.length), bytes]);
  return Buffer.concat([Buffer.of(127, (rest & 127) | 128, rest >> 7), bytes]);
}
