/**
 * Delivers the good samples of a request that a receiver has rejected as a whole.
 *
 * The samples are sorted by timestamp and sent in eight parts, and a rejected part is split again.
 * One bad sample among 2,000 takes four splits, or 29 requests. Splitting stops after a few splits
 * in a row in which no part was accepted.
 *
 * A part that may not be split further gets a last chance: one of its samples is sent alone, and if
 * that is accepted, splitting resumes. The search may make one such attempt for each sample that it
 * has delivered, and each eighth of the request gets one attempt in any case. So a run of bad
 * series does not lose the good ones elsewhere, and a receiver that rejects everything gets about
 * 32 requests.
 *
 * After an upgrade from a release without a log, the receiver already has the older samples and
 * rejects them. A part that may not be split further is then dropped only if even its newest sample
 * is rejected.
 */
import { type Group, groupsOf, isSample, type Point } from "./request-points.ts";
import type { Rejected } from "./response.ts";

export interface SearchDependencies {
  /**
   * Sends samples and their exemplars as one request.
   * @returns The rejection, or undefined if they were accepted.
   */
  send(points: readonly Point[]): Promise<Rejected | undefined>;
  /**
   * Whether a rejected part may be split. `failures` counts the splits since a part was last
   * accepted.
   */
  maySplit(rejected: Rejected, failures: number): boolean;
  /** Whether a previous leader may already have sent some of the samples. */
  readonly isRepeated: boolean;
  /** Reports samples as accepted or finally rejected. Each sample is reported exactly once. */
  count(samples: number, rejected: Rejected | undefined): void;
}

/** The number of eight-way splits that isolate one sample among 4,096. */
export const splitsPerSearch = 4;

const partsPerSplit = 8;

/** Resends a rejected request in ever smaller parts. @returns How many samples were accepted. */
export async function searchRejected(
  points: readonly Point[],
  rejection: Rejected,
  { send, maySplit, isRepeated, count }: SearchDependencies,
): Promise<number> {
  const all = groupsOf(points).sort(([a], [b]) => a.timeMillis - b.timeMillis || 0);
  // If a series has several samples, parts must be finished oldest first. Otherwise the newest
  // parts are split first, because they are the most likely to be accepted.
  const isOrdered = hasSeriesTwice(all);
  const postponed: (readonly [readonly Group[], Rejected])[] = [];
  const tried = new Set<readonly Group[]>();
  let failures = 0;
  let saved = 0;

  const sendPart = async (part: readonly Group[]): Promise<Rejected | undefined> => {
    const outcome = await send(part.flat());
    if (outcome !== undefined) return outcome;
    failures = 0;
    saved += samplesIn(part);
    count(samplesIn(part), undefined);
    return undefined;
  };

  /**
   * Sends one sample of a part alone. @returns The rest of the part if that sample was accepted.
   */
  const tryOne = async (groups: readonly Group[]) => {
    const isFree = groups.length > all.length / (2 * partsPerSplit);
    if (tried.has(groups) || (!isFree && tried.size >= saved)) return undefined;
    tried.add(groups);
    // Take the series of the middle sample by time, and send that series' oldest sample in this
    // part. Sending a newer one would make the older ones out of order.
    const middle = groups[groups.length >> 1]?.[0].key;
    const index = groups.findIndex(([{ key }]) => key === middle);
    const outcome = await sendPart(groups.slice(index, index + 1));
    return outcome === undefined ? groups.toSpliced(index, 1) : undefined;
  };

  /**
   * Splits a rejected part and sends the pieces.
   * @returns False if it gave up; the caller then counts the part.
   */
  const split = async (groups: readonly Group[], rejected: Rejected): Promise<boolean> => {
    if (groups.length <= 1 || rejected.scope === "all") return false;
    let rest: readonly Group[] | undefined = groups;
    if (maySplit(rejected, failures)) failures += 1;
    else if (!isRepeated || rejected.cause !== "out-of-order") rest = await tryOne(groups);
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
