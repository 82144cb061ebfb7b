// The state machine of the log: applies every committed entry to the replicated state.
//
// An entry is applied whole and synchronously. All rows that it changes, with its index and term,
// are one unit of the backend, so the disk holds an entry whole or not at all:
//
//   entry 12: put a, put b     rows a, b and "applied 12" are one unit
//   the process dies           the disk has all three rows or none; the log is replayed from there
//
// A request is refused before its first change. Any other error leaves the unit open, so that it
// never reaches the disk, and makes this object refuse all further calls. The process then ends,
// and the next one starts from the last unit and replays the log.
import type { RangeRequest, TxnRequest } from "@quorate/api";
import { assert } from "@quorate/encoding";
import {
  type Backend,
  type Key,
  MvccError,
  MvccStore,
  type OpenSnapshot,
  type RangeCursor,
  type RangeResult,
  type StoreDependencies,
  type StoreOptions,
} from "@quorate/mvcc";
import { AlarmTable } from "./alarm-table.ts";
import { AuthTable } from "./auth-table.ts";
import type { RequestId } from "./batch.ts";
import { BatchReader } from "./batch-reader.ts";
import { ByteReader, ByteWriter } from "./bytes.ts";
import { parseClusterVersion, type ClusterVersion } from "./cluster-version.ts";
import { emptyConfiguration, type MemberConfiguration } from "./configuration.ts";
import {
  ApplyFailedError,
  MalformedRequestError,
  RequestError,
  type RefusedError,
} from "./errors.ts";
import type { HeldBatch, HeldBatches } from "./held-batch.ts";
import { KeyChangeReporter, type KeyChangeListener } from "./key-changes.ts";
import { LeaseTable } from "./lease-table.ts";
import { decodeMemberChange, type MemberChange } from "./member-change.ts";
import { MemberTable } from "./member-table.ts";
import { toRangeQuery } from "./range-query.ts";
import { clusterVersionKey, RequestApplier } from "./request-applier.ts";
import type { AppliedTxn, RequestOutcome } from "./outcome.ts";
import { decodeRequest, type DecodedRequest } from "./request.ts";
import { digestSteps, type DigestSteps } from "./state-digest.ts";
import { computeStateHash } from "./state-hash.ts";
import { preparePath, readPath } from "./txn.ts";

/** A committed entry of the log. */
export type CommittedEntry = NormalEntry | ConfigurationEntry;

/** Requests of clients and members. */
export interface NormalEntry {
  readonly kind: "normal";
  readonly index: number;
  readonly term: number;
  /** A batch; empty for the entry that a new leader appends. */
  readonly data: Uint8Array;
}

/** A change of the members that take part in consensus. */
export interface ConfigurationEntry {
  readonly kind: "configuration";
  readonly index: number;
  readonly term: number;
  /** The configuration in force from this entry on. */
  readonly configuration: MemberConfiguration;
  /** Made by `encodeMemberChange`; empty when no member's data changes. */
  readonly context: Uint8Array;
}

/** The result of an entry. */
export interface AppliedEntry<Batch extends HeldBatch = HeldBatch> {
  /** One for each request of a normal entry, in order. */
  readonly outcomes: readonly RequestOutcome[];
  /** Held batches of the entry, in order. */
  readonly batches: readonly AppliedBatch<Batch>[];
  /** What a configuration entry changed about members. */
  readonly memberChange: MemberChange | undefined;
  /** The request that asked for the member change. */
  readonly memberChangeRequestId: RequestId | undefined;
}

/** A held batch that was applied. */
export interface AppliedBatch<Batch extends HeldBatch> {
  readonly batch: Batch;
  /** Position of its first outcome among those of the entry. */
  readonly begin: number;
}

/** Tuning that does not change what an entry does. */
export interface StateMachineOptions {
  /** Options of the multi-version store. @default the store's defaults */
  readonly store?: Partial<StoreOptions>;
}

