import type { BidiStream, RpcStatus, UnaryCall } from "@quorate/grpc";
import { nodeMemory, ReadTooLargeError, smallReadBytes } from "@quorate/platform";
import type { Caller } from "./embedded-call.ts";
import { toStatus } from "../status.ts";

/** Where the messages of a stream go. */
export interface StreamReceiver {
  /** @returns false if no more should come until {@link EmbeddedStream.drain}. */
  receive(message: Uint8Array): boolean;
  /** Called once; without a status the stream ended well. */
  end(status: RpcStatus | undefined): void;
  /** The method reads no messages for now: those that are sent all the same are kept in memory. */
  pause?(): void;
  /** The method reads messages again. */
  resume?(): void;
}

/**
 * A stream inside the server: one side for the method that serves it, one for its caller. As over a
 * connection, an exception of either side ends the stream with INTERNAL and never reaches the
 * other.
 */
export class EmbeddedStream implements BidiStream, UnaryCall {
  readonly #caller: Caller;
  readonly #receiver: StreamReceiver;
  readonly #onError: (error: unknown) => void;
  #onMessage: (message: Uint8Array) => void = () => undefined;
  #onHalfClose: () => void = () => undefined;
  #onDrain: () => void = () => undefined;
  /** Messages that wait until the method reads again; the last may be the end of them. */
  readonly #waiting: (Uint8Array | "half-close")[] = [];
  #isPaused = false;
  #isEnded = false;

  constructor(caller: Caller, receiver: StreamReceiver, onError: (error: unknown) => void) {
    this.#caller = caller;
    this.#onError = onError;
    this.#receiver = receiver;
  }

  get bufferedBytes(): number {
    return 0;
  }

  get peer(): string {
    return this.#caller.peer;
  }

  get peerCommonName(): string | undefined {
    return this.#caller.peerCommonName;
  }

  get isCancelled(): boolean {
    return this.#caller.isCancelled;
  }

  header(name: string): string | undefined {
    return this.#caller.header(name);
  }

  remainingMillis(): number | undefined {
    return this.#caller.remainingMillis();
  }

  /** Runs code of either side. */
  guard<Result>(step: () => Result): Result | undefined {
    try {
      return step();
    } catch (error) {
      this.#onError(error);
      this.#end(toStatus(error));
      return undefined;
    }
  }

  /** The caller sends a message. */
  send(message: Uint8Array): void {
    this.#waiting.push(message);
    this.#deliver();
  }

  /** The caller has sent everything. */
  halfClose(): void {
    this.#waiting.push("half-close");
    this.#deliver();
  }

  /** The caller takes messages again. */
  drain(): void {
    this.guard(this.#onDrain);
  }

  onCancel(listener: () => void): void {
    this.#caller.onCancel(() => this.guard(listener));
  }

  onMessage(listener: (message: Uint8Array) => void): void {
    this.#onMessage = listener;
  }

  onHalfClose(listener: () => void): void {
    this.#onHalfClose = listener;
  }

  onDrain(listener: () => void): void {
    this.#onDrain = listener;
  }

  pause(): void {
    this.#isPaused = true;
    this.#receiver.pause?.();
  }

  resume(): void {
    this.#isPaused = false;
    this.#deliver();
    if (!this.#isPaused) this.#receiver.resume?.();
  }

  respond(chunks: readonly Uint8Array[]): void {
    this.write(chunks);
    this.end();
  }

  write(chunks: readonly Uint8Array[]): boolean {
    const bytes = chunks.reduce((sum, { length }) => sum + length, 0);
    const room = bytes < smallReadBytes ? Infinity : nodeMemory.room(bytes, "whole");
    if (room < bytes) this.#end(toStatus(new ReadTooLargeError(Math.max(room, 0))));
    return (
      this.#isEnded || (this.guard(() => this.#receiver.receive(Buffer.concat(chunks))) ?? true)
    );
  }

  writeFramed(framed: Uint8Array, count: number): boolean {
    const bytes = Buffer.from(framed.buffer, framed.byteOffset, framed.length);
    let hasRoom = true;
    for (let index = 0, begin = 0; index < count; index += 1) {
      const end = begin + 5 + bytes.readUInt32BE(begin + 1);
      hasRoom = this.write([bytes.subarray(begin + 5, end)]);
      begin = end;
    }
    return hasRoom;
  }

  end(): void {
    this.#end(undefined);
  }

  fail(status: RpcStatus): void {
    this.#end(status);
  }

  #end(status: RpcStatus | undefined): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.guard(() => this.#receiver.end(status));
  }

  #deliver(): void {
    while (!this.#isPaused && !this.#isEnded) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      if (next === "half-close") this.guard(this.#onHalfClose);
      else this.guard(() => this.#onMessage(next));
    }
  }
}
