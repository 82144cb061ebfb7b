/**
 * Does what consensus asks for: sends messages, writes the log, passes on committed entries. It
 * does not know what the entries mean.
 *
 * The order keeps the promises of a member. A message that says "I have this entry" or "I vote for
 * you" leaves only from the log's completion callback; all others leave at once, in parallel with
 * the disk. Say B acknowledged entry 7 to the leader A before its disk had it, and then lost power.
 * A would count B for the majority and answer the client, though only A has the entry.
 */
import {
  decodeMessage,
  encodeMessage,
  RaftCodecError,
  type Entry,
  type HardState,
  type MemberId,
  type Message,
  type RaftNode,
  type Ready,
  type ReadState,
  type SnapshotMark,
  type SnapshotMessage,
  type SoftState,
} from "@quorate/raft";
import type { Logger, Timer, Timers } from "@quorate/platform";
import type { WriteAheadLog } from "@quorate/wal";
import { FrameKind } from "../frame-kind.ts";
import type { MemberPart } from "../member-part.ts";
import type { PeerTransport } from "../peer-transport.ts";

/** What the driver passes on. Called during `drain`, or when a log write has become durable. */
export interface RaftDriverEvents {
  /** Sees each Ready before any of its messages is sent. @default nobody does */
  onReady?(ready: Ready): void;
  onSoftState(softState: SoftState): void;
  /** Entries come in order, each once. */
  onCommitted(entries: readonly Entry[]): void;
  /**
   * A snapshot replaces the state. Called in order with `onCommitted`.
   *
   * @param durable - Resolves when the log has recorded the snapshot; replace the state after that.
   */
  onSnapshot(mark: SnapshotMark, durable: Promise<void>): void;
  onReadState(state: ReadState): void;
  onReadAbandoned(requestId: number): void;
  /** A peer needs entries that are no longer in the log: send it the state. */
  onSnapshotWanted(message: SnapshotMessage): void;
  /** A write has become durable, so consensus may have moved. */
  onPersisted(): void;
  /** Writing the log failed. What is on disk is unknown from now on, so the process must end. */
  onLogFailure(error: Error): void;
}

/**
 * How long a deferred commit waits for an append to travel with; see `RaftOptions.deferCommits`.
 */
const deferredCommitMillis = 1;

/**
 * Bytes of messages after which a frame is sent. A frame is handled only when all of it has
 * arrived. Sent in a single frame, everything that a follower lacks could occupy a slow link for so
 * long that the connection seems dead.
 */
const frameBytesWanted = 256 * 1024;

const durableAtOnce: Promise<void> = Promise.resolve();

interface UnfinishedReady {
  readonly ready: Ready;
  /** Set by the log's callback. */
  isDurable: boolean;
  readonly onFinish: (() => void) | undefined;
}

export class RaftDriver implements MemberPart {
  readonly raft: RaftNode;
  readonly #wal: Pick<WriteAheadLog, "append" | "tick">;
  readonly #transport: PeerTransport;
  readonly #events: RaftDriverEvents;
  readonly #logger: Logger;
  readonly #timers: Timers;
  readonly #unfinished: UnfinishedReady[] = [];
  #unsavedHardState: HardState | undefined;
  #appendsInFlight = 0;
  #commitTimer: Timer | undefined;
  /** The deferred commit when the timer was set. */
  #deferredCommit = 0;

  constructor(
    raft: RaftNode,
    wal: Pick<WriteAheadLog, "append" | "tick">,
    transport: PeerTransport,
    events: RaftDriverEvents,
    { logger, timers }: { readonly logger: Logger; readonly timers: Timers },
  ) {
    this.raft = raft;
    this.#wal = wal;
    this.#transport = transport;
    this.#events = events;
    this.#logger = logger;
    this.#timers = timers;
  }

  /** Whether a log write is under way; an entry that is proposed now would wait for the disk. */
  get isPersisting(): boolean {
    return this.#appendsInFlight > 0;
  }

