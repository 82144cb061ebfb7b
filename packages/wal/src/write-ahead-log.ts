import { dirname } from "node:path";
import { FileSystemError } from "@quorate/platform";
import { encodeSnapshotMark, toLogIndex, type HardState, type SnapshotMark } from "@quorate/raft";
import { assert } from "@quorate/encoding";
import { WalClosedError, WalExistsError, WalFailedError, type WalError } from "./errors.ts";
import {
  noopWalInstruments,
  validateWalOptions,
  type WalDependencies,
  type WalInstruments,
  type WalOptions,
} from "./options.ts";
import {
  encodeAppend,
  encodeSegmentHead,
  type SegmentHead,
  type WalAppend,
  type WalMetadata,
} from "./payloads.ts";
import { paddingBytes, recordHeaderBytes, writeRecordHeader, type RecordType } from "./record.ts";
import { recoverSegments, type RecoveredLog, type RecoveredSegments } from "./recovery.ts";
import {
  PreparedSegment,
  preparedName,
  segmentName,
  type OpenSegment,
  type SegmentFile,
} from "./segment-file.ts";

/** Called when an append is durable, or with the reason why it may not be. */
export type OnDurable = (error: WalError | undefined) => void;

/** The content of a new log. */
export interface WalCreation {
  readonly metadata: WalMetadata;
  /** Mark of the state that the member starts from, with its configuration. @default none */
  readonly snapshot?: SnapshotMark;
  /** @default none */
  readonly hardState?: HardState;
}

/** The state of a log, for status pages and metrics. */
export interface WalStatus {
  readonly state: "open" | "failed" | "closed";
  readonly segments: number;
  readonly activeSequence: number;
  readonly activeBytes: number;
  readonly lastIndex: number;
  readonly snapshotIndex: number;
  /** Appends that wait for a sync. */
  readonly waiting: number;
  /** Milliseconds since the current sync began; 0 for none. Reveals a disk that hangs. */
  readonly syncMillis: number;
}

/**
 * The durable log of one member: entries, hard state and snapshot marks.
 *
 * An append is written to the page cache at once, as one record. Only one `fdatasync` is under way
 * at a time; the next one covers everything that was appended meanwhile (group commit):
 *
 * ```
 *   append 1 ──► write, sync begins ─────────────► durable: callback 1
 *   append 2 ──────► write                          sync begins ──────► callbacks 2 and 3
 *   append 3 ────────────► write
 * ```
 *
 * Callbacks run in the order of the appends. None runs before its data is durable, including the
 * names of new files.
 *
 * The first failed write or sync ends the log for good. After a failed sync the kernel may consider
 * the lost pages clean, so a second sync would succeed without having written them.
 *
 * @example
 * ```ts
 * const { wal, recovered } = await WriteAheadLog.open("/data/wal", {}, {}, dependencies);
 * wal.append({ entries: ready.entries, hardState: ready.hardState }, (error) => {
 *   if (error === undefined) node.persisted(ready);
 * });
 * ```
 */
export class WriteAheadLog {
  readonly metadata: WalMetadata;
  readonly #directory: string;
  readonly #options: WalOptions;
  readonly #dependencies: WalDependencies;
  readonly #instruments: WalInstruments;
  /** Written since the last sync began; used only by the instruments. */
  #unsyncedBytes = 0;
  /** Segments already renamed into place, oldest first. */
  readonly #segments: SegmentFile[];
  #active: OpenSegment;
  /** The switch to the active segment, until a sync begins to rename it into place. */
  #cut: SegmentCut | undefined;
  #prepared: PreparedSegment | undefined;
  #preparing: Promise<void> | undefined;
  /** The position at which to try again after a failed preparation. */
  #prepareAgainAt = 0;
  #lastIndex: number;
  #hardState: HardState | undefined;
  #snapshot: SnapshotMark | undefined;
  #durableSnapshotIndex: number;
  #waiters: OnDurable[] = [];
  #flushing: Promise<void> | undefined;
  #syncSinceMillis: number | undefined;
  /** Whether no record says yet that the newest data are durable. */
  #isMarkDue = false;
  #failure: WalFailedError | undefined;
  #closed: Promise<void> | undefined;
  #releasing: Promise<void> = Promise.resolve();
  readonly #scratch = new Uint8Array(scratchBytes);
  /** The first bytes of `#scratch`. */
  readonly #header = new DataView(this.#scratch.buffer, 0, recordHeaderBytes);

