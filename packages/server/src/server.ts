/** Assembles storage, member, peers, services and listeners into one running server. */
import { dirname } from "node:path";
import { services } from "@quorate/api";
import { type RpcMethodName, startTracing } from "@quorate/telemetry";
import {
  Admission,
  AutoCompactor,
  type Generation,
  Member,
  type MemberTiming,
  type OpenedStorage,
  openNodeStorage,
} from "@quorate/member";
import {
  type Logger,
  memoryLimitBytes,
  NodeClock,
  nodeMemory,
  NodeRandom,
  NodeTimers,
  within,
} from "@quorate/platform";
import { softwareVersion } from "@quorate/program";
import type { MemberId } from "@quorate/raft";
import type { MembershipView } from "@quorate/state-machine";
import { ScheduledBackups } from "@quorate/snapshot";
import { AuditLog } from "./audit/audit-log.ts";
import { openClientListeners } from "./client-listeners.ts";
import type { ServerOptions } from "./config/options.ts";
import { reportFreeSpace } from "./node/free-space.ts";
import { historyOf, warnOfGrowingHistory } from "./node/history-warning.ts";
import { collectMember, countLostLines, createNodeMetrics } from "./node/node-metrics.ts";
import { maxConnectionsOf } from "./node/open-files.ts";
import type { NodeRuntime } from "./node/node-runtime.ts";
import { checkNotCopied, identify, knownClusterOf, RemovedMemberError } from "./join.ts";
import { forceOnce } from "./force-once.ts";
import { sweepLeftovers } from "./leftovers/sweeper.ts";
import { tryToListen } from "./listen-address.ts";
import { createAsk, createResponder } from "./peer/join-frames.ts";
import { findOwnAddress } from "./peer/own-address.ts";
import { PeerSockets } from "./peer/peer-sockets.ts";
import { SocketPeerTransport } from "./peer/socket-peer-transport.ts";
import { Publisher } from "./publish.ts";
import { admitAlone } from "./recovery/lone-start.ts";
import type { RecoveryHost } from "./recovery/recovery-host.ts";
import { Access } from "./services/auth/access.ts";
import { compactThroughLog } from "./services/kv/compaction.ts";
import { SpaceReclaimer } from "./services/maintenance/space-reclaimer.ts";
import { createHeaderEncoder, type ServiceContext } from "./services/service-context.ts";
import { defaultMaxHeldBytes, SliceScheduler } from "./services/slice-scheduler.ts";
import {
  makeOwnCertificates,
  openCertificates,
  reportCertificates,
} from "./tls/member-certificates.ts";
import { protocolVersion } from "./version.ts";

/** A running server. */
export interface RunningServer {
  readonly member: Member;
  /** The URLs that serve clients, with the ports in use. */
  readonly clientUrls: readonly string[];
  /** Resolves when this member has joined its cluster and the cluster has a leader. */
  readonly ready: Promise<void>;
  /** Transfers leadership away, lets calls finish, and closes everything. Idempotent. */
  close(): Promise<void>;
}

/** Events after which the process should end. */
export interface ServerEvents {
  /**
   * The member cannot continue safely, for example after a failed fsync. End the process at once.
   */
  onFatal(error: unknown): void;
  /** This member was removed from its cluster. */
  onRemoved(): void;
}

/** A logger. If it drops lines when their reader is too slow, `status` says how many. */
export interface ServerLogger extends Logger {
  status?(): { readonly droppedLines: number };
}

/**
 * Starts a server.
 *
 * @param host - Lets a member with `--join` take part in recoveries.
 * @throws errors whose message says what the operator must change.
 */
