/**
 * Makes sure that no other member builds its state from the start of this member's log.
 *
 * The state of a restored cluster did not come from its log. A new member that replayed the log
 * from entry 1 would have none of the restored keys and no users. So the log begins compacted, and
 * a new member gets a snapshot:
 *
 * ```
 *   entry 1, term 1    the members       all first members write it themselves
 *   entry 2, term 1    empty             only after a restore
 *   entry 3, term 2    the first leader's
 * ```
 *
 * Entry 2 tells a restored member from one that was started on an empty directory with the same
 * `--initial-cluster`: that one has only entry 1, and gets a snapshot too.
 *
 * Earlier releases restored without compacting, and left no sign of the restore. So every member
 * that starts with a state compacts these entries.
 */
import { bucketNames, type Backend } from "@quorate/mvcc";
import type { FileSystem } from "@quorate/platform";
import { decodeConfigurationEntry, toLogIndex, toTerm, type Entry } from "@quorate/raft";
import type { StateMachine } from "@quorate/state-machine";
import type { RecoveredLog, WriteAheadLog } from "@quorate/wal";
import { toCommitted } from "../apply/applier.ts";

/** No leader has this term, so its entries are committed from the start. */
const firstTerm = toTerm(1);

/** Marks a new log, which has only entry 1, as that of a restored member. */
export function appendRestoreEntry(wal: WriteAheadLog): Promise<void> {
  const index = toLogIndex(2);
  const entry: Entry = { index, term: firstTerm, kind: "normal", data: new Uint8Array(0) };
  const hardState = { term: firstTerm, votedFor: undefined, commit: index };
  return whenDurable((done) => wal.append({ entries: [entry], hardState }, done));
}

/**
 * Compacts the start of a restored member's log, so that new members get a snapshot.
 *
 * @returns What the log holds afterwards.
 */
export async function compactLogStart(
  log: RecoveredLog,
  storage: {
    readonly wal: WriteAheadLog;
    readonly state: StateMachine;
    readonly fileSystem: FileSystem;
    readonly databasePath: string;
  },
): Promise<RecoveredLog> {
  const { wal, state, fileSystem, databasePath } = storage;
  const { backend } = state.store;
  if (log.snapshot !== undefined || isEmpty(backend)) return log;
  const entries = log.entries.slice(0, 2).filter(({ term }) => term === firstTerm);
  const first = entries[0];
  const last = entries.at(-1);
  if (first === undefined || last === undefined) return log;
  for (const entry of entries) state.apply(toCommitted(entry));
  await backend.flush();
  // A process that was killed may have written the state without syncing it.
  const file = await fileSystem.open(databasePath, "write");
  await file.datasync().finally(() => file.close());
  const { configuration } = decodeConfigurationEntry(first.data);
  const snapshot = { index: last.index, term: firstTerm, configuration };
  await whenDurable((done) => wal.markSnapshot(snapshot, done));
  return { ...log, snapshot, entries: log.entries.slice(entries.length) };
}

function isEmpty(backend: Backend): boolean {
  let isFound = false;
  for (const bucket of bucketNames) {
    backend.scan(bucket, { begin: "" }, () => {
      isFound = true;
      return false;
    });
  }
  return !isFound;
}

/** Waits for a write to the log that reports its end to a callback. */
export function whenDurable(write: (done: (error?: Error) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    write((error) => (error === undefined ? resolve() : reject(error)));
  });
}
