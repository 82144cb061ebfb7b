/** Finds what working processes could not learn without the store: a change of rules or shards, or where a former owner is. */
import { SimClock } from "@quorate/platform/sim";
import type { StoreWatch } from "../../../packages/aggregator/src/replication/store-watch.ts";
import { changesOf } from "../history/aggregator-terms.ts";
import type { World } from "../world/world.ts";
import type { AggregatorReplica } from "./aggregator-replica.ts";
import type { AggregatorRouter } from "./aggregator-router.ts";
import { storedKeys } from "./aggregator-settings.ts";

/** A process may lack a change for this long in any case. */
const lagMillis = 7_500;
const lookMillis = 250;
/** Peers have told each other what they know after so many looks in a row. */
const toldLooks = 8;

interface Change {
  readonly kind: number;
  readonly revision: number;
  readonly atMillis: number;
  /** For each process, the looks in a row at which it reached a peer that had the change. */
  readonly looks: Map<StoreWatch, number>;
}

export class Isolation {
  /** The virtual time from which results may follow outdated rules or shards. */
  sinceMillis = Infinity;
  /** The cut-overs that a leader passed without the store, and before it had asked the former owner. */
  readonly unpreparedMillis: Set<number> = new Set();
  readonly #changes: Change[] = [];
  readonly #world: World;
  readonly #replicas: readonly AggregatorReplica[];
  readonly #routers: readonly AggregatorRouter[];
  #isOver = false;
  /** When a process last worked without the store, and the latest cut-over of the rules and of the shards. */
  #awayMillis = -Infinity;
  readonly #cutoversMillis = [0, 0];

  constructor(
    world: World,
    replicas: readonly AggregatorReplica[],
    routers: readonly AggregatorRouter[],
  ) {
    [this.#world, this.#replicas, this.#routers] = [world, replicas, routers];
    this.#look();
  }

  stop(): void {
    this.#isOver = true;
  }

  #look(): void {
    if (this.#isOver) return;
    const { outsideTimers, scheduler, truth } = this.#world;
    outsideTimers.setTimer(lookMillis, () => this.#look());
    for (const [kind, key] of [storedKeys.rules, storedKeys.placement].entries()) {
      const revision = truth.final.get(key)?.modRevision ?? 0;
      if (this.#changes.some((each) => each.revision === revision)) continue;
      this.#changes.push({ kind, revision, atMillis: scheduler.nowMillis, looks: new Map() });
      this.#checkCutover(kind);
    }
    this.#checkNewOwners();
    for (const { name, watch, isWorking, peers } of this.#processes()) {
      if (isWorking) this.#awayMillis = scheduler.nowMillis;
      for (const { kind, revision, atMillis, looks } of this.#changes) {
        const has = (each: StoreWatch): boolean => (each.revisions[kind] ?? 0) >= revision;
        if (has(watch) || (looks.get(watch) ?? 0) >= toldLooks) continue;
        looks.set(watch, peers().some(has) ? (looks.get(watch) ?? 0) + 1 : 0);
        const dueMillis = atMillis + lagMillis;
        if (!isWorking || scheduler.nowMillis < dueMillis || dueMillis >= this.sinceMillis)
          continue;
        this.#world.trace(`${name} goes on without the change at revision ${revision}`);
        this.sinceMillis = dueMillis;
      }
    }
  }

  /** A store that fails during a write applies it after its return, when processes may have passed the cut-over. */
  #checkCutover(kind: number): void {
    const { scheduler, truth } = this.#world;
    const { rules, placements } = changesOf(truth, 0, []);
    const shards = placements.at(-1)?.value.instances.flatMap((each) => each.shards);
    const all = ([rules.at(-1)?.value, shards][kind] ?? []).map((each) => each.cutoverMillis);
    const millis = Math.max(...all) - new SimClock(scheduler).wallMillis() + scheduler.nowMillis;
    if (millis <= (this.#cutoversMillis[kind] ?? 0) + 1) return;
    this.#cutoversMillis[kind] = millis;
    if (this.#awayMillis < millis) return;
    this.#world.trace("the store applies a change after its cut-over");
    this.sinceMillis = Math.min(this.sinceMillis, millis);
  }

  #checkNewOwners(): void {
    const nowMillis = new SimClock(this.#world.scheduler).wallMillis();
    for (const { life, isLeading, asked } of this.#replicas) {
      if (!isLeading || life?.program.watch.isAway !== true) continue;
      for (const { shardSet, cutoverMillis } of life.program.log?.state.ownership.formerOwners ??
        [])
        if (Math.abs(nowMillis - cutoverMillis) <= lookMillis && !asked.has(shardSet))
          this.unpreparedMillis.add(cutoverMillis);
    }
  }

  *#processes() {
    const replicas = this.#replicas.filter(isAwake);
    const routers = this.#routers.filter(isAwake);
    const reaches = (router: AggregatorRouter, replica: AggregatorReplica): boolean =>
      ![...router.cuts].some((each) => each.replica === replica) &&
      router.routes.some(({ id, problem }) => id === replica.name && problem === undefined);
    const watchesOf = (all: readonly (AggregatorReplica | AggregatorRouter)[]) =>
      all.flatMap(({ life }) => life?.program.watch ?? []);
    for (const router of routers) {
      const peers = () => watchesOf(replicas.filter((each) => reaches(router, each)));
      for (const watch of watchesOf([router]))
        yield { name: router.name, watch, isWorking: router.isReady && watch.isAway, peers };
    }
    for (const replica of replicas) {
      const follows = (other: AggregatorReplica): boolean =>
        other.life?.program.shardSet?.isFollowing === true &&
        other.life.program.shardSet.keys.latest?.url === replica.url;
      const peers = () =>
        watchesOf([
          ...replicas.filter(follows),
          ...routers.filter((each) => reaches(each, replica)),
        ]);
      const isWorking =
        replica.life?.program.leadership !== undefined && replica.life.program.isReady;
      for (const watch of watchesOf([replica]))
        yield { name: replica.name, watch, isWorking: isWorking && watch.isAway, peers };
    }
  }
}

function isAwake({ machine }: AggregatorReplica | AggregatorRouter): boolean {
  return machine?.timers.isPaused === false;
}
