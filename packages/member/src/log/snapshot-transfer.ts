/**
 * The state on its way between members: streams a compact copy to a peer, and prepares a received
 * one (see `snapshot-receiver.ts`) to become the database.
 */
import { type FileSystem, nextTurn, onAbort, type Timers } from "@quorate/platform";
import { encodeMessage, toLogIndex, toMemberId, toTerm, type SnapshotMessage } from "@quorate/raft";
import type { StateMachine, StateMachineSnapshot } from "@quorate/state-machine";
import { verifySnapshot } from "@quorate/wal";
import type { PeerTransport } from "../peer-transport.ts";

const pageBytes = 4096;

/** Streams the state to a peer, straight from the database. */
export async function sendState(
  message: SnapshotMessage,
  source: {
    readonly state: StateMachine;
    readonly transport: PeerTransport;
    readonly timers: Timers;
    readonly signal: AbortSignal;
  },
): Promise<void> {
  const { state, transport, timers } = source;
  const snapshot = await state.openSnapshot();
  const { content } = snapshot;
  const cancelled = new AbortController();
  const signal = AbortSignal.any([source.signal, cancelled.signal]);
  const keepSending = onAbort(content.signal, () => cancelled.abort());
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (const chunk of content.chunks()) {
      yield chunk;
      await nextTurn(timers);
    }
    // The peer now checks what it got, which may take long and needs nothing of the database.
    keepSending();
    await content.close();
  }
  try {
    const outgoing = {
      message: Buffer.concat(encodeMessage(withMark(message, snapshot))),
      sizeBytes: snapshot.sizeBytes,
      chunks: chunks(),
    };
    await transport.sendSnapshot(message.to, outgoing, signal);
  } catch (error) {
    throw cancelled.signal.aborted ? content.signal.reason : error;
  } finally {
    await content.close();
  }
}

/**
 * The copy may include later entries than consensus asked for, so its message says how far it goes.
 */
function withMark(message: SnapshotMessage, snapshot: StateMachineSnapshot): SnapshotMessage {
  const { voters, votersOutgoing, learners, learnersNext } = snapshot.configuration;
  const configuration = {
    voters: voters.map(toMemberId),
    votersOutgoing: votersOutgoing.map(toMemberId),
    learners: learners.map(toMemberId),
    learnersNext: learnersNext.map(toMemberId),
  };
  const index = toLogIndex(snapshot.index);
  return { ...message, snapshot: { index, term: toTerm(snapshot.term), configuration } };
}

/**
 * Makes a received file ready to become the database: verifies its checksum and removes it.
 *
 * A database consists of whole pages, and the checksum at the end breaks that. So a file of whole
 * pages was prepared before, by a process that ended before it could use it.
 */
export async function prepareReceived(fileSystem: FileSystem, path: string): Promise<void> {
  const sizeBytes = (await fileSystem.stat(path))?.sizeBytes ?? 0;
  if (sizeBytes > 0 && sizeBytes % pageBytes === 0) return;
  const contentBytes = await verifySnapshot(fileSystem, path);
  const file = await fileSystem.open(path, "write");
  try {
    await file.truncate(contentBytes);
    await file.datasync();
  } finally {
    await file.close();
  }
}