  private constructor(
    directory: string,
    recovered: RecoveredSegments,
    options: WalOptions,
    dependencies: WalDependencies,
  ) {
    this.#directory = directory;
    this.#options = options;
    this.#dependencies = dependencies;
    this.#instruments = dependencies.instruments ?? noopWalInstruments;
    this.metadata = recovered.log.metadata;
    this.#segments = [...recovered.segments];
    this.#active = recovered.active;
    this.#lastIndex = recovered.lastIndex;
    this.#hardState = recovered.log.hardState;
    this.#snapshot = recovered.log.snapshot;
    this.#durableSnapshotIndex = recovered.log.snapshot?.index ?? 0;
  }

  /**
   * Creates a new log. It is made in a temporary directory, which is renamed once it is durable.
   *
   * @throws {@link WalExistsError}
   */
  static async create(
    directory: string,
    creation: WalCreation,
    options: Partial<WalOptions>,
    dependencies: WalDependencies,
  ): Promise<WriteAheadLog> {
    const { segmentBytes } = validateWalOptions(options);
    const { files, random } = dependencies;
    const existing = await files.stat(directory);
    if (existing !== undefined) {
      const isEmpty = existing.kind === "directory" && (await files.list(directory)).length === 0;
      if (!isEmpty) throw new WalExistsError(directory);
    }
    const temporary = `${directory}.new`;
    await files.removeDirectory(temporary);
    await files.makeDirectory(temporary);
    const nextIndex = toLogIndex((creation.snapshot?.index ?? 0) + 1);
    const head: SegmentHead = {
      salt: random.nextInt(2 ** 32),
      sequence: 0,
      metadata: creation.metadata,
      nextIndex,
      hardState: creation.hardState,
      snapshot: creation.snapshot,
    };
    const path = `${temporary}/${segmentName(0, nextIndex)}`;
    const handle = await files.open(path, "create-or-truncate");
    const header = new DataView(new ArrayBuffer(recordHeaderBytes));
    const payload = encodeSegmentHead(head);
    const context = { salt: 0, previousCrc: 0, syncedBytes: 0, offset: 0 };
    writeRecordHeader(header, "segment-head", [payload], context);
    // Filled at once, as later segments are while they are prepared.
    const zerosBytes = Math.min(firstBytes, segmentBytes) - recordHeaderBytes - payload.length;
    const zeros = new Uint8Array(Math.max(zerosBytes, paddingBytes(payload.length)));
    handle.writeSync([new Uint8Array(header.buffer), payload, zeros], 0);
    await handle.datasync();
    await handle.close();
    await files.syncDirectory(temporary);
    await files.rename(temporary, directory);
    await files.syncDirectory(dirname(directory));
    return (await WriteAheadLog.open(directory, creation.metadata, options, dependencies)).wal;
  }

  /** Whether there is a log to open; false after a crash during `create`. */
  static async exists(
    directory: string,
    dependencies: Pick<WalDependencies, "files">,
  ): Promise<boolean> {
    const { files } = dependencies;
    if ((await files.stat(directory)) === undefined) return false;
    return (await files.list(directory)).length > 0;
  }

