/**
 * Tells the keys that were lost from those that their application has deleted.
 *
 * The history does not say which deletion was a mistake. A key that is left out can be restored
 * later, whereas a job that ran twice cannot be undone, so in doubt the loss is the smaller one:
 *
 * - It ends with the first restore, so a restore that is repeated finds the same loss.
 * - If there are mass deletions, or deletions that the history no longer shows, it consists of
 *   those, and of a deletion of several keys that directly follows the source.
 * - A given revision that is followed by enough small deletions points at a script. Those before
 *   the first mass deletion then belong to the loss too.
 * - Otherwise it consists of all deletions, as after a script that deleted key by key.
 * - A key that existed again after its loss, and is missing now, was deleted on purpose.
 */
import { isMassDeletion, parseSettledDeletions, settledDeletionsKey } from "@quorate/api/internal";
import { counted } from "@quorate/operations/text";
import type { Context } from "../program/context.ts";
import { type Export, idOf } from "./export-file.ts";
import type { Change, Spared } from "./import-plan.ts";
import { KeyHistory, unknownRevision } from "./key-history.ts";

const deletedSince =
  "deleted apart from the loss. The --rev beside each still has it, and --overwrite brings back all";
const maxRevisionsNamed = 10;

/** The loss that one restore undoes. */
export class Loss {
  /** The revisions whose deletions {@link Loss.review} has left in place. */
  readonly upheld: Set<number> = new Set();
  /**
   * Where a deletion begins that may be the real loss, although the review has left it in place:
   * the last mass deletion if nothing comes back, or else the first of many small ones that
   * outweigh what comes back.
   */
  missedRevision: number | undefined;
  /** Whether those small ones lie on both sides of a mass deletion, so that no `--rev` undoes all. */
  isMissedDivided = false;
  readonly #context: Context;
  readonly #source: Export;
  readonly #isRevisionGiven: boolean;
  readonly #history: KeyHistory;

  /** @param isRevisionGiven - Whether the user has chosen the source's revision, with `--rev`. */
  constructor(context: Context, source: Export, isRevisionGiven: boolean) {
    this.#context = context;
    this.#source = source;
    this.#isRevisionGiven = isRevisionGiven;
    this.#history = new KeyHistory(context, source);
  }

