/**
 * Decides when a shard set has a part safely. A router has no disk, so the part must be with the replica that
 * will send its results: the leader. It waits for the other replicas too, unless they are down.
 *
 * ```text
 * leader      follower
 * has it      has it, or is down    confirmed; the follower's backlog waits in the router's memory
 * is down     has it                the router ends the leader's term, and confirms once the follower leads
 * is down     is down               the sender must retry
 * ```
 */
import { type Client, EtcdError } from "@quorate/client";
import { type Logger, messageOf, parseFields } from "@quorate/platform";
import { Election } from "@quorate/recipes";
import type { InputCounts } from "@quorate/samples";
import type { RoutedPart } from "../model/routed-part.ts";
import { NotReadyError } from "../pipeline/pipeline.ts";
import type { BacklogMark } from "../replica/backlog-marks.ts";
import type { Link } from "./link.ts";

export interface ReplicaSetDependencies {
  readonly client: Client;
  readonly logger: Logger;
  /**
   * Whether the leader must have a part. Not among workers, as senders write to each machine themselves, nor
   * once the store has been silent for so long that nobody leads.
   */
  needsLeader(): boolean;
  /** Called for each term of a leader that this router ends. */
  onDeposed(): void;
  createMark(id: string): BacklogMark;
}

const deadlineMillis = 2_000;
/** A router ends the term of one instance at most this often. Another router may reach only that one. */
const deposePauseMillis = 10_000;
/** A replica's windows wait this long after a refusal that it could not be told of. Prometheus retries within 5 s. */
const holdMillis = 6_000;

/** The replicas of one shard set, as a router sees them. */
export class ReplicaSet {
  links: readonly Link[] = [];
  readonly #shardSet: number;
  readonly #election: Election;
  readonly #dependencies: ReplicaSetDependencies;
  /** The election key that was last deleted for each instance, and the monotonic time of that. */
  readonly #deposed = new Map<string, { readonly key: string; readonly atMillis: number }>();

  readonly #marks = new WeakMap<Link, BacklogMark>();
  /** The monotonic time at which a sender was last asked to retry while all replicas were down. */
  #heldMillis = -Infinity;

  /** @param prefix - The prefix of the shard set's keys in the store. */
  constructor(shardSet: number, prefix: string, dependencies: ReplicaSetDependencies) {
    this.#shardSet = shardSet;
    this.#election = new Election(dependencies.client, `${prefix}leader`);
    this.#dependencies = dependencies;
  }

  /** Why no replica can take samples; undefined if one can. */
  get problem(): string | undefined {
    if (this.links.some(({ problem }) => problem === undefined)) return undefined;
    if (this.links.length === 0) return "no aggregator with this --prefix has started";
    const reasons = this.links.map(({ target, problem }) => `${target.id}: ${problem}`);
    return `all replicas of shard set ${this.#shardSet} are down (${reasons.join("; ")})`;
  }

  /**
   * Sends a part to all replicas.
   *
   * @returns What the leader has made of the samples; undefined if it has rejected none.
   * @throws NotReadyError if the part is not safe.
   */
  async send(part: RoutedPart, samples: number): Promise<InputCounts | undefined> {
    const { links } = this;
    const receipts = await Promise.all(links.map((link) => link.send(part, samples)));
    if (receipts.some(Boolean))
      for (const [at, link] of links.entries()) if (!receipts[at]) this.#markOf(link).noteMissed();
    const leading = receipts.find((receipt) => receipt?.isLeading);
    if (leading !== undefined) return leading.counts;
    const holders = links.filter((_, at) => receipts[at]).map(({ target }) => target.id);
    try {
      if (holders.length === 0) this.#refuse(this.problem ?? "no replica has confirmed them");
      if (this.#dependencies.needsLeader()) await this.#makeLeader(holders);
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (holders.length < links.length)
        this.#refuse(`the leader of shard set ${this.#shardSet} is unknown: ${messageOf(error)}`);
    }
    return receipts.find(Boolean)?.counts;
  }

  /**
   * Reports that a sender was asked to retry. If no replica can be told so, marks make their windows wait:
   * they may be running, and hear from other routers.
   */
  noteHeld(): void {
    if (this.problem === undefined) return;
    this.#heldMillis = this.#dependencies.client.runtime.clock.monotonicMillis();
    for (const link of this.links) this.#markOf(link).noteMissed();
  }

  /** Watches the deadlines of the links. The caller must call it as often as {@link Link.tick} asks. */
  tick(): void {
    const nowMillis = this.#dependencies.client.runtime.clock.monotonicMillis();
    const isHeld = nowMillis - this.#heldMillis < holdMillis;
    for (const link of this.links) {
      link.tick();
      this.#marks.get(link)?.update(link.problem === undefined && !isHeld);
    }
  }

  #markOf(link: Link): BacklogMark {
    const mark = this.#marks.get(link) ?? this.#dependencies.createMark(link.target.id);
    this.#marks.set(link, mark);
    return mark;
  }

  /** Ends terms until one of the holders leads, or nobody. @throws NotReadyError; the store's error. */
  async #makeLeader(holders: readonly string[]): Promise<void> {
    const { client, logger } = this.#dependencies;
    for (let leader; (leader = await this.#election.leader({ deadlineMillis })) !== undefined;) {
      const { key } = leader;
      const id = String(parseFields(leader.value.text())["id"]);
      if (holders.includes(id)) return;
      const [last, atMillis] = [this.#deposed.get(id), client.runtime.clock.monotonicMillis()];
      if (last?.key !== key) {
        if (atMillis - (last?.atMillis ?? -Infinity) < deposePauseMillis)
          this.#refuse(`this router does not reach ${id}, which leads shard set ${this.#shardSet}`);
        this.#deposed.set(id, { key, atMillis });
        this.#dependencies.onDeposed();
        logger.warn("Ending the term of a leader that lacks samples", { id, successors: holders });
      }
      await client.delete(key, { deadlineMillis });
    }
  }

  #refuse(problem: string): never {
    throw new NotReadyError(`Cannot accept samples: ${problem}`);
  }
}