export async function startServer(
  options: ServerOptions,
  logger: ServerLogger,
  events: ServerEvents,
  host?: RecoveryHost,
): Promise<RunningServer> {
  const { listenClientUrls, listenClientHttpUrls = [] } = options.member;
  const httpUrls = [...listenClientHttpUrls, ...options.member.listenMetricsUrls];
  const { clientTls, peerTls, tracing } = options.member;
  await makeOwnCertificates(options.member);
  const certificates = clientTls && openCertificates(clientTls, logger);
  const peerCertificates = peerTls && openCertificates(peerTls, logger);
  const clock = new NodeClock();
  const runtime: NodeRuntime = {
    host,
    certificates,
    peerSockets: new PeerSockets(peerCertificates, peerTls?.isAddressChecked),
    clock,
    timers: new NodeTimers(),
    random: new NodeRandom(),
    logger,
    metrics: createNodeMetrics(
      allMethodNames(),
      options.member.hasExtensiveMetrics,
      clock,
      options.hasProcessMetrics,
    ),
    tracing: tracing && (await startTracing({ ...tracing, version: softwareVersion }, logger)),
    maxConnections: maxConnectionsOf(listenClientUrls.length + httpUrls.length),
  };
  reportCertificates(runtime.metrics, { client: certificates, peer: peerCertificates });
  countLostLines(runtime.metrics, () => logger.status?.().droppedLines ?? 0);
  let storage: OpenedStorage | undefined;
  try {
    storage = await openOwnStorage(options, runtime, events);
    checkNotRemoved(storage, options.member.dataDirectory);
    checkNotCopied(storage, options.member);
    checkUsersProtect(storage, options.member.access?.usersProblem);
    return await startOn(
      await forceOnce(storage, options.member, runtime),
      options,
      runtime,
      events,
    );
  } catch (error) {
    await storage?.close();
    await closeRuntime(runtime);
    throw error;
  }
}

function openOwnStorage(
  options: ServerOptions,
  runtime: NodeRuntime,
  events: ServerEvents,
): Promise<OpenedStorage> {
  const { listenPeerUrls, listenClientUrls, listenClientHttpUrls = [] } = options.member;
  const httpUrls = [...listenClientHttpUrls, ...options.member.listenMetricsUrls];
  return openNodeStorage(
    options.member,
    async (isNew) => {
      // Check the addresses before the log is created. The log records the ids of the member, which
      // depend on its URLs, and after a failed start the operator may choose other URLs.
      await tryToListen([...listenPeerUrls, ...listenClientUrls, ...httpUrls]);
      return identify(options, isNew, runtime);
    },
    runtime,
    (error) => {
      events.onFatal(error);
    },
  );
}

async function closeRuntime(runtime: NodeRuntime): Promise<void> {
  runtime.certificates?.close();
  runtime.peerSockets.close();
  runtime.metrics.close();
  await runtime.tracing?.close();
}

