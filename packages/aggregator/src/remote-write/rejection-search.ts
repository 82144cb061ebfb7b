/**
 * Saves the other samples of a request that a receiver has rejected as a whole.
 *
 * The samples are sorted by time and sent in eight parts; a part that is rejected is split again. One
 * rejected sample among 2,000 takes four splits, or 29 requests. Splitting goes on for as long
 * as it saves samples, and stops after a few splits in a row without a part that was accepted.
 *
 * A part that may not be split gets a last chance: one of its samples is sent alone, and if that is
 * accepted, splitting goes on. Each sample that was saved pays for one such request. Where the cause is
 * unknown, each eighth of the request gets one anyway. So a run of bad series does not cost the good
 * ones elsewhere, and a receiver that rejects everything gets about 32 requests.
 *
 * After a change of the leader, the receiver has the older samples already and rejects those. The
 * caller then allows many more splits. Beyond them, a part is given up only if its newest sample is
 * rejected: the receiver has even the one after that.
 */
import { type Group, groupsOf, isSample, type Point } from "./request-points.ts";
import type { Rejected } from "./response.ts";

/** What a search works with. */
export interface SearchDependencies {
  /** Sends points until they are accepted or rejected. */
  send(points: readonly Point[]): Promise<Rejected | undefined>;
  /** Whether a part may be split. @param failures - Splits since a part was last accepted. */
  maySplit(rejected: Rejected, failures: number): boolean;
  /** Whether another leader may have sent some of them. */
  readonly isRepeated: boolean;
  /** Called once for each sample. */
  count(samples: number, rejected: Rejected | undefined): void;
}

/** Splits that lead to one sample among 4,096. */
export const splitsPerSearch = 4;

const partsPerSplit = 8;

/** See the head of the file. @returns How many samples were accepted. */
export async function searchRejected(
  points: readonly Point[],
  rejection: Rejected,
  { send, maySplit, isRepeated, count }: SearchDependencies,
): Promise<number> {
  const all = groupsOf(points).sort(([a], [b]) => a.timeMillis - b.timeMillis || 0);
  // A part must not overtake an older one with the same series. Otherwise the newest parts are the
  // most promising, and are split first.
  const isOrdered = hasSeriesTwice(all);
  const postponed: (readonly [readonly Group[], Rejected])[] = [];
  const tried = new Set<readonly Group[]>();
  let [failures, saved] = [0, 0];
  /** Prometheus rejects every sample up to this time, whatever its series. */
  let outOfBoundsMillis = -Infinity;

  const sendPart = async (part: readonly Group[]): Promise<Rejected | undefined> => {
    const outcome = await send(part.flat());
    if (outcome !== undefined) return outcome;
    failures = 0;
    saved += samplesIn(part);
    count(samplesIn(part), undefined);
    return undefined;
  };

  /** The last chance. @returns The other samples, if one was accepted. */
  const tryOne = async (groups: readonly Group[], { cause }: Rejected) => {
    const isFree = cause === "other" && groups.length > all.length / (2 * partsPerSplit);
    if (tried.has(groups) || (!isFree && tried.size >= saved)) return undefined;
    tried.add(groups);
    // The oldest of its series, so that it overtakes none.
    const middle = groups[groups.length >> 1]?.[0].key;
    const index = groups.findIndex(([{ key }]) => key === middle);
    const outcome = await sendPart(groups.slice(index, index + 1));
    return outcome === undefined ? groups.toSpliced(index, 1) : undefined;
  };

  /** @returns Whether its samples have been counted. */
  const split = async (groups: readonly Group[], rejected: Rejected): Promise<boolean> => {
    const lastMillis = groups.at(-1)?.[0].timeMillis ?? -Infinity;
    if (rejected.cause === "out-of-bounds") {
      if (groups.length === 1) outOfBoundsMillis = Math.max(outOfBoundsMillis, lastMillis);
      if (lastMillis <= outOfBoundsMillis) return false;
    }
    if (groups.length <= 1 || rejected.scope === "tenant") return false;
    let rest: readonly Group[] | undefined = groups;
    if (maySplit(rejected, failures)) failures += 1;
    else if (!isRepeated || rejected.cause !== "out-of-order")
      rest = await tryOne(groups, rejected);
    else if (!hasSeriesTwice(groups) && (await send(groups.at(-1) ?? [])) !== undefined) {
      count(samplesIn(groups), rejected);
      return true;
    }
    if (rest === undefined) return false;
    const step = Math.ceil(rest.length / partsPerSplit);
    for (let begin = 0; begin < rest.length; begin += step) {
      const part = rest.slice(begin, begin + step);
      const outcome = await sendPart(part);
      if (outcome === undefined) continue;
      if (!isOrdered || !(await split(part, outcome))) postponed.push([part, outcome]);
    }
    return true;
  };

  postponed.push([all, rejection]);
  for (let next = postponed.pop(); next !== undefined; next = postponed.pop()) {
    if (!(await split(...next))) count(samplesIn(next[0]), next[1]);
  }
  return saved;
}

function hasSeriesTwice(groups: readonly Group[]): boolean {
  return new Set(groups.map(([{ key }]) => key)).size < groups.length;
}

function samplesIn(groups: readonly Group[]): number {
  return groups.filter(([first]) => isSample(first)).length;
}
