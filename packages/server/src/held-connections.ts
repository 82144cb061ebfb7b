import type { Duplex } from "node:stream";
import type { RpcServer } from "@quorate/grpc";
import type { Timer, Timers } from "@quorate/platform";

/**
 * How long a connection may wait. gRPC clients give up connecting after 20 s, and nothing is read
 * from a waiting connection, so the server would not notice that its client has gone.
 */
const waitMillis = 20_000;

/**
 * Keeps gRPC connections waiting until this member may serve clients. A client that knows other
 * members uses them meanwhile; any other client is served as soon as possible, without
 * reconnecting.
 */
export class HeldConnections implements Pick<RpcServer, "accept"> {
  readonly #rpc: Pick<RpcServer, "accept">;
  readonly #timers: Timers;
  readonly #held = new Map<Duplex, Timer>();
  readonly #served = new Set<Duplex>();
  #isOpen = false;

  constructor(rpc: Pick<RpcServer, "accept">, timers: Timers) {
    this.#rpc = rpc;
    this.#timers = timers;
  }

  /** Passes a connection to the RPC server, now or after {@link HeldConnections.open}. */
  accept(socket: Duplex): void {
    if (this.#isOpen) return this.#serve(socket);
    const timer = this.#timers.setTimer(waitMillis, () => socket.destroy());
    this.#held.set(socket, timer);
    socket.once("close", () => {
      timer.cancel();
      this.#held.delete(socket);
    });
  }

  /** Serves the waiting connections, and from now on new ones at once. */
  open(): void {
    this.#isOpen = true;
    for (const [socket, timer] of this.#held) {
      timer.cancel();
      if (!socket.destroyed) this.#serve(socket);
    }
    this.#held.clear();
  }

  /** Closes the served connections, so that clients who know other members move to them. */
  shed(): void {
    for (const socket of this.#served) socket.destroy();
  }

  #serve(socket: Duplex): void {
    this.#served.add(socket);
    socket.once("close", () => this.#served.delete(socket));
    this.#rpc.accept(socket);
  }
}
