/**
 * Determines the ids of a member that starts with an empty data directory.
 *
 * - `--initial-cluster-state=new`: the cluster is new as well, and the ids are computed from the
 *   settings. The other members are asked all the same: if they know that this one has started
 *   before, its votes and acknowledgements were lost with its directory, and it must not start.
 * - `existing`: the member was added to a running cluster, and the others know its id by its peer
 *   URLs.
 * - `--join`: the member draws an id of its own, and asks the others to add it (see `Joiner`).
 */
import {
  type Bootstrap,
  bootstrapOf,
  checkInitialCluster,
  type ClusterDescription,
  type DescribedMember,
  findSuccessor,
  Joiner,
  JoinError,
  JoinRecord,
  type OpenedStorage,
} from "@quorate/member";
import {
  type Logger,
  NodeClock,
  NodeFileSystem,
  NodeRandom,
  type Timer,
  type Timers,
  sleep,
} from "@quorate/platform";
import { normalizePeerUrls } from "@quorate/state-machine";
import type { JoinOptions } from "./config/join.ts";
import type { MemberOptions, ServerOptions } from "./config/options.ts";
import { requestClusterDescription } from "./peer/cluster-request.ts";
import { createAsk, createResponder } from "./peer/join-frames.ts";
import { JoinListener } from "./peer/join-listener.ts";
import { ownPeerUrlsOf } from "./peer/own-address.ts";
import { PeerSockets } from "./peer/peer-sockets.ts";
import type { RecoveryHost } from "./recovery/recovery-host.ts";

/** What {@link identify} needs. */
export interface JoinDependencies {
  readonly timers: Timers;
  readonly logger: Logger;
  /** @default without certificates */
  readonly peerSockets?: PeerSockets;
  /** @default none, as in an embedded server */
  readonly host?: RecoveryHost | undefined;
}

/** What a data directory says about its member. */
export interface KnownCluster {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** The peer URLs of all members. */
  readonly peerUrls: readonly string[];
}

/** What a member, or its storage, knows about the cluster. */
export function knownClusterOf(
  own: Pick<OpenedStorage, "clusterId" | "memberId" | "state">,
): KnownCluster {
  const peerUrls = own.state.members.members.flatMap((each) => each.peerUrls);
  return { clusterId: own.clusterId, memberId: own.memberId, peerUrls };
}

/** The data directory is that of a removed member, whose id can never be used again. */
export class RemovedMemberError extends JoinError {
  readonly known: KnownCluster;

  constructor(dataDirectory: string, known: KnownCluster) {
    super(
      `Cannot start from "${dataDirectory}": member ${known.memberId.toString(16)} was removed ` +
        'from the cluster; run "quoratectl member add", and it starts as a new member',
    );
    this.known = known;
  }
}

/**
 * Refuses a copy of another member's directory, which would take over that member's id. With
 * `--join`, a member may change its name or its address, but not both in one start.
 *
 * @throws {@link JoinError}
 */
export function checkNotCopied(
  { memberId, state }: Pick<OpenedStorage, "memberId" | "state">,
  { join: joining, name, advertisePeerUrls, dataDirectory, isNewClusterForced }: MemberOptions,
): void {
  const own = state.members.get(memberId);
  if (joining === undefined || isNewClusterForced === true || own === undefined) return;
  const isRenamed = own.name !== "" && own.name !== name;
  if (!isRenamed || own.peerUrls.some((url) => advertisePeerUrls.includes(url))) return;
  throw new JoinError(
    `Cannot start as "${name}": "${dataDirectory}" holds the data of member "${own.name}" at ` +
      `${own.peerUrls.join(", ")}; start a new member with an empty data directory, or keep the ` +
      `name "${own.name}" if that member has moved`,
  );
}

/**
 * A quorum gets 2 s to confirm the response, and resolving a host name takes 5 s if the first of
 * two name servers is down.
 */
