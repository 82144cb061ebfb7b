/** The client's end of the network, as grpc-js behaves: one server, one connection at a time. */
import {
  CallError,
  type BidiCall,
  type BidiListener,
  type CallSettings,
  type Channel,
  type ChannelCall,
  type ResolvedOptions,
  type Runtime,
  type ServerStreamCall,
} from "@quorate/client";
import type { Timer } from "@quorate/platform";
import type { SeededRandom } from "../../support/sim/index.ts";
import type { Coverage } from "../coverage.ts";
import {
  CallFlow,
  type BreakWords,
  type CallFrame,
  type ClientConnection,
  type ConnectionEnd,
  type Frame,
} from "./client-connection.ts";
import type { ClientProcess } from "./client-network.ts";
import { nameOf, wordsOfRequest, wordsOfResponse } from "./story-words.ts";

/** What a channel needs of the network and of its machine. */
export interface ChannelHost {
  readonly process: ClientProcess;
  readonly address: string;
  readonly random: SeededRandom;
  readonly coverage: Coverage;
  /** Begins to connect. */
  dial(client: ConnectionEnd): ClientConnection;
}

/** Waits of grpc-js between attempts to connect. */
const backoffFirstMillis = 100;
const backoffLastMillis = 2_000;

const dropped: BreakWords = { code: 14, details: "Connection dropped" };

/**
 * A client's channel on the simulated network. States are those of grpc-js: idle, connecting,
 * ready; failed stays failed while it tries again by itself, until a connection is there.
 */
export class SimChannel implements Channel {
  readonly #host: ChannelHost;
  readonly #options: ResolvedOptions;
  readonly #runtime: Runtime;
  readonly #calls = new Map<number, ClientCall>();
  readonly #waiters = new Set<() => void>();
  #state: "idle" | "connecting" | "ready" | "failed" | "closed" = "idle";
  #connection: ClientConnection | undefined;
  #attempts = 0;
  #callCount = 0;
  #backoff: Timer | undefined;
  #keepalive: Timer | undefined;
  /** Whether a ping fell due while there was no call; it goes out with the next one. */
  #isPingDue = false;

  constructor(host: ChannelHost, options: ResolvedOptions, runtime: Runtime) {
    this.#host = host;
    this.#options = options;
    this.#runtime = runtime;
  }

  async connect(waitMillis: number, signal: AbortSignal | undefined): Promise<boolean> {
    const { clock } = this.#runtime;
    const untilMillis = clock.monotonicMillis() + waitMillis;
    for (;;) {
      if (this.#state === "idle") this.#dial("connecting");
      if (this.#state !== "connecting") return this.#state === "ready";
      const leftMillis = untilMillis - clock.monotonicMillis();
      if (leftMillis <= 0 || signal?.aborted === true) return false;
      await this.#change(leftMillis, signal);
    }
  }

  unary(
    path: string,
    request: Uint8Array,
    settings: CallSettings,
    onOutcome: (outcome: CallError | Uint8Array) => void,
  ): ChannelCall {
    let answer: Uint8Array | undefined;
    const call = this.#open(path, settings, {
      onMessage: (message) => {
        answer = message;
      },
      onEnd: (error) => {
        if (error === undefined && path.endsWith("/Range")) this.#host.process.onRead?.();
        onOutcome(error ?? answer ?? new CallError(13, "Not enough responses received"));
      },
    });
    call.write(request);
    call.halfClose();
    return call;
  }

