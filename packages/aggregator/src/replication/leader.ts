/**
 * One term of a leader: it streams the log to its followers, commits entries, and keeps the in-sync
 * set.
 *
 * ```text
 *              its log differs                  keeps pace            has all that was committed
 * connects ───────────────────► copying ─► catching up ─► joining ─────────────────────────► in sync
 *     └── its log is a prefix of ours ─────────┘  ▲            └────────── lags ────────────────┘
 *                                                 └──────────────────────────┘
 * ```
 *
 * A commit waits for a follower from `joining` on, and until the store has a set without it.
 */
import { EtcdError } from "@quorate/client";
import { type Logger, sleep, type Timers, within } from "@quorate/platform";
import { idOf } from "../decide/election.ts";
import { Fifo } from "../model/fifo.ts";
import { NotReadyError } from "../model/not-ready-error.ts";
import { nextTick } from "../model/next-tick.ts";
import { lagMillis, tickMillis } from "../model/times.ts";
import type { Log } from "../pipeline/log.ts";
import type { Senders } from "../pipeline/senders.ts";
import type { Term } from "../pipeline/term.ts";
import { type Entry, logVersion } from "../storage/entry.ts";
import { transferSilenceMillis } from "../storage/state-transfer.ts";
import { isTooOld, tooOld } from "./door.ts";
import type { InSyncSet, SetKeys } from "./in-sync.ts";
import type { FollowerMessage, LeaderMessage, Report } from "./peers.ts";
import type { StoreWatch } from "./store-watch.ts";

export interface LeaderDependencies {
  readonly log: Log;
  readonly logger: Logger;
  readonly timers: Timers;
  /**
   * The shard set's keys; undefined for an instance that is in no shard set, and so has no
   * followers.
   */
  readonly keys: SetKeys | undefined;
  readonly watch: Pick<StoreWatch, "hear" | "isAway">;
  /**
   * The term of the entries, if this leader resumes an earlier one without the store. It then
   * changes no members.
   */
  readonly resumedTerm?: number | undefined;
  readonly senders: Senders;
}

/** What the leader knows of one follower. */
interface Progress {
  replica: string;
  state: "copying" | "catching up" | "joining" | "in sync";
  /** What it has confirmed in this term; -1 before that. */
  written: number;
  synced: number;
  /** The entries after this index are kept for it. */
  keptIndex: number;
  /** The end of the log when commits began to wait for a follower that is `joining`. */
  goalIndex: number;
  /** The end of the log when it was last found to keep pace, and the ticks since then. */
  dueIndex: number;
  lagTicks: number;
  /** The ticks since its last message. */
  silentTicks: number;
  isHeartbeatDue: boolean;
  /** The follower's connection, if it has one. */
  connection: AbortController | undefined;
  /** Resolved when there is something to send. */
  woken: PromiseWithResolvers<void> | undefined;
}

const maxLagTicks = lagMillis / tickMillis;
/**
 * A follower keeps pace if it confirms within this many ticks. It has as long to renew its
 * connection.
 */
const paceTicks = 1_000 / tickMillis;
/**
 * The most bytes of entries that are kept for a follower that is away, and for one that catches up.
 * The latter gets the size of a checkpoint besides, since a larger copy takes longer.
 */
const maxAwayBytes = 64 * 1024 * 1024;
const maxBehindBytes = 512 * 1024 * 1024;
const maxWriteBytes = 1024 * 1024;

