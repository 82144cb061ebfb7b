/**
 * One life of a process with `--join`. It follows the server's `self-healing.ts`, `server.ts`, `join.ts` and
 * `recovery-host.ts` step by step, with the same names, and leaves out their sockets.
 */
import type { RpcMethod } from "@quorate/grpc";
import { type Bootstrap, type ClusterDescription, StorageError } from "@quorate/member";
import {
  Admission,
  type AskPeer,
  checkRoomAside,
  findSuccessor,
  isRebuildDue,
  isUnusableData,
  Joiner,
  JoinRecord,
  type JoinRequest,
  type JoinResponse,
  LastCopyError,
  moveDataAside,
  type Order,
  Recovery,
  StaleDirectoryError,
  type Standby,
  StandbyError,
  surveyIntervalMillis,
} from "@quorate/member/internal";
import {
  deferred,
  messageOf,
  noopCounter,
  noopGauge,
  type Runtime,
  sleep,
} from "@quorate/platform";
import type { FileSystem } from "@quorate/platform";
import type { SeededRandom } from "@quorate/platform/sim";
import {
  Access,
  createHeaderEncoder,
  createMethods,
  Member,
  type OpenedStorage,
  OpenStreams,
  type PeerHandler,
  type PeerTransport,
  Publisher,
  type ServiceContext,
  SliceScheduler,
} from "@quorate/server/member";
import { ScheduledBackups } from "@quorate/snapshot";
import { completeRecovery, findNewestBackup, prepareRecovery } from "@quorate/snapshot/internal";
import { noopMemberMeter } from "../../support/noop-member-meter.ts";
import { ProcessTimers } from "../world/process-timers.ts";
import { backupDirectory, dataDirectory, openDirectory } from "./copies.ts";
import type { Host } from "./host.ts";
import type { Site } from "./site.ts";

/** What responds at a peer URL. */
export interface Listener {
  readonly respond: (request: JoinRequest) => JoinResponse | undefined;
  readonly describe?: () => Promise<ClusterDescription>;
}

/** A member that serves clients. */
export interface Server {
  readonly host: Host;
  readonly member: Member;
  readonly methods: readonly RpcMethod[];
  /** When it began to look for other clusters. */
  readonly startedAtMillis: number;
  close(): Promise<void>;
}

/** Where `recover --backup` puts its file. */
export const uploadPath: string = `${dataDirectory}/uploaded.db`;

type Known = Pick<Member, "clusterId" | "memberId">;

class RemovedError extends Error {}
class OverruledError extends Error {}

const directories = { dataDirectory, walDirectory: undefined };
/** How often members dial a peer that they miss. */
const dialMillis = 200;

