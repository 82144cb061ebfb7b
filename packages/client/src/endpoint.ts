import { services } from "@quorate/api";
import { backoffMillis, within } from "@quorate/platform";

import { CallError, type CallSettings, type Channel, type ChannelCall } from "./channel.ts";
import type { ResolvedOptions } from "./resolved-options.ts";
import type { Runtime } from "./runtime.ts";
import { statusCode } from "./status-code.ts";

/** The first penalty of a failed endpoint. It doubles with each failure, up to the bound below. */
const penaltyFirstMillis = 250;
const penaltyLastMillis = 5_000;

/**
 * A connection that was silent for this long is tested before a write. Firewalls and load balancers
 * drop idle connections after seconds to minutes without telling either side. The test costs one
 * round trip.
 */
const idleMillis = 1_000;
/** How long the test waits for a response. */
const testMillis = 1_000;

/**
 * One server address with its own HTTP/2 connection.
 *
 * It tracks two kinds of trouble. After a failed call the endpoint is penalised: other endpoints
 * are preferred until the penalty ends or a call succeeds. And when a request gets no response
 * while the server sends nothing else either, the connection is presumed dead, and new calls use a
 * new one.
 * @internal
 */
export class Endpoint {
  /** As the caller wrote it. */
  readonly name: string;
  readonly #options: ResolvedOptions;
  readonly #runtime: Runtime;
  #channel: Channel;
  /**
   * When the server last sent anything on this connection, or when the connection was first wanted.
   */
  #heardMillis: number;
  #test: Promise<void> | undefined;
  #penaltyUntilMillis = 0;
  #failures = 0;
  #isClosed = false;

  constructor(name: string, options: ResolvedOptions, runtime: Runtime) {
    this.name = name;
    this.#options = options;
    this.#runtime = runtime;
    this.#channel = runtime.createChannel(name, options, runtime);
    this.#heardMillis = runtime.clock.monotonicMillis();
  }

  /** The current channel to the server. It is replaced when the connection is presumed dead. */
  get channel(): Channel {
    return this.#channel;
  }

  /** Why the last attempt to connect failed. */
  get connectFailure(): string | undefined {
    return this.#channel.connectFailure;
  }

  /** Whether the endpoint failed recently. */
  get isPenalised(): boolean {
    return this.#runtime.clock.monotonicMillis() < this.#penaltyUntilMillis;
  }

  /** End of the penalty on the monotonic clock; in the past if there is none. */
  get penaltyUntilMillis(): number {
    return this.#penaltyUntilMillis;
  }

  noteSuccess(): void {
    this.#failures = 0;
    this.#penaltyUntilMillis = 0;
  }

  noteFailure(): void {
    const penalty = backoffMillis(this.#failures, {
      firstMillis: penaltyFirstMillis,
      lastMillis: penaltyLastMillis,
    });
    this.#failures += 1;
    this.#penaltyUntilMillis = this.#runtime.clock.monotonicMillis() + penalty;
  }

  /** Records that the server sent something. */
  noteHeard(): void {
    this.#heardMillis = this.#runtime.clock.monotonicMillis();
  }

  /**
   * Records that a request got no response in time. Unless the server has sent something since, new
   * calls get a new connection. Open calls keep the old one, which may just be slow.
   *
   * @param askedMillis - When the request was sent, on the monotonic clock.
   */
  noteSilence(askedMillis: number): void {
    if (this.#isClosed || this.#heardMillis > askedMillis) return;
    this.#channel.close();
    this.#channel = this.#runtime.createChannel(this.name, this.#options, this.#runtime);
    this.noteHeard();
    this.#runtime.logger?.debug("Connection given up: no response", { endpoint: this.name });
  }

  /**
   * Waits until the connection is established, which tells calls that were never sent from the
   * others.
   *
   * @returns False if the connection was refused, the time is up or the signal aborted.
   */
  connect(waitMillis: number, signal: AbortSignal | undefined): Promise<boolean> {
    return this.#channel.connect(waitMillis, signal);
  }

  /** As `connect`, for a write, which cannot be repeated: an idle connection is tested first. */
  async connectTested(waitMillis: number, signal: AbortSignal | undefined): Promise<boolean> {
    const { clock, timers } = this.#runtime;
    const untilMillis = clock.monotonicMillis() + waitMillis;
    if (!(await this.connect(waitMillis, signal))) return false;
    if (this.#test === undefined) {
      if (clock.monotonicMillis() - this.#heardMillis < idleMillis) return true;
      this.#test = this.#testConnection().finally(() => {
        this.#test = undefined;
      });
    }
    const leftMillis = (): number => Math.max(0, untilMillis - clock.monotonicMillis());
    const isOver = this.#test.then(() => true);
    if ((await within(timers, leftMillis(), isOver, signal)) !== true) return false;
    return this.connect(leftMillis(), signal);
  }

  /** As {@link Channel.unary}, but records whether a response arrived. */
  unary(
    path: string,
    request: Uint8Array,
    settings: CallSettings,
    onOutcome: (outcome: CallError | Uint8Array) => void,
  ): ChannelCall {
    const askedMillis = this.#runtime.clock.monotonicMillis();
    return this.#channel.unary(path, request, settings, (outcome) => {
      const code = outcome instanceof CallError ? outcome.grpcCode : statusCode.ok;
      if (code === statusCode.deadlineExceeded) this.noteSilence(askedMillis);
      else if (code !== statusCode.unavailable && code !== statusCode.cancelled) this.noteHeard();
      onOutcome(outcome);
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#channel.close();
  }

  /** Any response will do. A server that does not know the health check is alive, too. */
  #testConnection(): Promise<void> {
    const { path, encodeRequest } = services.health.check;
    const settings = { headers: new Map<string, string>(), deadlineMillis: testMillis };
    return new Promise((resolve) => {
      this.unary(path, encodeRequest({}), settings, () => resolve());
    });
  }
}
