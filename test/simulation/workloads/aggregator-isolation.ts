/**
 * Finds what working processes could not learn without the store: a change of rules or shards, or
 * where a former owner is. It goes by the network and by the store's history, and asks no process
 * what it believes.
 */
import type { Placement } from "@quorate/placement";
import { SimClock } from "../../support/sim/index.ts";
import { changesOf } from "../history/aggregator-terms.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import type { World } from "../world/world.ts";
import { namedRevisions } from "./aggregator-network.ts";
import type { AggregatorReplica } from "./aggregator-replica.ts";
import type { AggregatorRouter } from "./aggregator-router.ts";
import { prefix, storedKeys } from "./aggregator-settings.ts";

/** A process may lack a change for this long in any case. */
const lagMillis = 7_500;
/** A process is cut off from the store once it has read nothing for this long. */
const cutOffMillis = 5_000;
const lookMillis = 250;

interface Change {
  readonly kind: number;
  readonly revision: number;
  readonly atMillis: number;
}

export class Isolation {
  /** The virtual time from which results may follow outdated rules or shards. */
  sinceMillis = Infinity;
  /**
   * The cut-overs that a leader passed without the store, and before it had asked the former owner.
   */
  readonly unpreparedMillis: Set<number> = new Set();
  readonly #changes: Change[] = [];
  readonly #world: World;
  readonly #replicas: readonly AggregatorReplica[];
  readonly #routers: readonly AggregatorRouter[];
  #isOver = false;
  #placement: Placement | undefined;
  /**
   * When a process last worked without the store, and the latest cut-over of the rules and of the
   * shards.
   */
  #awayMillis = -Infinity;
  readonly #cutoversMillis = [0, 0];

  constructor(
    world: World,
    replicas: readonly AggregatorReplica[],
    routers: readonly AggregatorRouter[],
  ) {
    this.#world = world;
    this.#replicas = replicas;
    this.#routers = routers;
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
      this.#changes.push({ kind, revision, atMillis: scheduler.nowMillis });
      this.#checkCutover(kind);
    }
    const leaders = this.#replicas.filter((each) => this.#isCutOff(each) && this.#leads(each));
    const routers = this.#routers.filter((each) => this.#isCutOff(each) && each.isReady);
    for (const leader of leaders) this.#checkNewOwner(leader);
    for (const machine of [...leaders, ...routers].flatMap((each) => each.machine ?? [])) {
      this.#awayMillis = scheduler.nowMillis;
      for (const change of this.#changes) {
        const dueMillis = change.atMillis + lagMillis;
        if (scheduler.nowMillis < dueMillis || dueMillis >= this.sinceMillis) continue;
        if (couldKnow(machine, change)) continue;
        this.#world.trace(`${machine.name} goes on without revision ${change.revision}`);
        this.sinceMillis = dueMillis;
      }
    }
  }

  #isCutOff({ machine }: AggregatorReplica | AggregatorRouter): boolean {
    if (machine?.timers.isPaused !== false) return false;
    return this.#world.scheduler.nowMillis - machine.readMillis >= cutOffMillis;
  }

  /** Whether the store names a replica as the leader of any shard set. */
  #leads({ name }: AggregatorReplica): boolean {
    const sets = this.#placement?.instances.map(({ shardSet }) => shardSet) ?? [];
    return [0, ...sets].some((shardSet) =>
      this.#world.truth.final
        .get(`${prefix}shard-sets/${shardSet}/in-sync`)
        ?.value.includes(`"leader":"${name}/`),
    );
  }

  /**
   * A store that fails during a write applies it after its return, when processes may have passed
   * the cut-over.
   */
  #checkCutover(kind: number): void {
    const { scheduler, truth } = this.#world;
    const { rules, placements } = changesOf(truth, 0, []);
    this.#placement = placements.at(-1)?.value;
    const shards = this.#placement?.instances.flatMap((each) => each.shards);
    const all = ([rules.at(-1)?.value, shards][kind] ?? []).map((each) => each.cutoverMillis);
    const millis = Math.max(...all) - new SimClock(scheduler).wallMillis() + scheduler.nowMillis;
    if (millis <= (this.#cutoversMillis[kind] ?? 0) + 1) return;
    this.#cutoversMillis[kind] = millis;
    if (this.#awayMillis < millis) return;
    this.#world.trace("the store applies a change after its cut-over");
    this.sinceMillis = Math.min(this.sinceMillis, millis);
  }

  #checkNewOwner({ name, asked, machine }: AggregatorReplica): void {
    const { scheduler } = this.#world;
    const nowMillis = new SimClock(scheduler).wallMillis();
    // A process that has never read anything has been without the store since its start.
    const hasNeverRead = machine !== undefined && machine.readMillis === machine.startedMillis;
    const pastMillis = hasNeverRead ? scheduler.nowMillis - machine.startedMillis : lookMillis;
    const instanceOf = (id?: string) => this.#placement?.instances.find((each) => each.id === id);
    for (const { source, cutoverMillis } of instanceOf(name)?.shards ?? []) {
      const former = instanceOf(source)?.shardSet;
      if (former === undefined || asked.has(former)) continue;
      if (nowMillis - pastMillis <= cutoverMillis && cutoverMillis <= nowMillis + lookMillis)
        this.unpreparedMillis.add(cutoverMillis);
    }
  }
}

/**
 * Whether the store has served a process well after a change, or a message has shown that it knows
 * of it.
 */
function couldKnow(machine: ClientMachine, { kind, revision, atMillis }: Change): boolean {
  const named = namedRevisions.get(machine)?.[kind] ?? 0;
  return named >= revision || machine.readMillis > atMillis + cutOffMillis;
}
