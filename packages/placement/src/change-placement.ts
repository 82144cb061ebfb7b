import { placementProblems, settingProblems, weightProblems } from "./check-placement.ts";
import { InstanceNotPlacedError, InvalidPlacementError } from "./errors.ts";
import { groupInstances } from "./group-instances.ts";
import { layoutAt, switchTo, type Layout } from "./layout.ts";
import { settle, type Instance, type NewInstance, type Placement } from "./placement.ts";
import { spreadShards } from "./spread-shards.ts";

/** Options of {@link createPlacement}. */
export interface PlacementOptions {
  /**
   * The number of shards, which can never change. A few hundred per shard set spread load evenly.
   * @default 1024
   */
  readonly shards?: number;
  /** The number of replicas in each shard set. @default 2 */
  readonly replicas?: number;
  /** The largest window of the rules. @default 60000 */
  readonly windowMillis?: number;
}

/** The inputs that decide the switch: the time at which a change takes effect. */
export interface SwitchOptions {
  readonly nowMillis: number;
  /** The longest window of the rules. A switch is at a multiple of it. @default the placement's */
  readonly windowMillis?: number;
  /**
   * The least time until the switch, in which instances must learn of the change. @default 10000
   */
  readonly leadMillis?: number;
}

/** The default of {@link SwitchOptions.leadMillis}. */
export const defaultLeadMillis = 10_000;

type Member = Omit<Instance, "shards">;

/**
 * A change in progress: the placement before it, the time of its switch, and the members being
 * edited.
 */
interface Draft {
  readonly placement: Placement;
  readonly atMillis: number;
  /** All instances, also those that are leaving. */
  readonly instances: Member[];
  /** The layout that results from the changes planned before this one. */
  readonly planned: Layout;
  readonly members: Map<number, readonly string[]>;
}

/**
 * Creates a placement that spreads all shards over the instances, with immediate effect.
 *
 * @throws {@link InvalidPlacementError}
 */
export function createPlacement(
  instances: readonly NewInstance[],
  options: PlacementOptions = {},
): Placement {
  const { shards: shardCount = 1024, replicas = 2, windowMillis = 60_000 } = options;
  const settings = { shardCount, replicas, windowMillis };
  const doing = "create a placement";
  const problems = settingProblems(settings);
  if (problems.length > 0) throw new InvalidPlacementError(doing, problems);
  const empty = { ...settings, lastShardSet: 0, wholeHistogramsMillis: 0, instances: [] };
  return settle(addTo(draftOf(empty, 0), instances, doing), 0);
}

/**
 * Adds shard sets, and gives them their share of the shards at the next switch. Instances that were
 * removed and still have shards can come back, with all their replicas.
 *
 * @throws {@link InvalidPlacementError}
 */
export function addInstances(
  placement: Placement,
  instances: readonly NewInstance[],
  options: SwitchOptions,
): Placement {
  return settle(addTo(start(placement, options), instances, "add instances"), options.nowMillis);
}

/**
 * Removes whole shard sets, and spreads their shards over the others at the next switch.
 *
 * @throws {@link InvalidPlacementError}; {@link InstanceNotPlacedError}
 */
export function removeInstances(
  placement: Placement,
  ids: readonly string[],
  options: SwitchOptions,
): Placement {
  const doing = "remove instances";
  const draft = start(placement, options);
  const leaving = new Set(ids);
  const problems = ids.length === 0 ? ["none is named"] : [];
  const sets = ids.map((id) => shardSetOf(draft, id));
  for (const set of sets) draft.members.delete(set);
  for (const [set, members] of draft.planned.members) {
    const staying = members.filter((id) => !leaving.has(id)).map((id) => `"${id}"`);
    if (draft.members.has(set) || staying.length === 0) continue;
    const named = members.filter((id) => leaving.has(id)).map((id) => `"${id}"`);
    problems.push(
      `${staying.join(" and ")} would have no replica without ${named.join(" and ")}; ` +
        "remove all of them, or replace those that leave",
    );
  }
  if (draft.members.size === 0) problems.push("nobody would be left; delete the placement instead");
  if (problems.length > 0) throw new InvalidPlacementError(doing, problems);
  return settle(spread(draft, doing), options.nowMillis);
}

/**
 * Replaces instances one for one: each new instance gets the shards of an old one at the next
 * switch. An instance that was replaced and still has shards can come back.
 *
 * @throws {@link InvalidPlacementError}; {@link InstanceNotPlacedError}
 */
export function replaceInstances(
  placement: Placement,
  ids: readonly string[],
  candidates: readonly NewInstance[],
  options: SwitchOptions,
): Placement {
  const doing = "replace instances";
  const draft = start(placement, options);
  const { members, instances } = draft;
  const problems: string[] = [];
  if (ids.length !== candidates.length || ids.length === 0) {
    problems.push(`${ids.length} are to leave and ${candidates.length} to come, expected as many`);
  }
  for (const [at, id] of ids.entries()) {
    const shardSet = shardSetOf(draft, id);
    const candidate = candidates[at];
    if (candidate === undefined) continue;
    const { weight = instances.find((each) => each.id === id)?.weight ?? 1 } = candidate;
    problems.push(...weightProblems(candidate.id, weight));
    const known = instances.findIndex((each) => each.id === candidate.id);
    if (known >= 0 && instances[known]?.shardSet !== shardSet) {
      problems.push(`"${candidate.id}" is in shard set ${instances[known]?.shardSet}`);
    } else if (members.get(shardSet)?.includes(candidate.id) === true) {
      problems.push(`"${candidate.id}" is in the placement already`);
    }
    const place = known >= 0 ? known : instances.findIndex((each) => each.id === id) + 1;
    instances.splice(place, known >= 0 ? 1 : 0, { ...candidate, weight, shardSet });
    const next = members.get(shardSet)?.map((each) => (each === id ? candidate.id : each));
    members.set(shardSet, next ?? []);
  }
  if (problems.length > 0) throw new InvalidPlacementError(doing, problems);
  return settle(finish(draft, draft.planned.owners, doing), options.nowMillis);
}

