import { services } from "@quorate/api";
import { backoffMillis, within } from "@quorate/platform";

import { CallError, type Channel, type ChannelCall } from "./channel.ts";
import type { ResolvedOptions } from "../resolved-options.ts";
import type { RetryBudget } from "../calls/retry-budget.ts";
import type { Runtime } from "../runtime.ts";
import { statusCode } from "../calls/status-code.ts";

/** The first penalty of a failed endpoint. It doubles with each failure, up to the bound below. */
const penaltyFirstMillis = 250;
const penaltyLastMillis = 5_000;

/**
 * A connection that was silent for this long is tested before a write. Firewalls and load balancers
 * drop idle connections after seconds to minutes without telling either side. The test costs one
 * round trip.
 */
const idleMillis = 1_000;
/** How long the test waits before a spare connection is tried, unless earlier tests took longer. */
const testMillis = 1_000;
/** A spare connection that does not come about is tried anew at most this often. */
const redialMillis = 250;
/** Timers may fire this much earlier than the clock says they should. @internal */
export const timerSlackMillis = 2;

/** How long one attempt to connect is kept, as in gRPC's specification. @internal */
export const maxDialMillis = 20_000;

/**
 * One server address with its own HTTP/2 connection.
 *
 * It tracks two kinds of trouble. After a failed call the endpoint is penalised: other endpoints
 * are preferred until the penalty ends or a call succeeds. And a connection may be silent: it is
 * not established, or a request gets no response while the server sends nothing else either. It may
 * be dead or just slow. So a spare connection is opened if the retry budget allows, and the first
 * of the two to respond is kept.
 * @internal
 */
export class Endpoint {
  /** The endpoint as the caller wrote it. */
  readonly name: string;
  readonly #options: ResolvedOptions;
  readonly #runtime: Runtime;
  readonly #budget: RetryBudget;
  #channel: Channel;
  /** When `#channel` began to connect; undefined once it is established or refused. */
  #dialedMillis: number | undefined;
  #spare: { readonly channel: Channel; readonly dialedMillis: number } | undefined;
  /** Set while an established connection is silent. It resolves when the server sends something. */
  #doubt: PromiseWithResolvers<boolean> | undefined;
  /** When the server last sent anything on this connection, or accepted it. */
  #heardMillis = -Infinity;
  #isEstablished = false;
  #isSlowToConnect = false;
  #test: Promise<unknown> | undefined;
  #testCall: ChannelCall | undefined;
  #lastTestMillis = 0;
  #penaltyUntilMillis = 0;
  #failures = 0;
  #isClosed = false;
  /**
   * The connection whose cluster was last found to be the right one, and the epoch of that finding.
   */
  #checked:
    | {
        readonly channel: Channel;
        readonly connections: number | undefined;
        readonly epoch: number;
      }
    | undefined;

  constructor(name: string, options: ResolvedOptions, runtime: Runtime, budget: RetryBudget) {
    this.name = name;
    this.#budget = budget;
    this.#options = options;
    this.#runtime = runtime;
    this.#channel = runtime.createChannel(name, options, runtime);
  }

  /** The current channel to the server. It is replaced when the connection is presumed dead. */
  get channel(): Channel {
    return this.#channel;
  }

  /** Why the last attempt to connect failed. */
  get connectFailure(): string | undefined {
    return this.#channel.connectFailure;
  }

  /** Whether the connection was established when it was last wanted, and is not silent. */
  get isReady(): boolean {
    return this.#isEstablished && this.#doubt === undefined;
  }

  /** Whether the last wait for a connection ran out of time, so that it may still come about. */
  get isSlowToConnect(): boolean {
    return this.#isSlowToConnect;
  }

  /** Whether the last connection attempt failed immediately. */
  get isRefusing(): boolean {
    return !this.#isEstablished && !this.#isSlowToConnect;
  }

  /** Whether the endpoint failed recently. */
  get isPenalised(): boolean {
    return this.#runtime.clock.monotonicMillis() < this.#penaltyUntilMillis;
  }

  /** End of the penalty on the monotonic clock; in the past if there is none. */
  get penaltyUntilMillis(): number {
    return this.#penaltyUntilMillis;
  }