export class HostProcess {
  readonly host: Host;
  readonly timers: ProcessTimers;
  readonly files: FileSystem;
  readonly recovery: Recovery;
  listener: Listener | undefined;
  server: Server | undefined;
  isAlive = true;
  readonly #site: Site;
  readonly #runtime: Pick<Runtime, "clock" | "timers" | "logger" | "random"> & {
    readonly fileSystem: FileSystem;
  };
  readonly #closed = new AbortController().signal;
  readonly #ask: AskPeer;
  /** The member that listens for peers. */
  #identity: Known | undefined;
  /** The last member whose data were opened in this round of the loop. */
  #known: Known | undefined;

  constructor(host: Host, site: Site, random: SeededRandom) {
    const { scheduler, clock, hosts } = site;
    const { name, peerUrl } = host;
    [this.host, this.#site] = [host, site];
    this.timers = new ProcessTimers(scheduler, clock, { onUncaught: (error) => this.#fail(error) });
    const files = host.filesOf(() => this.isAlive);
    this.files = files;
    const logger = site.story.logger(name);
    this.#runtime = { clock, timers: this.timers, random, logger, fileSystem: files };
    this.#ask = (url, request) => site.request(this, url, ({ respond }) => respond(request));
    const joinUrls = hosts.map((each) => each.peerUrl);
    this.recovery = new Recovery(
      { ...directories, name, peerUrls: [peerUrl], joinUrls, surveyMillis: 2_000 },
      {
        ...{ ...this.#runtime, files, ask: this.#ask },
        findBackup: () => findNewestBackup(files, backupDirectory, name),
        carryOut: (order) => this.#carryOut(order),
      },
    );
  }

  start(): void {
    this.#run().catch((error: unknown) => this.#fail(error));
  }

  /** Nothing of it has an effect from now on. @param isSilent - Nobody resets its connections. */
  die(isSilent: boolean): void {
    this.isAlive = false;
    this.timers.die();
    if (this.#identity !== undefined) this.#site.peers.leave(this.#identity.memberId, isSilent);
  }

  #fail(error: unknown): void {
    if (!this.isAlive) return;
    // Members with old disk images have forgotten their votes. A leader that meets a second one of its term must end.
    if (this.#site.judge.isRolledBack && String(error).includes("two leaders in term"))
      this.host.restart("kill");
    else this.#site.fail(new Error(`${this.host.name} ends`, { cause: error }));
  }

  async #run(): Promise<void> {
    await this.files.makeDirectory(dataDirectory);
    for (;;) {
      await completeRecovery(directories, this.#runtime);
      this.#known = undefined;
      const error = await this.#serve().catch((each: unknown) => each);
      if (!this.isAlive) return;
      if (!(await this.#handleEnd(error))) return this.host.endAsRemoved();
    }
  }

  /** Runs one member, and closes it. @returns Why */
  async #serve(): Promise<unknown> {
    const ended = deferred<unknown>();
    const server = await this.#startServer((error) => {
      const kinds = [StaleDirectoryError, LastCopyError, RemovedError];
      if (kinds.some((kind) => error instanceof kind)) ended.resolve(error);
      else this.#fail(error);
    });
    const { member } = server;
    this.server = server;
    const stopped = new AbortController();
    this.#watch(member, stopped.signal).catch(ended.resolve);
    const error = await ended.promise;
    stopped.abort();
    this.#known = member;
    this.recovery.release(standbyFor(error));
    await member.close();
    this.server = undefined;
    await server.close();
    return error;
  }

  async #watch(member: Member, stopped: AbortSignal): Promise<void> {
    while (await sleep(this.timers, surveyIntervalMillis, stopped)) {
      if (isRebuildDue(member)) throw new OverruledError("its data differ");
      const standby = await this.recovery.check(member);
      if (standby === "removed") throw new RemovedError("it was removed from the cluster");
      if (standby !== undefined) throw new StandbyError(standby);
    }
  }

  /** @returns Whether to start a member again; otherwise the process ends. */
  async #handleEnd(error: unknown): Promise<boolean> {
    const { recovery } = this;
    this.#runtime.logger.info("its member has stopped", { reason: messageOf(error) });
    const isCurable = [StandbyError, LastCopyError, RemovedError].some(
      (kind) => error instanceof kind,
    );
    if (!isCurable && !isUnusableData(error)) throw error;
    recovery.release(standbyFor(error));
    this.listener = { respond: (request) => recovery.respond(request, undefined) };
    if (error instanceof RemovedError) {
      const isRebuilt = await this.#rebuild(true);
      if (isRebuilt || !recovery.isOrdered) {
        this.listener = undefined;
        return isRebuilt;
      }
    }
    await recovery.standBy(() => this.#rebuild(false), this.#closed);
    this.listener = undefined;
    return true;
  }

  async #rebuild(isRemoved: boolean): Promise<boolean> {
    const { clock, logger } = this.#runtime;
    if (!(await this.#findPlace(isRemoved))) return false;
    try {
      await checkRoomAside(this.files, dataDirectory);
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      if (isRemoved) logger.error(error.message);
      else this.recovery.release({ reason: "unusable-data", message: error.message });
      return false;
    }
    const path = await moveDataAside(this.files, directories, clock.wallMillis());
    logger.warn("moved the data aside; starting as a new member", { "old-data": path });
    return true;
  }

  async #findPlace(isRemoved: boolean): Promise<boolean> {
    const site = this.#site;
    const others = site.hosts.filter((each) => each !== this.host);
    const endMillis = site.nowMillis + (isRemoved ? 60_000 : 0);
    let successorEndMillis: number | undefined;
    while (others.length > 0 && !this.recovery.isOrdered) {
      const found = await Promise.any(
        others.map(async ({ peerUrl }) => {
          const description = await site.request(this, peerUrl, ({ describe }) => describe?.());
          if (description.isFresh) return description;
          throw new Error("no quorum confirms it");
        }),
      ).catch(() => undefined);
      if (found !== undefined && this.#hasPlaceIn(found, isRemoved)) return true;
      if (found !== undefined) successorEndMillis ??= site.nowMillis + (isRemoved ? 4_000 : 0);
      if (site.nowMillis >= (found === undefined ? endMillis : (successorEndMillis ?? 0))) break;
      await sleep(this.timers, 250);
    }
    return false;
  }

  #hasPlaceIn(description: ClusterDescription, isRemoved: boolean): boolean {
    const { name, peerUrl } = this.host;
    const known = this.#known;
    if (known !== undefined && known.clusterId !== description.clusterId) return false;
    const namesake = description.members.find((each) => !isRemoved && each.name === name);
    const removedId = isRemoved ? known?.memberId : undefined;
    return (findSuccessor(description, removedId, [peerUrl]) ?? namesake) !== undefined;
  }

  async #startServer(onFatal: (error: unknown) => void): Promise<Server> {
    const bootstrap = async (isNew: boolean): Promise<Bootstrap> =>
      isNew ? this.#runJoiner() : { memberId: 1n, clusterId: 0n, initialCluster: undefined };
    const setting = { ...this.#runtime, onFailure: onFatal };
    const storage = await openDirectory(this.#site, { dataDirectory, bootstrap }, setting);
    try {
      if (!this.isAlive) throw new Error("the process has died");
      if (!storage.state.members.isRemoved(storage.memberId))
        return await this.#startOn(storage, onFatal);
      this.#known = storage;
      throw new RemovedError("it was removed from the cluster");
    } catch (error) {
      await storage.close();
      throw error;
    }
  }

  async #runJoiner(): Promise<Bootstrap> {
    const { recovery, host, timers } = this;
    const site = this.#site;
    const joinUrls = site.hosts.map((each) => each.peerUrl);
    const evidence = await recovery.beginEmpty(host.isExistingSet);
    const joiner = new Joiner(
      { name: host.name, peerUrls: [host.peerUrl], joinUrls, evidence },
      {
        ...{ ...this.#runtime, ask: this.#ask, record: new JoinRecord(this.files, dataDirectory) },
        drawId: () => this.#runtime.random.nextBigUint64(),
        onWaiting: (reason) => recovery.wait(reason),
      },
    );
    this.listener = { respond: (request) => recovery.respond(request, joiner.respond(request)) };
    let dialling = timers.setTimer(dialMillis, function dial() {
      for (const other of site.hosts) {
        const members = other.process?.server?.member.state.members.members ?? [];
        const isMissed = members.some(({ peerUrls }) => peerUrls.includes(host.peerUrl));
        if (isMissed && site.connectedSince(other, host) !== undefined)
          joiner.handleDialled([other.peerUrl]);
      }
      dialling = timers.setTimer(dialMillis, dial);
    });
    try {
      const bootstrap = await joiner.run();
      if (bootstrap.initialCluster !== undefined) site.judge.founded(bootstrap.clusterId);
      return bootstrap;
    } finally {
      dialling.cancel();
      this.listener = undefined;
    }
  }

  async #startOn(storage: OpenedStorage, onFatal: (error: unknown) => void): Promise<Server> {
    const { recovery, host } = this;
    const { plan, disasters, judge, nowMillis: startedAtMillis } = this.#site;
    const runtime = this.#runtime;
    let describe: Listener["describe"];
    const member = new Member(plan.timing, {
      ...{ ...runtime, storage, meter: noopMemberMeter, onFatal },
      onRemoved: () => onFatal(new RemovedError("it was removed from the cluster")),
      createTransport: (handler) => {
        describe = () => handler.describe(true);
        return this.#connect(storage, handler);
      },
    });
    const admission = new Admission(member, { ...runtime, ask: this.#ask });
    const respond: Listener["respond"] = (request) =>
      recovery.respond(request, admission.respond(request));
    this.listener = { respond, ...(describe && { describe }) };
    judge.opened(host, member);
    try {
      await recovery.admit(member);
    } catch (error) {
      admission.close();
      await member.close();
      throw error;
    }
    const context = this.#contextOf(member);
    const streams = new OpenStreams(context);
    const methods = createMethods(context, streams);
    member.start();
    const publisher = new Publisher(member, { name: host.name, clientUrls: [] }, runtime);
    void publisher.publish();
    const options = {
      directory: backupDirectory,
      intervalMillis: disasters.backupMillis,
      count: 2,
    };
    const meter = {
      intervalSeconds: noopGauge,
      lastSuccessSeconds: noopGauge,
      failures: noopCounter,
    };
    const backups =
      options.intervalMillis === 0
        ? undefined
        : new ScheduledBackups(options, host.name, member, { ...runtime, meter });
    const close = async (): Promise<void> => {
      admission.close();
      await backups?.close();
      publisher.close();
      streams.close();
      await storage.close();
    };
    return { host, member, methods, startedAtMillis, close };
  }

  /** Listens for members. As in the real handshake, those of another cluster are refused. */
  #connect({ clusterId, memberId }: Known, handler: PeerHandler): PeerTransport {
    const site = this.#site;
    const admit: PeerHandler["admit"] = (from, peerUrls) => {
      const other = site.hostOf(from)?.process;
      const isOwn = other !== undefined && other.#identity?.clusterId === clusterId;
      return isOwn ? handler.admit(from, peerUrls) : "unknown";
    };
    const guarded: PeerHandler = {
      admit,
      describe: (isFreshWanted) => handler.describe(isFreshWanted),
      onFrame: (from, kind, payload) => handler.onFrame(from, kind, payload),
      onConnected: (peer) => handler.onConnected(peer),
      onDisconnected: (peer) => handler.onDisconnected(peer),
      onRemoved: (message) => handler.onRemoved(message),
      openSnapshot: (from) => handler.openSnapshot(from),
    };
    this.#identity = { clusterId, memberId };
    site.place(memberId, this.host);
    const transport = site.peers.join(memberId, guarded, {
      peerUrl: this.host.peerUrl,
      deliver: (callback) => this.timers.run(callback),
      isPaused: () => false,
      monotonicMillis: () => site.clock.monotonicMillis(),
      frameLeaves: () => undefined,
    });
    const close = (): Promise<void> => {
      this.listener = undefined;
      return transport.close();
    };
    return { ...transport, close };
  }

  #contextOf(member: Member): ServiceContext {
    const { clock, timers } = this.#runtime;
    const { tickMillis, electionTicks } = this.#site.plan.timing;
    const access = { jwt: undefined, tokenTtlMillis: 300_000, bcryptCost: 4 };
    return {
      ...{ ...this.#runtime, member, headers: createHeaderEncoder(member) },
      access: new Access(member, this.#runtime, {
        ...{ ...access, hasCertificateUsers: true, requiresUsers: true },
      }),
      slices: new SliceScheduler(clock, timers),
      options: {
        ...{ requestBytesMax: 1024 * 1024, transactionOperationsMax: 128, quotaBytes: undefined },
        ...{ heartbeatMillis: tickMillis, electionTimeoutMillis: tickMillis * electionTicks },
        ...{ watchProgressMillis: 600_000, watchBufferBytes: 1024 * 1024, version: "3.7.1" },
      },
    };
  }

  async #carryOut(order: Order): Promise<void> {
    const { host } = this;
    const site = this.#site;
    const path = order.file === "" ? uploadPath : `${backupDirectory}/${order.file}`;
    const openStorage = (directory: string, bootstrap: Bootstrap): Promise<OpenedStorage> => {
      site.judge.recovering(host, order, bootstrap.clusterId);
      const { timers, random, fileSystem } = this.#runtime;
      return openDirectory(
        site,
        { dataDirectory: directory, bootstrap },
        { timers, random, fileSystem },
      );
    };
    try {
      const target = { ...directories, peerUrls: [host.peerUrl] };
      await prepareRecovery(order, path, target, { ...this.#runtime, openStorage });
    } finally {
      await this.files.remove(uploadPath);
    }
  }
}

function standbyFor(error: unknown): Standby {
  if (error instanceof StandbyError) return error.standby;
  const reason = error instanceof LastCopyError ? "last-copy" : "unusable-data";
  return { reason, message: messageOf(error) };
}
