import { type RangeRequest, RangeRequestSortTarget } from "@quorate/api";
import type { UnaryCall } from "@quorate/grpc";
import { CompactedError, type RangeCursor } from "@quorate/mvcc";
import {
  countListBytes,
  ReadTooLargeError,
  shortListBytes,
  smallReadBytes,
} from "@quorate/platform";
import { failCall } from "../calls.ts";
import { composeRangeResponse } from "./range-response.ts";
import type { ServiceContext } from "../service-context.ts";
import { recordRange } from "../service-meter.ts";
import type { SlicedTask } from "../slice-scheduler.ts";
import { ServiceError } from "../status.ts";

/** Pairs read in one slice: below 10 ms on a slow machine even if the rows are on disk. */
const keysPerSlice = 1_000;
/** Pages of at most this many pairs are read in one slice if their values are small. */
const maxPageKeys = 2_000;
const bytesPerSlice = 4 * 1024 * 1024;
/** Keys examined in one slice, without their values and with them. */
export const scannedKeysPerSlice = 20_000;
const scannedValuesPerSlice = 3_000;

/** A response without its header. */
export interface ReadList {
  readonly chunks: readonly Uint8Array[];
  /** How many keys are in it. */
  readonly pairs: number;
  /** The store's revision when the read began. */
  readonly revision: number;
}

/**
 * Reads a range in slices, so that heartbeats and other calls do not wait for a long one. All
 * slices see the same revision. The first slice runs at once and completes small responses.
 *
 * @param onRead - Called with the list when it is complete.
 * @returns false for a single key or a count at the current revision, which need no slices.
 */
export function readInSlices(
  context: ServiceContext,
  request: RangeRequest,
  call: UnaryCall,
  onRead: (list: ReadList) => void,
): boolean {
  if (request.rangeEnd.length === 0) return false;
  const { state } = context.member;
  const { countOnly, revision } = request;
  const isCurrent = revision <= 0 || revision === state.store.currentRevision;
  if (isCurrent && countOnly) return false;
  context.slices.begin(new SlicedRange(context, request, call, onRead));
  return true;
}

/** Reads and encodes a range slice by slice. */
class SlicedRange implements SlicedTask {
  heldBytes = 0;
  readonly peer: string;
  readonly #context: ServiceContext;
  readonly #request: RangeRequest;
  readonly #call: UnaryCall;
  readonly #onRead: (list: ReadList) => void;
  readonly #scannedKeys: number;
  readonly #keys: number;
  readonly #beganMillis: number;
  #cursor: RangeCursor;
  #chunks: Uint8Array[] = [];
  #pairs = 0;
  #checkedBytes = 0;
  /** A second pass over the range, which only adds up its size; `done` once that has fitted. */
  #trial:
    | { readonly cursor: RangeCursor; readonly room: number; bytes: number }
    | "done"
    | undefined;

  constructor(
    context: ServiceContext,
    request: RangeRequest,
    call: UnaryCall,
    onRead: (list: ReadList) => void,
  ) {
    const isPage = request.limit > 0 && request.limit <= maxPageKeys;
    this.#context = context;
    this.#request = request;
    this.#call = call;
    this.#onRead = onRead;
    this.peer = call.peer;
    this.#scannedKeys = scannedKeysPerSliceOf(request);
    this.#keys = isPage ? maxPageKeys : keysPerSlice;
    this.#beganMillis = context.clock.monotonicMillis();
    this.#cursor = context.member.state.openRange(request);
  }

  get isCancelled(): boolean {
    return this.#call.isCancelled;
  }

  waitForTurn(resume: () => void): boolean {
    return this.#call.waitForTurn?.(resume) ?? false;
  }

