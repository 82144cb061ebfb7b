/**
 * Bounds the connections of a listener. A connection beyond a limit takes the place of the one that
 * has been idle longest, so idle clients lock nobody out. One that waits for its response, as a
 * blocking query does, is never closed: if all are like that, the new one is refused.
 */
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";

/** How many connections a listener keeps. */
export interface ConnectionLimits {
  readonly total: number;
  /** Most connections from one IP address. */
  readonly perClient: number;
  /** Called for each connection that is closed or refused because of a limit. */
  readonly onDropped?: (outcome: "closed" | "refused", client: string) => void;
}

/** The connections that one limit applies to. */
interface Group {
  count: number;
  /**
   * The connections that may be closed, the longest idle first. One that waits for a response is
   * left out meanwhile.
   */
  readonly candidates: Set<Connection>;
}

interface Connection {
  readonly socket: Socket;
  readonly name: string;
  readonly client: string;
  readonly groups: readonly [own: Group, all: Group];
  /** The last response that its handler did not end at once. */
  response: ServerResponse | undefined;
  /** What it had read and written when it was last looked at. */
  seenBytes: number;
}

/**
 * The open connections of a listener, within their limits. Each call takes constant time on
 * average.
 */
export class BoundedConnections {
  readonly #limits: ConnectionLimits;
  readonly #all: Group = { count: 0, candidates: new Set() };
  readonly #byClient = new Map<string, Group>();
  /** With TLS, requests come on another socket object, which has the same addresses. */
  readonly #byName = new Map<string, Connection>();
  readonly #bySocket = new WeakMap<Socket, Connection>();

  constructor(limits: ConnectionLimits) {
    this.#limits = limits;
  }

  get count(): number {
    return this.#all.count;
  }

  /** Takes a new TCP connection. @returns False if there is no room; the caller must close it. */
  admit(socket: Socket): boolean {
    const client = socket.remoteAddress ?? "";
    const own = this.#byClient.get(client) ?? { count: 0, candidates: new Set() };
    const { total, perClient, onDropped } = this.#limits;
    const full = own.count >= perClient ? own : this.#all.count >= total ? this.#all : undefined;
    if (full !== undefined && !this.#closeIdlest(full)) {
      onDropped?.("refused", client);
      return false;
    }
    const name = nameOf(socket);
    const groups = [own, this.#all] as const;
    const connection = { socket, name, client, groups, response: undefined, seenBytes: 0 };
    for (const group of groups) group.count += 1;
    this.#enqueue(connection);
    this.#byClient.set(client, own);
    this.#byName.set(name, connection);
    this.#bySocket.set(socket, connection);
    socket.on("close", () => this.#forget(connection));
    return true;
  }

  /** Must be called for each request, after its handler. */
  // Hot: once for every request.
  handleRequest(socket: Socket, response: ServerResponse): void {
    // Most responses have ended by now. Keeping them would make the garbage collector copy them.
    if (response.writableEnded) return;
    let connection = this.#bySocket.get(socket);
    if (connection === undefined) {
      connection = this.#byName.get(nameOf(socket));
      if (connection === undefined) return;
      this.#bySocket.set(socket, connection);
    }
    connection.response = response;
  }

  /**
   * A connection that was used since the last look gets a second chance, as a page of memory does.
   */
  #closeIdlest({ candidates }: Group): boolean {
    for (const connection of candidates) {
      const { socket, response, groups } = connection;
      const seenBytes = socket.bytesRead + socket.bytesWritten;
      for (const group of groups) group.candidates.delete(connection);
      if (response?.req.complete === true && !response.writableEnded && !response.destroyed)
        response.once("close", () => this.#enqueue(connection));
      else if (seenBytes !== connection.seenBytes) {
        connection.seenBytes = seenBytes;
        this.#enqueue(connection);
      } else {
        this.#forget(connection);
        socket.destroy();
        this.#limits.onDropped?.("closed", connection.client);
        return true;
      }
    }
    return false;
  }

  #enqueue(connection: Connection): void {
    if (connection.socket.destroyed) return;
    for (const { candidates } of connection.groups) candidates.add(connection);
  }

  #forget(connection: Connection): void {
    const { socket, name, client, groups } = connection;
    if (!this.#bySocket.delete(socket)) return;
    for (const group of groups) {
      group.count -= 1;
      group.candidates.delete(connection);
    }
    if (this.#byName.get(name) === connection) this.#byName.delete(name);
    if (groups[0].count === 0) this.#byClient.delete(client);
  }
}

function nameOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}
