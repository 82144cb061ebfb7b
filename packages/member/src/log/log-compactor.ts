/**
 * Keeps the log short, and sends the state to members that need entries that are gone.
 *
 * The log on disk may be compacted only up to `durableIndex`, what the store has on disk. Say entry
 * 100 is applied, but the store's file contains entries up to 80 only, as it is written in large
 * batches. If the log dropped entry 90 and the power failed, the entry would be lost here. With the
 * log intact, entries 81 to 100 are applied again at the next start.
 *
 * In memory a leader drops entries sooner, once they are applied and all followers have them. Kept
 * until the store has them, they would outlive V8's cheap collections of young objects. A follower
 * does not know what the others lack, and keeps more in case it becomes the leader.
 *
 * Say C was away for an hour and needs entry 50, but the leader A has compacted its log up to 80. A
 * streams a copy of its state to C, and C continues with the entries after it.
 */
import { type FileSystem, backoffMillis, sleep } from "@quorate/platform";
import type { MemberId, RaftNode, SnapshotMark, SnapshotMessage, SoftState } from "@quorate/raft";
import { toLogIndex } from "@quorate/raft";
import { cleanSnapshots, snapshotName } from "@quorate/wal";
import type { DivergenceCheck } from "../consensus/divergence-check.ts";
import type { MemberContext } from "../member-context.ts";
import type { MemberPart } from "../member-part.ts";
import type { IncomingSnapshot } from "../peer-transport.ts";
import { prepareReceived, sendState } from "./snapshot-transfer.ts";
import { SnapshotReceiver } from "./snapshot-receiver.ts";
import type { OpenedStorage } from "../storage.ts";

/** Most snapshots sent at a time; each reads the whole database. */
const sendsMax = 2;
/** Applied entries after which the size of the log is checked; each may have a MiB. */
const checkEvery = 32;
/** What part of its largest size a log may have while no follower needs more. */
const usualShare = { leader: 1 / 64, follower: 1 / 16 };
/**
 * Pause after a failed snapshot; doubles up to the maximum, as each attempt reads the whole state.
 */
const retryBounds = { firstMillis: 250, lastMillis: 10_000 };

type Dependencies = Pick<
  MemberContext,
  | "timing"
  | "raft"
  | "storage"
  | "transport"
  | "clock"
  | "timers"
  | "logger"
  | "meter"
  | "schedule"
  | "onFatal"
  | "isQuarantined"
>;

export class LogCompactor implements MemberPart {
  readonly #raft: RaftNode;
  readonly #storage: OpenedStorage;
  readonly #fileSystem: FileSystem;
  readonly #dependencies: Dependencies;
  readonly #divergenceCheck: DivergenceCheck;
  readonly #sending = new Map<MemberId, Promise<void>>();
  /** Failed attempts in a row. */
  readonly #failures = new Map<MemberId, number>();
  #stop = new AbortController();
  #isClosed = false;
  #incoming: SnapshotReceiver | undefined;
  #lastCheck: number;
  /** Where the log was compacted in memory but not yet on disk, ascending. */
  #marks: SnapshotMark[] = [];

  constructor(dependencies: Dependencies, divergenceCheck: DivergenceCheck) {
    this.#divergenceCheck = divergenceCheck;
    this.#dependencies = dependencies;
    this.#raft = dependencies.raft;
    this.#storage = dependencies.storage;
    this.#fileSystem = dependencies.storage.fileSystem;
    this.#lastCheck = dependencies.storage.state.appliedIndex;
  }

