/** Connections between clients and members: two ordered ways, and what goes over them. */
import type { SeededRandom, SimScheduler } from "../../support/sim/index.ts";
import { calmFaults, drawDelay, type LinkFaults } from "./link-faults.ts";

/** What goes over a connection, both ways; as much as HTTP/2 has of it. */
export type Frame =
  | { readonly kind: "hello" | "ping" | "pong" }
  /** The sender closes the connection in good order. */
  | { readonly kind: "bye" }
  | CallFrame;

/** A frame of one call. */
export type CallFrame = { readonly call: number } & (
  | {
      readonly kind: "open";
      readonly path: string;
      readonly headers: ReadonlyMap<string, string>;
      readonly timeoutMillis: number | undefined;
    }
  | { readonly kind: "data"; readonly message: Uint8Array }
  | { readonly kind: "half-close" | "cancel" }
  | { readonly kind: "status"; readonly code: number; readonly details: string }
  | { readonly kind: "window"; readonly bytes: number }
);

/** Bytes that a stream may send before its receiver has read any; RFC 9113, 6.9.2. */
const windowBytes = 65_535;
/** Flag and length before each message. */
const messageHeadBytes = 5;

/** The flow of one call: frames wait here until their reader has room for them. */
export class CallFlow {
  /** Bytes that wait. */
  bufferedBytes = 0;
  readonly #call: number;
  readonly #send: (frame: CallFrame) => void;
  #queue: CallFrame[] = [];
  #window: number = windowBytes;
  #readBytes = 0;

  constructor(call: number, send: (frame: CallFrame) => void) {
    this.#call = call;
    this.#send = send;
  }

  push(frame: CallFrame): void {
    this.#queue.push(frame);
    this.bufferedBytes += bytesOf(frame);
    this.#pump();
  }

  /** The other side has read so many bytes. */
  grant(bytes: number): void {
    this.#window += bytes;
    this.#pump();
  }

  /**
   * A frame of the other side was read; half a window is granted again at once, as nghttp2 does.
   */
  read(frame: CallFrame): void {
    this.#readBytes += bytesOf(frame);
    if (this.#readBytes * 2 < windowBytes) return;
    const bytes = this.#readBytes;
    this.#readBytes = 0;
    this.#send({ kind: "window", call: this.#call, bytes });
  }

  /** Forgets what waits. */
  clear(): void {
    this.#queue = [];
    this.bufferedBytes = 0;
  }

  #pump(): void {
    for (let frame = this.#queue[0]; frame !== undefined; frame = this.#queue[0]) {
      const bytes = bytesOf(frame);
      if (bytes > 0 && this.#window <= 0) return;
      this.#queue.shift();
      this.#window -= bytes;
      this.bufferedBytes -= bytes;
      this.#send(frame);
    }
  }
}

function bytesOf(frame: CallFrame): number {
  return frame.kind === "data" ? frame.message.length + messageHeadBytes : 0;
}

/** How a client hears of a broken connection: the code and words of grpc-js for its calls. */
export interface BreakWords {
  readonly code: number;
  readonly details: string;
}

/** What grpc-js says of calls whose connection broke; it depends on the order of socket events. */
const breakWords: readonly BreakWords[] = [
  { code: 14, details: "Connection dropped" },
  { code: 14, details: "read ECONNRESET" },
  { code: 1, details: "Call cancelled" },
  {
    code: 13,
    details: "Received RST_STREAM with code 2 triggered by internal client error: read ECONNRESET",
  },
];

/** Time after which a server has noticed, by pings of its own, that a client is gone. */
const serverNoticesMillis = 80_000;

/** One end of a connection. */
export interface ConnectionEnd {
  onFrames(frames: readonly Frame[]): void;
  /** The connection is no more. */
  onBroken(words: BreakWords): void;
}

/** Which way of a connection. */
export type Way = "to-server" | "to-client";

/** What a connection needs of its network. */
export interface ConnectionHost {
  readonly scheduler: SimScheduler;
  readonly random: SeededRandom;
  isCut(way: Way): boolean;
  /** Takes what reaches the machine of the server, whether a server is there or not. */
  arrive(frames: readonly Frame[]): void;
}

/** One TCP connection between a client and one life of a server. */
export class ClientConnection {
  readonly clientName: string;
  readonly address: string;
  readonly toServer: Pipe;
  readonly toClient: Pipe;
  /**
   * The client's end; undefined once it has given the connection up or was told that it is gone.
   */
  client: ConnectionEnd | undefined;
  /** Undefined also before the server has accepted it. */
  server: ConnectionEnd | undefined;
  /** Whether the machine of the server has lost its power, so that nobody answers. */
  isOrphan = false;
  /** Whether the first word of the server has reached the client; until then TCP asks again. */
  isEstablished = false;
  readonly #host: ConnectionHost;
  #isSilent = false;

