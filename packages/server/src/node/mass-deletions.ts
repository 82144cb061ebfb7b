import type { RangeDeletion } from "@quorate/mvcc";
import type { Clock } from "@quorate/platform";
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
  /** The number of deleted keys by revision, oldest first. */
  readonly #keys = new Map<number, number>();

  constructor(instruments: Instruments, clock: Clock) {
    this.#instruments = instruments;
    this.#clock = clock;
  }

  add({ revision, deletedKeys, keptKeys }: RangeDeletion): void {
    if (deletedKeys < Math.max(10, Math.min(100, (deletedKeys + keptKeys) / 10))) return;
    // A transaction may delete several ranges.
    const keys = (this.#keys.get(revision) ?? 0) + deletedKeys;
    this.#keys.set(revision, keys);
    const labels = { revision: String(revision) };
    this.#instruments.quorate_mass_deletion_keys.with(labels).set(keys);
    this.#instruments.quorate_mass_deletion_timestamp_seconds
      .with(labels)
      .set(this.#clock.wallMillis() / 1_000);
    this.#keepLast(maxKept);
  }

  clear(): void {
    this.#keepLast(0);
  }

  #keepLast(count: number): void {
    for (const revision of this.#keys.keys()) {
      if (this.#keys.size <= count) return;
      this.#keys.delete(revision);
      const labels = { revision: String(revision) };
      this.#instruments.quorate_mass_deletion_keys.remove(labels);
      this.#instruments.quorate_mass_deletion_timestamp_seconds.remove(labels);
    }
  }
}
