/**
 * Runs a server, and starts it again as a new member when its data cannot be used any more.
 *
 * | the data are             | with `--join`                | without                          |
 * | ------------------------ | ---------------------------- | -------------------------------- |
 * | damaged, or too old      | rebuilt                      | rebuilt after `member replace`   |
 * | overruled by a majority  | rebuilt                      | quarantined until it is replaced |
 * | those of a removed member| rebuilt if it has a successor| the same                         |
 *
 * A successor is another member with this one's peer URL. Without one, a removal is final.
 */
import { resolve } from "node:path";
import { bootstrapOf, type ClusterDescription, StorageError } from "@quorate/member";
import {
  checkRoomAside,
  findSuccessor,
  isRebuildDue,
  isUnusableData,
  JoinRecord,
  moveDataAside,
  StaleDirectoryError,
} from "@quorate/member/internal";
import {
  messageOf,
  NodeClock,
  NodeFileSystem,
  NodeTimers,
  sleep,
  type Timer,
} from "@quorate/platform";
import type { ServerOptions } from "./config/options.ts";
import {
  type KnownCluster,
  knownClusterOf,
  RemovedMemberError,
  requestFreshDescription,
} from "./join.ts";
import { PeerSockets } from "./peer/peer-sockets.ts";
import { type RunningServer, type ServerEvents, type ServerLogger, startServer } from "./server.ts";
import { openCertificates } from "./tls/member-certificates.ts";

/** Why the data cannot be used. */
interface Cause {
  readonly isRemoved: boolean;
  readonly reason: string;
  /** The cluster that the data belong to; undefined if they are too damaged to tell. */
  readonly known: KnownCluster | undefined;
}

/** How long the other members are asked for a place. */
interface Patience {
  /** The time to wait for a successor while a majority responds. @default 0 */
  readonly successorMillis?: number;
  /** The time to wait for a majority that responds. */
  readonly majorityMillis: number;
}

/** Events of a {@link SelfHealingServer}. */
export interface SelfHealingEvents extends ServerEvents {
  /** A server has started: the first one, or one after a rebuild. */
  onStarted(server: RunningServer): void;
}

const checkMillis = 1_000;
/** A rebuild that was not possible is tried again after this time. */
const retryMillis = 60_000;
/** A member that would otherwise end waits this long for an election or a restart of the others. */
const majorityMillis = 60_000;
/** Interval at which the log repeats that the member waits for a majority. */
const reminderMillis = 10_000;