  /**
   * Whether the present connection is known to lead to the client's cluster; see `ClusterChoice`.
   */
  isCheckedIn(epoch: number): boolean {
    const checked = this.#checked;
    const channel = this.#channel;
    return (
      checked?.epoch === epoch &&
      checked.channel === channel &&
      checked.connections === channel.connections
    );
  }

  /** @param epoch - Undefined if the connection leads to another cluster. */
  noteChecked(epoch: number | undefined): void {
    const channel = this.#channel;
    if (epoch === undefined) this.#checked = undefined;
    else if (!this.isCheckedIn(epoch))
      this.#checked = { channel, connections: channel.connections, epoch };
  }

  /** Gives new calls a new connection. Open calls keep the old one. */
  reconnect(): void {
    if (this.#isClosed) return;
    if (this.#spare === undefined) this.#dialSpare();
    this.#promoteSpare();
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
    this.#heardMillis = this.#now();
    if (this.#doubt === undefined) return;
    this.#doubt.resolve(true);
    this.#doubt = undefined;
    this.#dropSpare();
  }

  /**
   * Records that a request got no response in time. Unless the server has sent something since, new
   * calls wait until it does, or until there is a new connection. Open calls keep the old one.
   *
   * @param askedMillis - When the request was sent, on the monotonic clock.
   */
  noteSilence(askedMillis: number): void {
    if (this.#isClosed || !this.#isEstablished || this.#heardMillis > askedMillis) return;
    if (this.#spare === undefined && this.#budget.spendOnConnection()) this.#dialSpare();
    if (this.#spare !== undefined) this.#doubt ??= Promise.withResolvers();
  }

  /**
   * Waits until the connection is established, which tells calls that were never sent from the
   * others. Connecting goes on when the wait has ended.
   *
   * @returns False if the connection was refused, the time is up or the signal aborted.
   */
  async connect(waitMillis: number, signal: AbortSignal | undefined): Promise<boolean> {
    const channel = this.#channel;
    const spare = this.#spare;
    const beginMillis = this.#now();
    this.#dialedMillis ??= beginMillis;
    const first = await (spare === undefined
      ? channel.connect(waitMillis, signal)
      : this.#connectEither(spare.channel, waitMillis, signal));
    const isUp = first === true || first === "spare is up";
    if (this.#isClosed || (!isUp && signal?.aborted === true)) return false;
    const leftMillis = beginMillis + waitMillis - this.#now();
    const isTimeUp = !isUp && leftMillis < timerSlackMillis;
    if (channel !== this.#channel || spare !== this.#spare) {
      // Another caller, or a response, has changed the connections meanwhile.
      return isTimeUp ? false : await this.connect(Math.max(leftMillis, 0), signal);
    }
    this.#isSlowToConnect = isTimeUp;
    if (isTimeUp) {
      this.#redial();
      return false;
    }
    if (typeof first === "string") this.#promoteSpare();
    else this.#dropSpare();
    if (isUp && !this.#isEstablished) this.noteHeard();
    this.#isEstablished = isUp;
    this.#dialedMillis = undefined;
    return isUp;
  }

  /**
   * Connects for a write, which cannot be repeated: unlike `connect`, tests an idle connection
   * first.
   */
  async connectTested(waitMillis: number, signal: AbortSignal | undefined): Promise<boolean> {
    const untilMillis = this.#now() + waitMillis;
    if (!(await this.connect(waitMillis, signal))) return false;
    if (this.#test === undefined) {
      if (this.#now() - this.#heardMillis < idleMillis) return true;
      this.#test = this.#testConnection().finally(() => {
        this.#test = undefined;
      });
    }
    const leftMillis = (): number => Math.max(0, untilMillis - this.#now());
    const isOver = this.#test.then(() => true);
    const hasEnded = await within(this.#runtime.timers, leftMillis(), isOver, signal);
    return hasEnded === true && this.connect(leftMillis(), signal);
  }

  /**
   * Records how a call has ended.
   *
   * @param askedMillis - When it was sent, on the monotonic clock.
   */
  noteOutcome(askedMillis: number, outcome: unknown): void {
    const code = outcome instanceof CallError ? outcome.grpcCode : statusCode.ok;
    if (code === statusCode.deadlineExceeded) this.noteSilence(askedMillis);
    else if (code !== statusCode.unavailable && code !== statusCode.cancelled) this.noteHeard();
  }

  close(): void {
    this.#isClosed = true;
    this.#testCall?.cancel();
    this.#dropSpare();
    this.#channel.close();
  }

  /** Waits for the channel and the spare one. A text says that the spare one was first. */
  async #connectEither(
    spare: Channel,
    waitMillis: number,
    signal: AbortSignal | undefined,
  ): Promise<boolean | "spare is up" | "spare is down"> {
    const over = new AbortController();
    const either = AbortSignal.any([signal, over.signal].filter((each) => each !== undefined));
    try {
      return await Promise.race([
        this.#doubt?.promise ?? this.#channel.connect(waitMillis, either),
        spare.connect(waitMillis, either).then((isUp) => (isUp ? "spare is up" : "spare is down")),
      ]);
    } finally {
      over.abort();
    }
  }

  /**
   * Starts a new connection attempt and keeps the oldest one. The oldest attempt is the first to
   * reach a distant server. The new one is the first to succeed after an outage, since TCP backs
   * off between handshake retries. The attempt is charged to the retry budget, unless the last one
   * is overdue or is known to have reached no server, or a lease is about to expire. A server that
   * has accepted a connection is up but busy, and more handshakes would slow it further. A sole
   * endpoint still gets one spare, since it may be a load balancer with a frozen member behind it.
   */
  #redial(): void {
    const newest = this.#spare?.channel ?? (this.#options.endpoints.length > 1 && this.#channel);
    if (newest !== false && newest.isShakingHands === true) return;
    const nowMillis = this.#now();
    if (nowMillis - (this.#spare?.dialedMillis ?? -Infinity) < redialMillis) return;
    const isUnaccepted = (this.#spare?.channel ?? this.#channel).isShakingHands === false;
    const isOverdue = (dialedMillis = nowMillis): boolean =>
      nowMillis - dialedMillis > maxDialMillis;
    const isLost = isUnaccepted || isOverdue(this.#spare?.dialedMillis ?? this.#dialedMillis);
    const isFree = isLost || this.#budget.maxPauseMillis() < redialMillis;
    if (!isFree && !this.#budget.spendOnConnection()) return;
    if (this.#doubt !== undefined || isOverdue(this.#dialedMillis)) this.#promoteSpare();
    else this.#dropSpare();
    this.#isEstablished = false;
    this.#dialSpare();
  }

  #dialSpare(): void {
    const channel = this.#runtime.createChannel(this.name, this.#options, this.#runtime);
    this.#spare = { channel, dialedMillis: this.#now() };
  }

  #dropSpare(): void {
    this.#spare?.channel.close();
    this.#spare = undefined;
  }

  #promoteSpare(): void {
    if (this.#spare === undefined) return;
    this.#testCall?.cancel();
    this.#channel.close();
    this.#channel = this.#spare.channel;
    this.#dialedMillis = this.#spare.dialedMillis;
    this.#spare = undefined;
    this.#doubt = undefined;
    this.#isEstablished = false;
    this.#runtime.logger?.debug("Connection given up", { endpoint: this.name });
  }

  /**
   * Any response will do, also a late one. A server that does not know the health check is alive,
   * too.
   */
  async #testConnection(): Promise<void> {
    const { path, encodeRequest } = services.health.check;
    const settings = { headers: new Map<string, string>(), deadlineMillis: maxDialMillis };
    const channel = this.#channel;
    const askedMillis = this.#now();
    const ended = Promise.withResolvers<true>();
    this.#testCall?.cancel();
    this.#testCall = channel.unary(path, encodeRequest({}), settings, (outcome) => {
      if (channel === this.#channel) this.noteOutcome(askedMillis, outcome);
      if (!(outcome instanceof CallError)) this.#lastTestMillis = this.#now() - askedMillis;
      ended.resolve(true);
    });
    const slowMillis = Math.min(2 * this.#lastTestMillis, this.#options.connectMillis);
    const patienceMillis = Math.max(testMillis, slowMillis);
    const hasEnded = await within(this.#runtime.timers, patienceMillis, ended.promise);
    if (hasEnded !== true) this.noteSilence(askedMillis);
  }

  #now(): number {
    return this.#runtime.clock.monotonicMillis();
  }
}
