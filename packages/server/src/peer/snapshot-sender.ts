import { createHash } from "node:crypto";
import type { Socket } from "node:net";
import { FrameKind, type OutgoingSnapshot } from "@quorate/member";
import { onAbort } from "@quorate/platform";
import { encodeFrame, FrameReader } from "./frame.ts";
import { decodeRefusal, encodeHello, type Hello } from "./handshake.ts";
import { PeerSockets } from "./peer-sockets.ts";

/** Options of {@link streamSnapshot}. */
export interface StreamSnapshotOptions {
  /** Cancels the stream. */
  readonly signal: AbortSignal;
  readonly onSent: (bytes: number) => void;
  /** Give up if the receiver sends nothing for this long. @default 10000 */
  readonly maxSilenceMillis?: number;
  /** @default without certificates */
  readonly sockets?: PeerSockets;
}

/**
 * Streams one snapshot on a connection of its own and waits until the receiver has it on disk.
 *
 * @throws Error if the peer refuses, the connection breaks or is silent for too long, or `signal`
 *   aborts.
 */
export async function streamSnapshot(
  hello: Hello,
  url: string,
  snapshot: OutgoingSnapshot,
  { signal, onSent, maxSilenceMillis = 10_000, sockets = new PeerSockets() }: StreamSnapshotOptions,
): Promise<void> {
  const socket = sockets.connect(url);
  const stopWaiting = onAbort(signal, () => socket.destroy(new Error("Snapshot was cancelled")));
  destroyWhenSilent(socket, maxSilenceMillis);
  try {
    if (signal.aborted) throw new Error("Snapshot was cancelled");
    const welcomes = new WelcomeQueue(socket);
    await write(socket, FrameKind.hello, [encodeHello(hello)]);
    await welcomes.next();
    await write(socket, FrameKind.snapshotBegin, [snapshot.message]);
    const hash = createHash("sha256");
    for await (const chunk of snapshot.chunks) {
      hash.update(chunk);
      await write(socket, FrameKind.snapshotChunk, [chunk]);
      onSent(chunk.length);
    }
    await write(socket, FrameKind.snapshotEnd, [hash.digest()]);
    await welcomes.next();
  } finally {
    stopWaiting();
    socket.destroy();
  }
}

/**
 * Closes a connection on which nothing moves for two half periods in a row: a receiver sends pongs
 * all the time, even while it waits for its disk. One full period would not do: when a suspended
 * process continues, its timers fire before it reads what has arrived meanwhile.
 */
function destroyWhenSilent(socket: Socket, maxSilenceMillis: number): void {
  let isSuspect = false;
  socket.setTimeout(maxSilenceMillis / 2);
  socket.on("timeout", () => {
    if (isSuspect) socket.destroy(new Error("Cannot send snapshot: peer does not respond"));
    isSuspect = true;
    socket.setTimeout(maxSilenceMillis / 2);
  });
  socket.on("data", () => {
    isSuspect = false;
  });
}

async function write(
  socket: Socket,
  kind: FrameKind,
  chunks: readonly Uint8Array[],
): Promise<void> {
  // A closed socket emits no further events: waiting for one would never end.
  if (socket.destroyed) throw closedError(socket);
  let hasRoom = true;
  for (const part of encodeFrame(kind, chunks)) hasRoom = socket.write(part);
  if (hasRoom) return;
  await new Promise<void>((resolve, reject) => {
    const settle = (): void => {
      socket.off("drain", settle).off("close", settle);
      if (socket.destroyed) reject(closedError(socket));
      else resolve();
    };
    socket.on("drain", settle).on("close", settle);
  });
}

function closedError(socket: Socket): Error {
  return socket.errored ?? new Error("Cannot send snapshot: connection closed");
}

/** Waits for welcome frames. Ignores pongs; a refusal or the end of the connection is an error. */
class WelcomeQueue {
  readonly #socket: Socket;
  #welcomes = 0;
  #failure: Error | undefined;
  #wake: (() => void) | undefined;

  constructor(socket: Socket) {
    this.#socket = socket;
    const reader = new FrameReader((kind, payload) => {
      if (kind === FrameKind.welcome) this.#welcomes += 1;
      else if (kind !== FrameKind.pong) {
        this.#failure ??= new Error(decodeRefusal(payload).message);
      }
    });
    socket.on("data", (chunk: Buffer) => {
      try {
        reader.push(chunk);
      } catch (error) {
        this.#failure ??= error instanceof Error ? error : new Error(String(error));
      }
      this.#wake?.();
    });
    socket.on("error", (error) => {
      this.#failure ??= error;
    });
    socket.on("close", () => {
      this.#failure ??= new Error("Cannot send snapshot: peer closed the connection");
      this.#wake?.();
    });
  }

  async next(): Promise<void> {
    while (this.#welcomes === 0) {
      if (this.#failure !== undefined) {
        this.#socket.destroy();
        throw this.#failure;
      }
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    this.#welcomes -= 1;
  }
}
