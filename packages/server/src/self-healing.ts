/**
 * Runs a server, and decides what follows when its member cannot go on.
 *
 * | the data are                   | with `--join`                 | without                          |
 * | ------------------------------ | ----------------------------- | -------------------------------- |
 * | damaged, or too old            | stands by, and is rebuilt     | rebuilt after `member replace`   |
 * | overruled by a majority        | rebuilt                       | quarantined until it is replaced |
 * | those of a removed member      | rebuilt if it has a successor | the same                         |
 * | the last copy of writes        | stands by                     | the process ends                 |
 * | those of a second cluster      | stands by, or rejoins         | not noticed                      |
 *
 * A successor is another member with this one's peer URL. Without one, a removal is final.
 */
import { resolve } from "node:path";
import {
  bootstrapOf,
  checkRoomAside,
  type ClusterDescription,
  findSuccessor,
  type FirstStart,
  isRebuildDue,
  isUnusableData,
  JoinRecord,
  LastCopyError,
  moveDataAside,
  StaleDirectoryError,
  type Standby,
  StandbyError,
  StorageError,
  surveyIntervalMillis,
} from "@quorate/member";
import { type FileSystem, messageOf, type Runtime, sleep } from "@quorate/platform";
import type { ClusterOptions, MemberOptions } from "./config/options.ts";
import { type KnownCluster, knownClusterOf, RemovedMemberError } from "./join.ts";
import type { RecoveryHost } from "./recovery/recovery-host.ts";
import type { RunningServer, ServerEvents } from "./server.ts";

type Server = Pick<RunningServer, "member" | "close">;
type Host = Omit<RecoveryHost, "routes">;
type Options = FirstStart & {
  readonly member: Pick<MemberOptions, "dataDirectory" | "walDirectory" | "join">;
  readonly cluster: Pick<ClusterOptions, "electionTimeoutMillis">;
};

/** The clock, files and sockets of a process: those of Node, or simulated ones. */
export interface Surroundings extends Pick<Runtime, "clock" | "timers" | "logger"> {
  readonly files: FileSystem;
  /** The part that outlives members; undefined without `--join`. */
  readonly host: Host | undefined;
  startServer(events: ServerEvents): Promise<Server>;
  /** The members as a quorum confirms them now; undefined if none of the URLs leads to a quorum. */
  describeCluster(urls: readonly string[]): Promise<ClusterDescription | undefined>;
}

/** Why the data cannot be used. */
interface Cause {
  readonly isRemoved: boolean;
  readonly reason: string;
  /** The cluster that the data belong to; undefined if they are too damaged to tell. */
  readonly known: KnownCluster | undefined;
}

/** Why a member has ended, or has not started. */
interface End {
  readonly error: unknown;
  readonly known: KnownCluster | undefined;
}

/** A majority has found the member's data wrong. */
class OverruledError extends Error {}

/** How long the other members are asked for a place. */
interface Patience {
  /** The time to wait for a successor while a majority responds. @default 0 */
  readonly successorMillis?: number;
  /** The time to wait for a majority that responds. @default 0 */
  readonly majorityMillis?: number;
}

/** A rebuild that was not possible is tried again after this time. */
const retryMillis = 60_000;
/** A removed member waits this long for an election or a restart of the others. */
const majorityMillis = 60_000;
/** Interval at which the log repeats that the member waits for a majority. */
const reminderMillis = 10_000;

const removal = new Error("this member was removed from the cluster");

/** One member after another on the same data directory, for the lifetime of a process. */
export class SelfHealingServer {
  readonly #options: Options;
  readonly #world: Surroundings;
  readonly #events: ServerEvents;
  readonly #closed = new AbortController();
  readonly #host: Host | undefined;
  #server: Server | undefined;
  /** The monotonic time before which a quarantined member does not try to rebuild itself. */
  #retryAtMillis = 0;

  constructor(options: Options, world: Surroundings, events: ServerEvents) {
    this.#options = options;
    this.#world = world;
    this.#events = events;
    this.#host = world.host;
  }

