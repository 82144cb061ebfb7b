import type { Socket } from "node:net";
import { crc32 } from "node:zlib";
import { FrameKind, type OutgoingSnapshot } from "@quorate/member";
import { onAbort } from "@quorate/platform";
import { converse } from "./conversation.ts";
import { encodeFrame } from "./frame.ts";
import { decodeRefusal, encodeHello, type Hello } from "./handshake.ts";
import { PeerSockets } from "./peer-sockets.ts";

/**
 * How long a receiver may take to flush and check a snapshot: a minute, and a second for each MiB.
 */
const minConfirmMillis = 60_000;
const minCheckBytesPerSecond = 1024 * 1024;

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
  socket.on("error", () => undefined); // The next wait throws it.
  destroyWhenSilent(socket, maxSilenceMillis);
  try {
    if (signal.aborted) throw new Error("Snapshot was cancelled");
    let welcomes = 0;
    converse(socket, [FrameKind.hello, encodeHello(hello)], (kind, payload) => {
      if (kind === FrameKind.welcome) welcomes += 1;
      else if (kind !== FrameKind.pong) socket.destroy(new Error(decodeRefusal(payload).message));
    });
    await until(socket, () => welcomes >= 1);
    await write(socket, FrameKind.snapshotBegin, [snapshot.message]);
    const crc = Buffer.alloc(4);
    for await (const chunk of snapshot.chunks) {
      crc.writeUInt32LE(crc32(chunk, crc.readUInt32LE()));
      await write(socket, FrameKind.snapshotChunk, [chunk]);
      onSent(chunk.length);
    }
    await write(socket, FrameKind.snapshotEnd, [crc]);
    // The leader keeps its log for the peer meanwhile, so pongs alone must not do for ever.
    const millis = minConfirmMillis + (1_000 * snapshot.sizeBytes) / minCheckBytesPerSecond;
    const late = new Error(
      `Cannot send snapshot: peer has not confirmed it in ${Math.round(millis / 1000)} s`,
    );
    const timer = setTimeout(() => socket.destroy(late), millis);
    await until(socket, () => welcomes >= 2).finally(() => clearTimeout(timer));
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

/** Resolves when the socket needs the chunks no more, so that their memory can be used again. */
function write(socket: Socket, kind: FrameKind, chunks: readonly Uint8Array[]): Promise<void> {
  return new Promise((resolve, reject) => {
    const parts = encodeFrame(kind, chunks);
    const onWritten = (error?: Error | null): void => {
      if (error || socket.destroyed) reject(failureOf(socket));
      else resolve();
    };
    socket.cork();
    for (const part of parts) socket.write(part, part === parts.at(-1) ? onWritten : undefined);
    socket.uncork();
  });
}

function failureOf(socket: Socket): Error {
  return socket.errored ?? new Error("Cannot send snapshot: peer closed the connection");
}

/** Waits for data until a condition holds. @throws The socket's error if it closes before. */
async function until(socket: Socket, isDone: () => boolean): Promise<void> {
  while (!isDone()) {
    // A closed socket emits no further events: waiting for one would never end.
    if (socket.destroyed) throw failureOf(socket);
    await new Promise<void>((resolve) => {
      const settle = (): void => {
        socket.off("data", settle).off("close", settle);
        resolve();
      };
      socket.on("data", settle).on("close", settle);
    });
  }
}
