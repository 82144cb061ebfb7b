import { requireFreeSpace } from "@quorate/mvcc";
import type { Clock, FileSystem } from "@quorate/platform";
import { decodeMessage, type MemberId, type SnapshotMessage } from "@quorate/raft";
import { SnapshotWriter } from "@quorate/wal";
import type { IncomingSnapshot } from "../peer-transport.ts";

/** The free space of the disk is checked again after at most this many bytes. */
const maxStepBytes = 8 * 1024 * 1024;

/** What a {@link SnapshotReceiver} reports. */
export interface SnapshotReceiverEvents {
  /** The snapshot is durable under its name: consensus may install it. */
  onComplete(message: SnapshotMessage): void;
  /** The last bytes were made durable, in this time. @default not reported */
  onSynced?(seconds: number): void;
  /** The transfer has ended. */
  onEnd(isOk: boolean): void;
}

/**
 * Writes a peer's snapshot to a file, and passes its message to consensus once the file is durable.
 *
 * From then on there is no way back to the old state, so the whole file is read and checked first.
 * Say A's disk has damaged a page of the state that it sends to C. C refuses the snapshot and keeps
 * its own state, which is old but intact. C also refuses a snapshot that would fill its disk.
 */
export class SnapshotReceiver implements IncomingSnapshot {
  readonly #after: Promise<void>;
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #from: MemberId;
  readonly #verify: (path: string) => Promise<void>;
  readonly #clock: Clock | undefined;
  readonly #events: SnapshotReceiverEvents;
  #message: SnapshotMessage | undefined;
  #writer: SnapshotWriter | undefined;
  #receivedBytes = 0;
  /** Bytes for which the disk was found to have room. */
  #grantedBytes = 0;
  /** The current step; never rejects. */
  #underWay: Promise<void> = Promise.resolve();
  /** Nothing more is accepted from the sender. */
  #isEnding = false;

  constructor(
    target: {
      readonly fileSystem: FileSystem;
      readonly directory: string;
      readonly from: MemberId;
      /** Reads the whole file; rejects when the state in it is damaged. */
      readonly verify: (path: string) => Promise<void>;
      /** What to wait for before a file is opened. @default nothing */
      readonly after?: Promise<void> | undefined;
      /** Measures for `onSynced`. */
      readonly clock?: Clock;
    },
    events: SnapshotReceiverEvents,
  ) {
    this.#after = target.after ?? Promise.resolve();
    this.#fileSystem = target.fileSystem;
    this.#directory = target.directory;
    this.#from = target.from;
    this.#verify = target.verify;
    this.#clock = target.clock;
    this.#events = events;
  }

  begin(encoded: Uint8Array): Promise<void> {
    return this.#step(async () => {
      const message = decodeMessage(encoded);
      if (
        message.kind !== "snapshot" ||
        message.from !== this.#from ||
        this.#writer !== undefined
      ) {
        throw new Error("Cannot receive snapshot: its message is not the sender's snapshot");
      }
      const { term, index } = message.snapshot;
      this.#message = message;
      await this.#after;
      this.#writer = await SnapshotWriter.begin(this.#fileSystem, this.#directory, term, index);
    });
  }

  write(chunk: Uint8Array): Promise<void> {
    return this.#step(async () => {
      const { writer } = this.#begun();
      const takenBytes = this.#receivedBytes;
      this.#receivedBytes += chunk.length;
      if (this.#receivedBytes > this.#grantedBytes) {
        const neededBytes = Math.max(chunk.length, Math.min(takenBytes / 8, maxStepBytes));
        const claim = { action: "receive snapshot", path: this.#directory };
        await requireFreeSpace(this.#fileSystem, {
          ...claim,
          neededBytes,
          reserveBytes: takenBytes / 8,
        });
        this.#grantedBytes = takenBytes + neededBytes;
      }
      await writer.write(chunk);
    });
  }

  /**
   * Stops in favour of another snapshot: removes what has arrived, and refuses the rest.
   *
   * @returns Resolves when the file is removed; undefined if this one is about to end by itself.
   */
  giveWay(): Promise<void> | undefined {
    if (this.#isEnding) return undefined;
    this.#isEnding = true;
    this.#events.onEnd(false);
    const removed = this.#underWay.then(() => this.#writer?.abort());
    // If removing fails, the file is overwritten, or removed with the next snapshot's installation.
    return removed.catch(() => undefined);
  }

  async finish(): Promise<void> {
    this.#requireWanted();
    this.#isEnding = true;
    let isOk = false;
    try {
      const { writer, message } = this.#begun();
      const beganMillis = this.#clock?.monotonicMillis() ?? 0;
      const { path } = await writer.finish().catch(async (error: unknown) => {
        // A partial file would keep a full disk full.
        await writer.abort().catch(() => undefined);
        throw error;
      });
      const endedMillis = this.#clock?.monotonicMillis() ?? 0;
      this.#events.onSynced?.((endedMillis - beganMillis) / 1000);
      try {
        await this.#verify(path);
      } catch (error) {
        await this.#fileSystem.remove(path);
        throw error;
      }
      isOk = true;
      this.#events.onComplete(message);
    } finally {
      this.#events.onEnd(isOk);
    }
  }

  async abort(): Promise<void> {
    if (this.#isEnding) return;
    this.#isEnding = true;
    try {
      await this.#writer?.abort();
    } finally {
      this.#events.onEnd(false);
    }
  }

  async #step(work: () => Promise<void>): Promise<void> {
    this.#requireWanted();
    const done = work();
    this.#underWay = done.catch(() => undefined);
    await done;
  }

  #requireWanted(): void {
    if (this.#isEnding) throw new Error("Cannot receive snapshot: the leader sends a newer one");
  }

  #begun(): { readonly writer: SnapshotWriter; readonly message: SnapshotMessage } {
    const writer = this.#writer;
    const message = this.#message;
    if (writer === undefined || message === undefined) {
      throw new Error("Cannot receive snapshot: it was not begun");
    }
    return { writer, message };
  }
}
