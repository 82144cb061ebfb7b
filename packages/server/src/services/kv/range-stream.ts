import {
  RangeRequestSortOrder,
  RangeRequestSortTarget,
  services,
  type RangeRequest,
} from "@quorate/api";
import type { RpcMethod, RpcStream } from "@quorate/grpc";
import type { RangeCursor } from "@quorate/mvcc";
import { countListBytes } from "@quorate/platform";
import { checkRangeRequest } from "@quorate/state-machine";
import { checkCall, checkRangePermission, whenLinearizable, whenSerializable } from "../calls.ts";
import { composeRangeResponse } from "./range-response.ts";
import { admitRead } from "./read-turn.ts";
import { checkInstalled, hasFilter, scannedKeysPerSliceOf } from "./range-slices.ts";
import type { ServiceContext } from "../service-context.ts";
import type { SlicedTask } from "../slice-scheduler.ts";
import { ServiceError, toStatus } from "../status.ts";

const firstChunkKeys = 10;
const maxChunkKeys = 100_000;
/** Large pairs may follow small ones, so a chunk also ends after this many bytes. */
const maxChunkBytes = 4 * 1024 * 1024;

/**
 * `KV.RangeStream`: a range in chunks, all at one revision. The number of keys in a chunk adapts to
 * the size of the pairs. Header, `more` and `count` come with the last chunk.
 */
export function rangeStreamMethod(context: ServiceContext): RpcMethod {
  const method = services.kv.rangeStream;
  return {
    kind: "server-stream",
    path: method.path,
    handle: (bytes, stream) => {
      const fail = (error: unknown): void => stream.fail(toStatus(error));
      try {
        checkCall(context, stream, false);
        const request = method.decodeRequest(bytes);
        checkRangeRequest(request);
        if (hasFilter(request)) throw new ServiceError("range-stream-filter");
        if (!hasStreamOrder(request)) throw new ServiceError("range-stream-sort");
        const begin = (): void => {
          checkRangePermission(context, stream, request);
          context.slices.begin(new ChunkWriter(context, request, stream));
        };
        const admit = (): void => admitRead(context, stream, begin);
        if (request.serializable) whenSerializable(context, fail, admit);
        else whenLinearizable(context, fail, admit);
      } catch (error) {
        fail(error);
      }
    },
  };
}

/**
 * Whether etcd streams ranges in this order: without any order, whatever the target, or by
 * ascending keys.
 */
function hasStreamOrder({ sortOrder, sortTarget }: RangeRequest): boolean {
  if (sortOrder === RangeRequestSortOrder.NONE) return true;
  return sortOrder === RangeRequestSortOrder.ASCEND && sortTarget === RangeRequestSortTarget.KEY;
}

class ChunkWriter implements SlicedTask {
  /** Written chunks belong to the stream, which limits its own buffer. */
  readonly heldBytes = undefined;
  readonly peer: string;
  readonly #context: ServiceContext;
  readonly #stream: RpcStream;
  readonly #cursor: RangeCursor;
  readonly #scannedKeys: number;
  readonly #isCountOnly: boolean;
  #chunkKeys = firstChunkKeys;
  #isEnded = false;

  constructor(context: ServiceContext, request: RangeRequest, stream: RpcStream) {
    this.#context = context;
    this.#stream = stream;
    this.peer = stream.peer;
    this.#cursor = context.member.state.openRange(request);
    this.#scannedKeys = scannedKeysPerSliceOf(request);
    this.#isCountOnly = request.countOnly;
    stream.onDrain(() => context.slices.add(this));
    stream.onCancel(() => {
      this.#isEnded = true;
    });
  }

  get isCancelled(): boolean {
    return this.#isEnded;
  }

  /** Writes a chunk. If the stream is full, the next one follows once it has drained. */
  runSlice(): boolean {
    try {
      checkInstalled(this.#context);
      const cursor = this.#cursor;
      if (!cursor.step(this.#scannedKeys)) return true;
      return this.#writeChunk();
    } catch (error) {
      this.#isEnded = true;
      this.#stream.fail(toStatus(error));
      return false;
    }
  }

  /** @returns Whether there is more to write and the stream has room for it. */
  #writeChunk(): boolean {
    const cursor = this.#cursor;
    const kvs = this.#isCountOnly ? [] : cursor.next(this.#chunkKeys, maxChunkBytes);
    const isLast = this.#isCountOnly || cursor.isDone;
    const { revision, more, count } = cursor;
    const header = isLast ? { revision, raftTerm: this.#context.member.term } : undefined;
    const response = { header, kvs, more: isLast && more, count: isLast ? count : 0 };
    const range = composeRangeResponse(this.#context.headers, response);
    const size = range.reduce((sum, chunk) => sum + chunk.length, 0);
    const listBytes = isLast ? size : (size / Math.max(kvs.length, 1)) * count;
    countListBytes(this.#context.member.state.store.memory, size, listBytes);
    this.#adapt(size);
    const hasRoom = this.#stream.write([streamHead(size), ...range]);
    if (isLast) {
      this.#isEnded = true;
      this.#stream.end();
    }
    return hasRoom && !isLast;
  }

  #adapt(size: number): void {
    const { requestBytesMax } = this.#context.options;
    if (size < requestBytesMax / 2) {
      this.#chunkKeys = Math.min(this.#chunkKeys * 2, maxChunkKeys);
    } else if (size > requestBytesMax * 2) {
      this.#chunkKeys = Math.max(1, this.#chunkKeys >> 1);
    }
  }
}

/** The tag and length of field 1 of `RangeStreamResponse`, which holds a `RangeResponse`. */
function streamHead(size: number): Uint8Array {
  const head = [0x0a];
  let rest = size;
  while (rest >= 128) {
    head.push((rest % 128) + 128);
    rest = Math.floor(rest / 128);
  }
  head.push(rest);
  return Uint8Array.from(head);
}
