/**
 * The replicas of one shard set, as a router sees them. Any of them confirms a part once all that
 * are in sync have it. The router prefers the leader, which saves a hop, and goes through a
 * follower if it must.
 */
import type { RouteStatus } from "@quorate/placement";
import { type Logger, messageOf, redactUrl } from "@quorate/platform";
import type { InputCounts } from "@quorate/samples";
import { NotReadyError } from "../model/not-ready-error.ts";
import type { Receipt, RoutedPart } from "../model/routed-part.ts";
import type { Link } from "../replication/link.ts";
import type { StoreWatch } from "../replication/store-watch.ts";

/** A router's connection to one instance. */
export class Route {
  readonly link: Link;
  /**
   * Why the instance has not confirmed the last part; undefined if it has, or has not been tried.
   */
  problem: string | undefined;
  /** The last receipt, while the instance confirms parts. */
  receipt: Receipt | undefined;
  readonly #logger: Logger;
  readonly #watch: Pick<StoreWatch, "hear">;
  #sentSamples = 0;

  constructor(link: Link, logger: Logger, watch: Pick<StoreWatch, "hear">) {
    this.#watch = watch;
    this.link = link;
    this.#logger = logger;
  }

  get status(): RouteStatus {
    const { id, url, shardSet } = this.link.target;
    return {
      id,
      url: redactUrl(url),
      shardSet,
      problem: this.problem,
      isLeading: this.receipt?.isLeading === true,
      sentSamples: this.#sentSamples,
    };
  }

  /** @returns Undefined if the part is not confirmed; {@link Route.problem} says why. */
  async send(part: RoutedPart, samples: number): Promise<Receipt | undefined> {
    const { id } = this.link.target;
    const response = await this.link.send(part).catch((error: unknown) => ({
      error: error instanceof NotReadyError ? error.cause : error,
    }));
    const receipt = "error" in response ? undefined : response;
    const problem = "error" in response ? messageOf(response.error) : undefined;
    if (problem !== undefined && this.problem === undefined)
      this.#logger.warn("An instance is down", { id, problem });
    if (problem === undefined && this.problem !== undefined)
      this.#logger.info("An instance is up", { id });
    this.#watch.hear(receipt?.revisions);
    this.problem = problem;
    this.receipt = receipt;
    if (receipt !== undefined) this.#sentSamples += samples;
    return receipt;
  }

  /**
   * Sends a part without samples, unless the instance is down and has yet to respond to the last
   * one.
   */
  notify(part: RoutedPart): void {
    if (this.problem === undefined || this.link.isIdle) void this.send(part, 0);
  }
}

export class ReplicaSet {
  routes: readonly Route[] = [];
  /** The time at which all replicas went down, if they are. */
  downMillis: number | undefined;
  readonly #shardSet: number;

  constructor(shardSet: number) {
    this.#shardSet = shardSet;
  }

  /** Why no replica can take samples; undefined if one can. */
  get problem(): string | undefined {
    if (this.routes.some(({ problem }) => problem === undefined)) return undefined;
    if (this.routes.length === 0) return "no aggregator with this --prefix runs";
    const reasons = this.routes.map(({ link, problem }) => `${link.target.id}: ${problem}`);
    return `all replicas of shard set ${this.#shardSet} are down (${reasons.join("; ")})`;
  }

  /**
   * @returns The leader's counts for the samples; undefined if it rejected none.
   * @throws NotReadyError if no replica confirms the part.
   */
  async send(part: RoutedPart, samples: number): Promise<InputCounts | undefined> {
    const rankOf = ({ problem, receipt }: Route): number =>
      problem !== undefined ? 2 : receipt?.isLeading === true ? 0 : 1;
    const routes = this.routes.toSorted((one, other) => rankOf(one) - rankOf(other));
    // StatsD lines would count twice if they came through two replicas.
    for (const route of part.samples?.canRepeat === false ? routes.slice(0, 1) : routes) {
      if (route.problem !== undefined && route !== routes[0]) continue;
      const receipt = await route.send(part, samples);
      if (receipt !== undefined) return receipt.counts;
    }
    throw new NotReadyError(this.problem ?? `shard set ${this.#shardSet} has not confirmed them`);
  }
}