const responseTimeoutMillis = 8_000;
/**
 * How much longer to wait at least, once a majority has responded or failed. A running member
 * responds within three round trips; where those take longer, so does the election timeout.
 */
const minGraceMillis = 2_000;
const retryMillis = 500;
/** A peer that lags behind may learn of this member a little later, so try again. */
const maxAttempts = 10;

/**
 * Determines the member id and the cluster id.
 *
 * @param isNew - Whether there is no log yet. If there is one, it has the ids and no peer is asked.
 * @throws {@link JoinError} if this process may not start as the member in the settings.
 */
export async function identify(
  { cluster, member }: ServerOptions,
  isNew: boolean,
  dependencies: JoinDependencies,
): Promise<Bootstrap> {
  if (isNew && member.isNewClusterForced === true) {
    throw new JoinError(
      `Cannot start with "--force-new-cluster": "${member.dataDirectory}" holds no data; expected ` +
        "the data directory of a member whose cluster is lost, or no such flag",
    );
  }
  if (member.join !== undefined) {
    return isNew ? runJoiner({ cluster, member }, member.join, dependencies) : identityInLog;
  }
  checkInitialCluster({ cluster, member });
  const others = [...cluster.initialCluster]
    .filter(([name]) => name !== member.name)
    .map(([, urls]) => urls);
  if (cluster.initialClusterState === "new") {
    const bootstrap = bootstrapOf({ cluster, member });
    return isNew ? checkNotSeen(bootstrap, { cluster, member }, others, dependencies) : bootstrap;
  }
  return isNew ? join({ cluster, member }, others, dependencies) : identityInLog;
}

/**
 * The bootstrap of a log without entries: the log's own ids count, and the entries come from the
 * leader.
 */
const identityInLog: Bootstrap = { memberId: 1n, clusterId: 0n, initialCluster: undefined };

/**
 * Stands by as a newcomer, until a cluster has this process as a member.
 *
 * @throws StandbyError if an operator orders a recovery meanwhile.
 */
async function runJoiner(
  { member, cluster }: ServerOptions,
  { urls: joinUrls, token }: JoinOptions,
  { timers, logger, host, peerSockets = new PeerSockets() }: JoinDependencies,
): Promise<Bootstrap> {
  const { name, dataDirectory } = member;
  const recovery = host?.recovery;
  const clock = new NodeClock();
  const random = new NodeRandom();
  const record = new JoinRecord(new NodeFileSystem(), dataDirectory);
  const ask = createAsk(token, peerSockets, timers);
  const drawId = (): bigint => random.nextBigUint64() || 1n;
  const evidence = await recovery?.beginEmpty(cluster.initialClusterState === "existing");
  const joiner = new Joiner(
    { name, peerUrls: ownPeerUrlsOf(member), joinUrls, evidence },
    { clock, timers, logger, record, ask, drawId, onWaiting: (reason) => recovery?.wait(reason) },
  );
  using _peers = await JoinListener.open(member.listenPeerUrls, {
    clock,
    timers,
    logger,
    peerSockets,
    respondToJoin: createResponder(token, (request) => {
      const response = joiner.respond(request);
      return recovery?.respond(request, response) ?? response;
    }),
    onDialled: (urls) => joiner.handleDialled(urls),
  });
  await using _clients = await host?.listen();
  return await joiner.run();
}

/** The members as a quorum confirms them now; undefined if none of the URLs leads to a quorum. */
export async function requestFreshDescription(
  urls: readonly string[],
  dependencies: JoinDependencies,
): Promise<ClusterDescription | undefined> {
  const others = urls.map((url) => [url]);
  return (await requestDescriptions(others, true, dependencies)).find(({ isFresh }) => isFresh);
}

/**
 * Checks for `--force-new-cluster` that the cluster has really lost its majority. Otherwise it
 * would continue, and there would be two clusters.
 *
 * @throws {@link JoinError} if the other members still have a majority.
 */
