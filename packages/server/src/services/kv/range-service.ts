/** `KV.Range`. Linearizable reads go through the read queue. */
import { services, type RangeRequest } from "@quorate/api";
import type { RpcMethod, UnaryCall } from "@quorate/grpc";
import type { QueuedRead, ReadFailure } from "@quorate/member";
import { keyFromPart, rangeEndNone, type Key } from "@quorate/mvcc";
import { checkRangeRequest } from "@quorate/state-machine";
import { checkCall, checkRangePermission } from "../calls.ts";
import { composePointResponse, composeRangeResponse } from "./range-response.ts";
import { readPointRequest, type PointRequest } from "./range-request.ts";
import { type ReadList, readInSlices } from "./range-slices.ts";
import { admitRead, postponeRead } from "./read-turn.ts";
import type { ServiceContext } from "../service-context.ts";
import { recordRange } from "../service-meter.ts";
import { SharedLists } from "./shared-lists.ts";
import { failureError, learnerError, toStatus } from "../status.ts";

/** The method. */
export function rangeMethod(context: ServiceContext): RpcMethod {
  const point: PointRequest = { keyBegin: 0, keyEnd: 0, isSerializable: false };
  const durations = new PointDurations(context);
  const lists = new SharedLists(context);
  return {
    kind: "unary",
    path: services.kv.range.path,
    handle: (bytes, call) => {
      try {
        // A learner serves serializable reads; `begin` refuses the others.
        checkCall(context, call, true);
        if (readPointRequest(bytes, point)) {
          const key = keyFromPart(bytes, point.keyBegin, point.keyEnd);
          const { isSerializable } = point;
          begin(context, call, new PointRead(context, durations, call, key), isSerializable);
        } else {
          const read = new RangeRead(context, lists, call, bytes);
          begin(context, call, read, read.isSerializable);
        }
      } catch (error) {
        call.fail(toStatus(error));
      }
    },
  };
}

/** Runs a checked read: a serializable one at once, a linearizable one after a read round. */
function begin(
  { member }: ServiceContext,
  call: UnaryCall,
  read: QueuedRead,
  isSerializable: boolean,
): void {
  if (isSerializable) member.readSerializable(read);
  else if (member.isLearner) throw learnerError(call);
  else member.read(read);
}

function postpone(context: ServiceContext, call: UnaryCall, read: QueuedRead): boolean {
  return postponeRead(context, call, () => context.member.readSerializable(read));
}

/** A read of a larger pair takes turns with the other large responses of its connection. */
const maxSmallRowBytes = 4_096;

/** A read of one key at the current revision, which needs neither a query nor a list of pairs. */
// Hot: test/bench/questions/range.ts.
class PointRead implements QueuedRead {
  readonly #context: ServiceContext;
  readonly #durations: PointDurations;
  readonly #call: UnaryCall;
  readonly #key: Key;
  deadlineMillis = 0;

  constructor(context: ServiceContext, durations: PointDurations, call: UnaryCall, key: Key) {
    this.#context = context;
    this.#durations = durations;
    this.#call = call;
    this.#key = key;
  }

  settle(failure: ReadFailure | undefined): void {
    const call = this.#call;
    if (call.isCancelled) return;
    if (failure !== undefined) {
      call.fail(toStatus(failureError(failure)));
      return;
    }
    this.#durations.begin();
    try {
      const { headers, member, access } = this.#context;
      if (access.isEnabled) access.checkRange(call, this.#key, rangeEndNone);
      const { state } = member;
      const row = state.peek(this.#key);
      const isLarge = row !== undefined && row.length > maxSmallRowBytes;
      if (isLarge && postpone(this.#context, call, this)) return;
      const header = headers.field(state.store.currentRevision, member.term);
      call.respond(composePointResponse(header, row));
      this.#durations.end(true);
    } catch (error) {
      this.#durations.end(false);
      call.fail(toStatus(error));
    }
  }
}

/** Of this many reads of one key, one is timed. */
const readsPerTiming = 16;

/**
 * Records how long reads of one key take. Two looks at the clock cost as much as a tenth of such a
 * read, so only some are timed, and those after them count as equally long.
 */
class PointDurations {
  readonly #context: ServiceContext;
  #untimed = 0;
  #beganMillis = 0;
  #seconds = 0;

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  begin(): void {
    if (this.#untimed === 0) this.#beganMillis = this.#context.clock.monotonicMillis();
  }

  end(isOk: boolean): void {
    const { clock, meter } = this.#context;
    if (this.#untimed === 0) {
      this.#seconds = (clock.monotonicMillis() - this.#beganMillis) / 1000;
      this.#untimed = readsPerTiming;
    }
    this.#untimed -= 1;
    (isOk ? meter?.rangeSeconds : meter?.failedRangeSeconds)?.observe(this.#seconds);
  }
}

/** Any other read. */
class RangeRead implements QueuedRead {
  readonly #context: ServiceContext;
  readonly #lists: SharedLists;
  readonly #call: UnaryCall;
  readonly #bytes: Uint8Array;
  readonly #request: RangeRequest;
  deadlineMillis = 0;

  /** @throws RequestError for invalid arguments. */
  constructor(context: ServiceContext, lists: SharedLists, call: UnaryCall, bytes: Uint8Array) {
    this.#request = services.kv.range.decodeRequest(bytes);
    checkRangeRequest(this.#request);
    this.#context = context;
    this.#lists = lists;
    this.#call = call;
    this.#bytes = bytes;
  }

  get isSerializable(): boolean {
    return this.#request.serializable;
  }

  settle(failure: ReadFailure | undefined): void {
    if (failure === undefined) admitRead(this.#context, this.#call, () => this.#read());
    else this.#call.fail(toStatus(failureError(failure)));
  }

  #read(): void {
    const context = this.#context;
    const call = this.#call;
    if (!this.#request.countOnly && postpone(context, call, this)) return;
    const beganMillis = context.clock.monotonicMillis();
    try {
      checkRangePermission(context, call, this.#request);
      const bytes = keyFromPart(this.#bytes, 0, this.#bytes.length);
      const shared = this.#lists.find(bytes, this.#request);
      if (shared !== undefined) {
        const { headers, member } = context;
        call.respond([headers.field(member.state.store.currentRevision, member.term), ...shared]);
        recordRange(context, beganMillis, true);
        return;
      }
      const keep = (list: ReadList): void => this.#lists.keep(bytes, list);
      if (readInSlices(context, this.#request, call, keep)) return;
      const result = context.member.state.range(this.#request);
      const header = { revision: result.revision, raftTerm: context.member.term };
      call.respond(composeRangeResponse(context.headers, { ...result, header }));
      recordRange(context, beganMillis, true);
    } catch (error) {
      recordRange(context, beganMillis, false);
      call.fail(toStatus(error));
    }
  }
}
