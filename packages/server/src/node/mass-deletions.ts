import {
  isMassDeletion,
  parseSettledDeletions,
  recentEventMillis,
  settledDeletionsKey,
} from "@quorate/api";
import { decodeStored, type RangeDeletion } from "@quorate/mvcc";
import { type Clock, type FileSystem, readText, replaceFile } from "@quorate/platform";
import type { StateMachine } from "@quorate/state-machine";
import type { MemberInstruments } from "@quorate/telemetry";

type Instruments = Pick<
  MemberInstruments,
  "quorate_mass_deletion_keys" | "quorate_mass_deletion_timestamp_seconds"
>;

const maxKept = 10;

/**
 * Shows the last mass deletions in the metrics, because the history of a store has no times. Such a
 * deletion removes a range of at least 100 keys, or of at least 10 that are a tenth of the store.
 */
export class MassDeletions {
  readonly #instruments: Instruments;
  readonly #clock: Clock;
  /** The number of deleted keys and the time by revision, oldest first. */
  readonly #kept = new Map<number, readonly [keys: number, millis: number]>();
  #write: ((text: string) => Promise<void>) | undefined;
  #isSaved = true;
  #isSaving = false;

  constructor(instruments: Instruments, clock: Clock) {
    this.#instruments = instruments;
    this.#clock = clock;
  }

  add({ revision, deletedKeys, keptKeys }: RangeDeletion): void {
    if (!isMassDeletion(deletedKeys, deletedKeys + keptKeys)) return;
    // A transaction may delete several ranges.
    this.#show(
      revision,
      (this.#kept.get(revision)?.[0] ?? 0) + deletedKeys,
      this.#clock.wallMillis(),
    );
    this.#isSaved = false;
    if (!this.#isSaving) void this.#save();
  }

  /**
   * Forgets the deletions so far, shows those of a file, and keeps that up to date. A line has a
   * revision, its keys and its time. The other members have such a file too, so errors are ignored.
   */
  async keepIn(files: FileSystem, path: string): Promise<void> {
    this.#keepLast(0);
    const text = (await readText(files, path).catch(() => undefined)) ?? "";
    for (const [, revision, keys, millis] of text.matchAll(/^(\d+) (\d+) ([\d.]+)$/gm))
      this.#show(Number(revision), Number(keys), Number(millis));
    this.#write = (lines) => replaceFile(files, path, lines).catch(() => undefined);
  }

  /**
   * The revision of a deletion that the doctor still reports: nobody has settled it, and it is
   * recent or in the history. Unlike the doctor, this does not look whether its keys exist again.
   */
  findReported(state: StateMachine): number | undefined {
    const stored = state.get(settledDeletionsKey);
    const text = stored && Buffer.from(decodeStored(stored).value).toString();
    const settled = parseSettledDeletions(text);
    for (const [revision, [, millis]] of this.#kept) {
      const isRecent = this.#clock.wallMillis() - millis <= recentEventMillis;
      const isInHistory = revision > state.store.compactRevision;
      if ((isRecent || isInHistory) && !settled.includes(revision)) return revision;
    }
    return undefined;
  }

  async #save(): Promise<void> {
    this.#isSaving = true;
    while (!this.#isSaved) {
      this.#isSaved = true;
      await this.#write?.([...this.#kept].map((each) => `${each.flat().join(" ")}\n`).join(""));
    }
    this.#isSaving = false;
  }

  #show(revision: number, keys: number, millis: number): void {
    this.#kept.set(revision, [keys, millis]);
    const labels = { revision: String(revision) };
    this.#instruments.quorate_mass_deletion_keys.with(labels).set(keys);
    this.#instruments.quorate_mass_deletion_timestamp_seconds.with(labels).set(millis / 1_000);
    this.#keepLast(maxKept);
  }

  #keepLast(count: number): void {
    for (const revision of this.#kept.keys()) {
      if (this.#kept.size <= count) return;
      this.#kept.delete(revision);
      const labels = { revision: String(revision) };
      this.#instruments.quorate_mass_deletion_keys.remove(labels);
      this.#instruments.quorate_mass_deletion_timestamp_seconds.remove(labels);
    }
  }
}