export async function checkMajorityIsLost(
  clusterId: bigint,
  others: readonly Pick<DescribedMember, "peerUrls">[],
  dependencies: JoinDependencies,
): Promise<void> {
  const urls = others.map(({ peerUrls }) => peerUrls);
  const descriptions = await requestDescriptions(urls, true, dependencies);
  if (!descriptions.some((each) => each.isFresh && each.clusterId === clusterId)) return;
  throw new JoinError(
    'Cannot start with "--force-new-cluster": the cluster has a majority without this member; ' +
      "start without the flag",
  );
}

/**
 * Checks that the others have not seen this member before, as `isMemberBootstrapped` does in etcd.
 * Members that do not run yet are no obstacle.
 *
 * @returns The given identity, or that of the member's successor if it was replaced.
 */
async function checkNotSeen(
  bootstrap: Bootstrap,
  { cluster, member: { advertisePeerUrls } }: ServerOptions,
  others: readonly (readonly string[])[],
  dependencies: JoinDependencies,
): Promise<Bootstrap> {
  const { memberId, clusterId } = bootstrap;
  const graceMillis = Math.max(minGraceMillis, cluster.electionTimeoutMillis);
  const found = await requestDescriptions(others, false, dependencies, graceMillis);
  const id = memberId.toString(16);
  for (const description of found.filter((each) => each.clusterId === clusterId)) {
    if (description.removedIds.includes(memberId)) {
      const fresh = await waitForFreshDescription(others.flat(), dependencies);
      if (fresh === undefined) {
        throw new JoinError(
          `Cannot start as member ${id}: it was removed from the cluster, and no majority of the ` +
            "members responds to tell whether it was replaced; start them first",
        );
      }
      const isOurs = fresh.clusterId === clusterId;
      const successor = isOurs ? findSuccessor(fresh, memberId, advertisePeerUrls) : undefined;
      if (successor?.name === "")
        return { memberId: successor.id, clusterId, initialCluster: undefined };
      if (successor !== undefined) throw startedBefore(successor);
      throw new JoinError(
        `Cannot start as member ${id}: it was removed from the cluster; run ` +
          '"quoratectl member add", and it starts as a new member',
      );
    }
    const own = description.members.find((each) => each.id === memberId);
    if (own !== undefined && own.name !== "") throw startedBefore(own);
  }
  return bootstrap;
}

/** Repeats {@link requestFreshDescription}, so that an election does not fail the start. */
async function waitForFreshDescription(
  urls: readonly string[],
  dependencies: JoinDependencies,
): Promise<ClusterDescription | undefined> {
  for (let attempt = 1; ; attempt += 1) {
    const fresh = await requestFreshDescription(urls, dependencies);
    if (fresh !== undefined || attempt === maxAttempts) return fresh;
    dependencies.logger.info("joining waits for the cluster", { reason: "no majority responds" });
    await sleep(dependencies.timers, retryMillis);
  }
}

async function join(
  { cluster, member }: ServerOptions,
  others: readonly (readonly string[])[],
  dependencies: JoinDependencies,
): Promise<Bootstrap> {
  if (others.length === 0) {
    throw new JoinError(
      'Cannot join: "--initial-cluster" names no other member that could be asked',
    );
  }
  let reason = "";
  for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
    const newest = newestOf(await requestDescriptions(others, true, dependencies));
    if (newest === undefined) {
      reason = `none of ${others.flat().join(", ")} responds`;
    } else {
      const problem = mismatch([...cluster.initialCluster.values()], newest.members);
      const own = find(newest.members, member.advertisePeerUrls);
      if (own !== undefined && own.name !== "") throw startedBefore(own);
      if (own !== undefined && problem === undefined) {
        return { memberId: own.id, clusterId: newest.clusterId, initialCluster: undefined };
      }
      reason =
        own === undefined
          ? `no member has the peer URLs ${member.advertisePeerUrls.join(", ")}; add it first`
          : `"--initial-cluster" is not the cluster: ${problem}`;
    }
    if (attempt < maxAttempts) {
      dependencies.logger.info("joining waits for the cluster", { reason });
      await sleep(dependencies.timers, retryMillis);
    }
  }
  throw new JoinError(`Cannot join: ${reason}`);
}