  /**
   * Starts the first server, however long the process stands by before.
   * @throws the errors of `startServer`
   */
  async start(): Promise<void> {
    await this.#host?.open();
    const started = Promise.withResolvers<void>();
    await Promise.race([started.promise, this.#run(started.resolve)]);
  }

  /** Closes the server that runs. A start that is under way may be interrupted at any point. */
  async close(): Promise<void> {
    this.#closed.abort();
    await this.#server?.close();
    await this.#host?.close();
  }

  /**
   * @throws What ends the process before its first server has started. Later errors go to
   *   `onFatal`.
   */
  async #run(onStarted: () => void): Promise<void> {
    try {
      while (!this.#closed.signal.aborted) {
        await this.#host?.completeRecovery();
        const end = await this.#serve(onStarted).catch((error: unknown) => {
          return { error, known: error instanceof RemovedMemberError ? error.known : undefined };
        });
        if (end === undefined || !(await this.#handleEnd(end))) return;
      }
    } catch (error) {
      if (this.#server === undefined) throw error;
      this.#events.onFatal(error);
    }
  }

  /** Runs one member, and closes it. @returns Why; undefined if the process ends. */
  async #serve(onStarted: () => void): Promise<End | undefined> {
    const ended = Promise.withResolvers<{ readonly error: unknown }>();
    const events: ServerEvents = {
      onRemoved: () => ended.resolve({ error: removal }),
      onFatal: (error) => {
        const isCurable = error instanceof StaleDirectoryError || error instanceof LastCopyError;
        if (isCurable && this.#host !== undefined) ended.resolve({ error });
        else this.#events.onFatal(error);
      },
    };
    const server = await this.#world.startServer(events);
    const { member } = server;
    this.#server = server;
    onStarted();
    const stopped = new AbortController();
    this.#watch(server, stopped.signal).catch((error: unknown) => ended.resolve({ error }));
    const { error } = await ended.promise;
    stopped.abort();
    if (this.#closed.signal.aborted) return undefined;
    const known = knownClusterOf(member);
    this.#host?.recovery.release(standbyFor(error));
    // First, so that the member acknowledges nothing more while its clients are disconnected.
    if (error !== removal && !(error instanceof OverruledError)) await member.close();
    await server.close();
    return { error, known };
  }

  /** Looks after a member with `--join`. @throws Why it must stop. */
  async #watch({ member }: Server, stopped: AbortSignal): Promise<void> {
    const { clock, timers } = this.#world;
    const recovery = this.#host?.recovery;
    const signal = AbortSignal.any([stopped, this.#closed.signal]);
    while (recovery !== undefined && (await sleep(timers, surveyIntervalMillis, signal))) {
      if (clock.monotonicMillis() >= this.#retryAtMillis && isRebuildDue(member))
        throw new OverruledError("its data differ from those of the majority");
      const standby = await recovery.check(member);
      if (standby === "removed") throw removal;
      if (standby !== undefined) throw new StandbyError(standby);
    }
  }

  /** @returns Whether to start a member again. @throws The error, if nothing helps. */
  async #handleEnd({ error, known }: End): Promise<boolean> {
    const host = this.#host;
    const cause = { isRemoved: false, reason: messageOf(error), known };
    if (error === removal) {
      // `quoratectl member replace` adds the successor right after the removal.
      const successorMillis = 2_000 + 2 * this.#options.cluster.electionTimeoutMillis;
      if (await this.#rebuildRemoved(cause, { successorMillis, majorityMillis })) return true;
      if (host?.recovery.isOrdered === true) return this.#standBy(host, cause);
      this.#events.onRemoved();
      return false;
    }
    if (error instanceof OverruledError) {
      // No waiting: the others may lack a majority because this member has stopped voting. If the
      // data stay in place, the member stays quarantined and keeps voting.
      await this.#rebuild(cause, {});
      this.#retryAtMillis = this.#world.clock.monotonicMillis() + retryMillis;
      return true;
    }
    if (error instanceof RemovedMemberError) {
      // Without `--join` an operator has to act, and needs the error at once.
      const patience = host === undefined ? {} : { majorityMillis };
      host?.recovery.release(standbyFor(error));
      if (await this.#rebuildRemoved(cause, patience)) return true;
      if (host?.recovery.isOrdered === true) return this.#standBy(host, cause);
    } else if (host === undefined) {
      if (isUnusableData(error) && (await this.#rebuild(cause, {}))) return true;
    } else if (
      error instanceof StandbyError ||
      error instanceof LastCopyError ||
      isUnusableData(error)
    ) {
      host.recovery.release(standbyFor(error));
      return this.#standBy(host, cause);
    }
    throw error;
  }

  /**
   * The wait for a majority can last a minute, in which the operator may want to recover the
   * cluster.
   */
  async #rebuildRemoved(cause: Cause, patience: Patience): Promise<boolean> {
    using _peers = await this.#host?.listenToPeers();
    return await this.#rebuild({ ...cause, isRemoved: true }, patience);
  }

  async #standBy(host: Host, cause: Cause): Promise<true> {
    using _peers = await host.listenToPeers();
    await using _clients = await host.listen();
    await host.recovery.standBy(() => this.#rebuild(cause, {}), this.#closed.signal);
    return true;
  }

  /** Moves the data aside if the cluster has a place for a new member. @returns Whether it did */
  async #rebuild(cause: Cause, patience: Patience): Promise<boolean> {
    const { dataDirectory, walDirectory, join } = this.#options.member;
    const { files, clock, logger } = this.#world;
    const place = await this.#findPlace(cause, patience);
    if (place === undefined || this.#closed.signal.aborted) return false;
    try {
      // An operator has replaced a removed member, so this is no fault that repeats itself.
      if (!cause.isRemoved) await checkRoomAside(files, dataDirectory);
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      if (join === undefined) logger.error(error.message);
      else this.#host?.recovery.release({ reason: "unusable-data", message: error.message });
      return false;
    }
    if (join === undefined) {
      await new JoinRecord(files, dataDirectory).write({
        ...place,
        initialCluster: undefined,
      });
    }
    const directories = { dataDirectory, walDirectory: walDirectory && resolve(walDirectory) };
    const path = await moveDataAside(files, directories, clock.wallMillis());
    logger.warn("moved the data aside; starting as a new member", {
      reason: cause.reason,
      "old-data": path,
    });
    return true;
  }

  /** Asks the others. The member is not running, so a quorum that confirms is one without it. */
  async #findPlace(
    cause: Cause,
    { successorMillis = 0, majorityMillis: waitMillis = 0 }: Patience,
  ): Promise<{ readonly clusterId: bigint; readonly memberId: bigint } | undefined> {
    const { cluster, member } = this.#options;
    const all = [
      member.join?.urls ?? [],
      ...cluster.initialCluster.values(),
      cause.known?.peerUrls ?? [],
    ];
    const urls = [...new Set(all.flat())].filter((url) => !member.advertisePeerUrls.includes(url));
    const { clock, timers, logger } = this.#world;
    const endMillis = clock.monotonicMillis() + Math.max(successorMillis, waitMillis);
    let successorEndMillis: number | undefined;
    let reminderAtMillis = 0;
    while (urls.length > 0 && !this.#closed.signal.aborted) {
      if (this.#host?.recovery.isOrdered === true) break;
      const found = await this.#world.describeCluster(urls);
      const nowMillis = clock.monotonicMillis();
      if (found !== undefined) {
        const memberId = this.#placeIn(found, cause);
        if (memberId !== undefined) return { clusterId: found.clusterId, memberId };
        successorEndMillis ??= nowMillis + successorMillis;
        if (nowMillis >= successorEndMillis) break;
      } else if (nowMillis >= endMillis) {
        if (waitMillis > 0)
          logger.warn("the data stay in place: no majority of the other members responds");
        break;
      } else if (nowMillis >= reminderAtMillis) {
        reminderAtMillis = nowMillis + reminderMillis;
        logger.warn("waiting for a majority of the other members before the data are replaced", {
          reason: cause.reason,
          "seconds-left": Math.ceil((endMillis - nowMillis) / 1_000),
        });
      }
      await sleep(timers, 250);
    }
    return undefined;
  }

  /** The id of the member whose place this process may take; undefined if there is none. */
  #placeIn(description: ClusterDescription, { isRemoved, known }: Cause): bigint | undefined {
    const { join, name, advertisePeerUrls } = this.#options.member;
    if (known !== undefined && known.clusterId !== description.clusterId) return undefined;
    if (join === undefined) {
      const ownId = known?.memberId ?? bootstrapOf(this.#options).memberId;
      const successor = findSuccessor(description, ownId, advertisePeerUrls);
      return successor?.name === "" ? successor.id : undefined;
    }
    const namesake = description.members.find((each) => !isRemoved && each.name === name);
    const removedId = isRemoved ? known?.memberId : undefined;
    return (findSuccessor(description, removedId, advertisePeerUrls) ?? namesake)?.id;
  }
}

function standbyFor(error: unknown): Standby {
  if (error instanceof StandbyError) return error.standby;
  if (error instanceof LastCopyError) return { reason: "last-copy", message: error.message };
  const advice = 'with a place for it, or for "quoratectl recover"';
  const message = `${messageOf(error)}; waiting for a majority of the other members ${advice}`;
  return { reason: "unusable-data", message };
}