async function startOn(
  storage: OpenedStorage,
  options: ServerOptions,
  runtime: NodeRuntime,
  events: ServerEvents,
): Promise<RunningServer> {
  const { metrics, logger, timers } = runtime;
  const { clusterId, memberId } = storage;
  const { advertisePeerUrls, join: joining } = options.member;
  const knownPeerUrls = (): readonly string[] | undefined =>
    storage.state.members.get(memberId)?.peerUrls;
  let findPeerUrls = (): readonly string[] => advertisePeerUrls;
  let transport: SocketPeerTransport | undefined;
  const recovery = runtime.host?.recovery;
  const respondToJoin =
    joining &&
    createResponder(joining.token, (request) => {
      const response = admission?.respond(request);
      return recovery?.respond(request, response) ?? response;
    });
  const audit = await AuditLog.open(options.member.auditLogPath, storage.state, runtime);
  storage.state.store.memory = nodeMemory;
  const member = new Member(timingOf(options), {
    ...runtime,
    storage,
    meter: metrics.member,
    onFatal: (error) => {
      events.onFatal(error);
    },
    onRemoved: () => {
      events.onRemoved();
    },
    createTransport: (handler) => {
      const meter = metrics.peers(memberId.toString(16));
      transport = new SocketPeerTransport(
        {
          clusterId,
          memberId,
          peerUrls: () => findPeerUrls(),
          electionTimeoutMillis: options.cluster.electionTimeoutMillis,
          nameOf: (id) => nameOf(id, storage.state.members, options.cluster.initialCluster),
        },
        { ...runtime, handler, meter, respondToJoin },
      );
      return transport;
    },
  });
  const ask = createAsk(joining?.token, runtime.peerSockets, timers);
  const admission: Admission | undefined = joining && new Admission(member, { ...runtime, ask });
  let generation: () => Generation;
  try {
    const own = recovery ?? {
      generation: await admitAlone(member, options.member, storage.fileSystem, runtime),
    };
    generation = () => own.generation;
    for (const url of options.member.listenPeerUrls) await transport?.listen(url);
    await recovery?.admit(member);
  } catch (error) {
    admission?.close();
    await member.close();
    await audit?.close();
    throw error;
  }
  const identity = { clusterId, memberId };
  const address = await findOwnAddress(
    knownPeerUrls(),
    advertisePeerUrls,
    identity,
    timers,
    runtime.peerSockets,
  );
  findPeerUrls = () => address.peerUrls(knownPeerUrls() ?? []);
  collectMember(metrics, member, options.member);
  metrics.registry.onCollect(() => {
    const { syncMillis } = storage.wal.status();
    metrics.instruments.quorate_wal_sync_pending_seconds.set(syncMillis / 1_000);
  });
  const { electionTimeoutMillis } = options.cluster;
  metrics.instruments.quorate_election_timeout_seconds.set(electionTimeoutMillis / 1_000);
  const context = { ...contextOf(member, options, runtime), audit, generation };
  const listeners = await openClientListeners(context, options, runtime);
  member.start();
  const publisher = new Publisher(
    member,
    { name: options.member.name, clientUrls: options.member.advertiseClientUrls },
    runtime,
  );
  const compactor = createCompactor(context, options, runtime);
  const sweeping = new AbortController();
  void sweepLeftovers(context, sweeping.signal);
  const { backups: backupOptions, name } = options.member;
  const backupRuntime = { ...runtime, fileSystem: storage.fileSystem, meter: metrics.backups };
  const backups = backupOptions && new ScheduledBackups(backupOptions, name, member, backupRuntime);
  const freeSpace = reportFreeSpace(options.member, storage.fileSystem, runtime);
  const history = warnOfGrowingHistory(options.member, () => historyOf(member), runtime);
  // What a member replays while it catches up did not happen now.
  const deletionsPath = `${dirname(storage.snapshotDirectory)}/mass-deletions`;
  const { massDeletions } = metrics;
  const remembered = member.joined.then(() =>
    massDeletions.keepIn(storage.fileSystem, deletionsPath),
  );
  // Whoever leaves the history to an operator leaves a full store to the operator too, as in etcd.
  const reclaimer =
    options.member.autoCompaction.mode === "off"
      ? undefined
      : new SpaceReclaimer(context, () =>
          remembered.then(() => massDeletions.findReported(member.state)),
        );
  const ready = publisher.publish().then(() => member.joined);
  void address.hasMoved.then((hasMoved) => {
    if (hasMoved) publisher.publishPeerUrls(advertisePeerUrls);
  });
  void ready.then(() => {
    // A restore by hand may name another host's URL, at which newcomers would ask this leader in
    // vain.
    const [sole, other] = member.state.members.members;
    const isElsewhere = sole?.peerUrls.some((url) => advertisePeerUrls.includes(url)) === false;
    if (joining && isElsewhere && other === undefined) publisher.publishPeerUrls(advertisePeerUrls);
  });
  let closing: Promise<void> | undefined;
  const close = async (): Promise<void> => {
    admission?.close();
    compactor.close();
    reclaimer?.close();
    sweeping.abort();
    freeSpace.close();
    history.close();
    await backups?.close();
    publisher.close();
    listeners.stopListening();
    await transferLeadership(member, options.cluster.electionTimeoutMillis);
    await listeners.close();
    await member.close();
    await audit?.close();
    await storage.close();
    await closeRuntime(runtime);
    logger.info("closed server");
  };
  return { member, clientUrls: listeners.clientUrls, ready, close: () => (closing ??= close()) };
}

/** The name of a member in log messages; undefined for a removed member. */
function nameOf(
  id: MemberId,
  members: MembershipView,
  initialCluster: ReadonlyMap<string, readonly string[]>,
): string | undefined {
  if (members.isRemoved(id)) return undefined;
  const { name = "", peerUrls = [] } = members.get(id) ?? {};
  if (name !== "") return name;
  // A member that has never started has a name only in the settings.
  const found = [...initialCluster].find(([, urls]) => urls.some((url) => peerUrls.includes(url)));
  return found?.[0] ?? id.toString(16);
}

