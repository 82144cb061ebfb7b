import type { Clock, FileSystem, Logger } from "@quorate/platform";
import type { Ledger } from "../budgets/ledger.ts";
import type { SavedPlaces } from "../model/saved-places.ts";
import { readRecords, RecordWriter } from "./record-file.ts";
import { decodeState, encodeState } from "./state-format.ts";

const minPauseMillis = 1_000;
/** Large ledgers are saved less often, so that no more places than this are written in a millisecond. */
const placesPerMilli = 50;

/** Keeps the series that budgets have admitted in a file of the data directory, for the next start. */
export class PlacesFile {
  readonly #path: string;
  readonly #ledger: Ledger;
  readonly #dependencies: { files: FileSystem; clock: Clock; logger: Logger };
  readonly #saved = { version: 0, atMillis: -Infinity };

  constructor(
    directory: string,
    ledger: Ledger,
    dependencies: { files: FileSystem; clock: Clock; logger: Logger },
  ) {
    this.#path = `${directory}/budget-places`;
    this.#ledger = ledger;
    this.#dependencies = dependencies;
  }

  /** Whether places have changed, and the last save is long enough ago. */
  get isDue(): boolean {
    const { version, places } = this.#ledger;
    const pauseMillis = Math.max(minPauseMillis, places.size / placesPerMilli);
    const sinceMillis = this.#dependencies.clock.monotonicMillis() - this.#saved.atMillis;
    return version !== this.#saved.version && sinceMillis >= pauseMillis;
  }

  /** Reads the file into the ledger, as far as it is intact. */
  async load(): Promise<void> {
    const { files, logger } = this.#dependencies;
    if ((await files.stat(this.#path)) === undefined) return;
    const onDamage = (): void =>
      logger.warn("Some series that budgets have admitted are lost", { path: this.#path });
    const parts: SavedPlaces[] = [];
    for await (const record of readRecords(files, this.#path, onDamage)) {
      const part = decodeState(record);
      if (part.part === "places") parts.push(part);
    }
    this.#ledger.adopt(parts, () => true);
    this.#saved.version = this.#ledger.version;
  }

  /** Replaces the file, if places have changed. */
  async save(): Promise<void> {
    const { files, clock } = this.#dependencies;
    const { version, pools } = this.#ledger;
    if (version === this.#saved.version) return;
    this.#saved.atMillis = clock.monotonicMillis();
    const parts = this.#ledger.save([...pools.values()]);
    const writer = await RecordWriter.create(files, `${this.#path}.new`);
    try {
      for (const part of parts) {
        writer.append([encodeState(part)]);
        // Each wait also lets requests in between the parts.
        await writer.datasync();
      }
    } finally {
      await writer.close();
    }
    await files.rename(`${this.#path}.new`, this.#path);
    this.#saved.version = version;
  }
}