export class Leader implements Term {
  readonly term: number;
  readonly #set: InSyncSet;
  readonly #dependencies: LeaderDependencies;
  readonly #ended = new AbortController();
  readonly #followers = new Set<Progress>();
  /** The followers that the store's set has, or may get by a write whose outcome is unknown. */
  #members: Set<string>;
  readonly #committed = { written: -1, synced: -1 };
  readonly #waiters = {
    written: new Fifo<PromiseWithResolvers<void> & { readonly index: number }>(),
    synced: new Fifo<PromiseWithResolvers<void> & { readonly index: number }>(),
  };
  #changed = Promise.withResolvers<void>();

  /**
   * @param set - What this replica has written to begin the term.
   * @param previous - The leader before, if any.
   */
  constructor(set: InSyncSet, previous: string | undefined, dependencies: LeaderDependencies) {
    const { log } = dependencies;
    this.term = set.term;
    this.#set = set;
    this.#dependencies = dependencies;
    this.#members = new Set(set.members.filter((replica) => replica !== log.replica));
    for (const replica of new Set([...this.#members, previous ?? log.replica]))
      if (replica !== log.replica) this.#add(replica);
    // A leader that resigns names its successor, so any other has died or is cut off.
    if (previous !== undefined && previous !== log.replica) this.#lose(previous, 0);
    log.onProgress = () => this.#advance();
    log.state.budgets.ledger.changed = [];
  }

  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /**
   * Of the followers that are in sync, connected and keep pace, the one that has waited longest.
   */
  get successor(): string | undefined {
    const { stored, candidates = [] } = this.#dependencies.keys ?? {};
    const fit = [...this.#followers]
      .filter(
        ({ state, connection, lagTicks }) =>
          state === "in sync" && connection && lagTicks < paceTicks,
      )
      .flatMap(({ replica }) => (stored?.members.includes(replica) === true ? replica : []));
    return candidates.find(({ replica = "" }) => fit.includes(replica))?.replica ?? fit[0];
  }

  /** Whether all members have confirmed an entry of this leader. */
  get hasCommitted(): boolean {
    return this.#committed.written >= 0;
  }

  get missing(): readonly string[] {
    const present = [...this.#followers].filter(isAwaited).map(({ replica }) => replica);
    return [...this.#members].filter((each) => !present.includes(each)).map(idOf);
  }

  append(entry: Entry): void {
    this.signal.throwIfAborted();
    this.#dependencies.log.append(this.#dependencies.resumedTerm ?? this.term, entry);
  }

  committed(level: "written" | "synced"): Promise<void> {
    const { index } = this.#dependencies.log;
    const waiter = { ...Promise.withResolvers<void>(), index };
    if (this.signal.aborted) waiter.reject(this.signal.reason);
    else if (this.#committed[level] >= index) waiter.resolve();
    else this.#waiters[level].push(waiter);
    return waiter.promise;
  }

  isPresent(id: string): boolean {
    const connected = [...this.#followers].filter(({ connection }) => connection !== undefined);
    return [this.#dependencies.log, ...connected].some(({ replica }) => idOf(replica) === id);
  }

  /** Watches the followers and keeps the store's set, until the term ends. */
  async run(): Promise<void> {
    const { timers, keys, resumedTerm } = this.#dependencies;
    const kept = keys && !resumedTerm ? this.#keepSet(keys).finally(() => this.end()) : undefined;
    kept?.catch(() => undefined);
    while (await nextTick(timers, this.signal)) this.#tick();
    await kept;
  }

  /**
   * Ends the term if the store has a later one. The caller must call it after each change of the
   * keys.
   */
  checkSet(): void {
    const known = this.#dependencies.keys?.known;
    if (known === undefined || known.term < this.term) return;
    if (known.term > this.term || known.leader !== this.#set.leader) this.end();
  }

  /** Sends the followers a heartbeat now, with the present watermarks. */
  beat(): void {
    for (const follower of this.#followers) {
      follower.isHeartbeatDue = true;
      follower.woken?.resolve();
    }
  }

  end(): void {
    if (this.signal.aborted) return;
    const { log } = this.#dependencies;
    const reason = new NotReadyError("this instance no longer leads", { isFinal: false });
    this.#ended.abort(reason);
    log.onProgress = undefined;
    log.state.budgets.ledger.changed = undefined;
    for (const { reject } of [...this.#waiters.written, ...this.#waiters.synced]) reject(reason);
    for (const follower of this.#followers) this.#disconnect(follower);
  }

  /** Streams the log to one follower, until its messages or the term end. */
  async *serve(
    messages: AsyncIterable<FollowerMessage>,
    shardSet: number | undefined,
  ): AsyncGenerator<readonly LeaderMessage[]> {
    const { tail } = this.#dependencies.log;
    const incoming = messages[Symbol.asyncIterator]();
    const first = await incoming.next();
    const hello = first.done === true ? undefined : first.value;
    if (hello?.kind !== "hello" || hello.leaderTerm > this.term || this.signal.aborted)
      return yield [{ kind: "refused", reason: "it no longer leads" }];
    // A follower that has missed a placement would replace its state with one that lacks its own
    // shards.
    if ((hello.shardSet ?? shardSet) !== shardSet)
      return yield [{ kind: "refused", reason: `it is not in shard set ${hello.shardSet}` }];
    // A follower of an earlier release would compute other totals, and must not take over with
    // them.
    if ((hello.version ?? 0) < logVersion) {
      for (const each of this.#followers) if (each.replica === hello.replica) this.#forget(each);
      const reason = isTooOld(hello.version)
        ? tooOld("this replica")
        : "it runs a later release; upgrade this replica too";
      return yield [{ kind: "refused", reason }];
    }
    const connection = new AbortController();
    const follower = this.#connect(hello, connection);
    void this.#listen(follower, incoming, connection);
    try {
      let index =
        follower.state === "copying" ? yield* this.#copy(follower, connection) : hello.index;
      while (!connection.signal.aborted) {
        const entries = tail.after(index, maxWriteBytes);
        const next: LeaderMessage[] = entries.map(({ encoded }) => ({ kind: "entry", encoded }));
        index += entries.length;
        if (follower.isHeartbeatDue) {
          const { senders } = this.#dependencies;
          const { logMillis } = senders.now;
          const watermarks = senders.watermarks.save();
          next.push({ kind: "heartbeat", baseIndex: tail.baseIndex, logMillis, watermarks });
          follower.isHeartbeatDue = false;
        }
        if (next.length > 0) yield next;
        else await (follower.woken = Promise.withResolvers<void>()).promise;
      }
    } finally {
      if (follower.connection === connection) this.#disconnect(follower);
    }
  }

  #add(replica: string): Progress {
    const { index, tail } = this.#dependencies.log;
    const follower: Progress = {
      replica,
      state: this.#members.has(replica) ? "in sync" : "catching up",
      written: -1,
      synced: -1,
      keptIndex: tail.baseIndex,
      goalIndex: 0,
      dueIndex: index,
      lagTicks: 0,
      silentTicks: 0,
      isHeartbeatDue: true,
      connection: undefined,
      woken: undefined,
    };
    this.#followers.add(follower);
    return follower;
  }

  #connect(hello: Report, connection: AbortController): Progress {
    const { log } = this.#dependencies;
    const known = [...this.#followers].find(({ replica }) => replica === hello.replica);
    const follower = known ?? this.#add(hello.replica);
    // An instance that has lost its state comes back under another name.
    for (const other of this.#followers)
      if (other !== follower && !other.connection && idOf(other.replica) === idOf(hello.replica))
        this.#forget(other);
    follower.connection?.abort();
    follower.woken?.resolve();
    Object.assign(follower, { connection, silentTicks: 0, isHeartbeatDue: true });
    if (log.tail.continues(hello)) {
      follower.keptIndex = hello.index;
      if (follower.state === "copying") follower.state = "catching up";
    } else {
      Object.assign(follower, { state: "copying", written: -1, synced: -1, keptIndex: Infinity });
      this.#changed.resolve();
    }
    return follower;
  }

  async #listen(
    follower: Progress,
    incoming: AsyncIterator<FollowerMessage>,
    connection: AbortController,
  ): Promise<void> {
    for (;;) {
      const next = await incoming.next().catch(() => undefined);
      if (follower.connection !== connection) return;
      if (next === undefined || next.done === true) return this.#disconnect(follower);
      follower.silentTicks = 0;
      if (next.value.kind === "confirm") this.#confirm(follower, next.value);
      if (next.value.kind === "revisions") this.#dependencies.watch.hear(next.value.revisions);
    }
  }

  #confirm(follower: Progress, { replica, written, synced }: Report): void {
    const { index } = this.#dependencies.log;
    Object.assign(follower, { replica, written, synced, keptIndex: written });
    if (follower.state === "copying")
      Object.assign(follower, { state: "catching up", dueIndex: index, lagTicks: 0 });
    if (synced >= follower.dueIndex) {
      if (follower.state === "catching up" && follower.lagTicks < paceTicks)
        Object.assign(follower, { state: "joining", goalIndex: index });
      Object.assign(follower, { dueIndex: index, lagTicks: 0 });
    }
    if (follower.state === "joining" && synced >= follower.goalIndex) {
      follower.state = "in sync";
      this.#changed.resolve();
    }
    this.#advance();
  }

  /** Sends a copy of the state. @returns The index of the last entry in it. */
  async *#copy(
    follower: Progress,
    { signal }: AbortController,
  ): AsyncGenerator<readonly LeaderMessage[], number> {
    const { log, timers } = this.#dependencies;
    let index = 0;
    let made: ReturnType<Log["copy"]> | undefined;
    try {
      while (!signal.aborted) {
        // A member must keep its state while it may be elected, so copy only once it is out of the
        // set.
        if (!this.#members.has(follower.replica))
          made ??= log.copy((position) => {
            index = position.index;
            if (!signal.aborted) follower.keptIndex = index;
          });
        const outcome =
          made &&
          (await within(
            timers,
            tickMillis,
            made.then((parts) => ({ parts })),
          ));
        if (outcome?.parts !== undefined) {
          for await (const encoded of outcome.parts)
            if (!signal.aborted) yield [{ kind: "state", encoded }];
            else return index;
          yield [{ kind: "copied" }];
          return index;
        }
        if (outcome !== undefined) made = undefined;
        if (made === undefined) await sleep(timers, tickMillis / 5, signal);
        yield [{ kind: "waiting" }];
      }
      return index;
    } finally {
      // Start the generator before ending it, because only a started generator closes its file.
      void made?.then((parts) => parts?.next().then(() => parts.return(undefined))).catch(() => 0);
    }
  }

  #disconnect(follower: Progress): void {
    follower.connection?.abort();
    follower.connection = undefined;
    follower.woken?.resolve();
    follower.lagTicks = Math.max(follower.lagTicks, maxLagTicks - paceTicks);
    if (follower.state === "copying") this.#forget(follower);
  }

  #forget(follower: Progress): void {
    this.#followers.delete(follower);
    this.#changed.resolve();
  }

  #lose(replica: string, silentTicks: number): void {
    const { log, senders } = this.#dependencies;
    const ids = [log.replica, ...this.#members].map(idOf);
    senders.watermarks.lose(idOf(replica), ids, silentTicks * tickMillis);
  }

  #tick(): void {
    const { log, logger, keys } = this.#dependencies;
    for (const follower of this.#followers) {
      const { replica, state, connection } = follower;
      follower.isHeartbeatDue = true;
      if (++follower.silentTicks > transferSilenceMillis / tickMillis) this.#disconnect(follower);
      if (++follower.lagTicks <= maxLagTicks || state === "copying" || state === "catching up")
        continue;
      const problem = connection === undefined ? "it is not connected" : "it does not keep pace";
      if (state === "in sync")
        logger.warn("A follower is out of sync", { id: idOf(replica), problem });
      // A replica that stops cleanly deletes its key.
      const hasKey = keys?.candidates.some((each) => each.replica === replica) === true;
      if (hasKey && follower.silentTicks >= paceTicks) this.#lose(replica, follower.silentTicks);
      follower.state = "catching up";
      this.#changed.resolve();
    }
    for (const follower of this.#followers) {
      const maxBytes =
        follower.connection === undefined ? maxAwayBytes : maxBehindBytes + log.checkpointBytes;
      const isOldest = follower.keptIndex <= log.tail.baseIndex;
      const isNeeded = isAwaited(follower) || this.#members.has(follower.replica);
      if (log.tail.sizeBytes <= maxBytes || !isOldest || isNeeded) continue;
      this.#disconnect(follower);
      this.#forget(follower);
    }
    this.#advance();
  }

  /**
   * Commits what all awaited replicas have, frees what no follower needs, and wakes those that
   * stream.
   */
  #advance(): void {
    const { log } = this.#dependencies;
    let { written, synced, index: keptIndex } = log;
    let members = 0;
    for (const follower of this.#followers) {
      const isMember = this.#members.has(follower.replica);
      if (isMember) members += 1;
      if (isMember || isAwaited(follower)) {
        written = Math.min(written, follower.written);
        synced = Math.min(synced, follower.synced);
      }
      keptIndex = Math.min(keptIndex, follower.keptIndex);
      follower.woken?.resolve();
    }
    log.tail.trim(keptIndex);
    if (members < this.#members.size) return;
    for (const [level, index] of [
      ["written", written],
      ["synced", synced],
    ] as const) {
      const waiters = this.#waiters[level];
      this.#committed[level] = Math.max(this.#committed[level], index);
      while ((waiters.first?.index ?? Infinity) <= index) waiters.shift()?.resolve();
    }
  }

  async #keepSet(keys: SetKeys): Promise<void> {
    const { log, logger, timers, watch } = this.#dependencies;
    let isUncertain = false;
    while (!this.signal.aborted) {
      this.#changed = Promise.withResolvers<void>();
      const inSync = [...this.#followers].filter(({ state }) => state === "in sync");
      const followers = inSync.map(({ replica }) => replica).sort();
      const set = { ...this.#set, members: [log.replica, ...followers] };
      try {
        const stored = { ...keys.stored, former: undefined };
        const isDue = isUncertain || JSON.stringify(stored) !== JSON.stringify(set);
        if (isDue && !watch.isAway) {
          for (const replica of followers) this.#members.add(replica);
          isUncertain = true;
          if (await keys.write(set, this.signal)) {
            this.#members = new Set(followers);
            isUncertain = false;
            logger.info("In sync", { replicas: set.members.map(idOf) });
            this.#advance();
          }
        }
      } catch (error) {
        if (!(error instanceof EtcdError) && !this.signal.aborted) throw error;
      }
      await Promise.race([this.#changed.promise, nextTick(timers, this.signal)]);
    }
  }
}

function isAwaited({ state }: Progress): boolean {
  return state === "joining" || state === "in sync";
}