  constructor(clientName: string, address: string, client: ConnectionEnd, host: ConnectionHost) {
    this.clientName = clientName;
    this.address = address;
    this.client = client;
    this.#host = host;
    this.toServer = new Pipe(host, "to-server", (frames) => {
      if (!this.#isSilent) host.arrive(frames);
    });
    this.toClient = new Pipe(host, "to-client", (frames) => {
      if (this.#isSilent) return;
      this.isEstablished = true;
      this.client?.onFrames(frames);
    });
  }

  /** The client gives the connection up; the server hears of it when that arrives. */
  leaveClient(): void {
    if (this.client === undefined) return;
    this.toServer.send({ kind: "bye" });
    this.client = undefined;
  }

  /** The machine of the server tells the client that there is no such connection; may get lost. */
  refuse(): void {
    if (this.isEstablished && this.#host.isCut("to-client")) return;
    const words = this.#host.random.pick(breakWords);
    this.toClient.sendOut(() => this.#breakClient(words));
  }

  /** Breaks the connection: both ends hear of it, each in its time; what is under way is lost. */
  reset(): void {
    const { random, scheduler } = this.#host;
    const words = random.pick(breakWords);
    scheduler.schedule(drawDelay(faults, random), () => this.#breakClient(words));
    scheduler.schedule(drawDelay(faults, random), () => this.#breakServer());
  }

  /** Nothing arrives any more and nobody is told: the client notices by its keepalive (B10). */
  silence(): void {
    if (!this.isEstablished) {
      this.reset();
      return;
    }
    this.#isSilent = true;
    this.#host.scheduler.schedule(serverNoticesMillis, () => this.#breakServer());
  }

  #breakClient(words: BreakWords): void {
    const { client } = this;
    if (client === undefined || this.#isSilent) return;
    this.client = undefined;
    client.onBroken(words);
  }

  #breakServer(): void {
    const { server } = this;
    this.server = undefined;
    server?.onBroken({ code: 14, details: "" });
  }
}

/** Now and then a packet is lost at first and sent again. */
const faults: LinkFaults = { ...calmFaults, spikeProbability: 0.005, spikeMillis: 40 };
/** After a cut has healed, TCP sends again within this time. */
const resendMaxMillis = 400;

/** One way of a connection. Frames that are sent within one event share a packet. */
class Pipe {
  readonly #host: ConnectionHost;
  readonly #way: Way;
  readonly #deliver: (frames: readonly Frame[]) => void;
  #packet: Frame[] = [];
  #packetEvent = -1;
  #lastArrivalMillis = 0;
  readonly #underWay: (() => void)[] = [];
  readonly #held: (() => void)[] = [];

  constructor(host: ConnectionHost, way: Way, deliver: (frames: readonly Frame[]) => void) {
    this.#host = host;
    this.#way = way;
    this.#deliver = deliver;
  }

  send(frame: Frame): void {
    const { executed } = this.#host.scheduler;
    if (this.#packetEvent === executed) {
      this.#packet.push(frame);
      return;
    }
    const packet = [frame];
    this.#packet = packet;
    this.#packetEvent = executed;
    this.sendOut(() => this.#deliver(packet));
  }

  /** Has `arrive` run after everything that was sent before has arrived. */
  sendOut(arrive: () => void): void {
    if (this.#host.isCut(this.#way)) this.#held.push(arrive);
    else this.#dispatch(arrive, 0);
  }

  /** A cut has ended: sends what waits, unless there is another one. */
  release(): void {
    if (this.#held.length === 0 || this.#host.isCut(this.#way)) return;
    const extraMillis = this.#host.random.nextFloat() * resendMaxMillis;
    for (const arrive of this.#held.splice(0)) this.#dispatch(arrive, extraMillis);
  }

  #dispatch(arrive: () => void, extraMillis: number): void {
    const { scheduler, random } = this.#host;
    const { nowMillis } = scheduler;
    const atMillis = nowMillis + drawDelay(faults, random) + extraMillis;
    this.#lastArrivalMillis = Math.max(this.#lastArrivalMillis, atMillis);
    this.#underWay.push(arrive);
    // Each arrival takes the oldest, so that rounding of times changes no order.
    scheduler.schedule(this.#lastArrivalMillis - nowMillis, () => this.#underWay.shift()?.());
  }
}
