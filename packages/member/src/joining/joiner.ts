/**
 * Finds the cluster for a process that starts with `--join` and an empty data directory, or founds
 * it.
 *
 * The process draws a random id and stores it. Then it asks every URL of `--join`, again and again:
 *
 * ```
 * a member knows this id ─────────────────────────► start as that member
 * a member responds, and knows a leader ──────────► ask the leader for admission
 * all URLs respond that they are empty and have no
 * evidence of a cluster; the first is this one ───► found a cluster of all of them
 * anything else, such as one silent URL ──────────► wait
 * ```
 *
 * A silent peer may hold the only copy of the data, so a cluster is founded only if nobody is
 * silent. An id lives and dies with its disk, so a member that returns empty is a stranger to the
 * cluster: it cannot vote a second time, or vote without the entries that it acknowledged.
 */
import { type Clock, type Logger, messageOf, sleep, type Timers, within } from "@quorate/platform";
import { computeClusterId } from "@quorate/state-machine";
import type { Bootstrap } from "../storage.ts";
import type {
  AskPeer,
  EmptyResponse,
  JoinRequest,
  JoinResponse,
  MemberResponse,
  Newcomer,
} from "./join-messages.ts";
import type { JoinRecord } from "./join-record.ts";

/** The settings of a process that joins. */
export interface JoinerOptions extends Omit<Newcomer, "id"> {
  /** The peer URLs of `--join`, sorted. */
  readonly joinUrls: readonly string[];
  /**
   * What shows that there has been a cluster, such as a backup. Then none is founded.
   * @default nothing
   */
  readonly evidence?: string | undefined;
}

/** What a {@link Joiner} works with. */
export interface JoinerDependencies {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly record: JoinRecord;
  readonly ask: AskPeer;
  /** Draws a random member id, which is not 0. */
  readonly drawId: () => bigint;
  /** Gets the reason why the process waits. */
  readonly onWaiting?: (reason: string) => void;
}

/** A response, or the reason why there is none. */
type Outcome = { readonly url: string } & (
  | JoinResponse
  | { readonly kind: "silent"; readonly cause: string }
);

const retryMillis = 300;
/** Once a leader is known, the other peers have this much longer to respond. */
const graceMillis = 1_000;
/** Members dial a peer that they miss several times a second, so they are noticed in this time. */
const unclaimedMillis = 3_000;
/** Interval at which the log repeats why the process waits. */
const reminderMillis = 30_000;
/** Most URLs of members that dialled, and most ids of processes that asked, that are remembered. */
const rememberedMax = 64;

/** Asks the peers of `--join` until this process is a member, and responds to their requests. */
export class Joiner {
  readonly #options: JoinerOptions;
  readonly #dependencies: JoinerDependencies;
  readonly #askers = new Set<bigint>();
  /** Peer URLs of members that dialled this process; `--join` may be older than the cluster. */
  readonly #diallers = new Set<string>();
  /** This process' id; undefined until it is durable, and again once the cluster is chosen. */
  #id: bigint | undefined;
  #isLearner = false;
  #hasNewAsker = false;
  #unclaimedFromMillis: number;
  #logged = { reason: "", atMillis: 0 };

  constructor(options: JoinerOptions, dependencies: JoinerDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#unclaimedFromMillis = dependencies.clock.monotonicMillis() + unclaimedMillis;
  }