  /** Says which deletions count as the loss. @returns The missing keys that are no part of it. */
  async review(changes: readonly Change[]): Promise<readonly Spared[]> {
    const missing = changes.filter(({ kind }) => kind === "create").map(({ key }) => key);
    if (missing.length === 0) return [];
    const { output, client } = this.#context;
    await output.withProgress(
      () => "Reading the history",
      () => this.#history.catchUp(),
    );
    const row = await (await client()).get(settledDeletionsKey);
    const settled = new Set(parseSettledDeletions(row?.text()));
    // Whoever names the revision before a deletion wants it undone, whatever was said of it before.
    settled.delete(this.#source.revision + 1);
    const isLoss = this.#choose(missing);
    const spared: Spared[] = [];
    const lost: number[] = [];
    for (const key of missing) {
      const deletions = this.#deletionsOf(key);
      const last = deletions.at(-1) ?? unknownRevision;
      if (deletions.find(isLoss) === last && !settled.has(last)) {
        lost.push(last);
        continue;
      }
      this.upheld.add(last);
      spared.push({ key, why: deletedSince, revision: last - 1 });
    }
    const revisions = [...new Set(lost)].filter((each) => each !== unknownRevision);
    revisions.sort((one, other) => one - other);
    const doubtful = [...this.upheld].filter((revision) => !settled.has(revision));
    const large = doubtful.filter((each) => this.#isLarge(each));
    const leftCount = spared.filter(({ revision = 0 }) => !settled.has(revision + 1)).length;
    const isRepeated = lost.length === 0 && this.#history.firstRestore < Infinity;
    if (lost.length === 0 && large.length > 0)
      this.missedRevision = large.reduce((last, each) => Math.max(last, each));
    else if (!isRepeated && this.#outweighs(leftCount, lost.length)) {
      const first = doubtful.reduce((least, each) => Math.min(least, each));
      const last = doubtful.reduce((most, each) => Math.max(most, each));
      this.missedRevision = first;
      this.isMissedDivided = revisions.some((each) => first < each && each < last);
    }
    const lines = [
      ...describeLoss(lost, revisions),
      ...this.#describeDoubts(revisions, doubtful),
      ...this.#describeNewerKeys(revisions),
    ];
    for (const line of lines) output.note(line);
    return spared;
  }

  /**
   * Finds the keys that were created and deleted again since the review, as during the question.
   */
  async findOvertaken(changes: readonly Change[]): Promise<readonly Change[]> {
    const creations = changes.filter(({ kind }) => kind === "create");
    if (creations.length === 0) return [];
    const before = creations.map(({ key }) => this.#deletionsOf(key).at(-1));
    await this.#history.catchUp();
    return creations.filter(({ key }, at) => {
      const last = this.#deletionsOf(key).at(-1);
      return last !== unknownRevision && last !== before[at];
    });
  }

  #outweighs(leftCount: number, lostCount: number): boolean {
    return leftCount > lostCount && isMassDeletion(leftCount, this.#source.pairs.size);
  }

  #isLarge(revision: number): boolean {
    return (this.#history.sizes.get(revision) ?? 0) >= this.#history.massSize;
  }

  #deletionsOf(missingKey: Uint8Array): readonly number[] {
    const deletions = this.#history.deletions.get(idOf(missingKey)) ?? [];
    return deletions.length > 0 ? deletions : [unknownRevision];
  }

  /** @returns Whether the deletion in a revision belongs to the loss. */
  #choose(missing: readonly Uint8Array[]): (revision: number) => boolean {
    const { deletions, sizes, massSize, firstRestore } = this.#history;
    const all = new Set([
      ...[...deletions.values()].flat(),
      ...missing.flatMap((key) => this.#deletionsOf(key)),
    ]);
    const candidates = [...all].filter((revision) => revision < firstRestore);
    const sizeOf = (revision: number): number => sizes.get(revision) ?? 0;
    const large = candidates.filter((each) => each === unknownRevision || sizeOf(each) >= massSize);
    const chosen = new Set(large.length > 0 ? large : candidates);
    const next = this.#source.revision + 1;
    if (sizeOf(next) > 1) chosen.add(next);
    const firstLarge = large.reduce((first, each) => Math.min(first, each), Infinity);
    const small = candidates.filter((each) => each < firstLarge);
    const smallSize = small.reduce((sum, each) => sum + sizeOf(each), 0);
    const isScript = isMassDeletion(smallSize, this.#source.pairs.size);
    if (this.#isRevisionGiven && isScript) for (const each of small) chosen.add(each);
    return (revision) => chosen.has(revision);
  }

  /**
   * Says where the choice of the loss was a guess.
   *
   * @param undone - The revisions that count as the loss.
   * @param doubtful - Those that do not, although nobody has called them meant.
   */
  #describeDoubts(undone: readonly number[], doubtful: readonly number[]): readonly string[] {
    const { sizes } = this.#history;
    const lines: string[] = [];
    const [first] = undone;
    const isNamed = first === this.#source.revision + 1;
    if (undone.length > 1)
      lines.push(
        "Cannot tell whether each of these deletions was a mistake: any that the application " +
          "made on purpose are undone too. A longer PREFIX or a later --rev leaves some out.",
      );
    else if (first !== undefined && !isNamed && doubtful.length > 0)
      lines.push(
        "Cannot tell whether that deletion was the mistake. If the keys that are left out are " +
          "the lost ones instead, give a longer PREFIX that fits only them.",
      );
    const large = doubtful.filter((revision) => this.#isLarge(revision));
    for (const revision of large.slice(0, maxRevisionsNamed))
      lines.push(
        `Cannot tell whether the deletion of ${counted(sizes.get(revision) ?? 0, "key")} in ` +
          `revision ${revision} was a mistake too. It stays; --rev ${revision - 1} undoes it.`,
      );
    return lines;
  }

  /** Warns if the history has a newer state of the lost keys than the source. */
  #describeNewerKeys(undone: readonly number[]): readonly string[] {
    const { newerSizes } = this.#history;
    const revisions = undone.filter((revision) => newerSizes.has(revision));
    const [first] = revisions;
    if (first === undefined) return [];
    const count = revisions.reduce((sum, revision) => sum + (newerSizes.get(revision) ?? 0), 0);
    return [
      `The source is older than the loss: ${counted(count, "key")} had been changed or created ` +
        `in between. To get the last values, restore with --rev ${first - 1} instead.`,
    ];
  }
}

/**
 * @param lost - For each key that comes back, the revision that deleted it.
 * @param revisions - The known ones among those, in order.
 */
function describeLoss(lost: readonly number[], revisions: readonly number[]): readonly string[] {
  const known = lost.filter((revision) => revision !== unknownRevision).length;
  const lines: string[] = [];
  if (known < lost.length)
    lines.push(
      `Cannot tell why ${counted(lost.length - known, "key")} of the source went missing: ` +
        "the store's history does not go back to the source. " +
        "Any that the application has deleted on purpose come back too.",
    );
  if (revisions.length === 0) return lines;
  const named =
    revisions.length > maxRevisionsNamed
      ? `${revisions.length} revisions from ${revisions[0]} to ${revisions.at(-1)}`
      : `${revisions.length > 1 ? "revisions" : "revision"} ${revisions.join(", ")}`;
  return [...lines, `Taken for the loss: ${counted(known, "key")} deleted in ${named}.`];
}
