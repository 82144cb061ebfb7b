/** One life of a member's server: its connections, and the calls that its handlers see. */
import type { BidiStream, RpcMethod, RpcStatus, UnaryCall } from "@quorate/grpc";
import type { Clock, Timer, Timers } from "@quorate/platform";
import {
  CallFlow,
  type CallFrame,
  type ClientConnection,
  type ConnectionEnd,
  type Frame,
} from "./client-connection.ts";

/** What a server is made of. */
export interface ServeOptions {
  readonly methods: readonly RpcMethod[];
  /** Clock of the machine; deadlines count on it. */
  readonly clock: Pick<Clock, "monotonicMillis">;
  readonly timers: Timers;
  /** Runs work as the process's own: now, when it goes on after a pause, or never. */
  readonly deliver: (work: () => void) => void;
  /** What a handler threw; its call has ended with INTERNAL. */
  readonly onHandlerError: (path: string, error: unknown) => void;
  /** `write` of a stream answers false from this many unsent bytes on. */
  readonly writeBufferBytes: number;
}

export class ServerLife {
  readonly options: ServeOptions;
  readonly #answerLeaves: (path: string, frame: CallFrame) => void;
  readonly #connections = new Set<ServerConnection>();
  #isAlive = true;
  #isSilent = false;

  /**
   * @param answerLeaves - Hears of each part of an answer before it leaves; may kill the server.
   */
  constructor(options: ServeOptions, answerLeaves: (path: string, frame: CallFrame) => void) {
    this.options = options;
    this.#answerLeaves = answerLeaves;
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  /** Whether the machine itself is gone, so that nobody answers for the dead process. */
  get isSilent(): boolean {
    return this.#isSilent;
  }

  /** A connection has reached the listening socket. */
  accept(connection: ClientConnection): void {
    const own = new ServerConnection(this, connection);
    this.#connections.add(own);
    connection.server = own;
  }

  /** The server has one connection less. */
  forget(connection: ServerConnection): void {
    this.#connections.delete(connection);
  }

  /**
   * The process dies: nothing that it does later has an effect. Its machine resets the connections,
   * unless it has lost its power: then nobody does until the address is served again.
   */
  kill(isSilent: boolean): void {
    if (!this.#isAlive) return;
    this.#isAlive = false;
    this.#isSilent = isSilent;
    for (const { connection } of this.#connections) {
      if (!isSilent) connection.refuse();
      else if (!connection.isEstablished) connection.isOrphan = true;
      connection.server = undefined;
    }
  }

  /** Ends in order: open calls end with UNAVAILABLE, then the connections. */
  close(): void {
    for (const connection of this.#connections) connection.close();
    this.#isAlive = false;
  }

  /** Runs work in the process, unless it is dead by then. */
  enter(work: () => void): void {
    this.options.deliver(() => {
      if (this.#isAlive) work();
    });
  }

  /** Sends a frame of a call. @param path - Of its method */
  send({ toClient }: ClientConnection, path: string, frame: CallFrame): void {
    if (!this.#isAlive) return;
    if (frame.kind === "data" || frame.kind === "status") this.#answerLeaves(path, frame);
    // It may have died of that.
    if (this.isAlive) toClient.send(frame);
  }
}

/** The server's end of a connection. */
class ServerConnection implements ConnectionEnd {
  readonly connection: ClientConnection;
  readonly #life: ServerLife;
  readonly #calls = new Map<number, ServerCall>();

  constructor(life: ServerLife, connection: ClientConnection) {
    this.#life = life;
    this.connection = connection;
  }

  onFrames(frames: readonly Frame[]): void {
    this.#life.enter(() => {
      for (const frame of frames) if (this.#life.isAlive) this.#take(frame);
    });
  }

  onBroken(): void {
    this.#life.forget(this);
    this.#life.enter(() => this.#resetCalls());
  }

  close(): void {
    for (const call of this.#calls.values()) call.cancel(closingStatus);
    this.connection.toClient.send({ kind: "bye" });
    this.connection.server = undefined;
  }

  #take(frame: Frame): void {
    switch (frame.kind) {
      case "hello":
        this.connection.toClient.send({ kind: "hello" });
        return;
      case "ping":
        this.connection.toClient.send({ kind: "pong" });
        return;
      case "pong":
        return;
      case "bye":
        this.connection.server = undefined;
        this.#life.forget(this);
        this.#resetCalls();
        return;
      case "open":
        this.#open(frame);
        return;
      default:
        this.#calls.get(frame.call)?.receive(frame);
        if (frame.kind === "cancel") this.#calls.delete(frame.call);
    }
  }

  #open(head: OpenFrame): void {
    const { call, path } = head;
    const method = this.#life.options.methods.find((one) => one.path === path);
    if (method === undefined) throw new Error(`Cannot serve "${path}": there is no such method`);
    const user = /^users (\w+)/.exec(this.connection.clientName)?.[1] ?? "root";
    const own: ServerCall = new ServerCall(
      this.#life.options,
      method,
      { ...head, user },
      (frame) => {
        this.#life.send(this.connection, path, frame);
        if (frame.kind === "status") this.#calls.delete(call);
      },
    );
    this.#calls.set(call, own);
    own.start();
  }

  #resetCalls(): void {
    for (const call of this.#calls.values()) call.cancel();
    this.#calls.clear();
  }
}

type OpenFrame = Extract<Frame, { readonly kind: "open" }>;

const deadlineStatus: RpcStatus = { code: 4, message: "context deadline exceeded" };
const closingStatus: RpcStatus = { code: 14, message: "server is shutting down" };

/**
 * What handlers of a real member get: as `packages/grpc/src/http2-call.ts`, it is open, then ended
 * (answered, failed) or cancelled (caller gone, deadline); both are final.
 */
class ServerCall implements UnaryCall, BidiStream {
  readonly peer = "client";
  /** Clients of the workload `users` have certificates of their own; all others are root. */
  readonly peerCommonName: string;
  readonly #options: ServeOptions;
  readonly #method: RpcMethod;
  readonly #head: OpenFrame;
  readonly #startedMillis: number;
  readonly #flow: CallFlow;
  readonly #received: CallFrame[] = [];
  #state: "open" | "ended" | "cancelled" = "open";
  #deadline: Timer | undefined;
  readonly #onCancel: (() => void)[] = [];
  #onDrain: (() => void) | undefined;
  #needsDrain = false;
  #onMessage: ((message: Uint8Array) => void) | undefined;
  #onHalfClose: (() => void) | undefined;
  #isPaused = false;
  #isDelivering = false;
  #request: Uint8Array | undefined;

  constructor(
    options: ServeOptions,
    method: RpcMethod,
    head: OpenFrame & { readonly user: string },
    send: (frame: CallFrame) => void,
  ) {
    this.#options = options;
    this.#method = method;
    this.#head = head;
    this.peerCommonName = head.user;
    this.#startedMillis = options.clock.monotonicMillis();
    this.#flow = new CallFlow(head.call, (frame) => {
      send(frame);
      this.#noteSent();
    });
  }

  get isCancelled(): boolean {
    return this.#state === "cancelled";
  }

  get bufferedBytes(): number {
    return this.#flow.bufferedBytes;
  }

  /** Begins to take the request; called once. */
  start(): void {
    const { timeoutMillis } = this.#head;
    if (timeoutMillis !== undefined) {
      this.#deadline = this.#options.timers.setTimer(timeoutMillis, () => {
        this.cancel(deadlineStatus);
      });
    }
    const method = this.#method;
    if (method.kind === "bidi-stream") this.#guarded(() => method.handle(this));
  }

  header(name: string): string | undefined {
    return this.#head.headers.get(name);
  }

  remainingMillis(): number | undefined {
    const { timeoutMillis } = this.#head;
    if (timeoutMillis === undefined) return undefined;
    const passedMillis = this.#options.clock.monotonicMillis() - this.#startedMillis;
    return Math.max(0, timeoutMillis - passedMillis);
  }

  onCancel(listener: () => void): void {
    if (this.#state === "open") this.#onCancel.push(listener);
    else if (this.#state === "cancelled") {
      this.#options.timers.setTimer(0, () => this.#guarded(listener));
    }
  }

  respond(chunks: readonly Uint8Array[]): void {
    this.write(chunks);
    this.end();
  }

  write(chunks: readonly Uint8Array[]): boolean {
    return this.#push([Buffer.concat(chunks)]);
  }

  writeFramed(framed: Uint8Array, count: number): boolean {
    const view = new DataView(framed.buffer, framed.byteOffset, framed.byteLength);
    const messages: Uint8Array[] = [];
    for (let at = 0; messages.length < count;) {
      const begin = at + 5;
      at = begin + view.getUint32(at + 1);
      messages.push(framed.slice(begin, at));
    }
    return this.#push(messages);
  }

  onDrain(listener: () => void): void {
    this.#onDrain = listener;
  }

  end(): void {
    this.fail({ code: 0, message: "" });
  }

  fail(status: RpcStatus): void {
    if (this.#state !== "open") return;
    this.#state = "ended";
    this.#finish(status);
  }

  onMessage(listener: (message: Uint8Array) => void): void {
    this.#onMessage = listener;
  }

  onHalfClose(listener: () => void): void {
    this.#onHalfClose = listener;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#takeReceived();
  }

  /** A frame of the client has arrived. */
  receive(frame: CallFrame): void {
    if (frame.kind === "window") this.#flow.grant(frame.bytes);
    else if (frame.kind === "cancel") this.cancel();
    else {
      this.#received.push(frame);
      this.#takeReceived();
    }
  }

  /** Ends the call and tells the handler. @param status - Undefined: the caller is gone */
  cancel(status?: RpcStatus): void {
    if (status === undefined || this.#state === "open") this.#flow.clear();
    if (this.#state !== "open") return;
    this.#state = "cancelled";
    this.#finish(status);
    for (const listener of this.#onCancel.splice(0)) this.#guarded(listener);
  }

  #finish(status: RpcStatus | undefined): void {
    this.#deadline?.cancel();
    if (status === undefined) return;
    const { code, message: details } = status;
    this.#flow.push({ kind: "status", call: this.#head.call, code, details });
  }

  #push(messages: readonly Uint8Array[]): boolean {
    if (this.#state !== "open") return true;
    const { call } = this.#head;
    for (const message of messages) this.#flow.push({ kind: "data", call, message });
    if (this.#flow.bufferedBytes >= this.#options.writeBufferBytes) this.#needsDrain = true;
    return !this.#needsDrain;
  }

  #noteSent(): void {
    if (!this.#needsDrain || this.#flow.bufferedBytes * 2 > this.#options.writeBufferBytes) return;
    this.#needsDrain = false;
    this.#options.timers.setTimer(0, () => {
      if (this.#state === "open") this.#guarded(() => this.#onDrain?.());
    });
  }

  #takeReceived(): void {
    if (this.#isDelivering) return;
    this.#isDelivering = true;
    while (!this.#isPaused && this.#state === "open") {
      const frame = this.#received.shift();
      if (frame === undefined) break;
      this.#flow.read(frame);
      this.#guarded(() => this.#take(frame));
    }
    this.#isDelivering = false;
  }

  #take(frame: CallFrame): void {
    const method = this.#method;
    if (frame.kind === "data") {
      if (method.kind === "bidi-stream") this.#onMessage?.(frame.message);
      else this.#request = frame.message;
    } else if (method.kind === "bidi-stream") this.#onHalfClose?.();
    else if (this.#request === undefined) throw new Error("a call without a request");
    else if (method.kind === "unary") method.handle(this.#request, this);
    else method.handle(this.#request, this);
  }

  #guarded(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.fail({ code: 13, message: "internal error" });
      this.#options.onHandlerError(this.#method.path, error);
    }
  }
}
