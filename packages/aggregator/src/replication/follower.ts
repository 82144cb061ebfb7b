/**
 * Follows one term of a leader: appends and acknowledges its entries, and forwards requests to it.
 */
import {
  codeOf,
  type Logger,
  messageOf,
  nextTurn,
  redactUrl,
  sleep,
  type Timers,
  within,
} from "@quorate/platform";
import { idOf } from "../decide/election.ts";
import { connectionMillis, lagMillis, silenceMillis, tickMillis } from "../model/times.ts";
import type { Log } from "../pipeline/log.ts";
import type { Senders } from "../pipeline/senders.ts";
import { logVersion } from "../storage/entry.ts";
import type { TransferredState } from "../storage/saved-state.ts";
import { decodeState } from "../storage/state-format.ts";
import { isTooOld, tooOld } from "./door.ts";
import type { InSyncSet } from "./in-sync.ts";
import { Link } from "./link.ts";
import type { LeaderMessage, Peer, Peers, Report } from "./peers.ts";
import type { StoreWatch } from "./store-watch.ts";

export interface FollowerDependencies {
  readonly log: Log;
  readonly senders: Senders;
  readonly peers: Peers;
  readonly watch: Pick<StoreWatch, "revisions">;
  readonly timers: Timers;
  readonly logger: Logger;
}

export class Follower {
  readonly term: number;
  /** Carries requests to the leader. */
  readonly link: Link;
  /**
   * The monotonic time of the leader's last message, or else that at which this replica began to
   * follow it.
   */
  heardMillis: number;
  /**
   * Whether nothing listens at the leader's address any more, so that there is no need to wait for
   * it.
   */
  isGone = false;
  /** Why the last attempt to follow has failed, until one succeeds. */
  problem: string | undefined;
  readonly #leader: Peer;
  readonly #dependencies: FollowerDependencies;
  readonly #closed = new AbortController();
  readonly #done: Promise<unknown>;
  /**
   * The monotonic time of the last heartbeat, which is sent only while this log matches the
   * leader's.
   */
  #matchedMillis = -Infinity;
  /** Whether the leader's release is too old. Its next process begins another term. */
  #isRefused = false;
  /** Reports this replica's progress to the leader; undefined without a connection. */
  #report: (() => void) | undefined;

  constructor(
    { term, leader, url }: InSyncSet,
    shardSet: number,
    dependencies: FollowerDependencies,
  ) {
    const { senders, peers } = dependencies;
    const { clock } = senders;
    this.term = term;
    this.#leader = { url, shardSet };
    this.#dependencies = dependencies;
    this.heardMillis = clock.monotonicMillis();
    this.link = new Link({ id: idOf(leader), url, shardSet }, { clock, connect: peers.connect });
    this.#done = Promise.all([this.#run(), this.#tick()]);
  }

  /** Whether this replica gets the leader's entries as they come. */
  get isFollowing(): boolean {
    return this.#dependencies.senders.clock.monotonicMillis() - this.#matchedMillis < lagMillis;
  }

  /** Stops following. Once the promise resolves, the log gets no further entry. */
  async close(): Promise<void> {
    this.#closed.abort();
    this.link.close();
    await this.#done;
  }

  async #tick(): Promise<void> {
    while (await sleep(this.#dependencies.timers, tickMillis, this.#closed.signal)) {
      this.link.tick();
      this.#report?.();
    }
  }

