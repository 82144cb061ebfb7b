/**
 * One life of a process with `--join`: the server's own life cycle, wired to simulated clocks,
 * disks and sockets.
 */
import type { RpcMethod } from "@quorate/grpc";
import {
  Admission,
  type AskPeer,
  type Bootstrap,
  type ClusterDescription,
  isRebuildDue,
  Joiner,
  JoinRecord,
  type JoinRequest,
  type JoinResponse,
  type Order,
  Recovery,
} from "@quorate/member";
import { codeOf, type FileSystem, noopCounter, noopGauge, type Runtime } from "@quorate/platform";
import type { SeededRandom } from "../../support/sim/index.ts";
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
} from "@quorate/server";
import {
  completeRecovery,
  findNewestBackup,
  prepareRecovery,
  ScheduledBackups,
} from "@quorate/snapshot";
import { knownClusterOf, RemovedMemberError } from "../../../packages/server/src/join.ts";
import { SelfHealingServer } from "../../../packages/server/src/self-healing.ts";
import type { ServerEvents } from "../../../packages/server/src/server.ts";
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
  readonly #ask: AskPeer;
  /** The member that listens for peers. */
  #identity: Known | undefined;

  constructor(host: Host, site: Site, random: SeededRandom) {
    const { scheduler, clock, hosts } = site;
    const { name, peerUrl } = host;
    this.host = host;
    this.#site = site;
    this.timers = new ProcessTimers(scheduler, clock, { onUncaught: (error) => this.#fail(error) });
    const files = host.filesOf(() => this.isAlive);
    this.files = files;
    const logger = site.story.logger(name);
    this.#runtime = { clock, timers: this.timers, random, logger, fileSystem: files };
    this.#ask = (url, request) => site.request(this, url, ({ respond }) => respond(request));
    const joinUrls = hosts.map((each) => each.peerUrl);
    this.recovery = new Recovery(
      {
        ...directories,
        name,
        processId: peerUrl,
        peerUrls: [peerUrl],
        joinUrls,
        surveyMillis: 2_000,
      },
      {
        ...{ ...this.#runtime, files, ask: this.#ask },
        findBackup: () => findNewestBackup(files, backupDirectory, name),
        carryOut: (order) => this.#carryOut(order),
      },
    );
  }

  start(): void {
    const { recovery, files } = this;
    const { name, peerUrl } = this.host;
    const { hosts, plan } = this.#site;
    const join = { urls: hosts.map((each) => each.peerUrl), token: undefined };
    const onFatal = (error: unknown): void => this.#fail(error);
    const life = new SelfHealingServer(
      {
        member: { ...directories, name, advertisePeerUrls: [peerUrl], join },
        cluster: {
          ...{ initialCluster: new Map(), initialClusterToken: "" },
          electionTimeoutMillis: plan.timing.tickMillis * plan.timing.electionTicks,
        },
      },
      {
        ...{ ...this.#runtime, files },
        startServer: async (events) => (this.server = await this.#startServer(events)),
        describeCluster: (urls) => this.#describeCluster(urls),
        host: {
          recovery,
          open: () => files.makeDirectory(dataDirectory),
          close: () => Promise.resolve(),
          completeRecovery: () => completeRecovery(directories, this.#runtime),
          listen: () => Promise.resolve({ [Symbol.asyncDispose]: () => Promise.resolve() }),
          listenToPeers: () => {
            this.listener = { respond: (request) => recovery.respond(request, undefined) };
            return Promise.resolve({ [Symbol.dispose]: () => (this.listener = undefined) });
          },
        },
      },
      { onFatal, onRemoved: () => this.isAlive && this.host.endAsRemoved() },
    );
    life.start().catch(onFatal);
  }

  /** Nothing of it has an effect from now on. @param isSilent - Nobody resets its connections. */
  die(isSilent: boolean): void {
    this.isAlive = false;
    this.timers.die();
    if (this.#identity !== undefined) this.#site.peers.leave(this.#identity.memberId, isSilent);
  }

  #fail(error: unknown): void {
    if (!this.isAlive) return;
    if (error instanceof RemovedMemberError) return this.host.endAsRemoved();
    // Members with old disk images have forgotten their votes. A leader that meets a second one of
    // its term must end.
    if (this.#site.judge.isRolledBack && codeOf(error) === "twin-leader") this.host.restart("kill");
    else this.#site.fail(new Error(`${this.host.name} ends`, { cause: error }));
  }

  #describeCluster(urls: readonly string[]): Promise<ClusterDescription | undefined> {
    const asked = urls.map(async (url) => {
      const description = await this.#site.request(this, url, ({ describe }) => describe?.());
      if (description.isFresh) return description;
      throw new Error("no quorum confirms it");
    });
    return Promise.any(asked).catch(() => undefined);
  }

  async #startServer(events: ServerEvents): Promise<Server> {
    const bootstrap = async (isNew: boolean): Promise<Bootstrap> =>
      isNew ? this.#runJoiner() : { memberId: 1n, clusterId: 0n, initialCluster: undefined };
    const setting = { ...this.#runtime, onFailure: (error: unknown) => events.onFatal(error) };
    const storage = await openDirectory(this.#site, { dataDirectory, bootstrap }, setting);
    try {
      if (!this.isAlive) throw new Error("the process has died");
      if (!storage.state.members.isRemoved(storage.memberId))
        return await this.#startOn(storage, events);
      throw new RemovedMemberError(dataDirectory, knownClusterOf(storage));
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

  async #startOn(storage: OpenedStorage, events: ServerEvents): Promise<Server> {
    const { recovery, host } = this;
    const { plan, disasters, judge, nowMillis: startedAtMillis } = this.#site;
    const runtime = this.#runtime;
    let describe: Listener["describe"];
    const member = new Member(plan.timing, {
      ...{ ...runtime, ...events, storage, meter: noopMemberMeter },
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
      // No trouble damages data, so a rebuild for that reason would hide a bug.
      if (isRebuildDue(member)) this.#fail(new Error("its data differ"));
      await member.close();
      this.server = undefined;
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
      isPaused: () => this.timers.isPaused,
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