/** What a snapshot stands for. */
export interface StateMachineSnapshot {
  /** Index of the last entry in it. */
  readonly index: number;
  readonly term: number;
  readonly configuration: MemberConfiguration;
  readonly sizeBytes: number;
}

/** The state after one entry, while it is being read. The caller closes `content`. */
export interface OpenStateSnapshot extends StateMachineSnapshot {
  readonly content: OpenSnapshot;
}

/** Applies the log. One per member; synchronous but for opening, snapshots and closing. */
export class StateMachine {
  readonly #store: MvccStore;
  readonly #backend: Backend;
  readonly #leases: LeaseTable;
  readonly #alarms: AlarmTable;
  readonly #members: MemberTable;
  readonly #auth: AuthTable;
  readonly #applier: RequestApplier;
  #appliedIndex = 0;
  #appliedTerm = 0;
  #failure: ApplyFailedError | undefined;
  #isRestoring = false;
  #onSpaceTaken: (costBytes: number) => void = () => undefined;
  #reporter: KeyChangeReporter | undefined;
  /** Where the last open or restore left off. */
  #loaded: AppliedPoint = { index: 0, term: 0, configuration: emptyConfiguration };
  /**
   * One map for each copy being made: the entries that it may end with, by the mark of the backend.
   */
  readonly #marks = new Set<Map<number, AppliedPoint>>();

