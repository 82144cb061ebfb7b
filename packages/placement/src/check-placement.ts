import { redactUrl } from "@quorate/platform";
import { formatRanges } from "./id-ranges.ts";
import { isOwnedAt, type Instance, type Placement } from "./placement.ts";

/** The most shards with which a placement still fits into one request to the store. */
const maxShards = 16_384;
const maxReplicas = 9;
const maxWeight = 1_000_000;

type Settings = Pick<Placement, "shardCount" | "replicas" | "windowMillis">;

/**
 * Validates a placement.
 * @returns Its problems, as sentences without a full stop; empty if it is valid.
 */
export function placementProblems(placement: Placement): readonly string[] {
  const problems = [...settingProblems(placement), ...instanceProblems(placement)];
  if (problems.length > 0) return problems;
  // Ownership changes only at cut-overs and cut-offs, so checking those times is enough.
  const instants = new Set([0]);
  for (const { shards } of placement.instances) {
    for (const { cutoverMillis, cutoffMillis = 0 } of shards) {
      instants.add(cutoverMillis).add(cutoffMillis);
    }
  }
  for (const atMillis of instants) {
    const found = problemsAt(placement, atMillis);
    if (found.length > 0) return found;
  }
  return [];
}

/** Validates the number of shards, the number of replicas and the window length. */
export function settingProblems({ shardCount, replicas, windowMillis }: Settings): string[] {
  return [
    ...countProblem("number of shards", shardCount, maxShards),
    ...countProblem("number of replicas", replicas, maxReplicas),
    ...countProblem("largest window in milliseconds", windowMillis, Number.MAX_SAFE_INTEGER),
  ];
}

/** Validates the weight of an instance. */
export function weightProblems(id: string, weight: number): string[] {
  return countProblem(`weight of "${id.slice(0, 200)}"`, weight, maxWeight);
}

function countProblem(what: string, value: number, max: number): string[] {
  if (Number.isSafeInteger(value) && value >= 1 && value <= max) return [];
  const given = Number.isNaN(value) ? "missing" : value;
  return [`the ${what} is ${given}, expected a whole number from 1 to ${max}`];
}

function instanceProblems({ instances, shardCount, lastShardSet }: Placement): string[] {
  const problems = instances.length === 0 ? ["there are no instances"] : [];
  const seen = new Set<string>();
  for (const { id, url, isolationGroup, weight, shardSet, shards } of instances) {
    const name = id.slice(0, 200);
    const say = (problem: string): number => problems.push(`instance "${name}" ${problem}`);
    if (!/^[^\s/]{1,200}$/.test(id)) say("has an id with spaces or slashes, or none");
    if (seen.has(id)) say("is there twice");
    seen.add(id);
    if (!URL.canParse(url) || !/^https?:/.test(url)) {
      say(
        `has the URL "${redactUrl(url).slice(0, 200)}", expected one such as http://10.0.0.7:7206`,
      );
    }
    if (isolationGroup === "") say("has no isolation group");
    problems.push(...weightProblems(id, weight));
    problems.push(...countProblem(`shard set of "${name}"`, shardSet, lastShardSet));
    if (shards.length === 0) say("has no shards");
    for (const { id: shard, cutoverMillis: begin, cutoffMillis: end } of shards) {
      if (!Number.isInteger(shard) || shard < 0 || shard >= shardCount) {
        say(`has shard ${shard}, expected 0 to ${shardCount - 1}`);
      }
      const isPeriod = Number.isSafeInteger(begin) && begin >= 0 && begin < (end ?? Infinity);
      if (!isPeriod || (end !== undefined && !Number.isSafeInteger(end))) {
        say(`has shard ${shard} from ${begin} until ${end}, expected instants in that order`);
      }
    }
  }
  return problems;
}

/** Checks that, at a given time, each shard is owned by exactly one complete shard set. */
function problemsAt({ instances, shardCount, replicas }: Placement, atMillis: number): string[] {
  const owners = Array.from({ length: shardCount }, (): Instance[] => []);
  const members = new Map<number, Set<Instance>>();
  for (const instance of instances) {
    const set = members.get(instance.shardSet) ?? new Set();
    members.set(instance.shardSet, set);
    for (const shard of instance.shards) {
      if (!isOwnedAt(shard, atMillis)) continue;
      owners[shard.id]?.push(instance);
      set.add(instance);
    }
  }
  const wrong = new Map<string, number[]>();
  for (const [id, own] of owners.entries()) {
    const [first] = own;
    const isWhole = own.length === replicas && new Set(own).size === replicas;
    if (isWhole && own.every(({ shardSet }) => shardSet === first?.shardSet)) continue;
    const names = own.map((instance) => `"${instance.id}"`).join(", ") || "no instance";
    const where = `on ${names}, expected ${replicas} of one shard set`;
    const ids = wrong.get(where) ?? [];
    wrong.set(where, ids);
    ids.push(id);
  }
  return [
    ...[...wrong].map(([where, ids]) => `shards ${formatRanges(ids)} are ${where}`),
    ...[...members].flatMap(([shardSet, set]) => replicaProblems(shardSet, [...set])),
  ];
}

function replicaProblems(shardSet: number, members: readonly Instance[]): string[] {
  const problems: string[] = [];
  const groups = new Map<string, Instance>();
  const say = (one: Instance, other: Instance, problem: string): number =>
    problems.push(
      `"${one.id}" and "${other.id}" are replicas in shard set ${shardSet}, but ${problem}`,
    );
  for (const member of members) {
    const { isolationGroup: group, weight } = member;
    const [first = member] = members;
    const neighbour = groups.get(group);
    if (neighbour === undefined) groups.set(group, member);
    else say(neighbour, member, `both are in isolation group "${group}"`);
    if (first.weight !== weight)
      say(first, member, `have the weights ${first.weight} and ${weight}`);
  }
  return problems;
}
