/**
 * Turns one member into a cluster of its own, after its cluster has lost the majority for good.
 *
 * Say A survives, and B and C are lost. Entries at the end of A's log remove them, and count as
 * committed without their votes:
 *
 * ```
 *   … 41 put  42 put  43 voters {A} learners {B C}: remove B   44 voters {A} learners {C}: remove C …
 * ```
 *
 * All earlier entries are kept. Some of them may never have been committed, but a member records
 * late how far the log is committed, so they cannot be told from entries that a client was
 * promised.
 *
 * The first new entry already leaves A as the only voter. If a crash tears off the others, the next
 * start with the same setting completes the work.
 */
import {
  decodeConfigurationEntry,
  encodeConfigurationEntry,
  toConfiguration,
  toLogIndex,
  toTerm,
  type Configuration,
  type Entry,
  type RaftInitialState,
} from "@quorate/raft";
import { encodeMemberChange } from "@quorate/state-machine";
import { whenDurable } from "../log/log-start.ts";
import { StorageError, type OpenedStorage } from "../storage.ts";

/**
 * Removes all other members in the log of this one. Call it before the member starts.
 *
 * @returns The storage to start from.
 * @throws {@link StorageError} when this member has no data or was removed.
 */
export async function forceNewCluster(storage: OpenedStorage): Promise<OpenedStorage> {
  const { memberId, raftState, wal } = storage;
  const { voters, learners, learnersNext } = configurationOf(raftState);
  const members = [...new Set([...voters, ...learners, ...learnersNext])];
  if (!members.includes(memberId)) {
    throw new StorageError(
      `Cannot make a new cluster of member ${memberId.toString(16)}: its log says that it ` +
        `${members.length === 0 ? "never had any data" : "was removed"}; expected the data ` +
        "directory of another member",
    );
  }
  const others = members.filter((id) => id !== memberId);
  const isAlone = others.length === 0 && voters.includes(memberId);
  if (isAlone) return storage;
  const last = raftState.entries.at(-1) ?? raftState.compacted;
  const term = toTerm(Math.max(raftState.hardState.term, last.term) + 1);
  const toEntry = (configuration: Configuration, context: Uint8Array, at: number): Entry => ({
    index: toLogIndex(last.index + 1 + at),
    term,
    kind: "configuration",
    data: encodeConfigurationEntry({ configuration, context }),
  });
  const added =
    others.length === 0
      ? [toEntry(toConfiguration([memberId]), new Uint8Array(0), 0)]
      : others.map((id, at) => {
          const change = { kind: "remove", id } as const;
          const context = encodeMemberChange({ requestId: undefined, change });
          return toEntry(toConfiguration([memberId], others.slice(at + 1)), context, at);
        });
  const commit = toLogIndex(last.index + added.length);
  const hardState = { term, votedFor: undefined, commit };
  await whenDurable((done) => wal.append({ entries: added, hardState }, done));
  const entries = [...raftState.entries, ...added];
  return { ...storage, raftState: { ...raftState, hardState, entries } };
}

/** The newest configuration in the log, committed or not. */
function configurationOf({ entries, compacted }: RaftInitialState): Configuration {
  const entry = entries.findLast(({ kind }) => kind === "configuration");
  return entry === undefined
    ? compacted.configuration
    : decodeConfigurationEntry(entry.data).configuration;
}
