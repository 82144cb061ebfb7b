/**
 * The network between clients and members (D4): real clients, real services, and between them
 * HTTP/2 as far as either can tell it: ordered connections, windows, deadlines, cancellation,
 * keepalive, and the words of grpc-js for what broke.
 *
 * What is sent over a cut link is not lost but late, as with TCP; what is lost is lost with its
 * connection.
 */
import { parseEndpoint, type ChannelFactory } from "@quorate/client";
import type { SeededRandom, SimScheduler } from "../../support/sim/index.ts";
import type { Coverage } from "../coverage.ts";
import { SimChannel } from "./client-channel.ts";
import {
  ClientConnection,
  type CallFrame,
  type ConnectionEnd,
  type Frame,
  type Way,
} from "./client-connection.ts";
import { ServerLife, type ServeOptions } from "./server-life.ts";

/** What a {@link ClientNetwork} is made of. */
export interface ClientNetworkOptions {
  readonly scheduler: SimScheduler;
  /** The network's own stream. */
  readonly random: SeededRandom;
  readonly coverage: Coverage;
  /** A part of an answer is about to leave a server; killing the server here keeps it back. */
  answerLeaves(address: string, path: string, frame: CallFrame): void;
}

/** What is cut: connections to an address, of one client or of all, one way or both. */
interface Cut {
  readonly address: string;
  readonly clientName: string | undefined;
  readonly way: Way | undefined;
}

/** The process of a client. */
export interface ClientProcess {
  /** A name that no other client process has. */
  readonly name: string;
  /** Runs work as the process's own: now, or after a pause. */
  deliver(work: () => void): void;
  /** Gets what is sent and heard, in words. @default nobody */
  readonly tell?: ((what: string) => void) | undefined;
  /** Called when a read has succeeded. */
  readonly onRead?: () => void;
}

export class ClientNetwork {
  /** The messages and new connections that have reached members, by the name of their client. */
  readonly sent: Map<string, number> = new Map();
  readonly #options: ClientNetworkOptions;
  readonly #lives = new Map<string, ServerLife>();
  readonly #connections = new Set<ClientConnection>();
  readonly #cuts = new Set<Cut>();

  constructor(options: ClientNetworkOptions) {
    this.#options = options;
  }

  /** Makes one life of a server reachable at an address; the one before must be over. */
  serve(address: string, options: ServeOptions): ServerLife {
    const { answerLeaves } = this.#options;
    const life = new ServerLife(options, (path, frame) => answerLeaves(address, path, frame));
    this.#lives.set(address, life);
    // The machine is up again and knows nothing of these.
    for (const connection of this.#connectionsTo(address)) {
      if (connection.isOrphan) connection.refuse();
      connection.isOrphan = false;
    }
    return life;
  }

  /** Makes the network of one client process. */
  createChannel(process: ClientProcess): ChannelFactory {
    const { random, coverage } = this.#options;
    return (endpoint, options, runtime) => {
      const address = parseEndpoint(endpoint)?.target;
      if (address === undefined) throw new Error(`Cannot use endpoint "${endpoint}": malformed`);
      const host = {
        ...{ process, address, coverage, random: random.split(`${process.name} ${address}`) },
        dial: (end: ConnectionEnd) => this.#dial(process.name, address, end),
      };
      return new SimChannel(host, options, runtime);
    };
  }

  /**
   * Lets nothing through to and from an address; what is sent waits.
   *
   * @param only - One client alone, or one way alone.
   * @returns Ends this cut; what something else has cut stays so.
   */
  cut(address: string, only: Partial<Omit<Cut, "address">> = {}): () => void {
    const cut = { address, clientName: only.clientName, way: only.way };
    this.#cuts.add(cut);
    return () => {
      if (this.#cuts.delete(cut)) this.#release();
    };
  }

  /** Ends all cuts. */
  healAll(): void {
    this.#cuts.clear();
    this.#release();
  }

  /** Ends the connections of a client whose process has died, as its kernel does. */
  leave(clientName: string): void {
    for (const connection of this.#connections)
      if (connection.clientName === clientName) connection.leaveClient();
  }

  /** Breaks all connections of an address. @returns Whether there was one */
  reset(address: string): boolean {
    const connections = this.#connectionsTo(address);
    for (const connection of connections) connection.reset();
    return connections.length > 0;
  }

  /** Leaves all connections of an address half-open (B10). @returns Whether there was one */
  silence(address: string): boolean {
    const open = this.#connectionsTo(address).filter(({ client }) => client !== undefined);
    for (const connection of open) connection.silence();
    return open.length > 0;
  }

  #dial(clientName: string, address: string, client: ConnectionEnd): ClientConnection {
    const { scheduler, random } = this.#options;
    const connection: ClientConnection = new ClientConnection(clientName, address, client, {
      ...{ scheduler, random },
      isCut: (way) => this.#isCut(clientName, address, way),
      arrive: (frames) => this.#arrive(connection, frames),
    });
    this.#connections.add(connection);
    connection.toServer.send({ kind: "hello" });
    return connection;
  }

  /** Frames have reached the machine of the server. */
  #arrive(connection: ClientConnection, frames: readonly Frame[]): void {
    const life = this.#lives.get(connection.address);
    if (frames[0]?.kind === "hello" && life?.isAlive === true) life.accept(connection);
    if (connection.server !== undefined) {
      const { length } = frames.filter(({ kind }) => kind === "data" || kind === "hello");
      this.sent.set(connection.clientName, (this.sent.get(connection.clientName) ?? 0) + length);
      connection.server.onFrames(frames);
    } else if (life?.isSilent === true) connection.isOrphan = true;
    else if (connection.client !== undefined) connection.refuse();
  }

  #isCut(clientName: string, address: string, way: Way): boolean {
    for (const cut of this.#cuts) {
      const isMeant = cut.address === address && (cut.clientName ?? clientName) === clientName;
      if (isMeant && (cut.way ?? way) === way) return true;
    }
    return false;
  }

  #release(): void {
    for (const { toServer, toClient } of this.#connections) {
      toServer.release();
      toClient.release();
    }
  }

  /** Forgets, on the way, those that both ends have given up. */
  #connectionsTo(address: string): readonly ClientConnection[] {
    for (const connection of this.#connections) {
      const { client, server } = connection;
      if (client === undefined && server === undefined) this.#connections.delete(connection);
    }
    return [...this.#connections].filter((connection) => connection.address === address);
  }
}