  serverStream(path: string, request: Uint8Array, settings: CallSettings): ServerStreamCall {
    const messages: Uint8Array[] = [];
    let end: { readonly error: CallError | undefined } | undefined;
    let wake = (): void => undefined;
    const call = this.#open(path, settings, {
      onMessage: (message) => {
        messages.push(message);
        wake();
      },
      onEnd: (error) => {
        end = { error };
        wake();
      },
    });
    call.write(request);
    call.halfClose();
    const read = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
      while (end === undefined || messages.length > 0) {
        yield* messages.splice(0);
        if (end !== undefined) continue;
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
      if (end.error !== undefined) throw end.error;
    };
    return { cancel: () => call.cancel(), [Symbol.asyncIterator]: read };
  }

  bidiStream(path: string, settings: CallSettings, listener: BidiListener): BidiCall {
    return this.#open(path, settings, listener);
  }

  close(): void {
    if (this.#state === "closed") return;
    this.#enter("closed");
    this.#backoff?.cancel();
    if (this.#calls.size === 0) this.#leaveConnection();
  }

  #open(
    path: string,
    { headers, deadlineMillis }: CallSettings,
    listener: BidiListener,
  ): ClientCall {
    this.#callCount += 1;
    const id = this.#callCount;
    const connection = this.#connection;
    const { address, process, coverage } = this.#host;
    const isReady = this.#state === "ready";
    const call = new ClientCall(id, path, listener, {
      address,
      timers: this.#runtime.timers,
      tell: process.tell,
      send: (frame) => {
        if (isReady) connection?.toServer.send(frame);
      },
      forget: () => {
        this.#calls.delete(id);
        if (this.#state === "closed" && this.#calls.size === 0) this.#leaveConnection();
      },
    });
    if (!isReady) {
      coverage.sometimes("client: connection lost before the call was sent", true);
      const details = "No connection established. Last error: connection lost";
      call.endLater(new CallError(14, details));
      return call;
    }
    this.#calls.set(id, call);
    if (this.#isPingDue) this.#ping();
    else if (this.#keepalive === undefined) this.#pingLater();
    call.open(headers, deadlineMillis);
    return call;
  }

  #leaveConnection(): void {
    this.#stopPings();
    this.#connection?.leaveClient();
    this.#connection = undefined;
  }

  #dial(state: "connecting" | "failed"): void {
    this.#enter(state);
    const enter = (work: () => void): void => {
      this.#host.process.deliver(() => {
        if (this.#connection === connection) work();
      });
    };
    const connection = this.#host.dial({
      onFrames: (frames) => enter(() => frames.forEach((frame) => this.#take(frame))),
      onBroken: (words) => enter(() => this.#break(words)),
    });
    this.#connection = connection;
  }

  #take(frame: Frame): void {
    switch (frame.kind) {
      case "hello":
        this.#attempts = 0;
        if (this.#state === "closed") this.#leaveConnection();
        else this.#enter("ready");
        return;
      case "pong":
        this.#stopPings();
        if (this.#calls.size > 0) this.#pingLater();
        return;
      case "bye":
        this.#break(dropped);
        return;
      case "ping":
        return;
      default:
        this.#calls.get(frame.call)?.receive(frame);
    }
  }

  #break({ code, details }: BreakWords): void {
    const hadConnection = this.#state === "ready";
    this.#leaveConnection();
    if (hadConnection) this.#enter("idle");
    else if (this.#state !== "closed") this.#failAttempt();
    const calls = [...this.#calls.values()];
    const { coverage } = this.#host;
    coverage.sometimes("client: connection broke under open calls", calls.length > 0);
    for (const call of calls) call.end(new CallError(code, details));
  }

  #failAttempt(): void {
    this.#enter("failed");
    const base = Math.min(backoffFirstMillis * 1.6 ** this.#attempts, backoffLastMillis);
    this.#attempts += 1;
    const millis = base * (0.8 + 0.4 * this.#host.random.nextFloat());
    this.#backoff = this.#runtime.timers.setTimer(millis, () => {
      if (this.#state === "failed" && this.#connection === undefined) this.#dial("failed");
    });
  }

  #enter(state: "idle" | "connecting" | "ready" | "failed" | "closed"): void {
    this.#state = state;
    for (const wake of [...this.#waiters]) wake();
  }

  /** Resolves with the next state, after a time or when the signal aborts. */
  #change(waitMillis: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.#waiters.delete(wake);
        signal?.removeEventListener("abort", wake);
        resolve();
      };
      const timer = this.#runtime.timers.setTimer(waitMillis, wake);
      this.#waiters.add(wake);
      signal?.addEventListener("abort", wake, { once: true });
    });
  }

  /** Pings as grpc-js does: every so often while there are calls, not only after silence. */
  #pingLater(): void {
    this.#keepalive = this.#runtime.timers.setTimer(this.#options.keepaliveTimeMillis, () => {
      this.#keepalive = undefined;
      if (this.#calls.size > 0) this.#ping();
      else this.#isPingDue = true;
    });
  }

  #ping(): void {
    this.#isPingDue = false;
    this.#connection?.toServer.send({ kind: "ping" });
    this.#keepalive = this.#runtime.timers.setTimer(this.#options.keepaliveTimeoutMillis, () => {
      this.#host.coverage.sometimes("client: keepalive gave a silent connection up", true);
      this.#break(dropped);
    });
  }

  #stopPings(): void {
    this.#keepalive?.cancel();
    this.#keepalive = undefined;
    this.#isPingDue = false;
  }
}

