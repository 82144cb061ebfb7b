import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { canUseInternals } from "./internals.ts";

/** Node reads at most this much at once. */
const maxReadBytes = 65_536;
/** All sockets share it: a read and its callback are one step, and chunks are copied out of it. */
let buffer: Buffer | undefined;

/**
 * Passes what a socket receives to `take`, and starts reading.
 *
 * Node allocates 64 KiB for each read and shrinks them afterwards, which takes a tenth of the
 * processor time of a small request. It can read into a buffer of the program instead, but offers
 * that (`onread` of `net.connect`) only to who connects, not to a server. So the fields that
 * `onread` sets are set here. A socket is read in the usual way if this version of Node has other
 * ones, or if it speaks TLS: that passes on what is decrypted even when the socket is paused.
 */
export function readSocket(socket: Duplex, take: (chunk: Buffer) => void): void {
  const handle: unknown = canUseInternals && Reflect.get(socket, "_handle");
  const own = Object.getOwnPropertySymbols(socket);
  const [bufferField, callbackField, generatorField] = onreadFields.map((name) =>
    own.find(({ description }) => description === name),
  );
  if (
    bufferField === undefined ||
    callbackField === undefined ||
    generatorField === undefined ||
    socket instanceof TLSSocket ||
    !canReadInto(handle)
  ) {
    socket.on("data", take).resume();
    return;
  }
  const received: unknown = socket.read();
  const shared = (buffer ??= Buffer.allocUnsafeSlow(maxReadBytes));
  const onread = (length: number): void => {
    // Small ones come from the pool of Node's buffers.
    const chunk = Buffer.allocUnsafe(length);
    shared.copy(chunk, 0, 0, length);
    take(chunk);
  };
  Object.assign(socket, {
    [bufferField]: shared,
    [callbackField]: onread,
    [generatorField]: null,
  });
  handle.useUserBuffer(shared);
  socket.resume();
  if (Buffer.isBuffer(received)) take(received);
}

const onreadFields = ["kBuffer", "kBufferCb", "kBufferGen"] as const;

function canReadInto(handle: unknown): handle is { useUserBuffer(buffer: Buffer): void } {
  return (
    typeof handle === "object" &&
    handle !== null &&
    "useUserBuffer" in handle &&
    typeof handle.useUserBuffer === "function"
  );
}
