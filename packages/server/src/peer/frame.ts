/**
 * Frames of the peer protocol, which members send each other over TCP.
 *
 * ```
 * | length u32 | crc u32 | kind u8 | payload … |      length = 1 + payload bytes, little endian
 * ```
 *
 * The CRC-32 covers length, kind and payload: about one damaged packet in 10^7 passes the checksum
 * of TCP, and a damaged log entry must never spread. If the length were not covered, a run of 0xff
 * after it would be a valid frame, because the CRC of four such bytes is four such bytes.
 */
import { crc32 } from "node:zlib";
import type { FrameKind } from "@quorate/member";
import { asBuffer } from "@quorate/mvcc";

/** The longest accepted frame. A batch of the largest requests is far smaller. */
const maxFrameBytes: number = 256 * 1024 * 1024;

const headBytes = 9;

/** An invalid frame: the connection that sent it must be closed. */
export class FrameError extends Error {
  override readonly name = "FrameError";
  readonly code = "malformed-frame";
}

/** Up to this many bytes, one array is cheaper to check and to send than several. */
const joinedBytesMax = 4_096;

/** Puts a frame head before the payload. Long payloads are not copied. */
export function encodeFrame(kind: FrameKind, chunks: readonly Uint8Array[]): Uint8Array[] {
  let length = 1;
  for (const chunk of chunks) length += chunk.length;
  const isJoined = length <= joinedBytesMax;
  const head = Buffer.allocUnsafe(isJoined ? 8 + length : headBytes);
  head.writeUInt32LE(length, 0);
  head[8] = kind;
  const rest = isJoined ? [] : chunks;
  if (isJoined) {
    let at = headBytes;
    for (const chunk of chunks) {
      head.set(chunk, at);
      at += chunk.length;
    }
  }
  let crc = crc32(head.subarray(8), crc32(head.subarray(0, 4)));
  for (const chunk of rest) {
    // For some empty arrays zlib would return 0.
    if (chunk.length > 0) crc = crc32(chunk, crc);
  }
  head.writeUInt32LE(crc, 4);
  return [head, ...rest];
}

/** Splits the bytes of one connection into frames. */
export class FrameReader {
  readonly #onFrame: (kind: number, payload: Uint8Array) => void;
  #chunks: Uint8Array[] = [];
  #bufferedBytes = 0;
  /** Bytes needed for the next step: a frame head or a whole frame. */
  #neededBytes = headBytes;
  #maxFrameBytes: number;

  /**
   * @param onFrame - Called for each frame in order; it may keep the payload.
   * @param maxBytes - The longest accepted frame.
   */
  constructor(
    onFrame: (kind: number, payload: Uint8Array) => void,
    maxBytes: number = maxFrameBytes,
  ) {
    this.#onFrame = onFrame;
    this.#maxFrameBytes = maxBytes;
  }

  /** Accepts longer frames from now on, because the other side has identified itself. */
  trust(): void {
    this.#maxFrameBytes = maxFrameBytes;
  }

  /**
   * Adds the next bytes.
   *
   * @throws {@link FrameError} on a bad length or checksum. Do not call it again after that.
   */
  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#bufferedBytes += chunk.length;
    if (this.#bufferedBytes < this.#neededBytes) return;
    const bytes = this.#chunks.length === 1 ? asBuffer(chunk) : Buffer.concat(this.#chunks);
    let offset = 0;
    this.#neededBytes = headBytes;
    while (bytes.length - offset >= headBytes) {
      const length = bytes.readUInt32LE(offset);
      if (length === 0 || length > this.#maxFrameBytes) {
        throw new FrameError(
          `Cannot read peer frame: length is ${length}, at most ${this.#maxFrameBytes}`,
        );
      }
      const end = offset + 8 + length;
      if (end > bytes.length) {
        this.#neededBytes = 8 + length;
        break;
      }
      const body = bytes.subarray(offset + 8, end);
      const crc = crc32(body, crc32(bytes.subarray(offset, offset + 4)));
      const expected = bytes.readUInt32LE(offset + 4);
      if (crc !== expected) {
        throw new FrameError(`Cannot read peer frame: crc is ${crc}, expected ${expected}`);
      }
      offset = end;
      this.#onFrame(body[0] ?? 0, body.subarray(1));
    }
    this.#bufferedBytes = bytes.length - offset;
    this.#chunks = this.#bufferedBytes === 0 ? [] : [bytes.subarray(offset)];
  }
}