function createCompactor(
  context: ServiceContext,
  { member: { autoCompaction } }: ServerOptions,
  runtime: NodeRuntime,
): AutoCompactor {
  const { member } = context;
  const target = {
    get isLeader() {
      return member.isLeader;
    },
    get currentRevision() {
      return member.state.store.currentRevision;
    },
    get compactRevision() {
      return member.state.store.compactRevision;
    },
    compact: (revision: number) => compactThroughLog(context, revision),
  };
  return new AutoCompactor(autoCompaction, target, runtime);
}

/**
 * Transfers leadership to a connected voter, so that the others need no election, and then the
 * leases.
 */
async function transferLeadership(member: Member, timeoutMillis: number): Promise<void> {
  const [best] = member.successors();
  if (best === undefined || member.transferLeadership(best).kind === "dropped") return;
  const handOverLeases = member.handover.prepare();
  const { promise: hasSteppedDown, resolve } = Promise.withResolvers<void>();
  const stop = member.onSoftState(({ role }) => {
    if (role !== "leader") resolve();
  });
  await within(new NodeTimers(), 2 * timeoutMillis, hasSteppedDown);
  stop();
  if (!member.isLeader) await within(new NodeTimers(), timeoutMillis, handOverLeases());
}

function contextOf(member: Member, options: ServerOptions, runtime: NodeRuntime): ServiceContext {
  const access = new Access(member, runtime, options.member.access);
  const maxHeldBytes = Math.min(defaultMaxHeldBytes, memoryLimitBytes() / 8);
  return {
    ...runtime,
    member,
    headers: createHeaderEncoder(member),
    access,
    meter: runtime.metrics.services,
    refusedClients: runtime.metrics.refusedClients,
    slices: new SliceScheduler(runtime.clock, runtime.timers, maxHeldBytes, (call) =>
      access.nameOf(call),
    ),
    options: {
      ...options.cluster,
      quotaBytes: options.member.quotaBytes,
      watchProgressMillis: options.member.watchProgressMillis,
      watchBufferBytes: 1024 * 1024,
      version: protocolVersion,
    },
  };
}

function timingOf({ cluster, member, leaseScanMillis }: ServerOptions): MemberTiming {
  return {
    leaseScanMillis,
    tickMillis: cluster.heartbeatMillis,
    electionTicks: Math.floor(cluster.electionTimeoutMillis / cluster.heartbeatMillis),
    isPreVote: cluster.isPreVote,
    isElectionExpedited: member.isInitialElectionTickAdvance,
    requestTimeoutMillis: 5_000 + 2 * cluster.electionTimeoutMillis,
    snapshotCount: member.snapshotCount,
    catchupEntries: member.snapshotCatchupEntries,
    logBytesMax: 64 * 1024 * 1024,
    warningApplyMillis: member.warningApplyMillis,
    isStrictReconfigCheck: cluster.isStrictReconfigCheck,
    learnersMax: cluster.learnersMax,
    corruptionCheck: member.corruptionCheck,
    leaseCheckpointMillis: member.leaseCheckpointMillis,
  };
}

/** Refuses to start a removed member: its id can never be used again. */
function checkNotRemoved(storage: OpenedStorage, dataDirectory: string): void {
  if (!storage.state.members.isRemoved(storage.memberId)) return;
  throw new RemovedMemberError(dataDirectory, knownClusterOf(storage));
}

function checkUsersProtect(storage: OpenedStorage, problem: string | undefined): void {
  if (problem === undefined || !storage.state.auth.isEnabled) return;
  const error = new Error(`Cannot serve a store with users: ${problem}`);
  throw Object.assign(error, { code: "shared-authority" });
}

function allMethodNames(): readonly RpcMethodName[] {
  const { kv, watch, lease, cluster, auth, maintenance, health } = services;
  const served = [kv, watch, lease, cluster, auth, maintenance, health];
  return served.flatMap((service) => Object.values<RpcMethodName>({ ...service }));
}