  /** Entries were applied: compacts the log if it has grown enough. Cheap if it has not. */
  handleProgress(): void {
    const { timing } = this.#dependencies;
    const applied = this.#storage.state.appliedIndex;
    if (applied - this.#lastCheck < Math.min(checkEvery, timing.snapshotCount)) return;
    this.#lastCheck = applied;
    const { durableIndex } = this.#storage.state;
    this.#compactInMemory(applied, durableIndex);
    if (this.#divergenceCheck.isSaved) this.#compactOnDisk(durableIndex);
  }

  /** Streams the state to a follower whose next entry is gone, and reports the end to consensus. */
  sendSnapshot(message: SnapshotMessage): void {
    const { to } = message;
    if (this.#sending.has(to) || this.#isClosed) return;
    if (this.#sending.size >= sendsMax) {
      this.#raft.reportSnapshot(to, false);
      return;
    }
    this.#sending.set(to, this.#send(message));
  }

  /**
   * Receives a leader's snapshot, one at a time.
   *
   * A stream from the current leader replaces an earlier one. Say A was sending when the network
   * cut it off, and B leads now: A's stream may stay silent for long, while B needs this member for
   * a majority.
   */
  openIncoming(from: MemberId): IncomingSnapshot | undefined {
    // A file that is being installed would be removed together with what is left of this one.
    if (this.#isClosed || this.#raft.status().isInstallingSnapshot) return undefined;
    let after: Promise<void> | undefined;
    if (this.#incoming !== undefined) {
      after = this.#raft.leader === from ? this.#incoming.giveWay() : undefined;
      if (after === undefined) return undefined;
    }
    const { clock, logger, meter } = this.#dependencies;
    const peer = from.toString(16);
    const begin = clock.monotonicMillis();
    meter.snapshotReceive.begin(peer);
    logger.info("receiving snapshot", { peer });
    const { backend, snapshotDirectory: directory } = this.#storage;
    const onEnd = (isOk: boolean): void => {
      if (this.#incoming === receiver) this.#incoming = undefined;
      const seconds = (clock.monotonicMillis() - begin) / 1000;
      meter.snapshotReceive.end(peer, isOk, seconds);
      logger.info(isOk ? "received snapshot" : "snapshot was not received", { peer, seconds });
    };
    const verify = (path: string): Promise<void> => backend.verifyCopy(path);
    const onComplete = (message: SnapshotMessage): void => {
      const isTaken = this.#step(message);
      this.#dependencies.schedule();
      if (isTaken) return;
      const { term, index } = message.snapshot;
      this.#fileSystem
        .remove(`${directory}/${snapshotName(term, index)}`)
        .catch((error: unknown) => {
          logger.warn("useless snapshot was not removed", { error: String(error) });
        });
    };
    const onSynced = (seconds: number): void => meter.snapshotReceive.synced?.(seconds);
    const receiver = new SnapshotReceiver(
      { fileSystem: this.#fileSystem, directory, from, verify, after, clock },
      { onComplete, onSynced, onEnd },
    );
    this.#incoming = receiver;
    return receiver;
  }

  /** Replaces the state by a received one, which the log has already recorded. */
  async restore(mark: SnapshotMark): Promise<void> {
    const { state, snapshotDirectory } = this.#storage;
    const { logger, meter } = this.#dependencies;
    meter.snapshotApplyInProgress.set(1);
    const path = `${snapshotDirectory}/${snapshotName(mark.term, mark.index)}`;
    await prepareReceived(this.#fileSystem, path);
    await state.restoreFrom(path);
    if (state.appliedIndex !== mark.index) {
      throw new Error(
        `Cannot install snapshot: its state is at ${state.appliedIndex}, expected ${mark.index}`,
      );
    }
    this.#lastCheck = mark.index;
    await this.#storage.wal.release(mark.index);
    await cleanSnapshots(this.#fileSystem, snapshotDirectory, 0);
    meter.snapshotApplyInProgress.set(0);
    logger.info("installed snapshot", { index: mark.index, term: mark.term });
  }

  /** A member that no longer leads stops sending: it would only keep the next leader's away. */
  handleLeader({ role }: SoftState): void {
    if (role === "leader") return;
    if (this.#sending.size > 0) this.#stop.abort();
    this.#failures.clear();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stop.abort();
    await Promise.allSettled(this.#sending.values());
  }

  /** @returns Whether the received snapshot will be installed. */
  #step(message: SnapshotMessage): boolean {
    // The sender's history may have arrived while its state did.
    if (this.#divergenceCheck.ignores(message.from)) return false;
    try {
      this.#raft.step(message);
      return this.#raft.status().isInstallingSnapshot;
    } catch (error) {
      // Consensus found a broken promise: the process must end, not only the stream.
      this.#dependencies.onFatal(error);
      return true;
    }
  }

  #compactInMemory(applied: number, durableIndex: number): void {
    const { log, leadership } = this.#raft.status();
    const { snapshotCount, catchupEntries, logBytesMax } = this.#dependencies.timing;
    const length = applied - log.compactedIndex;
    const isLong = length >= snapshotCount + catchupEntries;
    const isLarge = log.bytes > logBytesMax;
    const share = leadership === undefined ? usualShare.follower : usualShare.leader;
    if (!isLong && log.bytes <= logBytesMax * share) return;
    // A log of few large entries keeps half of them, whatever their number.
    const kept = isLong && !isLarge ? catchupEntries : length >> 1;
    // A follower that was away continues with the log, unless that has become too long.
    const isServingAll = leadership !== undefined && !isLong && !isLarge;
    const wanted = isServingAll ? applied : Math.min(applied - kept, durableIndex);
    const needed = (leadership?.followers ?? []).map(
      ({ matchIndex, pendingSnapshot }) =>
        pendingSnapshot ?? (isServingAll ? matchIndex : Infinity),
    );
    const index = Math.min(wanted, ...needed);
    if (index <= log.compactedIndex) return;
    const mark = this.#raft.markAt(toLogIndex(index));
    this.#raft.compact(mark.index);
    this.#marks.push(mark);
  }

  #compactOnDisk(durableIndex: number): void {
    const { logger } = this.#dependencies;
    const mark = this.#marks.findLast(({ index }) => index <= durableIndex);
    if (mark === undefined) return;
    const { index } = mark;
    this.#marks = this.#marks.filter((later) => later.index > index);
    const { wal } = this.#storage;
    wal.markSnapshot(mark, (failure) => {
      if (failure !== undefined) return; // The log's next append reports the failure.
      wal.release(index).catch((error: unknown) => {
        logger.warn("old log segments were not removed", { error: String(error) });
      });
    });
    logger.debug("cut the log", { index });
  }

  async #send(message: SnapshotMessage): Promise<void> {
    const { clock, logger, meter, timers, transport } = this.#dependencies;
    const peer = message.to.toString(16);
    const begin = clock.monotonicMillis();
    meter.snapshotSend.begin(peer);
    logger.info("sending snapshot", { peer });
    if (this.#stop.signal.aborted) this.#stop = new AbortController();
    const { signal } = this.#stop;
    let isOk = false;
    try {
      if (transport.connectedSince(message.to) === undefined) throw new Error("not connected");
      if (this.#dependencies.isQuarantined()) throw new Error("this member is quarantined");
      if (this.#divergenceCheck.ignores(message.to)) throw new Error("its log has diverged");
      await sendState(message, { state: this.#storage.state, transport, timers, signal });
      isOk = true;
    } catch (error) {
      logger.warn("snapshot was not delivered", { peer, error: String(error) });
    }
    const seconds = (clock.monotonicMillis() - begin) / 1000;
    meter.snapshotSend.end(peer, isOk, seconds);
    if (isOk) logger.info("sent snapshot", { peer, seconds });
    await this.#pauseAfter(message.to, isOk, signal);
    this.#sending.delete(message.to);
    if (this.#isClosed) return;
    this.#raft.reportSnapshot(message.to, isOk);
    this.#dependencies.schedule();
  }

  /** Delays the report to consensus, which asks for the next attempt when it gets it. */
  async #pauseAfter(to: MemberId, isOk: boolean, signal: AbortSignal): Promise<void> {
    if (isOk) this.#failures.delete(to);
    if (isOk || signal.aborted) return;
    const failures = this.#failures.get(to) ?? 0;
    this.#failures.set(to, failures + 1);
    await sleep(this.#dependencies.timers, backoffMillis(failures, retryBounds), signal);
  }
}