/** One member after another on the same data directory, for the lifetime of a process. */
export class SelfHealingServer {
  readonly #options: ServerOptions;
  readonly #logger: ServerLogger;
  readonly #events: SelfHealingEvents;
  readonly #clock = new NodeClock();
  readonly #timers = new NodeTimers();
  readonly #files = new NodeFileSystem();
  #server: RunningServer | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: ServerOptions, logger: ServerLogger, events: SelfHealingEvents) {
    this.#options = options;
    this.#logger = logger;
    this.#events = events;
  }

  /** Starts the first server. @throws the errors of {@link startServer} */
  async start(): Promise<void> {
    try {
      await this.#startServer(checkMillis);
    } catch (error) {
      const isRemoved = error instanceof RemovedMemberError;
      if (!isRemoved && !isUnusableData(error)) throw error;
      const known = isRemoved ? error.known : undefined;
      const cause = { isRemoved, reason: messageOf(error), known };
      // Without `--join` an operator has to act, and needs the error at once.
      const patience = { majorityMillis: this.#options.member.join ? majorityMillis : 0 };
      if (!(await this.#rebuild(cause, patience))) throw error;
      await this.#startServer(checkMillis);
    }
  }

  /** Closes the server that runs. A start that is under way may be interrupted at any point. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#server?.close();
  }

  async #startServer(firstCheckMillis: number): Promise<void> {
    let isEnding = false;
    // Events that come while the server starts are handled once it runs.
    const end = (handle: (server: RunningServer) => Promise<void>): void => {
      if (isEnding || this.#isClosed) return;
      isEnding = true;
      this.#timer?.cancel();
      starting.then(handle, () => undefined).catch((error: unknown) => this.#events.onFatal(error));
    };
    const starting = startServer(this.#options, this.#logger, {
      onRemoved: () => end((server) => this.#handleRemoval(server)),
      onFatal: (error) => {
        const isCurable = error instanceof StaleDirectoryError && this.#options.member.join;
        if (isCurable) end((server) => this.#handleStale(server, error));
        else this.#events.onFatal(error);
      },
    });
    const server = await starting;
    this.#server = server;
    this.#events.onStarted(server);
    const check = (): void => {
      if (isRebuildDue(server.member)) end(() => this.#handleOverruled(server));
      else if (!isEnding) this.#timer = this.#timers.setTimer(checkMillis, check);
    };
    if (this.#options.member.join) this.#timer = this.#timers.setTimer(firstCheckMillis, check);
  }

  async #handleRemoval(server: RunningServer): Promise<void> {
    const reason = "this member was removed from the cluster";
    const known = knownClusterOf(server.member);
    await server.close();
    // `quoratectl member replace` adds the successor right after the removal.
    const successorMillis = 2_000 + 2 * this.#options.cluster.electionTimeoutMillis;
    if (
      await this.#rebuild({ isRemoved: true, reason, known }, { successorMillis, majorityMillis })
    ) {
      await this.#startServer(checkMillis);
    } else {
      this.#events.onRemoved();
    }
  }

  async #handleStale(server: RunningServer, error: Error): Promise<void> {
    const known = knownClusterOf(server.member);
    // First, so that the member sends nothing more while its clients are disconnected.
    await server.member.close();
    await server.close();
    const cause = { isRemoved: false, reason: error.message, known };
    if (!(await this.#rebuild(cause, { majorityMillis }))) throw error;
    await this.#startServer(checkMillis);
  }

  async #handleOverruled(server: RunningServer): Promise<void> {
    const reason = "its data differ from those of the majority";
    const known = knownClusterOf(server.member);
    await server.close();
    // No waiting: the others may lack a majority because this member has stopped voting.
    await this.#rebuild({ isRemoved: false, reason, known }, { majorityMillis: 0 });
    // If the data are still in place, the member stays quarantined and keeps voting.
    await this.#startServer(retryMillis);
  }

  /** Moves the data aside if the cluster has a place for a new member. @returns Whether it did */
  async #rebuild(cause: Cause, patience: Patience): Promise<boolean> {
    const { dataDirectory, walDirectory, join } = this.#options.member;
    const place = await this.#findPlace(cause, patience);
    if (place === undefined || this.#isClosed) return false;
    try {
      await checkRoomAside(this.#files, dataDirectory);
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      this.#logger.error(error.message);
      return false;
    }
    if (join === undefined) {
      await new JoinRecord(this.#files, dataDirectory).write({
        ...place,
        initialCluster: undefined,
      });
    }
    const directories = { dataDirectory, walDirectory: walDirectory && resolve(walDirectory) };
    const path = await moveDataAside(this.#files, directories, this.#clock.wallMillis());
    this.#logger.warn("moved the data aside; starting as a new member", {
      reason: cause.reason,
      "old-data": path,
    });
    return true;
  }

  /** Asks the others. The member is not running, so a quorum that confirms is one without it. */
  async #findPlace(
    cause: Cause,
    { successorMillis = 0, majorityMillis }: Patience,
  ): Promise<{ readonly clusterId: bigint; readonly memberId: bigint } | undefined> {
    const { cluster, member } = this.#options;
    const all = [
      member.join?.urls ?? [],
      ...cluster.initialCluster.values(),
      cause.known?.peerUrls ?? [],
    ];
    const urls = [...new Set(all.flat())].filter((url) => !member.advertisePeerUrls.includes(url));
    const logger = this.#logger;
    const certificates = member.peerTls && openCertificates(member.peerTls, logger);
    const peerSockets = new PeerSockets(certificates);
    const dependencies = { timers: this.#timers, logger, peerSockets };
    const endMillis = this.#clock.monotonicMillis() + Math.max(successorMillis, majorityMillis);
    let successorEndMillis: number | undefined;
    let reminderAtMillis = 0;
    try {
      while (urls.length > 0 && !this.#isClosed) {
        const found = await requestFreshDescription(urls, dependencies);
        const nowMillis = this.#clock.monotonicMillis();
        if (found !== undefined) {
          const memberId = this.#placeIn(found, cause);
          if (memberId !== undefined) return { clusterId: found.clusterId, memberId };
          successorEndMillis ??= nowMillis + successorMillis;
          if (nowMillis >= successorEndMillis) break;
        } else if (nowMillis >= endMillis) {
          if (member.join)
            logger.warn("the data stay in place: no majority of the other members responds");
          break;
        } else if (nowMillis >= reminderAtMillis) {
          reminderAtMillis = nowMillis + reminderMillis;
          logger.warn("waiting for a majority of the other members before the data are replaced", {
            reason: cause.reason,
            "seconds-left": Math.ceil((endMillis - nowMillis) / 1_000),
          });
        }
        await sleep(this.#timers, 250);
      }
      return undefined;
    } finally {
      peerSockets.close();
    }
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
