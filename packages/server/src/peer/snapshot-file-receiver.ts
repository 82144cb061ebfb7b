import type { Socket } from "node:net";
import { crc32 } from "node:zlib";
import { FrameKind, type IncomingSnapshot } from "@quorate/member";
import { type Logger, messageOf } from "@quorate/platform";
import { encodeFrame } from "./frame.ts";
import { encodeRefusal } from "./handshake.ts";

/** The content of a receiver's first welcome. Without it, 0.6.0 would send a SHA-256. */
export const acceptsCrc = 1;

/**
 * Receives one snapshot stream: a frame with the raft message, chunks, a frame with their CRC-32.
 *
 * The socket is paused while the sink writes, so that the sender is no faster than this disk. The
 * response to the last frame is a welcome, which means that the snapshot is durable, or a refusal
 * with the reason.
 */
export class SnapshotFileReceiver {
  readonly #socket: Socket;
  readonly #sink: IncomingSnapshot;
  readonly #logger: Logger;
  #tail: Promise<void> = Promise.resolve();
  #isFinished = false;
  #hasFailed = false;
  #pending = 0;
  #crc = 0;

  constructor(socket: Socket, sink: IncomingSnapshot, logger: Logger) {
    this.#socket = socket;
    this.#sink = sink;
    this.#logger = logger;
  }

  /** Whether the stream waits for the disk of this member. */
  get isBusy(): boolean {
    return this.#pending > 0;
  }

  /** Queues the next frame. Frames are processed in order. */
  handle(kind: number, payload: Uint8Array): void {
    this.#socket.pause();
    this.#pending += 1;
    this.#tail = this.#tail
      .then(() => this.#process(kind, payload))
      .catch((error: unknown) => {
        // The frames after the one that failed are ignored.
        this.#hasFailed = true;
        this.#logger.warn("snapshot stream failed", { error: String(error) });
        this.#refuse(error);
      })
      .then(() => {
        this.#pending -= 1;
        if (this.#pending === 0) this.#socket.resume();
      });
  }

  /** Removes an unfinished snapshot after the connection was closed. */
  abort(): void {
    this.#tail = this.#tail.then(async () => {
      if (this.#isFinished) return;
      this.#isFinished = true;
      await this.#sink.abort().catch((error: unknown) => {
        this.#logger.warn("snapshot clean-up failed", { error: String(error) });
      });
    });
  }

  #refuse(error: unknown): void {
    const problem = messageOf(error);
    const refusal = { reason: "malformed", message: `Snapshot was refused: ${problem}` } as const;
    for (const chunk of encodeFrame(FrameKind.refusal, [encodeRefusal(refusal)])) {
      this.#socket.write(chunk);
    }
    // Closing with unread bytes would reset the connection, and the sender would not get the
    // reason.
    this.#socket.end();
    this.abort();
  }

  async #process(kind: number, payload: Uint8Array): Promise<void> {
    if (this.#isFinished || this.#hasFailed) return;
    if (kind === FrameKind.snapshotBegin) {
      await this.#sink.begin(payload);
      return;
    }
    if (kind === FrameKind.snapshotChunk) {
      this.#crc = crc32(payload, this.#crc);
      await this.#sink.write(payload);
      return;
    }
    if (kind !== FrameKind.snapshotEnd) {
      throw new Error(`Cannot receive snapshot: unexpected frame of kind ${kind}`);
    }
    if (payload.length !== 4 || Buffer.from(payload).readUInt32LE() !== this.#crc)
      throw new Error("Cannot receive snapshot: it is not what the sender sent");
    this.#isFinished = true;
    await this.#sink.finish();
    for (const chunk of encodeFrame(FrameKind.welcome, [])) this.#socket.write(chunk);
  }
}