  /**
   * Reads a log and continues where it ends. Removes a torn tail, the remains of writes that a
   * crash interrupted before anyone was told that they are durable.
   *
   * @param expected - Whose log it must be. One of another cluster or member is refused.
   * @throws {@link WalMissingError}, {@link WalCorruptError}, {@link WalForeignFileError},
   *   {@link WalVersionError}, {@link WalMismatchError}, FileSystemError
   */
  static async open(
    directory: string,
    expected: Partial<WalMetadata>,
    options: Partial<WalOptions>,
    dependencies: WalDependencies,
  ): Promise<{ readonly wal: WriteAheadLog; readonly recovered: RecoveredLog }> {
    const validated = validateWalOptions(options);
    const { files, clock, onEvent } = dependencies;
    const beginMillis = clock.monotonicMillis();
    const recovered = await recoverSegments(directory, expected, files, (event) => {
      onEvent?.(event);
    });
    const wal = new WriteAheadLog(directory, recovered, validated, dependencies);
    wal.#startPreparing();
    if (!recovered.isWitnessed) wal.#writeSyncMark();
    onEvent?.({
      kind: "recovered",
      segments: recovered.segments.length,
      entries: recovered.log.entries.length,
      lastIndex: recovered.lastIndex,
      snapshotIndex: recovered.log.snapshot?.index ?? 0,
      millis: clock.monotonicMillis() - beginMillis,
    });
    return { wal, recovered: recovered.log };
  }

