import { FrameFlag, maxFrameBytes, frameHeadBytes, FrameType } from "./frame.ts";

const capacityBytes = 65_536;
/** Enough for every frame except very large header blocks. */
const minRoomBytes = maxFrameBytes + frameHeadBytes + 512;

/**
 * Collects the frames of one flush. All connections of a server share one buffer. That works
 * because a flush is synchronous and the kernel usually accepts all bytes immediately, and it keeps
 * the same memory warm in the cache.
 */
export class WriteBuffer {
  bytes: Buffer = Buffer.allocUnsafeSlow(capacityBytes);
  length = 0;
  #words = wordsOf(this.bytes);

  /** Whether it should be written before more is added. */
  get isFull(): boolean {
    return this.bytes.length - this.length < minRoomBytes;
  }

  /** The collected bytes. */
  view(): Buffer {
    return this.bytes.subarray(0, this.length);
  }

  /** Starts over in the same memory, after the kernel has copied the bytes. */
  clear(): void {
    if (this.bytes.length > capacityBytes) this.replace();
    else this.length = 0;
  }

  /** Starts over in new memory, because the socket still needs the old one. */
  replace(): void {
    this.bytes = Buffer.allocUnsafeSlow(capacityBytes);
    this.#words = wordsOf(this.bytes);
    this.length = 0;
  }

  /** Adds bytes as they are. */
  append(bytes: Uint8Array, length: number): void {
    this.#reserve(length);
    this.bytes.set(length === bytes.length ? bytes : bytes.subarray(0, length), this.length);
    this.length += length;
  }

  /**
   * Adds the head of a frame, whose payload the caller adds. Hot: three for each unary response.
   */
  frameHead(length: number, type: number, flags: number, streamId: number): void {
    const words = this.#words;
    const at = this.length;
    words.setInt32(at, (length << 8) | type);
    words.setUint8(at + 4, flags);
    words.setInt32(at + 5, streamId);
    this.length = at + frameHeadBytes;
  }

  /** Adds a header block, as HEADERS and as many CONTINUATIONs as it takes. */
  headers(block: Uint8Array, flags: number, streamId: number): void {
    const { length } = block;
    if (length <= maxFrameBytes) {
      this.#reserve(frameHeadBytes + length);
      this.frameHead(length, FrameType.HEADERS, flags | FrameFlag.END_HEADERS, streamId);
      const { bytes } = this;
      // Hot: header blocks of responses have one or two bytes, too few for a native copy to pay
      // off.
      if (length <= 8) {
        for (let index = 0; index < length; index += 1) {
          bytes[this.length + index] = block[index] ?? 0;
        }
      } else {
        bytes.set(block, this.length);
      }
      this.length += length;
      return;
    }
    for (let begin = 0; begin < length; begin += maxFrameBytes) {
      const end = Math.min(begin + maxFrameBytes, length);
      this.#reserve(frameHeadBytes + end - begin);
      const type = begin === 0 ? FrameType.HEADERS : FrameType.CONTINUATION;
      const endFlag = end === length ? FrameFlag.END_HEADERS : 0;
      this.frameHead(end - begin, type, (begin === 0 ? flags : 0) | endFlag, streamId);
      this.append(block.subarray(begin, end), end - begin);
    }
  }

  /** Adds a RST_STREAM. */
  reset(code: number, streamId: number): void {
    this.#reserve(frameHeadBytes + 4);
    this.frameHead(4, FrameType.RST_STREAM, 0, streamId);
    this.length = this.bytes.writeUInt32BE(code, this.length);
  }

  #reserve(length: number): void {
    if (this.length + length <= this.bytes.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(this.bytes.length * 2, this.length + length));
    this.bytes.copy(larger, 0, 0, this.length);
    this.bytes = larger;
    this.#words = wordsOf(larger);
  }
}

function wordsOf({ buffer, byteOffset, length }: Buffer): DataView {
  return new DataView(buffer, byteOffset, length);
}