function startedBefore({ id, name }: DescribedMember): JoinError {
  return new JoinError(
    `Cannot start as member ${id.toString(16)} ("${name}") with an empty data directory: it has ` +
      "started before, and what it promised is lost with its directory; run " +
      `"quoratectl member replace ${name}"`,
  );
}

/**
 * Requests the description of the cluster from all other members. Resolves when all have responded
 * or failed. Resolves earlier if waiting would not help: with the first response that a quorum
 * confirmed, if one is wanted, and otherwise `graceMillis` after a majority, this member included.
 */
function requestDescriptions(
  others: readonly (readonly string[])[],
  isFreshWanted: boolean,
  dependencies: JoinDependencies,
  graceMillis = minGraceMillis,
): Promise<readonly ClusterDescription[]> {
  const majority = Math.floor((others.length + 1) / 2) + 1;
  const descriptions: ClusterDescription[] = [];
  let settled = 0;
  let grace: Timer | undefined;
  return new Promise((resolve) => {
    const finish = (): void => {
      grace?.cancel();
      resolve(descriptions);
    };
    if (others.length === 0) finish();
    for (const urls of others) {
      void requestFromMember(urls, isFreshWanted, dependencies).then((description) => {
        settled += 1;
        if (description !== undefined && description.members.length > 0) {
          descriptions.push(description);
        }
        if (settled === others.length || description?.isFresh === true) finish();
        else if (!isFreshWanted && settled + 1 >= majority) {
          grace ??= dependencies.timers.setTimer(graceMillis, finish);
        }
      });
    }
  });
}

/** The first response from any URL of a member; undefined if there is none. */
async function requestFromMember(
  urls: readonly string[],
  isFreshWanted: boolean,
  { timers, logger, peerSockets = new PeerSockets() }: JoinDependencies,
): Promise<ClusterDescription | undefined> {
  const responses = urls.map(async (url) => {
    try {
      return await requestClusterDescription(url, isFreshWanted, {
        timers,
        timeoutMillis: responseTimeoutMillis,
        sockets: peerSockets,
      });
    } catch (error) {
      logger.debug("cannot get the members of the cluster from a peer", {
        url,
        error: String(error),
      });
      throw error;
    }
  });
  return Promise.any(responses).catch(() => undefined);
}

/** Prefers a description that a quorum confirmed, then the one with the highest applied index. */
function newestOf(descriptions: readonly ClusterDescription[]): ClusterDescription | undefined {
  const [best] = [...descriptions].sort((a, b) => {
    if (a.isFresh !== b.isFresh) return a.isFresh ? -1 : 1;
    return b.appliedIndex - a.appliedIndex;
  });
  return best;
}

function find(
  members: readonly DescribedMember[],
  urls: readonly string[],
): DescribedMember | undefined {
  const wanted = normalizePeerUrls(urls).join();
  return members.find(({ peerUrls }) => normalizePeerUrls(peerUrls).join() === wanted);
}

/**
 * How the setting differs from the cluster; the same check as etcd's `ValidateClusterAndAssignIDs`.
 */
function mismatch(
  setting: readonly (readonly string[])[],
  members: readonly DescribedMember[],
): string | undefined {
  const unknown = setting.find((urls) => find(members, urls) === undefined);
  if (unknown !== undefined) return `no member has the peer URLs ${unknown.join(", ")}`;
  if (setting.length === members.length) return undefined;
  const named = members.map(({ name, peerUrls }) => `${name}=${peerUrls.join(",")}`);
  return `it names ${setting.length} members of ${members.length}: ${named.join(" ")}`;
}
