/** The dialling side of a connection between members. */
import type { Socket } from "node:net";
import type { FrameKind } from "@quorate/member";
import type { Timers } from "@quorate/platform";
import { encodeFrame, FrameError, FrameReader } from "./frame.ts";

/**
 * Sends a frame once connected, and passes on those that arrive. An invalid one ends the socket.
 */
export function converse(
  socket: Socket,
  [kind, payload]: readonly [FrameKind, Uint8Array],
  onFrame: (kind: number, payload: Uint8Array) => void,
): void {
  const reader = new FrameReader(onFrame);
  socket.on("connect", () => {
    for (const chunk of encodeFrame(kind, [payload])) socket.write(chunk);
  });
  socket.on("data", (chunk: Buffer) => {
    try {
      reader.push(chunk);
    } catch (error) {
      if (!(error instanceof FrameError)) throw error;
      socket.destroy(error);
    }
  });
}

/** Sends one frame, and ends the connection after the first that comes back. */
export function requestFrame(
  socket: Socket,
  request: readonly [FrameKind, Uint8Array],
  timers: Timers,
  timeoutMillis: number,
): Promise<{ readonly kind: number; readonly payload: Uint8Array }> {
  return new Promise((resolve, reject) => {
    const timer = timers.setTimer(timeoutMillis, () => {
      socket.destroy(new Error(`no response within ${timeoutMillis} ms`));
    });
    converse(socket, request, (kind, payload) => {
      resolve({ kind, payload });
      socket.end();
    });
    socket.on("error", reject);
    socket.on("close", () => {
      timer.cancel();
      reject(new Error("the connection was closed"));
    });
  });
}