  /**
   * Waits for as long as it takes, and logs why. The result is durable in the record.
   *
   * @throws What `onWaiting` throws.
   */
  async run(): Promise<Bootstrap> {
    const { record, timers } = this.#dependencies;
    let id = (await record.read())?.memberId ?? (await this.#drawId());
    for (;;) {
      this.#id = id;
      this.#hasNewAsker = false;
      const outcomes = await this.#askAll(id);
      // The members of a cluster that a recovery has replaced are about to leave it.
      const latest = Math.max(...outcomes.map(generationOf));
      const members = outcomes.flatMap((each) =>
        each.kind === "member" && generationOf(each) === latest ? each : [],
      );
      if (members.some(({ standing }) => standing === "removed")) id = await this.#drawId();
      else {
        const next = members.length > 0 ? this.#choose(id, members) : this.#found(id, outcomes);
        if (typeof next === "object") return this.#adopt(next, members);
        this.#logWaiting(next ?? (await this.#askLeader(id, members)));
      }
      await sleep(timers, retryMillis);
    }
  }

  /** Responds to a peer's request; undefined if the connection should be closed instead. */
  respond({ id: asker }: JoinRequest): EmptyResponse | undefined {
    const id = this.#id;
    if (id === undefined) return undefined;
    if (!this.#askers.has(asker)) this.#hasNewAsker = true;
    remember(this.#askers, asker);
    const isQuiet = this.#dependencies.clock.monotonicMillis() >= this.#unclaimedFromMillis;
    const isUnclaimed = isQuiet && !this.#options.evidence;
    return { kind: "empty", id, ...this.#options, isUnclaimed };
  }

  /** A member has dialled this address, so its cluster exists, whether or not `--join` names it. */
  handleDialled(peerUrls: readonly string[]): void {
    this.#unclaimedFromMillis = this.#dependencies.clock.monotonicMillis() + 3 * unclaimedMillis;
    for (const url of peerUrls) remember(this.#diallers, url);
  }

  async #drawId(): Promise<bigint> {
    const memberId = this.#dependencies.drawId();
    await this.#dependencies.record.write({ memberId });
    return memberId;
  }

  async #askAll(id: bigint): Promise<readonly Outcome[]> {
    const urls = new Set([...this.#options.joinUrls, ...this.#diallers]);
    const outcomes: Outcome[] = [];
    const enough = Promise.withResolvers<void>();
    const all = Promise.all(
      [...urls].map(async (url) => {
        const outcome = await this.#ask(url, id, undefined);
        outcomes.push(outcome);
        if (outcome.kind === "member" && outcome.leaderUrls.length > 0) enough.resolve();
      }),
    );
    await Promise.race([all, enough.promise]);
    await within(this.#dependencies.timers, graceMillis, all);
    return outcomes.toSorted((one, other) => (one.url < other.url ? -1 : 1));
  }

  async #ask(url: string, id: bigint, clusterId: bigint | undefined): Promise<Outcome> {
    const { name, peerUrls } = this.#options;
    const request = { id, name, peerUrls, clusterId, isLearner: this.#isLearner };
    try {
      return { ...(await this.#dependencies.ask(url, request)), url };
    } catch (error) {
      return { kind: "silent", cause: messageOf(error), url };
    }
  }

  /** The identity in the cluster that has this id as a member; undefined if none has. */
  #choose(memberId: bigint, members: readonly MemberResponse[]): Bootstrap | string | undefined {
    const own = members.find(({ standing }) => standing === "member");
    if (own === undefined) return undefined;
    // Say the founder lost its disk while this response was on its way. Its successor was told that
    // this process is empty, and founds a cluster with it. Only a later response can be trusted.
    if (this.#hasNewAsker) return admittingReason;
    const { clusterId, founders } = own;
    return founders.length > 0
      ? foundedBy(memberId, founders)
      : { memberId, clusterId, initialCluster: undefined };
  }

  /** The identity in a new cluster, or the reason why this process does not found one. */
  #found(id: bigint, outcomes: readonly Outcome[]): Bootstrap | string {
    const { joinUrls } = this.#options;
    const listed = outcomes.filter(({ url }) => joinUrls.includes(url));
    const silent = listed.flatMap((each) =>
      each.kind === "silent" ? `${each.url} (${each.cause})` : [],
    );
    if (silent.length > 0) {
      return (
        "no member of a cluster responds, and a new cluster needs every member of --join; " +
        `no response from ${silent.join(", ")}`
      );
    }
    const holder = outcomes.find(({ kind }) => kind === "standby" || kind === "member");
    if (holder !== undefined)
      return `${holder.url} is not empty, and has no leader; ${recoverAdvice} if that lasts`;
    const empty = listed.filter((each) => each.kind === "empty");
    const witness = empty.find(({ evidence }) => evidence);
    if (witness !== undefined) {
      return (
        `all members are empty, but "${witness.name}" has ${witness.evidence}, so no new ` +
        `cluster is founded; mount their volumes and restart them, or ${recoverAdvice}`
      );
    }
    const problem = foundingProblem(empty, joinUrls);
    if (problem !== undefined) return problem;
    if (!empty.every(({ isUnclaimed }) => isUnclaimed)) {
      return "all members of --join are empty; a new cluster is founded unless members of another dial them";
    }
    if (empty[0]?.id !== id)
      return `all members of --join are empty; ${joinUrls[0]} founds the cluster`;
    return foundedBy(id, [...new Map(empty.map((each) => [each.id, each])).values()]);
  }

  /** Asks the leader to add this process, and returns what the process waits for. */
  async #askLeader(id: bigint, members: readonly MemberResponse[]): Promise<string> {
    const led = members.filter(({ leaderUrls }) => leaderUrls.length > 0);
    const [first] = led;
    if (first === undefined) {
      return (
        "the cluster has no leader, and an empty member cannot help to elect one; start a majority " +
        `of its members, or, if they are lost for good, ${recoverAdvice}`
      );
    }
    if (led.some(({ clusterId }) => clusterId !== first.clusterId)) {
      return "the URLs of --join lead to different clusters; expected the members of one";
    }
    this.#isLearner ||= led.some(({ isLearner }) => isLearner);
    let cause = "";
    for (const url of new Set(led.flatMap(({ leaderUrls }) => leaderUrls))) {
      const outcome = await this.#ask(url, id, first.clusterId);
      if (outcome.kind === "member") return outcome.problem || admittingReason;
      cause = `${url} (${outcome.kind === "silent" ? outcome.cause : "it runs no member"})`;
    }
    return `only the leader admits members; no response from ${cause}`;
  }

  async #adopt(bootstrap: Bootstrap, members: readonly Outcome[]): Promise<Bootstrap> {
    const { record, logger } = this.#dependencies;
    this.#id = undefined;
    await record.writeGeneration(Math.max(0, ...members.map(generationOf)));
    await record.write(bootstrap);
    const isFounder = bootstrap.initialCluster !== undefined;
    logger.info(isFounder ? "founding a new cluster" : "joining the cluster", {
      "member-id": bootstrap.memberId.toString(16),
      "cluster-id": bootstrap.clusterId.toString(16),
    });
    return bootstrap;
  }

  #logWaiting(reason: string): void {
    const { clock, logger, onWaiting } = this.#dependencies;
    onWaiting?.(reason);
    const atMillis = clock.monotonicMillis();
    const isLasting = reason === this.#logged.reason;
    if (isLasting && atMillis - this.#logged.atMillis < reminderMillis) return;
    this.#logged = { reason, atMillis };
    logger[isLasting ? "warn" : "info"]("waiting to join", { reason });
  }
}

const admittingReason = "the leader is adding this member";
const recoverAdvice = 'run "quoratectl recover"';

/**
 * Manually restored data that have not served yet count as generation 0, so that a working cluster
 * wins.
 */
function generationOf(outcome: Outcome): number {
  const data = outcome.kind === "silent" ? undefined : outcome.report?.data;
  return data?.isUnstarted === false ? data.generation : 0;
}

/** The setting that keeps empty processes from being one cluster; undefined if none does. */
function foundingProblem(
  empty: readonly (EmptyResponse & { readonly url: string })[],
  joinUrls: readonly string[],
): string | undefined {
  for (const { id, name, url, peerUrls, joinUrls: theirs } of empty) {
    if (theirs.join() !== joinUrls.join()) {
      return `${url} has --join=${theirs.join()}; expected the same list on all members of a new cluster`;
    }
    if (!peerUrls.includes(url)) {
      return `${url} has --initial-advertise-peer-urls=${peerUrls.join()}; expected its URL in --join`;
    }
    const other = empty.find((each) => each.id !== id && each.name === name);
    if (other !== undefined) {
      return `${url} and ${other.url} are both named "${name}"; expected a --name for each`;
    }
  }
  return undefined;
}

function foundedBy(memberId: bigint, founders: MemberResponse["founders"]): Bootstrap {
  const members = founders
    .map(({ id, peerUrls }) => ({ id, name: "", peerUrls }))
    .sort((one, other) => (one.id < other.id ? -1 : 1));
  const clusterId = computeClusterId(members.map(({ id }) => id));
  return { memberId, clusterId, initialCluster: { clusterId, members } };
}

function remember<Item>(items: Set<Item>, item: Item): void {
  items.add(item);
  const [oldest] = items;
  if (items.size > rememberedMax && oldest !== undefined) items.delete(oldest);
}
