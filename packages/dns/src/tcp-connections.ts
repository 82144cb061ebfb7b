import type { Duplex } from "node:stream";
import type { Timer, Timers } from "@quorate/platform";
import type { Responder } from "./responder.ts";

export const connectionsMax = 1_024;
/** Only a complete query restarts it, so a client cannot hold on by sending single bytes. */
export const idleMillis = 10_000;
/** After this many pipelined queries, others get their turn. */
const queriesPerTurn = 32;

/**
 * DNS over TCP (RFC 7766). Pipelined queries are answered in order, except that those for recursors
 * hold up no other. A connection is not read while its client does not take the responses.
 */
export class TcpConnections {
  readonly #respond: Responder;
  readonly #timers: Timers;
  /**
   * The open connections with their idle timers; the one that has been idle longest comes first.
   */
  readonly #open = new Map<Duplex, Timer>();
  /** How many queries of a connection wait for recursors. */
  readonly #deferred = new WeakMap<Duplex, number>();
  readonly #max: number;

  constructor(respond: Responder, timers: Timers, max: number = connectionsMax) {
    this.#max = max;
    this.#respond = respond;
    this.#timers = timers;
  }

  /** @param socket - It must allow half-open connections. */
  accept(socket: Duplex): void {
    const [idlest] = this.#open.keys();
    if (idlest !== undefined && this.#open.size >= this.#max) this.#drop(idlest);
    this.#renew(socket);
    /** The length of the next query, once its prefix has been read. */
    let length: number | undefined;
    let isYielding = false;
    const serve = (): void => {
      for (let count = 0; !isYielding && !socket.destroyed && !socket.writableNeedDrain; count++) {
        if (count === queriesPerTurn) {
          isYielding = true;
          this.#timers.setImmediate(() => {
            isYielding = false;
            serve();
          });
          return;
        }
        length ??= readExactly(socket, 2)?.readUInt16BE();
        if (length === 0) return this.#drop(socket);
        const packet = length === undefined ? undefined : readExactly(socket, length);
        if (packet === undefined) return;
        length = undefined;
        this.#answer(socket, packet);
      }
    };
    socket.on("readable", serve).on("drain", serve);
    socket.on("end", () => this.#endIfDone(socket));
    socket.on("error", () => this.#drop(socket)).on("close", () => this.#drop(socket));
  }

  /** Ends all connections at once. */
  close(): void {
    for (const socket of this.#open.keys()) this.#drop(socket);
  }

  #answer(socket: Duplex, packet: Buffer): void {
    const before = this.#deferred.get(socket) ?? 0;
    const response = this.#respond(packet, "tcp", (later) => {
      this.#deferred.set(socket, before + 1);
      this.#renew(socket);
      void later.then((bytes) => {
        this.#deferred.set(socket, (this.#deferred.get(socket) ?? 1) - 1);
        if (!socket.destroyed) this.#send(socket, bytes);
        this.#endIfDone(socket);
      });
    });
    if (response !== undefined) this.#send(socket, response);
    else if ((this.#deferred.get(socket) ?? 0) === before) this.#drop(socket);
  }

  #send(socket: Duplex, response: Buffer): void {
    this.#renew(socket);
    socket.write(Buffer.concat([Uint8Array.of(response.length >> 8, response.length), response]));
  }

  #endIfDone(socket: Duplex): void {
    if (socket.readableEnded && !this.#deferred.get(socket)) socket.end();
  }

  #renew(socket: Duplex): void {
    this.#forget(socket);
    this.#open.set(
      socket,
      this.#timers.setTimer(idleMillis, () => this.#drop(socket)),
    );
  }

  #drop(socket: Duplex): void {
    this.#forget(socket);
    socket.destroy();
  }

  #forget(socket: Duplex): void {
    this.#open.get(socket)?.cancel();
    this.#open.delete(socket);
  }
}

/** At the end of its input, a stream returns what is left even if that is less. */
function readExactly(socket: Duplex, length: number): Buffer | undefined {
  const bytes: unknown = socket.read(length);
  return Buffer.isBuffer(bytes) && bytes.length === length ? bytes : undefined;
}