/** What a call needs of its channel. */
interface CallHost {
  readonly address: string;
  readonly timers: Runtime["timers"];
  readonly tell: ClientProcess["tell"];
  send(frame: CallFrame): void;
  /** The call is over. */
  forget(): void;
}

/** The client's side of a call. */
class ClientCall implements BidiCall {
  readonly #id: number;
  readonly #path: string;
  readonly #listener: BidiListener;
  readonly #host: CallHost;
  readonly #flow: CallFlow;
  #deadline: Timer | undefined;
  #isOver = false;

  constructor(id: number, path: string, listener: BidiListener, host: CallHost) {
    this.#id = id;
    this.#path = path;
    this.#listener = listener;
    this.#host = host;
    this.#flow = new CallFlow(id, (frame) => host.send(frame));
  }

  /** Sends the head of the request. */
  open(headers: ReadonlyMap<string, string>, deadlineMillis: number | undefined): void {
    const timeoutMillis = deadlineMillis === undefined ? undefined : Math.ceil(deadlineMillis);
    const head = { kind: "open", call: this.#id, path: this.#path, timeoutMillis } as const;
    this.#host.send({ ...head, headers: new Map(headers) });
    if (deadlineMillis === undefined) return;
    this.#deadline = this.#host.timers.setTimer(Math.max(0, deadlineMillis), () => {
      const after = `${(deadlineMillis / 1_000).toFixed(3)}s`;
      const details = `Deadline exceeded after ${after},remote_addr=${this.#host.address}`;
      this.#host.send({ kind: "cancel", call: this.#id });
      this.end(new CallError(4, details));
    });
  }

  write(message: Uint8Array): void {
    if (this.#isOver) return;
    this.#tell("->", () => wordsOfRequest(this.#path, message));
    this.#flow.push({ kind: "data", call: this.#id, message });
  }

  /** Sends no more. */
  halfClose(): void {
    this.#flow.push({ kind: "half-close", call: this.#id });
  }

  cancel(): void {
    if (this.#isOver) return;
    this.#host.send({ kind: "cancel", call: this.#id });
    this.endLater(new CallError(1, "Cancelled on client"));
  }

  receive(frame: CallFrame): void {
    if (this.#isOver) return;
    if (frame.kind === "window") this.#flow.grant(frame.bytes);
    else if (frame.kind === "data") {
      this.#flow.read(frame);
      this.#tell("<-", () => wordsOfResponse(this.#path, frame.message));
      this.#listener.onMessage(frame.message);
    } else if (frame.kind === "status") {
      this.end(frame.code === 0 ? undefined : new CallError(frame.code, frame.details));
    }
  }

  /** The call is over, and whoever listens hears of it. */
  end(error: CallError | undefined): void {
    if (this.#isOver) return;
    this.#close();
    this.#hearEnd(error);
  }

  /** The same; the listener hears of it in a turn of its own. */
  endLater(error: CallError): void {
    this.#close();
    this.#host.timers.setTimer(0, () => this.#hearEnd(error));
  }

  #hearEnd(error: CallError | undefined): void {
    if (error !== undefined) {
      this.#tell("<-", () => `${nameOf(this.#path)} ends (${error.grpcCode}): ${error.details}`);
    }
    this.#listener.onEnd(error);
  }

  #close(): void {
    this.#isOver = true;
    this.#deadline?.cancel();
    this.#flow.clear();
    this.#host.forget();
  }

  #tell(arrow: string, words: () => string): void {
    const { tell, address } = this.#host;
    tell?.(`${arrow} ${address.replace(/:\d+$/, "")} #${this.#id} ${words()}`);
  }
}
