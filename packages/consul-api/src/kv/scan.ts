import { hasEntryMagic } from "@quorate/api";
import { type KeyValue, prefixEnd } from "@quorate/client";
import type { Span } from "../acl/spans.ts";
import { decodeEntry, type KvRows, type StoredEntry, withoutHolder } from "./kv-rows.ts";
import type { Sessions } from "./sessions.ts";
import { maxUnknownRows } from "./shared-reads.ts";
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
  /**
   * For a scan that needs only names: no row that existed at this revision can end with a session,
   * so their values are left out. @default all values are read
   */
  readonly lastingUpTo?: number | undefined;
}

/** Decodes rows of the snapshot, and looks their holders up. */
export async function examine(
  { rows, sessions, snapshot }: ScanParts,
  page: readonly KeyValue[],
): Promise<readonly Scanned[]> {
  const holders: string[] = [];
  const scanned = page.map((row) => {
    const entry = decodeEntry(row);
    if (entry.holder !== undefined) holders.push(entry.holder.id);
    return { row, key: rows.nameOf(row), entry, isOrphan: false };
  });
  if (holders.length === 0) return scanned;
  const ended = await sessions.endedAmong(holders, snapshot);
  return scanned.map((each) =>
    each.entry.holder !== undefined && ended.has(each.entry.holder.id)
      ? { ...each, entry: withoutHolder(each.entry), isOrphan: true }
      : each,
  );
}

/**
 * Reads keys in order, page by page.
 *
 * @param folderOf - Names a folder of which one key is enough, so that the scan may skip the rest.
 */
export async function* scan(
  parts: ScanParts,
  spans: readonly Span[],
  folderOf: (key: string) => string | undefined = () => undefined,
): AsyncGenerator<readonly Scanned[], void, undefined> {
  const { rows, snapshot, lastingUpTo } = parts;
  for (const { begin: first, end } of spans) {
    let begin: Uint8Array | undefined = first;
    while (begin !== undefined && Buffer.compare(begin, end) < 0) {
      const pages = snapshot.pages({ begin, end }, lastingUpTo !== undefined);
      begin = undefined;
      for await (const page of pages) {
        const scanned = await examine(parts, await withHeaders(parts, page));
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

/** Completes the rows that came without a value, and may have a holder with which they end. */
async function withHeaders(
  { snapshot, lastingUpTo }: ScanParts,
  page: readonly KeyValue[],
): Promise<readonly KeyValue[]> {
  if (lastingUpTo === undefined) return page;
  // An earlier revision has rows that were replaced since, and were never seen.
  const known = snapshot.revision < lastingUpTo ? 0 : lastingUpTo;
  const newer = page.filter(({ modRevision }) => modRevision > known);
  if (newer.length === 0) return page;
  const completed = new Map<KeyValue, KeyValue>();
  for (let begin = 0; begin < newer.length; begin += maxUnknownRows) {
    const part = newer.slice(begin, begin + maxUnknownRows);
    const { rows } = await snapshot.read(part.map(({ key }) => key));
    snapshot.patience.renew();
    for (const [at, row] of part.entries()) {
      const whole = rows[at];
      // The row of a key without a header is good as it is, and keeps no value in memory.
      if (whole !== undefined && hasEntryMagic(whole.value)) completed.set(row, whole);
    }
  }
  return page.map((row) => completed.get(row) ?? row);
}
