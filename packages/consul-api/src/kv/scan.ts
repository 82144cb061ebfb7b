import { type KeyValue, prefixEnd } from "@quorate/client";
import type { Span } from "../acl/spans.ts";
import { decodeEntry, type KvRows, type StoredEntry, withoutHolder } from "./kv-rows.ts";
import type { Sessions } from "./sessions.ts";
import type { Snapshot } from "./snapshot.ts";

/** A row of `kv/` as readers see it. */
export interface Scanned {
  readonly key: string;
  /** The key's entry; undefined if the key has ended with its session. */
  readonly entry: StoredEntry | undefined;
  readonly row: KeyValue;
  /** Whether the row still names a session that has ended. */
  readonly isOrphan: boolean;
}

/** What a scan works with. */
export interface ScanParts {
  readonly rows: KvRows;
  readonly sessions: Sessions;
  readonly snapshot: Snapshot;
}

/**
 * Reads keys in order, page by page.
 *
 * @param folderOf - Names a folder of which one key is enough, so that the scan may skip the rest.
 */
export async function* scan(
  { rows, sessions, snapshot }: ScanParts,
  spans: readonly Span[],
  folderOf: (key: string) => string | undefined = () => undefined,
): AsyncGenerator<readonly Scanned[], void, undefined> {
  for (const { begin: first, end } of spans) {
    let begin: Uint8Array | undefined = first;
    while (begin !== undefined && Buffer.compare(begin, end) < 0) {
      const pages = snapshot.pages({ begin, end });
      begin = undefined;
      for await (const page of pages) {
        const entries = page.map((row) => ({
          row,
          key: rows.nameOf(row),
          entry: decodeEntry(row),
        }));
        const holders = entries.flatMap(({ entry }) => entry.holder?.id ?? []);
        const ended = await sessions.endedAmong(holders, snapshot);
        const scanned = entries.map(({ row, key, entry }): Scanned => {
          const isOrphan = entry.holder !== undefined && ended.has(entry.holder.id);
          return { row, key, entry: isOrphan ? withoutHolder(entry) : entry, isOrphan };
        });
        yield scanned;
        // Skipping costs a request, which pays only for a folder that fills a page.
        const head = scanned[0];
        const last = scanned.at(-1);
        const folder = last?.entry && head !== last ? folderOf(last.key) : undefined;
        if (folder === undefined || folderOf(head?.key ?? "") !== folder) continue;
        const next = prefixEnd(Buffer.from(rows.keyOf("kv", folder)));
        // The text of a key that is not UTF-8 may sort elsewhere than the key.
        if (folder.includes("\uFFFD")) continue;
        begin = next;
        break;
      }
    }
  }
}