  runSlice(): boolean {
    try {
      checkInstalled(this.#context);
      if (!this.#hasRoom()) return true;
      const cursor = this.#cursor;
      if (!cursor.step(this.#scannedKeys)) return true;
      const kvs = this.#readSlice();
      if (!cursor.isDone) {
        this.#append(kvs);
        return true;
      }
      this.#respond(kvs);
      return false;
    } catch (error) {
      return this.#handleError(error);
    }
  }

  /** @throws ReadTooLargeError */
  #readSlice(): readonly Uint8Array[] {
    const { slices, member } = this.#context;
    // A list that may have to wait for others should hold little meanwhile.
    const isCautious = slices.isFull && this.heldBytes < shortListBytes;
    const maxBytes = isCautious ? shortListBytes - this.heldBytes : bytesPerSlice;
    const kvs = this.#cursor.next(this.#keys, maxBytes);
    let bytes = 0;
    for (const { length } of kvs) bytes += length;
    countListBytes(member.state.store.memory, bytes, this.heldBytes + bytes);
    return kvs;
  }

  /**
   * Whether the next slice may be read. If the first pairs suggest that the rest will not fit, the
   * range is measured first, so that it is refused without ever having taken the memory.
   *
   * @throws ReadTooLargeError
   */
  #hasRoom(): boolean {
    const trial = this.#trial;
    if (typeof trial === "object") {
      if (!trial.cursor.step(this.#scannedKeys)) return false;
      for (const { length } of trial.cursor.next(this.#keys, bytesPerSlice)) trial.bytes += length;
      if (trial.bytes > trial.room) throw new ReadTooLargeError(trial.room);
      if (trial.cursor.isDone) this.#trial = "done";
      return false;
    }
    if (this.heldBytes < this.#checkedBytes + smallReadBytes) return true;
    this.#checkedBytes = this.heldBytes;
    const { state } = this.#context.member;
    const { limit } = this.#request;
    const pairs = Math.min(this.#cursor.count, limit > 0 ? limit : Infinity);
    const expected = trial === "done" ? 0 : this.heldBytes * (pairs / this.#pairs - 1);
    const room = state.store.memory.room(expected, "pieces");
    if (room < 0) throw new ReadTooLargeError(this.heldBytes);
    if (room >= expected) return true;
    this.#trial = { cursor: state.openRange(this.#request), room: this.heldBytes + room, bytes: 0 };
    return false;
  }

  #append(kvs: readonly Uint8Array[]): void {
    this.#pairs += kvs.length;
    if (kvs.length === 0) return;
    const pairs = { header: undefined, kvs, more: false, count: 0 };
    for (const chunk of composeRangeResponse(this.#context.headers, pairs)) {
      this.#chunks.push(chunk);
      this.heldBytes += chunk.length;
    }
  }

  #respond(kvs: readonly Uint8Array[]): void {
    const { headers, member } = this.#context;
    const { revision, more, count } = this.#cursor;
    const last = composeRangeResponse(headers, { header: undefined, kvs, more, count });
    const chunks = this.#chunks.concat(last);
    this.#call.respond([headers.field(revision, member.term), ...chunks]);
    this.#onRead({ chunks, pairs: this.#pairs + kvs.length, revision });
    recordRange(this.#context, this.#beganMillis, true);
  }

  /**
   * If a compaction removed the revision of a request for the current state, starts again at a
   * newer one.
   *
   * @returns Whether it has started again.
   */
  #handleError(error: unknown): boolean {
    try {
      if (!(error instanceof CompactedError) || this.#request.revision > 0) throw error;
      this.#cursor = this.#context.member.state.openRange(this.#request);
      this.#chunks = [];
      this.heldBytes = this.#checkedBytes = this.#pairs = 0;
      this.#trial = undefined;
      return true;
    } catch (failure) {
      recordRange(this.#context, this.#beganMillis, false);
      failCall(this.#context, this.#call, failure);
      return false;
    }
  }
}

/** How many keys to examine in one slice of a range that is sorted or filtered. */
export function scannedKeysPerSliceOf({ sortTarget }: RangeRequest): number {
  return sortTarget === RangeRequestSortTarget.VALUE ? scannedValuesPerSlice : scannedKeysPerSlice;
}

/**
 * Ends a read if a snapshot from the leader began to replace the store between two slices: the
 * result would mix both states.
 *
 * @throws ServiceError, the same as for calls that arrive meanwhile.
 */
export function checkInstalled({ member }: ServiceContext): void {
  if (member.isRestoring) throw new ServiceError("timeout-applied-index");
}

/** Whether a request filters pairs by their revisions. */
export function hasFilter(request: RangeRequest): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  return (
    minModRevision !== 0 ||
    maxModRevision !== 0 ||
    minCreateRevision !== 0 ||
    maxCreateRevision !== 0
  );
}