  async #run(): Promise<void> {
    const { log, timers, logger } = this.#dependencies;
    const { signal } = this.#closed;
    for (let pauseMillis = 0; !this.#isRefused && (await sleep(timers, pauseMillis, signal));) {
      pauseMillis = tickMillis;
      // A replica that cannot write could acknowledge nothing. It reconnects once a checkpoint
      // repairs its journal.
      if (log.diskProblem !== undefined && !log.state.isBusy) continue;
      const renewal = new AbortController();
      try {
        await this.#follow(AbortSignal.any([signal, renewal.signal]));
        pauseMillis = 0;
      } catch (error) {
        const problem = `Cannot follow ${redactUrl(this.#leader.url)}: ${messageOf(error)}`;
        if ((this.problem === undefined || this.#isRefused) && !signal.aborted)
          logger.warn("Cannot follow the leader", { problem });
        // A connection that has worked is opened again at once, which shows whether the leader has
        // died.
        if (this.problem === undefined) pauseMillis = 0;
        this.problem = problem;
        this.#matchedMillis = -Infinity;
        this.isGone = codeOf(error) === "ECONNREFUSED";
      } finally {
        log.onProgress = this.#report = undefined;
        renewal.abort();
      }
    }
  }

  /**
   * Follows over one connection, until that is due to be renewed. @throws Error with the reason.
   */
  async #follow(signal: AbortSignal): Promise<void> {
    const { log, logger, senders, peers, timers, watch } = this.#dependencies;
    const { clock } = senders;
    const wait = async <Value>(work: Promise<Value>): Promise<Value> => {
      const outcome = await within(
        timers,
        silenceMillis,
        work.then((value) => ({ value })),
        signal,
      );
      signal.throwIfAborted();
      if (outcome === undefined) throw new Error("it does not respond");
      return outcome.value;
    };
    const connection = await wait(peers.follow(this.#leader, signal));
    const incoming = connection.messages[Symbol.asyncIterator]();
    const openedMillis = clock.monotonicMillis();
    let isMatched: boolean = false;
    let arrived: LeaderMessage[] = [];
    const report = (): void =>
      connection.write(isMatched ? { kind: "confirm", ...reportOf(log) } : { kind: "waiting" });
    const next = async (): Promise<LeaderMessage> => {
      for (;;) {
        const message = arrived.pop();
        if (message?.kind === "refused") throw new Error(message.reason);
        if (message !== undefined) {
          this.heardMillis = clock.monotonicMillis();
          this.isGone = false;
          if (message.kind === "waiting") continue;
          return message;
        }
        const batch = await wait(incoming.next());
        if (batch.done === true) throw new Error("it has closed the connection");
        arrived = batch.value.toReversed();
      }
    };
    const hello = { leaderTerm: this.term, shardSet: this.#leader.shardSet, version: logVersion };
    connection.write({ kind: "hello", ...hello, ...reportOf(log) });
    log.onProgress = report;
    this.#report = () => {
      report();
      connection.write({ kind: "revisions", revisions: watch.revisions });
    };
    for (let turnMillis = openedMillis; ;) {
      const message = await next();
      if (message.kind === "state" && !log.isEmpty)
        logger.warn("Replacing this replica's state with the leader's", {
          queuedSamples: log.queue.samples,
        });
      if (message.kind === "state") await log.replace(stateOf(message.encoded, next));
      else this.#apply(message);
      isMatched = true;
      const isTurnDue = clock.monotonicMillis() - turnMillis > tickMillis;
      if (arrived.length > 0 && !isTurnDue) continue;
      report();
      // Queued entries arrive without any wait, so yield to let the acknowledgement go out.
      if (isTurnDue) turnMillis = await nextTurn(timers).then(() => clock.monotonicMillis());
      if (log.diskProblem !== undefined && !log.state.isBusy) throw new Error(log.diskProblem);
      if (clock.monotonicMillis() - openedMillis > connectionMillis) return;
    }
  }

  #apply(message: LeaderMessage): void {
    const { log, senders } = this.#dependencies;
    if (message.kind === "entry") {
      const entry = log.accept(message.encoded);
      if (entry.kind !== "request") return;
      senders.note(entry);
      senders.tally.addReplayed(entry.source, entry.samples);
    } else if (message.kind === "heartbeat") {
      // A leader tells its version only in its log.
      const { config } = log.state;
      this.#isRefused = config !== undefined && isTooOld(config.version);
      if (this.#isRefused) throw new Error(tooOld("it"));
      this.problem = undefined;
      this.#matchedMillis = senders.clock.monotonicMillis();
      log.tail.trim(message.baseIndex);
      senders.follow(message.logMillis, message.watermarks);
    }
  }
}

function reportOf({ replica, term, index, written, synced }: Log): Report {
  return { replica, term, index, written, synced };
}

/** The parts of a copy of the state, of which the first has arrived. */
async function* stateOf(
  first: Uint8Array,
  next: () => Promise<LeaderMessage>,
): AsyncGenerator<TransferredState> {
  yield decodeState(first);
  for (let message; (message = await next()).kind === "state";) yield decodeState(message.encoded);
}