/**
 * Puts all series of a histogram into one shard from the next switch on, as in a new placement.
 * Most series of histograms then change their shard. Does nothing if that is already planned or
 * done.
 */
export function upgradePlacement(placement: Placement, options: SwitchOptions): Placement {
  const draft = start(placement, options);
  return { wholeHistogramsMillis: draft.atMillis, ...draft.placement };
}

function start(given: Placement, options: SwitchOptions): Draft {
  const { nowMillis, leadMillis = defaultLeadMillis } = options;
  const settled = settle(given, nowMillis);
  const hasMoves = settled.instances.some(({ shards }) =>
    shards.some(({ cutoverMillis, cutoffMillis }) => cutoverMillis + (cutoffMillis ?? 0) > 0),
  );
  // Do not shorten the window while shards are moving: a former owner may still have to send a long
  // one.
  const leastMillis = hasMoves || (settled.wholeHistogramsMillis ?? 0) > 0 ? given.windowMillis : 0;
  const windowMillis = Math.max(leastMillis, options.windowMillis ?? given.windowMillis);
  const placement = { ...settled, windowMillis };
  const problems = settingProblems(placement);
  if (problems.length > 0) throw new InvalidPlacementError("change the placement", problems);
  const windows = Math.floor((nowMillis + leadMillis) / windowMillis) + 1;
  return draftOf(placement, windows * windowMillis);
}

function draftOf(placement: Placement, atMillis: number): Draft {
  const planned = layoutAt(placement, Infinity);
  const instances = [...placement.instances];
  return { placement, atMillis, instances, planned, members: new Map(planned.members) };
}

function addTo(draft: Draft, added: readonly NewInstance[], doing: string): Placement {
  const { placement, instances, members } = draft;
  const problems = added.length === 0 ? ["none is named"] : [];
  const fresh: Required<NewInstance>[] = [];
  const returning = new Map<number, Required<NewInstance>[]>();
  for (const [at, { weight = 1, ...rest }] of added.entries()) {
    if (added.findIndex(({ id }) => id === rest.id) < at)
      problems.push(`"${rest.id}" is named twice`);
    problems.push(...weightProblems(rest.id, weight));
    const known = instances.find(({ id }) => id === rest.id);
    if (known === undefined) fresh.push({ ...rest, weight });
    else if (members.get(known.shardSet)?.includes(rest.id) === true) {
      problems.push(`"${rest.id}" is in the placement already`);
    } else {
      const others = returning.get(known.shardSet) ?? [];
      returning.set(known.shardSet, [...others, { ...rest, weight }]);
    }
  }
  const { groups, problems: mismatches } = groupInstances(fresh, placement.replicas);
  problems.push(...mismatches);
  for (const [set, group] of returning) {
    if (group.length === placement.replicas && !members.has(set)) continue;
    const names = group.map(({ id }) => `"${id}"`).join(" and ");
    problems.push(
      `shard set ${set} is still giving away shards of ${names}; wait until it has, or use other ids`,
    );
  }
  if (problems.length > 0) throw new InvalidPlacementError(doing, problems);
  let { lastShardSet } = placement;
  const sets = [...returning, ...groups.map((group) => [(lastShardSet += 1), group] as const)];
  for (const [shardSet, group] of sets) {
    members.set(
      shardSet,
      group.map(({ id }) => id),
    );
    for (const instance of group) {
      const known = instances.findIndex(({ id }) => id === instance.id);
      const place = known < 0 ? instances.length : known;
      instances.splice(place, 1, { ...instance, shardSet });
    }
  }
  return spread({ ...draft, placement: { ...placement, lastShardSet } }, doing);
}

/** The shard set that an instance belongs to in the draft. */
function shardSetOf({ members }: Draft, id: string): number {
  for (const [set, ids] of members) if (ids.includes(id)) return set;
  throw new InstanceNotPlacedError(id, [...members.values()].flat());
}

/** Spreads the shards over the draft's sets by their weights, and returns the new placement. */
function spread(draft: Draft, doing: string): Placement {
  const { placement, atMillis, instances, planned, members } = draft;
  if (members.size > placement.shardCount) {
    const problem = `${members.size} shard sets cannot share ${placement.shardCount} shards`;
    throw new InvalidPlacementError(doing, [problem]);
  }
  const weights = new Map(
    [...members].map(([set, [first]]) => {
      return [set, instances.find(({ id }) => id === first)?.weight ?? 1];
    }),
  );
  const present = layoutAt(placement, atMillis - 1).owners;
  return finish(draft, spreadShards({ weights, present, planned: planned.owners }), doing);
}

function finish(draft: Draft, owners: readonly number[], doing: string): Placement {
  const { placement, atMillis, instances, members } = draft;
  const next = switchTo(placement, instances, { members, owners }, atMillis);
  const problems = placementProblems(next);
  if (problems.length > 0) throw new InvalidPlacementError(doing, problems);
  return next;
}