  private constructor(store: MvccStore) {
    this.#store = store;
    this.#backend = store.backend;
    this.#leases = new LeaseTable(store.backend);
    this.#alarms = new AlarmTable(store.backend);
    this.#members = new MemberTable(store.backend);
    this.#auth = new AuthTable(store.backend);
    this.#applier = new RequestApplier({
      backend: store.backend,
      store,
      leases: this.#leases,
      alarms: this.#alarms,
      members: this.#members,
      auth: this.#auth,
    });
  }

  /**
   * Opens the state of a backend: the store, leases with their keys, alarms, members.
   *
   * @remarks O(keys + leases). The backend stays the caller's to close.
   */
  static async open(
    options: StateMachineOptions,
    dependencies: StoreDependencies,
  ): Promise<StateMachine> {
    const store = await MvccStore.open(options.store ?? {}, dependencies);
    const machine = new StateMachine(store);
    machine.#load();
    return machine;
  }

  /** Index of the last applied entry; 0 before any. */
  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /** Term of the last applied entry; 0 before any. */
  get appliedTerm(): number {
    return this.#appliedTerm;
  }

  /** Index up to which everything is on disk. The log must keep all later entries. */
  get durableIndex(): number {
    return this.#backend.durableMark();
  }

  /** The store, for watches, hashes, statistics and waiting for compactions; never to write. */
  get store(): MvccStore {
    return this.#store;
  }

  /** The leases, to read. */
  get leases(): LeaseView {
    return this.#leases;
  }

  /** The alarms, to read. */
  get alarms(): AlarmView {
    return this.#alarms;
  }

  /** The members and the configuration, to read. */
  get members(): MembershipView {
    return this.#members;
  }

  /** Users, roles and permissions, to read. */
  get auth(): AuthView {
    return this.#auth;
  }

  /** The version that all members serve, as `3.7.0`; undefined until the leader decided. */
  get clusterVersion(): string | undefined {
    return this.#clusterVersion()?.version;
  }

  /** Whether the cluster is being downgraded to {@link StateMachine.clusterVersion}. */
  get isDowngrading(): boolean {
    return this.#clusterVersion()?.isDowngrade === true;
  }

  /**
   * Applies the next entry of the log.
   *
   * @param entry - Entries up to {@link StateMachine.appliedIndex} are skipped, so a log may be
   *   replayed from any earlier point.
   * @param held - Requests that this member proposed and still has in decoded form, because their
   *   callers are waiting. All others are decoded, and their responses leave out pairs. Without
   *   `held`, all responses are complete.
   * @throws {@link ApplyFailedError} when an entry is missing before this one, its data is no
   *   batch, or something broke. The caller ends the process without returning to the event loop.
   */
  apply<Batch extends HeldBatch>(
    entry: CommittedEntry,
    held?: HeldBatches<Batch>,
  ): AppliedEntry<Batch> {
    this.#checkUsable();
    if (entry.index <= this.#appliedIndex) return nothingApplied;
    try {
      assert(entry.index === this.#appliedIndex + 1, "entry follows the last one applied");
      assert(entry.term >= this.#appliedTerm, "term does not go back");
      const applied =
        entry.kind === "normal" ? this.#applyNormal(entry, held) : this.#applyConfiguration(entry);
      this.#appliedIndex = entry.index;
      this.#appliedTerm = entry.term;
      this.#stageApplied();
      const costBytes = this.#applier.takeCostBytes();
      if (costBytes > 0) this.#onSpaceTaken(costBytes);
      return applied;
    } catch (error) {
      this.#failure = new ApplyFailedError(entry.index, error);
      // A slice of a compaction would end the unit that this entry left open.
      this.#store.close();
      throw this.#failure;
    }
  }

  /**
   * Runs after each entry that took space, with the estimated bytes of its costliest request: a
   * quota is a setting of one member, so whether it is exceeded must not change what is applied.
   *
   * @param listener - Replaces the previous one; must neither throw nor write.
   */
  onSpaceTaken(listener: (costBytes: number) => void): void {
    this.#onSpaceTaken = listener;
  }

  /** Reports what each request does to keys from now on. Replaces the previous listener. */
  onKeyChanges(listener: KeyChangeListener): void {
    const reporter = new KeyChangeReporter(listener);
    this.#reporter = reporter;
    this.#applier.onLeaseEnded = (lease) => reporter.noteEndedLease(lease);
  }

  /**
   * Reads one key as of everything applied so far.
   *
   * @returns The pair as stored, which is its wire form; undefined when the key is not live.
   */
  get(key: Key): Uint8Array | undefined {
    this.#checkUsable();
    return this.#store.get(key);
  }

  /** The same for a caller that copies a short pair at once; see {@link MvccStore.peek}. */
  // Hot: test/bench/questions/range.ts.
  peek(key: Key): Uint8Array | undefined {
    this.#checkUsable();
    return this.#store.peek(key);
  }

  /**
   * Reads pairs as of everything applied so far.
   *
   * @param request - Checked by `checkRangeRequest`. Its `serializable` is ignored.
   * @returns Pairs as stored, which is their wire form.
   * @throws CompactedError, FutureRevisionError
   */
  range(request: RangeRequest): RangeResult {
    this.#checkUsable();
    return this.#store.range(toRangeQuery(request));
  }

  /** Reads like {@link StateMachine.range}, in pieces at one pinned revision. @throws as `range` */
  openRange(request: RangeRequest): RangeCursor {
    this.#checkUsable();
    return this.#store.openRange(toRangeQuery(request));
  }

  /**
   * Runs a transaction that only reads.
   *
   * @param request - Checked by `checkTxnRequest`; `isReadOnlyTxn` holds.
   * @throws CompactedError, FutureRevisionError
   */
  readTxn(request: TxnRequest): AppliedTxn {
    this.#checkUsable();
    const path = preparePath({ store: this.#store, leases: this.#leases }, request);
    return readPath(this.#store, path);
  }

  /**
   * Hash of the whole current state without history. Equal on all members that have the same {@link
   * StateMachine.appliedIndex}.
   *
   * @returns 64 hexadecimal digits.
   * @remarks O(live data), in one go: for tests and the simulator. `store.hashKv` covers history.
   */
  stateHash(): string {
    this.#checkUsable();
    return computeStateHash({
      backend: this.#backend,
      store: this.#store,
      applied: [this.#appliedIndex, this.#appliedTerm],
    });
  }

  /**
   * Begins a digest of the state as it is now. Further entries may be applied between its steps,
   * but no snapshot may be installed.
   *
   * @remarks O(users + leases) now, a few milliseconds for each step.
   */
  beginDigest(): DigestSteps {
    this.#checkUsable();
    return digestSteps(this);
  }

  /** Pins the state, to be read while further entries are applied. It has all applied so far. */
  async openSnapshot(): Promise<OpenStateSnapshot> {
    const [content, point] = await this.#withPoint(() => this.#store.openSnapshot());
    return { ...point, sizeBytes: content.sizeBytes, content };
  }

  /**
   * Copies the state to a new file, while further entries may be applied.
   *
   * @returns Which entry the copy ends with.
   */
  async snapshotTo(path: string): Promise<StateMachineSnapshot> {
    const [{ sizeBytes }, point] = await this.#withPoint(() => this.#backend.snapshotTo(path));
    return { ...point, sizeBytes };
  }

  /**
   * Replaces the whole state by a snapshot's file, which is moved into place. Watchers continue
   * where they were.
   *
   * @remarks Nothing may be applied or read until the promise is settled; when it is rejected the
   *   process must end.
   */
  async restoreFrom(path: string): Promise<void> {
    this.#checkUsable();
    this.#isRestoring = true;
    const before = this.#appliedIndex;
    const first = this.#store.currentRevision + 1;
    await this.#store.restoreFrom(path);
    this.#reporter?.reportSkipped(first, this.#store.currentRevision);
    this.#load();
    assert(this.#appliedIndex >= before, `snapshot is not older than ${before}`);
    this.#isRestoring = false;
  }

  /** Stops the store's background work; the backend stays open. Idempotent. */
  close(): void {
    this.#store.close();
  }

  /** Takes a snapshot of the backend, and finds the entry that it ends with. */
  async #withPoint<Snapshot extends { readonly mark: number }>(
    take: () => Promise<Snapshot>,
  ): Promise<readonly [Snapshot, AppliedPoint]> {
    this.#checkUsable();
    // The mark is 0 if the backend has had no unit since it was opened.
    const points = new Map([[0, this.#loaded]]);
    points.set(this.#appliedIndex, this.#appliedPoint());
    this.#marks.add(points);
    try {
      const snapshot = await take();
      const point = points.get(snapshot.mark);
      assert(point !== undefined, `snapshot ends with a known entry, not ${snapshot.mark}`);
      return [snapshot, point];
    } finally {
      this.#marks.delete(points);
    }
  }

  #applyNormal<Batch extends HeldBatch>(
    { data, term }: NormalEntry,
    held: HeldBatches<Batch> | undefined,
  ): AppliedEntry<Batch> {
    if (data.length === 0) return nothingApplied;
    const outcomes: RequestOutcome[] = [];
    const batches: AppliedBatch<Batch>[] = [];
    const reader = new BatchReader(data);
    while (reader.nextBatch()) {
      const batch = held?.find(reader, data);
      this.#reporter?.beginBatch(reader.member, batch !== undefined);
      if (batch === undefined) {
        const hasCaller = held === undefined;
        while (reader.nextRequest()) {
          outcomes.push(this.#applyBytes(reader, data, term, hasCaller));
        }
      } else {
        reader.skipRequests();
        batches.push({ batch, begin: outcomes.length });
        for (const request of batch.requests)
          outcomes.push(this.#applyRequest(request, term, true));
      }
    }
    return { outcomes, batches, memberChange: undefined, memberChangeRequestId: undefined };
  }

  #applyBytes(
    { kind, begin, end }: BatchReader,
    data: Uint8Array,
    term: number,
    hasCaller: boolean,
  ): RequestOutcome {
    let request: DecodedRequest;
    try {
      request = decodeRequest(kind, data.subarray(begin, end));
    } catch (error) {
      return toRefusal(error);
    }
    return this.#applyRequest(request, term, hasCaller);
  }

  #applyRequest(request: DecodedRequest, term: number, hasCaller: boolean): RequestOutcome {
    try {
      const response = this.#applier.apply(request, term, hasCaller);
      this.#reporter?.report(request, response);
      return response;
    } catch (error) {
      if (this.#applier.isMutating) throw error;
      return toRefusal(error);
    }
  }

  #applyConfiguration(entry: ConfigurationEntry): AppliedEntry<never> {
    const context = decodeMemberChange(entry.context);
    this.#members.apply(entry.configuration, context?.change);
    return {
      outcomes: [],
      batches: [],
      memberChange: context?.change,
      memberChangeRequestId: context?.requestId,
    };
  }

  #stageApplied(): void {
    const writer = new ByteWriter(16);
    writer.varint(this.#appliedIndex);
    writer.varint(this.#appliedTerm);
    this.#backend.put("meta", appliedKey, writer.finish());
    this.#backend.endUnit(this.#appliedIndex);
    for (const points of this.#marks) points.set(this.#appliedIndex, this.#appliedPoint());
  }

  #appliedPoint(): AppliedPoint {
    const { configuration } = this.#members;
    return { index: this.#appliedIndex, term: this.#appliedTerm, configuration };
  }

  #load(): void {
    this.#leases.load(this.#store.takeAttachedLeases());
    this.#alarms.load();
    this.#members.load();
    this.#auth.load();
    const bytes = this.#backend.get("meta", appliedKey);
    const reader = bytes === undefined ? undefined : new ByteReader(bytes);
    this.#appliedIndex = reader?.varint() ?? 0;
    this.#appliedTerm = reader?.varint() ?? 0;
    this.#loaded = this.#appliedPoint();
  }

  #clusterVersion(): ClusterVersion | undefined {
    const bytes = this.#backend.get("meta", clusterVersionKey);
    return bytes === undefined
      ? undefined
      : parseClusterVersion(Buffer.from(bytes).toString("utf8"));
  }

  #checkUsable(): void {
    if (this.#failure !== undefined) throw this.#failure;
    assert(!this.#isRestoring, "nothing is applied or read while a snapshot is installed");
  }
}

/** The leases, without methods that change them. */
export type LeaseView = Pick<
  LeaseTable,
  "size" | "attachedKeys" | "has" | "get" | "records" | "keysOf" | "everyKey" | "leaseOf"
>;

/** The alarms, without methods that change them. */
export type AlarmView = Pick<AlarmTable, "isRaised" | "list">;

/** Users, roles and permissions, without methods that change them. */
export type AuthView = Pick<
  AuthTable,
  "isEnabled" | "revision" | "users" | "roles" | "listen" | "isRoot" | "isPermitted"
>;

/** The members, without methods that change them. */
export type MembershipView = Pick<
  MemberTable,
  "configuration" | "members" | "removedIds" | "awaitedVoters" | "isRemoved" | "get"
>;

type AppliedPoint = Omit<StateMachineSnapshot, "sizeBytes">;

const appliedKey = "applied";

const nothingApplied: AppliedEntry<never> = {
  outcomes: [],
  batches: [],
  memberChange: undefined,
  memberChangeRequestId: undefined,
};

/** The outcome of a refusal; rethrows any other error. */
function toRefusal(error: unknown): RequestOutcome {
  if (!isRefusal(error)) throw error;
  return { kind: "refused", error };
}

/** Whether an error refuses the request, and is not a bug or a broken disk. */
function isRefusal(error: unknown): error is RefusedError {
  if (error instanceof RequestError || error instanceof MalformedRequestError) return true;
  return error instanceof MvccError && refusalCodes.has(error.code);
}

const refusalCodes: ReadonlySet<string> = new Set([
  "compacted",
  "future-revision",
  "revision-exhausted",
]);
