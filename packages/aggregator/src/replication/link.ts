import { type Clock, messageOf } from "@quorate/platform";
import { Fifo } from "../model/fifo.ts";
import { NotReadyError } from "../model/not-ready-error.ts";
import type { Receipt, Refusal, RoutedPart } from "../model/routed-part.ts";
import { connectionMillis, silenceMillis, tickMillis } from "../model/times.ts";
import type { Connection, Peer, Peers } from "./peers.ts";

/** An instance that parts are sent to. */
export interface Target extends Peer {
  readonly id: string;
}

/**
 * One connection of a link. While it is `connecting`, no part has been written; afterwards, all in
 * `pending` have.
 */
interface Pipe {
  state: "connecting" | Connection<RoutedPart, Receipt | Refusal>;
  readonly openedMillis: number;
  readonly closed: AbortController;
  /** The parts without a response, in their order. */
  readonly pending: Fifo<PromiseWithResolvers<Receipt | Refusal> & { readonly part: RoutedPart }>;
  /** The ticks for which a response has been due. */
  ticks: number;
}

/**
 * Carries parts to one instance. It does not buffer parts that it cannot deliver, because senders
 * retry.
 */
export class Link {
  readonly target: Target;
  readonly #clock: Clock;
  readonly #connect: Peers["connect"];
  /**
   * Parts are written to the last pipe. Earlier ones are being renewed, and close once they have
   * their responses.
   */
  #pipes: readonly Pipe[] = [];
  /** Why the last connection has failed, until the next tick allows another one. */
  #failure: NotReadyError | undefined;
  #isClosed = false;

  constructor(target: Target, dependencies: { readonly clock: Clock } & Pick<Peers, "connect">) {
    this.target = target;
    this.#clock = dependencies.clock;
    this.#connect = dependencies.connect;
  }

  /** Whether no part waits for its response. */
  get isIdle(): boolean {
    return this.#pipes.every(({ pending }) => pending.length === 0);
  }

  /** @throws NotReadyError if the connection fails. The instance may have the part nevertheless. */
  send(part: RoutedPart): Promise<Receipt | Refusal> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const nowMillis = this.#clock.monotonicMillis();
    const last = this.#pipes.at(-1);
    const pipe = last && nowMillis - last.openedMillis < connectionMillis ? last : this.#open();
    const response = Promise.withResolvers<Receipt | Refusal>();
    pipe.pending.push({ ...response, part });
    if (pipe.state !== "connecting") pipe.state.write(part);
    return response.promise;
  }

  /** Watches the deadlines. The caller must call it every {@link tickMillis}. */
  tick(): void {
    if (!this.#isClosed) this.#failure = undefined;
    for (const pipe of this.#pipes) {
      if (pipe.pending.length === 0 && pipe !== this.#pipes.at(-1))
        this.#end(pipe, "it is renewed");
      else if (pipe.pending.length > 0 && ++pipe.ticks > silenceMillis / tickMillis)
        this.#end(pipe, "it does not respond");
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#failure = this.#error("it has left");
    for (const pipe of this.#pipes) this.#end(pipe, "it has left");
  }

  #open(): Pipe {
    const pipe: Pipe = {
      state: "connecting",
      openedMillis: this.#clock.monotonicMillis(),
      closed: new AbortController(),
      pending: new Fifo(),
      ticks: 0,
    };
    this.#pipes = [...this.#pipes, pipe];
    this.#read(pipe).then(
      () => this.#end(pipe, "it has closed the connection"),
      (error: unknown) => this.#end(pipe, error),
    );
    return pipe;
  }

  async #read(pipe: Pipe): Promise<void> {
    const connection = (pipe.state = await this.#connect(this.target, pipe.closed.signal));
    for (const { part } of pipe.pending) connection.write(part);
    for await (const response of connection.messages) {
      pipe.pending.shift()?.resolve(response);
      pipe.ticks = 0;
    }
  }

  #end(pipe: Pipe, cause: unknown): void {
    if (pipe.closed.signal.aborted) return;
    pipe.closed.abort();
    this.#pipes = this.#pipes.filter((each) => each !== pipe);
    if (pipe.pending.length > 0) this.#failure ??= this.#error(cause);
    for (const { reject } of pipe.pending) reject(this.#error(cause));
    pipe.pending.clear();
  }

  #error(cause: unknown): NotReadyError {
    return new NotReadyError(`${this.target.id}: ${messageOf(cause)}`, { isFinal: false, cause });
  }
}
