/**
 * Which missing keys a restore brings back.
 *
 * The history does not say which deletion was a mistake, and a job that has run twice cannot be
 * undone. So the user names the deletion, unless only one can be meant. A key belongs to its last
 * deletion: one that was written and deleted again after the mistake stays deleted.
 */
import { counted } from "@quorate/operations";
import type { Context } from "../program/context.ts";
import { type Export, idOf } from "./export-file.ts";
import type { Change, Spared } from "./import-plan.ts";
import { KeyHistory } from "./key-history.ts";
import { askForChoice, type ChoiceFlags } from "./loss-choices.ts";
import { isAmong, type Revisions, revisionsText } from "./revisions.ts";

/** The flags that say what was lost. */
export interface LossFlags extends ChoiceFlags {
  readonly deletedIn: Revisions | undefined;
  readonly deletedEarlier: boolean;
  readonly prune: boolean;
}

/** The loss that one restore undoes. */
export class Loss {
  /** The revisions to undo, once {@link Loss.review} has run; undefined if they are not known. */
  revisions: Revisions | undefined;
  readonly #context: Context;
  readonly #source: Export;
  readonly #flags: LossFlags;
  readonly #history: KeyHistory;

  constructor(context: Context, source: Export, flags: LossFlags, history?: KeyHistory) {
    this.#context = context;
    this.#source = source;
    this.#flags = flags;
    this.#history = history ?? new KeyHistory(context, source);
  }

  /**
   * Finds the loss.
   *
   * @returns The missing keys that are no part of it.
   * @throws {@link Failure} with the choices, unless it is certain what the user means.
   */
  async review(changes: readonly Change[]): Promise<readonly Spared[]> {
    const { output } = this.#context;
    const history = this.#history;
    await output.withProgress(
      () => "Reading the history",
      () => history.catchUp(),
    );
    const missing = changes.filter(({ kind }) => kind === "create").map(({ key }) => key);
    const earlier = missing.filter((key) => this.#deletionOf(key) === undefined);
    const doubt = this.#choose(missing.length, earlier.length);
    if (doubt !== undefined) {
      const deletions = { prefix: this.#source.prefix, history, earlier };
      return await askForChoice(this.#context, doubt, deletions, this.#flags);
    }
    const spared = missing.flatMap((key) => {
      const revision = this.#deletionOf(key);
      if (this.includes(revision)) return [];
      return { key, why: "of other deletions", ...(revision && { revision: revision - 1 }) };
    });
    if (this.revisions !== undefined) {
      const keys = counted(missing.length - spared.length, "key");
      output.note(`To bring back: ${keys} deleted in revision ${revisionsText(this.revisions)}.`);
    }
    return spared;
  }

  /** Whether a deletion is undone. @param revision - Undefined if the history does not show it. */
  includes(revision: number | undefined): boolean {
    if (this.#flags.deletedEarlier) return revision === undefined;
    return this.revisions !== undefined && isAmong(revision, this.revisions);
  }

  /** Finds the keys that were created and deleted again since the review. */
  async findOvertaken(changes: readonly Change[]): Promise<readonly Change[]> {
    const creations = changes.filter(({ kind }) => kind === "create");
    if (creations.length === 0) return [];
    await this.#history.catchUp();
    return creations.filter(({ key }) => !this.includes(this.#deletionOf(key)));
  }

  #deletionOf(key: Uint8Array): number | undefined {
    return this.#history.lastDeletions.get(idOf(key));
  }

  /**
   * Sets {@link Loss.revisions}.
   *
   * @param missingCount - How many keys of the source could be created.
   * @param earlierCount - How many of those have no deletion in the history.
   * @returns Why the user has to choose, if so.
   */
  #choose(missingCount: number, earlierCount: number): string | undefined {
    const { rev, deletedIn, deletedEarlier, prune } = this.#flags;
    const { sizes, firstChange, isWhole, lastDeletions, recreated } = this.#history;
    if (deletedEarlier)
      return earlierCount === 0 && missingCount > 0
        ? "no key went missing before the history begins"
        : undefined;
    // Where no key is missing, the user may only want the keys pruned.
    if (prune && missingCount === 0) return undefined;
    if (!isWhole || earlierCount > 0) return "the history does not go back to that source";
    if (deletedIn !== undefined) {
      this.revisions = deletedIn;
      return sizes.keys().some((revision) => isAmong(revision, deletedIn))
        ? undefined
        : `no key with this prefix was deleted in revision ${revisionsText(deletedIn)}`;
    }
    const [[revision, size] = [0, 0]] = sizes;
    if (size === 0) return "no key with this prefix was deleted after that source";
    // A single key may be the first of many that a script deleted, so --rev does not name it alone.
    const isNamed = revision - 1 === rev && size > 1;
    if (isNamed || (sizes.size === 1 && revision === firstChange)) {
      this.revisions = { first: revision, last: revision };
      return undefined;
    }
    if (recreated.size === lastDeletions.size) return undefined;
    return sizes.size === 1
      ? "keys were written between that source and the deletion"
      : `${sizes.size} requests have deleted keys since, and the history does not say which was the mistake`;
  }
}
