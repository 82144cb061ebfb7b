/**
 * Decides which members are wrong when their digests differ.
 *
 * The majority is right, unless another group has restored data that it lacks (see
 * `restore-evidence.ts`). That group is right instead if it has a *founder*, one of the members
 * that the cluster was created with, and the majority has none. A founder in the majority shows
 * that the restore was a mistake on one member. Where nothing decides, no member is trusted.
 *
 * The members whose current state is right then compare their history. One that has no hash for a
 * part of it abstains: it is neither accused nor counted.
 */
import { digestParts } from "@quorate/state-machine";
import { readableHistory, type MemberDigest } from "./digest.ts";
import { hasRestoredData } from "./restore-evidence.ts";

/** Members with their digests. */
export type Group = readonly MemberDigest[];

/** The result of a comparison. */
export interface Verdict {
  /** The members that are taken to be right; empty if that cannot be decided. */
  readonly reference: Group;
  /** The members that are not to be trusted; empty if all agree. */
  readonly differing: Group;
}

/** What a verdict needs to know about the cluster. */
export interface JudgedCluster {
  findFounders(): readonly bigint[];
  /** Whether a group has a majority of all voters. */
  isQuorum(group: Group): boolean;
}

/** Says which members are right and which are not. */
export function findReference(digests: Group, cluster: JudgedCluster): Verdict {
  let reference = findRightState(digests, cluster);
  const differing = digests.filter((each) => !reference.includes(each));
  const names = reference.flatMap(({ digest }) => Object.keys(digest.history ?? {}));
  for (const name of new Set(names)) {
    const compared = reference.filter(({ digest }) => digest.history?.[name] !== undefined);
    const groups = groupBy(compared, ({ digest }) => digest.history?.[name]);
    if (groups.length < 2) continue;
    const right = majorityOf(groups, cluster);
    // Compacted versions are served no more, and the member that abstains never breaks this tie.
    if (right.length === 0 && name !== readableHistory && compared.length < reference.length)
      continue;
    differing.push(...compared.filter((each) => !right.includes(each)));
    reference = right;
  }
  return { reference, differing };
}

function findRightState(digests: Group, cluster: JudgedCluster): Group {
  const groups = groupBy(digests, ({ digest }) => digestParts.map((part) => digest[part]).join());
  const majority = majorityOf(groups, cluster);
  const rivals = majority.length > 0 ? [majority] : largestOf(groups);
  const restored = groups.filter(([own]) =>
    rivals.some(([other]) => own && other && hasRestoredData(own.digest, other.digest)),
  );
  if (restored.length === 0) return majority;
  const founders = cluster.findFounders();
  const hasFounder = (group: Group): boolean => group.some(({ id }) => founders.includes(id));
  if (rivals.some((group) => !restored.includes(group) && hasFounder(group))) return majority;
  return only(restored.filter(hasFounder));
}

/**
 * The largest group; empty on a tie. Several members that are a majority of the voters go first,
 * as learners may have their data from the member that is wrong.
 */
function majorityOf(groups: readonly Group[], cluster: JudgedCluster): Group {
  const quorum = groups.find((group) => group.length > 1 && cluster.isQuorum(group));
  return quorum ?? only(largestOf(groups));
}

function groupBy(digests: Group, hashOf: (each: MemberDigest) => string | undefined): Group[] {
  return [...Map.groupBy(digests, hashOf).values()];
}

function largestOf(groups: readonly Group[]): readonly Group[] {
  return groups.filter((group) => groups.every((other) => group.length >= other.length));
}

function only([first = [], second]: readonly Group[]): Group {
  return second === undefined ? first : [];
}