  /** Receives raft messages of a peer. */
  handleFrame(from: MemberId, payload: Uint8Array): void {
    const view = new DataView(payload.buffer, payload.byteOffset, payload.length);
    try {
      for (let offset = 0; offset + 4 <= payload.length;) {
        const length = view.getUint32(offset, true);
        offset += 4;
        const message = decodeMessage(payload.subarray(offset, offset + length));
        offset += length;
        // A snapshot message comes with its state, on a stream of its own.
        if (message.from === from && message.kind !== "snapshot") this.raft.step(message);
      }
    } catch (error) {
      if (!(error instanceof RaftCodecError)) throw error;
      this.#logger.error("peer sent a malformed message", {
        peer: from.toString(16),
        error: error.message,
      });
    }
  }

  /** Does everything that consensus asks for now. */
  drain(): void {
    while (this.raft.hasReady()) {
      const ready = this.raft.ready();
      this.#events.onReady?.(ready);
      this.#send(ready.messages);
      const durable = this.#persist(ready);
      if (ready.softState !== undefined) this.#events.onSoftState(ready.softState);
      if (ready.snapshot !== undefined) this.#events.onSnapshot(ready.snapshot, durable);
      if (ready.committedEntries.length > 0) this.#events.onCommitted(ready.committedEntries);
      for (const requestId of ready.abandonedReads) this.#events.onReadAbandoned(requestId);
      for (const state of ready.readStates) this.#events.onReadState(state);
    }
    if (this.#commitTimer === undefined) this.#boundDeferredCommit();
  }

  tick(): void {
    this.#wal.tick();
    this.raft.tick();
  }

  handleDisconnected(peer: MemberId): void {
    this.raft.reportUnreachable(peer);
  }

  close(): void {
    this.#commitTimer?.cancel();
  }

  /**
   * Followers learn what is committed from the next append. If none comes, a message of its own
   * follows after one to two periods. Sending it at once would cost a single caller two of the four
   * socket writes and wake-ups of each request.
   */
  #boundDeferredCommit(): void {
    this.#deferredCommit = this.raft.deferredCommit;
    if (this.#deferredCommit === 0) return;
    this.#commitTimer = this.#timers.setTimer(deferredCommitMillis, () => {
      this.#commitTimer = undefined;
      // Some follower has heard nothing since; its window may be full while others go on.
      if (this.raft.holdsCommit(this.#deferredCommit)) this.raft.flushCommit();
      this.drain();
    });
  }

  /** @returns Resolves when the snapshot in `ready` is recorded; at once if there is none. */
  #persist(ready: Ready): Promise<void> {
    this.#unsavedHardState = ready.hardState ?? this.#unsavedHardState;
    if (!ready.isSyncRequired) {
      // Only the commit index moved. It may lag on disk, and is written with the next append.
      this.#unfinished.push({ ready, isDurable: true, onFinish: undefined });
      this.#finish();
      return durableAtOnce;
    }
    if (ready.snapshot === undefined) {
      this.#append(ready, undefined);
      return durableAtOnce;
    }
    return new Promise((resolve) => {
      this.#append(ready, resolve);
    });
  }

  #append(ready: Ready, onFinish: (() => void) | undefined): void {
    const { snapshot, entries } = ready;
    const unfinished: UnfinishedReady = { ready, isDurable: false, onFinish };
    this.#unfinished.push(unfinished);
    this.#appendsInFlight += 1;
    const record = { snapshot, entries, hardState: this.#unsavedHardState };
    this.#unsavedHardState = undefined;
    this.#wal.append(record, (error) => {
      if (error !== undefined) {
        this.#events.onLogFailure(error);
        return;
      }
      this.#appendsInFlight -= 1;
      unfinished.isDurable = true;
      this.#finish();
      this.#events.onPersisted();
    });
  }

  /** Reports to consensus what is durable, in the order of the Readys. */
  #finish(): void {
    for (;;) {
      const first = this.#unfinished[0];
      if (first?.isDurable !== true) return;
      this.#unfinished.shift();
      this.raft.persisted(first.ready);
      this.#send(first.ready.messagesAfterPersist);
      first.onFinish?.();
    }
  }

  /** The messages of a Ready to one peer share frames. */
  #send(messages: readonly Message[]): void {
    const [first, second] = messages;
    if (first === undefined) return;
    if (first.to === second?.to || messages.length > 2) {
      for (const to of new Set(messages.map((message) => message.to))) {
        this.#sendTo(
          to,
          messages.filter((message) => message.to === to),
        );
      }
      return;
    }
    // Hot: an append to each of two followers, or one response.
    this.#sendTo(first.to, [first]);
    if (second !== undefined) this.#sendTo(second.to, [second]);
  }

  #sendTo(to: MemberId, messages: readonly Message[]): void {
    let chunks: Uint8Array[] = [];
    let bytes = 0;
    for (const message of messages) {
      if (message.kind === "snapshot") {
        this.#events.onSnapshotWanted(message);
        continue;
      }
      const head = Buffer.allocUnsafe(4);
      chunks.push(head);
      let length = 0;
      for (const part of encodeMessage(message)) {
        length += part.length;
        chunks.push(part);
      }
      head.writeUInt32LE(length, 0);
      bytes += length;
      if (bytes < frameBytesWanted) continue;
      this.#sendFrame(to, chunks);
      chunks = [];
      bytes = 0;
    }
    if (chunks.length > 0) this.#sendFrame(to, chunks);
  }

  #sendFrame(to: MemberId, chunks: readonly Uint8Array[]): void {
    if (!this.#transport.send(to, FrameKind.raft, chunks)) this.raft.reportUnreachable(to);
  }
}