  /**
   * Writes snapshot, entries and hard state, all or nothing, and calls back when they are durable.
   *
   * The data is written before the call returns, so its buffers may be reused.
   *
   * @throws Error for a gap or a commit index beyond the log, which are bugs of the caller.
   */
  append(append: WalAppend, onDurable: OnDurable): void {
    const failure = this.#refusal();
    if (failure !== undefined) {
      queueMicrotask(() => {
        onDurable(failure);
      });
      return;
    }
    this.#check(append);
    this.#waiters.push(onDurable);
    if (!this.#write("append", encodeAppend(append))) return;
    const { snapshot, entries, hardState } = append;
    if (snapshot !== undefined) {
      this.#snapshot = snapshot;
      this.#lastIndex = snapshot.index;
    }
    const last = entries.at(-1);
    if (last !== undefined) this.#lastIndex = Math.max(last.index, this.#snapshot?.index ?? 0);
    if (hardState !== undefined) this.#hardState = hardState;
    this.#startFlush();
  }

  /**
   * Records that the member's own state covers the log up to a mark. Entries after it stay.
   *
   * A mark that is older than the newest one is not written, but `onDurable` is called as well.
   */
  markSnapshot(mark: SnapshotMark, onDurable: OnDurable): void {
    const failure = this.#refusal();
    if (failure !== undefined) {
      queueMicrotask(() => {
        onDurable(failure);
      });
      return;
    }
    assert(mark.index <= this.#lastIndex, "a snapshot is not beyond the log");
    this.#waiters.push(onDurable);
    if (mark.index > (this.#snapshot?.index ?? -1)) {
      if (!this.#write("local-snapshot", [encodeSnapshotMark(mark)])) return;
      this.#snapshot = mark;
    }
    this.#startFlush();
  }

  /**
   * Deletes segments that have no entry after the given index.
   *
   * @param index - At most that of a durable snapshot mark, since only the snapshot replaces the
   *   deleted entries.
   */
  release(index: number): Promise<void> {
    assert(index <= this.#durableSnapshotIndex, "only what a durable snapshot covers is released");
    this.#releasing = this.#releasing.then(() => this.#release(index));
    return this.#releasing;
  }

  /**
   * Records that everything so far is durable, if no append has said so. To be called from time to
   * time (see record.ts).
   */
  tick(): void {
    // While a sync is under way, the mark would come too early to say anything of its data.
    if (!this.#isMarkDue || this.#flushing !== undefined) return;
    this.#isMarkDue = false;
    this.#writeSyncMark();
  }

  /** Waits until everything appended is durable, then closes the files. Idempotent. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  /** The current state of the log. */
  status(): WalStatus {
    const since = this.#syncSinceMillis;
    const open = this.#closed === undefined ? "open" : "closed";
    return {
      state: this.#failure === undefined ? open : "failed",
      segments: this.#segments.length + (this.#cut === undefined ? 0 : 1),
      activeSequence: this.#active.sequence,
      activeBytes: this.#active.position,
      lastIndex: this.#lastIndex,
      snapshotIndex: this.#snapshot?.index ?? 0,
      waiting: this.#waiters.length,
      syncMillis: since === undefined ? 0 : this.#dependencies.clock.monotonicMillis() - since,
    };
  }

  #refusal(): WalError | undefined {
    return this.#failure ?? (this.#closed === undefined ? undefined : new WalClosedError());
  }

  #check({ snapshot, entries, hardState }: WalAppend): void {
    let end = this.#lastIndex;
    if (snapshot !== undefined) {
      assert(snapshot.index >= (this.#snapshot?.index ?? 0), "snapshots do not go back");
      end = snapshot.index;
    }
    let expected: number | undefined;
    for (const { index } of entries) {
      // If this member became leader, it would pass a gap on to the others.
      if (expected === undefined) assert(index <= end + 1, "entries follow the log without a gap");
      else assert(index === expected, "entries are contiguous");
      expected = index + 1;
    }
    if (expected !== undefined)
      end = Math.max(expected - 1, (snapshot ?? this.#snapshot)?.index ?? 0);
    const commit = hardState?.commit ?? this.#hardState?.commit ?? 0;
    assert(commit <= end, "what is committed is in the log");
    if (hardState === undefined || this.#hardState === undefined) return;
    assert(hardState.term >= this.#hardState.term, "terms do not go back");
    assert(hardState.commit >= this.#hardState.commit, "the commit index does not go back");
  }

  /** Writes a record to the page cache. @returns False on an error, which ends the log. */
  #write(type: RecordType, payload: readonly Uint8Array[]): boolean {
    let length = 0;
    for (const chunk of payload) length += chunk.length;
    const bytes = recordHeaderBytes + length + paddingBytes(length);
    const { clock } = this.#dependencies;
    const beginMillis = clock.monotonicMillis();
    try {
      // No sync follows a mark, so nothing would rename a new segment into place.
      if (type !== "sync-mark") this.#cutIfFull(bytes);
      const { offset, crc } = this.#writeTo(this.#active, type, payload, bytes);
      this.#active.position = offset + bytes;
      this.#active.lastCrc = crc;
    } catch (error) {
      this.#fail(error);
      return false;
    }
    this.#instruments.writeSeconds.observe((clock.monotonicMillis() - beginMillis) / 1000);
    this.#instruments.writtenBytes.add(bytes);
    this.#unsyncedBytes += bytes;
    this.#startPreparing();
    return true;
  }

  #writeTo(
    segment: OpenSegment,
    type: RecordType,
    payload: readonly Uint8Array[],
    bytes: number,
  ): { readonly offset: number; readonly crc: number } {
    const { position: offset, syncedBytes, lastCrc: previousCrc, handle } = segment;
    assert(offset + bytes < 2 ** 32, "offsets fit in 32 bits");
    const salt = type === "segment-head" ? 0 : segment.salt;
    const context = { salt, previousCrc, syncedBytes, offset };
    const crc = writeRecordHeader(this.#header, type, payload, context);
    if (bytes <= this.#scratch.length) {
      // One copy and one plain write are cheaper than a vectored write of small pieces.
      let at = recordHeaderBytes;
      for (const chunk of payload) {
        this.#scratch.set(chunk, at);
        at += chunk.length;
      }
      this.#scratch.fill(0, at, bytes);
      handle.writeSync([this.#scratch.subarray(0, bytes)], offset);
    } else {
      const chunks = [this.#scratch.subarray(0, recordHeaderBytes), ...payload];
      const length = bytes - chunks.reduce((sum, chunk) => sum + chunk.length, 0);
      if (length > 0) chunks.push(new Uint8Array(length));
      handle.writeSync(chunks, offset);
    }
    return { offset, crc };
  }

  /** Where the active segment ends, if the next one is prepared by then. */
  get #endBytes(): number {
    return Math.min(this.#active.sizeBytes, this.#options.segmentBytes);
  }

  /**
   * Switches to the prepared segment when the record does not fit into the active one.
   *
   * Each switch costs three syncs. So the appends that wait together share at most one, and the
   * active segment grows beyond its size meanwhile.
   */
  #cutIfFull(bytes: number): void {
    const previous = this.#active;
    const prepared = this.#prepared;
    if (prepared === undefined || this.#cut !== undefined) return;
    if (previous.position + bytes <= this.#endBytes) return;
    const filled = prepared.take();
    this.#prepared = undefined;
    const sequence = previous.sequence + 1;
    const nextIndex = toLogIndex(this.#lastIndex + 1);
    const salt = this.#dependencies.random.nextInt(2 ** 32);
    const path = `${this.#directory}/${segmentName(sequence, nextIndex)}`;
    const payload = encodeSegmentHead({
      salt,
      sequence,
      metadata: this.metadata,
      nextIndex,
      hardState: this.#hardState,
      snapshot: this.#snapshot,
    });
    const { handle } = prepared;
    const { lastCrc } = previous;
    const next: OpenSegment = {
      sequence,
      nextIndex,
      path,
      handle,
      salt,
      sizeBytes: prepared.sizeBytes,
      position: 0,
      syncedBytes: 0,
      lastCrc,
    };
    const headBytes = recordHeaderBytes + payload.length + paddingBytes(payload.length);
    next.lastCrc = this.#writeTo(next, "segment-head", [payload], headBytes).crc;
    next.position = headBytes;
    this.#cut = { previous, next, preparedPath: prepared.path, filled };
    this.#active = next;
    this.#prepareAgainAt = 0;
  }

  #startFlush(): void {
    this.#flushing ??= this.#flush();
  }

  /** Syncs what waits, and calls back. */
  async #flush(): Promise<void> {
    const waiters = this.#waiters;
    this.#waiters = [];
    const active = this.#active;
    const { position } = active;
    const snapshotIndex = this.#snapshot?.index ?? 0;
    try {
      await this.#sync(active);
    } catch (error) {
      this.#flushing = undefined;
      this.#waiters = [...waiters, ...this.#waiters];
      this.#fail(error);
      return;
    }
    active.syncedBytes = position;
    this.#durableSnapshotIndex = snapshotIndex;
    this.#flushing = undefined;
    // If a write failed meanwhile, these appends are durable all the same. But the member is
    // about to exit and must not acknowledge anything more.
    const failure = this.#failure;
    // The disk goes on while the callbacks work, with what waits or with what they append first.
    if (this.#waiters.length > 0 && failure === undefined) this.#startFlush();
    for (const onDurable of waiters) onDurable(failure);
    this.#isMarkDue = this.#flushing === undefined;
  }

  async #sync(active: OpenSegment): Promise<void> {
    const { clock } = this.#dependencies;
    const beginMillis = clock.monotonicMillis();
    const bytes = this.#unsyncedBytes;
    this.#unsyncedBytes = 0;
    this.#syncSinceMillis = beginMillis;
    // Take it before the first `await`: a later one belongs to the next sync.
    const cut = this.#cut;
    this.#cut = undefined;
    if (cut !== undefined) await this.#publish(cut);
    else await active.handle.datasync(bytes <= shortSyncBytes);
    this.#syncSinceMillis = undefined;
    this.#instruments.syncSeconds.observe((clock.monotonicMillis() - beginMillis) / 1000);
    this.#instruments.syncedBytes?.observe(bytes);
  }

  /**
   * Renames a new segment into place.
   *
   * Recovery relies on the order of these steps: when a segment has its name, its head is durable,
   * and the segment before it is durable to its end.
   */
  async #publish({ previous, next, preparedPath, filled }: SegmentCut): Promise<void> {
    const { files, onEvent } = this.#dependencies;
    await previous.handle.datasync();
    await filled;
    await next.handle.datasync();
    await files.rename(preparedPath, next.path);
    await files.syncDirectory(this.#directory);
    this.#segments.push(next);
    await previous.handle.close();
    onEvent?.({ kind: "segment-cut", path: next.path, previousBytes: previous.position });
  }

  /**
   * Records that everything before this point is durable (see record.ts).
   *
   * Without this mark, damage to the last batch before a pause would look like a torn write. The
   * mark itself needs no sync, because nothing depends on it.
   */
  #writeSyncMark(): void {
    if (this.#failure === undefined) this.#write("sync-mark", []);
  }

  #startPreparing(): void {
    const { position, sequence } = this.#active;
    // Not earlier: a log that stays small should take one segment of disk space, not two.
    if (position <= this.#endBytes / 2) return;
    if (this.#prepared !== undefined || this.#preparing !== undefined) return;
    if (this.#closed !== undefined || position < this.#prepareAgainAt) return;
    const path = `${this.#directory}/${preparedName(sequence + 1)}`;
    this.#preparing = this.#prepare(path).finally(() => {
      this.#preparing = undefined;
    });
  }

  async #prepare(path: string): Promise<void> {
    const { files, onEvent } = this.#dependencies;
    // A small log stays small, on the disk and for a start, which reads the zeros as well.
    const doubled = Math.max(firstBytes, 2 * this.#active.sizeBytes);
    const sizeBytes = Math.min(doubled, this.#options.segmentBytes);
    let prepared: PreparedSegment | undefined;
    try {
      prepared = await PreparedSegment.create(files, path, sizeBytes);
      this.#prepared = prepared;
      await prepared.fill();
    } catch (error) {
      const errno = error instanceof FileSystemError ? error.errno : "EUNKNOWN";
      const isInUse = prepared !== undefined && this.#prepared !== prepared;
      if (isInUse || !(errno === "ENOSPC" || errno === "EDQUOT")) {
        this.#fail(error);
        return;
      }
      // The disk is full, but that is not fatal yet: the active segment can still be written to.
      this.#prepared = undefined;
      this.#prepareAgainAt = this.#active.position + sizeBytes / 8;
      onEvent?.({ kind: "prepare-failed", path, errno });
      await prepared?.discard(files).catch((cause: unknown) => {
        this.#fail(cause);
      });
    }
  }

  async #release(index: number): Promise<void> {
    const { files, onEvent } = this.#dependencies;
    for (;;) {
      const [oldest, next] = this.#segments;
      if (oldest === undefined || next === undefined || next.nextIndex > index + 1) return;
      if (this.#refusal() !== undefined) return;
      this.#segments.shift();
      try {
        await files.remove(oldest.path, true);
        // Sync after each one, so that a crash never leaves a gap in the sequence.
        await files.syncDirectory(this.#directory);
      } catch (error) {
        this.#fail(error);
        return;
      }
      onEvent?.({ kind: "segment-released", path: oldest.path });
    }
  }

  async #close(): Promise<void> {
    while (this.#flushing !== undefined) await this.#flushing;
    this.tick();
    await this.#releasing;
    // `#prepare` reports a failure to fill the segment.
    await this.#prepared?.take().catch(() => undefined);
    await this.#preparing;
    const { files } = this.#dependencies;
    await this.#active.handle.close();
    await this.#cut?.previous.handle.close();
    await this.#prepared?.discard(files);
    this.#prepared = undefined;
  }

  /** Ends the log: reports the failure to the owner, once, and rejects all waiting appends. */
  #fail(error: unknown): void {
    const isFirst = this.#failure === undefined;
    const failure = (this.#failure ??= new WalFailedError(error));
    const waiters = this.#waiters;
    this.#waiters = [];
    const { onEvent, onFailure } = this.#dependencies;
    // Later, because a callback must never run before `append` has returned.
    queueMicrotask(() => {
      if (isFirst) {
        onEvent?.({ kind: "failed", error });
        onFailure(failure);
      }
      for (const onDurable of waiters) onDurable(failure);
    });
  }
}

/** A switch to a new segment that is not yet renamed into place. */
interface SegmentCut {
  readonly previous: OpenSegment;
  readonly next: OpenSegment;
  readonly preparedPath: string;
  readonly filled: Promise<void>;
}

/** Records up to this size are copied into one buffer before they are written. */
const scratchBytes = 64 * 1024;
/** A sync of so few bytes takes hardly longer than one of a single append. */
const shortSyncBytes = 16 * 1024;
/** The length of the first segment. */
const firstBytes = 1024 * 1024;
