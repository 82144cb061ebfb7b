import { crc32c } from "@quorate/encoding";
import { nextTurn, type Timers } from "@quorate/platform";
import type { Backend } from "./backend/backend.ts";
import { FoundVersion } from "./key-index/key-history.ts";
import type { KeyIndex } from "./key-index/key-index.ts";
import { StoredFields } from "./key-value.ts";
import { keyFromPart, keyToBytes, type Key } from "./key.ts";
import { isTombstoneKey, mainOf, subOf } from "./revision-key.ts";

/** What hashing needs of its store. */
export interface HashSource {
  readonly backend: Backend;
  readonly timers: Timers;
  /** Replaced by a snapshot install. */
  readonly index: KeyIndex;
}

/** Which versions to hash. */
export interface HashBounds {
  /** Last revision. */
  readonly revision: number;
  /** The last compaction, or the one before if its removal is about to begin; -1 for none. */
  readonly compactRevision: number;
  /** Whether `revision` is being compacted, and its old versions are still there. */
  readonly isBeforeRemoval: boolean;
  /** Whether every version that can still be read counts, also those that etcd leaves out. */
  readonly isAllReadable?: boolean;
  /** Asked before each slice; false ends the work. */
  readonly isValid: () => boolean;
}

/** Keys examined in one turn while looking for a live one. */
const sliceKeys = 20_000;
/** Rows hashed in one turn of the event loop: some milliseconds. */
const sliceRows = 2_000;
/** A slice also ends after this many bytes. */
const sliceBytes = 512 * 1024;

/**
 * Hashes all versions up to a revision as etcd's `HashKV` does: CRC-32C over `key`, then row key
 * and row in order of revision.
 *
 * Members remove compacted rows at different times, so the hash must not depend on whether such a
 * row is still there. Of the versions up to the last compaction it therefore includes only those
 * that a compaction at the hashed revision would keep:
 *
 *     a: put at 2, put at 5      compacted at 3, hashed at 6
 *     2.0 is left out: it was kept at 3, but a compaction at 6 would remove it
 *
 * If a compaction there would keep nothing at all, everything that the last one has kept counts.
 *
 * @returns undefined if the bounds became invalid meanwhile.
 */
export async function hashVersions(
  source: HashSource,
  bounds: HashBounds,
): Promise<number | undefined> {
  if (!bounds.isValid()) return undefined;
  const { compactRevision, revision } = bounds;
  const { index } = source;
  const isAnyKept =
    bounds.isAllReadable !== true && (bounds.isBeforeRemoval || (await isAnyAlive(source, bounds)));
  if (isAnyKept === undefined) return undefined;
  const keptAt = isAnyKept ? revision : compactRevision;
  const found = new FoundVersion();
  const fields = new StoredFields();
  const isHashed = (rowKey: Key, row: Uint8Array, main: number): boolean => {
    if (main > compactRevision) return true;
    if (isTombstoneKey(rowKey)) return false;
    fields.read(row);
    const history = index.find(keyFromPart(row, fields.keyBegin, fields.keyEnd));
    if (history?.findAt(keptAt, found) !== true) return false;
    return found.main === main && found.sub === subOf(rowKey);
  };
  const hash = new RowsCrc(crc32c(keyToBytes("key")));
  let begin: Key | undefined = "\0";
  while (begin !== undefined) {
    let rest: Key | undefined;
    let rows = 0;
    let bytes = 0;
    source.backend.scan("key", { begin, reusesBuffer: true }, (rowKey, row) => {
      const main = mainOf(rowKey);
      if (main > revision) return false;
      if (rows >= sliceRows || bytes >= sliceBytes) {
        rest = rowKey;
        return false;
      }
      rows++;
      bytes += row.length;
      if (isHashed(rowKey, row, main)) hash.add(rowKey, row);
      return true;
    });
    begin = rest;
    if (rest === undefined) break;
    await nextTurn(source.timers);
    if (!bounds.isValid() || source.index !== index) return undefined;
  }
  return hash.value();
}

/** CRC-32C over rows and their keys. Hot: it collects them, to make few native calls. */
class RowsCrc {
  readonly #waiting = Buffer.allocUnsafeSlow(32 * 1024);
  #length = 0;
  #crc: number;

  constructor(crc: number) {
    this.#crc = crc;
  }

  /** @param row - May be borrowed from a scan. */
  add(key: Key, row: Uint8Array): void {
    const waiting = this.#waiting;
    const bytes = row.subarray(0, row.length);
    const size = key.length + row.length;
    if (this.#length + size > waiting.length) this.value();
    if (size > waiting.length) {
      this.#crc = crc32c(bytes, crc32c(keyToBytes(key), this.#crc));
      return;
    }
    for (let at = 0; at < key.length; at++) waiting[this.#length++] = key.charCodeAt(at);
    waiting.set(bytes, this.#length);
    this.#length += row.length;
  }

  value(): number {
    this.#crc = crc32c(this.#waiting.subarray(0, this.#length), this.#crc);
    this.#length = 0;
    return this.#crc;
  }
}

/** Whether any key is alive at the revision; undefined if the bounds became invalid. */
async function isAnyAlive(source: HashSource, bounds: HashBounds): Promise<boolean | undefined> {
  const { index } = source;
  const found = new FoundVersion();
  let isFound = false;
  let begin: Key | undefined = "\0";
  while (begin !== undefined) {
    let rest: Key | undefined;
    let keys = 0;
    index.visit(begin, "\0", (key, history) => {
      if (keys++ >= sliceKeys) rest = key;
      else isFound = history.findAt(bounds.revision, found);
      return !isFound && rest === undefined;
    });
    if (isFound) return true;
    begin = rest;
    if (rest === undefined) break;
    await nextTurn(source.timers);
    if (!bounds.isValid() || source.index !== index) return undefined;
  }
  return false;
}
