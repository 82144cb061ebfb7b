import type { Memory } from "@quorate/platform";
import type { Backend } from "../backend/backend.ts";
import { HistoryCheck } from "../history-check.ts";
import { copyBorrowed } from "../borrowed.ts";
import { StoredFields } from "../key-value.ts";
import { keyFromPart, type Key } from "../key.ts";
import { isTombstoneKey, mainOf, revisionKey, subOf } from "../revision-key.ts";
import type { Revision } from "../revision.ts";
import { WatchEvent, type PreviousLookup } from "./watch-event.ts";

/** The stored history of a store, which watchers read to catch up. */
export interface LogSource {
  readonly backend: Backend;
  readonly currentRevision: Revision;
  /** Oldest revision whose events are still stored; -1 for all. */
  readonly compactRevision: number;
  /** Makes the lookup for events that are held together. It refuses once memory is short. */
  previousLookup(): PreviousLookup;
  readonly memory: Memory;
  noteRefusedEvents(revision: number, reason: string): void;
  brand(revision: number): Revision;
  isUnchangedSince(revision: number, key: Key, rangeEnd: Key, maxKeys: number): boolean;
}

/**
 * Reads events from the stored history: the rows of bucket `key`, which are in order of revision.
 * The limits end it between two revisions, never within one.
 *
 *     rows 4.0  5.0  5.1  6.0     from 4 on, at most 2 revisions:  visits 4.0 5.0 5.1, returns 6
 *
 * @param isWanted - Whether a watcher wants events of a key at a revision; called before `visit`.
 * @returns First revision that was not read; above the current one at the end of the history.
 * @throws StoreCorruptError if a row is damaged or missing, because a watcher must not skip it.
 */
export function readEvents(
  source: LogSource,
  begin: number,
  limits: { readonly maxRevisions: number; readonly maxBytes: number },
  isWanted: (key: Key, main: number) => boolean,
  visit: (event: WatchEvent) => void,
): number {
  let revisions = 0;
  let bytes = 0;
  let last = 0;
  let end = source.currentRevision + 1;
  const fields = new StoredFields();
  const check = new HistoryCheck(source.backend, source.compactRevision, begin);
  const range = { begin: revisionKey(begin, 0, false), reusesBuffer: true };
  source.backend.scan("key", range, (rowKey, row) => {
    const main = mainOf(rowKey);
    if (main > source.currentRevision) return false;
    if (main !== last) {
      if (revisions >= limits.maxRevisions || bytes >= limits.maxBytes) {
        end = main;
        return false;
      }
      last = main;
      revisions++;
    }
    check.take(main, subOf(rowKey));
    bytes += row.length;
    fields.read(row);
    const key = keyFromPart(row, fields.keyBegin, fields.keyEnd);
    if (!isWanted(key, main)) return true;
    const isTombstone = isTombstoneKey(rowKey);
    const isCreation = !isTombstone && fields.create === main;
    const event = new WatchEvent(key, main, copyBorrowed(row), isTombstone, isCreation);
    // The visit may add the previous pair.
    bytes -= event.sizeBytes;
    visit(event);
    bytes += event.sizeBytes;
    return true;
  });
  check.end(end - 1);
  return end;
}
