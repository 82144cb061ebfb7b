/** Quantifies the writes that one side of a recovery has beyond the data that are kept. */
import { decodeStored, keyFromBytes, mainOf, type MvccStore, revisionKey } from "@quorate/mvcc";
import { TermHistory } from "../consensus/term-history.ts";
import type { ChangedPrefix, DataReport } from "./report.ts";
import type { Holder, Side } from "./rivals.ts";

/** The last point that two histories have in common. */
export interface Fork {
  readonly revision: number;
  readonly atMillis?: number;
}

const scannedRevisions = 5_000;
const shownPrefixes = 8;
/** The first segment of a key, or the first two of an absolute path. */
const prefixPattern = /^(?:\/[^/]{0,60}\/)?[^/]{0,60}\/?/;

/**
 * The prefixes that the last few thousand revisions have changed, newest first; none if the data
 * are damaged.
 */
export function changedPrefixes(store: MvccStore): readonly ChangedPrefix[] {
  const last = new Map<string, number>();
  const begin = revisionKey(Math.max(1, store.currentRevision - scannedRevisions), 0, false);
  try {
    store.backend.scan("key", { begin, reusesBuffer: true }, (rowKey, row) => {
      const [prefix = ""] = prefixPattern.exec(keyFromBytes(decodeStored(row).key)) ?? [];
      last.set(Buffer.from(prefix, "latin1").toString(), mainOf(rowKey));
      return true;
    });
  } catch {
    return [];
  }
  return [...last].toSorted(([, one], [, other]) => other - one).slice(0, shownPrefixes + 1);
}

/**
 * Where a side diverged from the members whose data are kept; undefined if the reports do not show
 * it.
 */
export function forkOf(side: Side, kept: readonly Holder[]): Fork | undefined {
  const lost = newestOf(side.members);
  const held = newestOf(kept);
  if (lost === undefined || held === undefined) return undefined;
  if (lost.clusterId !== held.clusterId) {
    const later = lost.generation > held.generation ? side.members : kept;
    return later.find(({ data }) => data.origin !== undefined)?.data.origin;
  }
  const other = TermHistory.decode(held.history);
  const index = other && TermHistory.decode(lost.history)?.sharedIndex(other);
  // Each entry of the log makes at most one revision.
  if (index === undefined) return undefined;
  return { revision: Math.max(1, lost.revision - Math.max(0, lost.appliedIndex - index)) };
}

/**
 * The writes of a side after a fork, as in
 * `up to 311 since revision 8,113, most recently under "shop/"`.
 */
export function describeWrites({ members }: Side, { revision, atMillis }: Fork): string {
  const data = newestOf(members);
  if (data === undefined) return "none";
  const unapplied = data.lastIndex - data.appliedIndex;
  // A recovery raises the revision without any writes, and begins a new log.
  const writes = Math.min(Math.max(0, data.revision - revision + unapplied), data.lastIndex);
  const time =
    // oxlint-disable-next-line no-restricted-globals -- It only formats a given time.
    atMillis && ` (${new Date(atMillis).toISOString().slice(0, 19).replace("T", " ")} UTC)`;
  const since = `since revision ${count(revision)}${time || ""}`;
  const { prefixes = [] } = newestOf(members.filter((each) => each.data.prefixes?.length)) ?? {};
  const names = prefixes.flatMap(([prefix, last]) =>
    last > revision ? JSON.stringify(prefix) : [],
  );
  if (names.length > shownPrefixes) names[shownPrefixes] = "and others";
  const where = names.length === 0 ? "" : `, most recently under ${names.join(", ")}`;
  return writes === 0
    ? `none that changed a key ${since}`
    : `up to ${count(writes)} ${since}${where}`;
}

/** Formats a number with thousands separators. */
export function count(value: number): string {
  return String(value).replaceAll(/\B(?=(\d{3})+$)/g, ",");
}

function newestOf(members: readonly Holder[]): DataReport | undefined {
  return members.map(({ data }) => data).toSorted((one, other) => other.revision - one.revision)[0];
}
