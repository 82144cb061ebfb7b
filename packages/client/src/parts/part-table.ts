import { crc32c } from "@quorate/encoding";
import type { KeyValue } from "../calls/key-value.ts";
import type { MirrorChange, MirrorUpdate } from "../watches/mirror.ts";

/** A key that parts have. */
interface Entry {
  holders: number;
  /**
   * The checksum of the encoded pair. A revision would not do: a restored store may give it to
   * another write.
   */
  checksum: number;
}

/**
 * The rows below one prefix that any followed part has. Parts overlap, and a row stays while one
 * has it.
 * @internal
 */
export class PartTable<Row> {
  readonly prefix: string;
  readonly rows: Map<string, Row> = new Map();
  readonly #parse: (kv: KeyValue) => Row;
  readonly #onUpdate: (update: MirrorUpdate<Row>) => void;
  readonly #entries = new Map<string, Entry>();
  /** The keys that may have changed since the last commit, each with the revision of that. */
  readonly #touched = new Map<string, { readonly previous: Row | undefined; revision: number }>();

  /** @param parse - Must not throw. */
  constructor(
    prefix: string,
    parse: (kv: KeyValue) => Row,
    onUpdate: (update: MirrorUpdate<Row>) => void,
  ) {
    this.prefix = prefix;
    this.#parse = parse;
    this.#onUpdate = onUpdate;
  }

  /** @param isGained - Whether the key is new to the part that sends the row. */
  put(key: string, kv: KeyValue, encoded: Uint8Array, isGained: boolean): void {
    const entry = this.#entries.get(key) ?? { holders: 0, checksum: -1 };
    const checksum = crc32c(encoded);
    if (entry.checksum === -1) this.#entries.set(key, entry);
    if (isGained) entry.holders += 1;
    const previous = this.rows.get(key);
    if (checksum === entry.checksum) return;
    entry.checksum = checksum;
    this.#touch(key, previous, kv.modRevision);
    this.rows.set(key, this.#parse(kv));
  }

  /** A part has lost a key. */
  release(key: string, revision: number): void {
    const entry = this.#entries.get(key);
    if (entry !== undefined && --entry.holders === 0)
      this.#touch(key, this.rows.get(key), revision);
  }

  /** Drops the rows that no part has, and reports what has changed. */
  commit(revision: number, isReload: boolean): void {
    const changes: MirrorChange<Row>[] = [];
    for (const [key, { previous, revision: changed }] of this.#touched) {
      if (this.#entries.get(key)?.holders === 0 && this.#entries.delete(key)) this.rows.delete(key);
      const row = this.rows.get(key);
      if (row !== previous) changes.push({ key, row, previous, revision: changed });
    }
    changes.sort((one, other) => one.revision - other.revision);
    if (isReload) {
      const changed = new Set(changes.map(({ key }) => key));
      for (const [key, row] of this.rows)
        if (!changed.has(key)) changes.push({ key, row, previous: row, revision });
    }
    this.#touched.clear();
    if (isReload || changes.length > 0) this.#onUpdate({ revision, isReload, changes });
  }

  #touch(key: string, previous: Row | undefined, revision: number): void {
    const touched = this.#touched.get(key);
    if (touched === undefined) this.#touched.set(key, { previous, revision });
    else touched.revision = revision;
  }
}
