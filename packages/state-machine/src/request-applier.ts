// What each kind of request does. Everything that can refuse a request comes before its first
// change. From there on `isMutating` is true, and whatever is thrown then is a bug that stops the
// member. Nothing here reads this member's settings, the time or random numbers, because every
// member must get the same result.
import {
  AlarmRequestAlarmAction,
  AlarmType,
  type AlarmRequest,
  type AlarmResponseInit,
  type CompactionRequest,
  type CompactionResponseInit,
  type DeleteRangeRequest,
  type LeaseCheckpointRequest,
  type LeaseCheckpointResponseInit,
  type LeaseGrantRequest,
  type LeaseGrantResponseInit,
  type LeaseRevokeRequest,
  type LeaseRevokeResponseInit,
  type ResponseHeaderInit,
  type TxnRequest,
} from "@quorate/api";
import { rangeEndNone, type Backend, type MvccStore } from "@quorate/mvcc";
import type { AlarmTable } from "./alarm-table.ts";
import { checkUserRequest } from "./auth-access.ts";
import type { AuthChange } from "./auth-request.ts";
import type { AuthTable } from "./auth-table.ts";
import { MalformedRequestError, RequestError } from "./errors.ts";
import type { ClusterVersionRequest, LeaseExpireRequest } from "./internal-request.ts";
import type { EndedLease } from "./key-changes.ts";
import type { LeaseTable } from "./lease-table.ts";
import type { MemberAttributes, MemberTable } from "./member-table.ts";
import { leaseGrantCostBytes, putCostBytes, txnCostBytes } from "./quota.ts";
import {
  checkDeleteRangeRequest,
  checkLeaseGrantRequest,
  checkPut,
  checkTxnRequest,
  isReadOnlyTxn,
} from "./request-check.ts";
import type {
  AppliedDeleteRange,
  AppliedPut,
  AppliedResponse,
  AppliedTxn,
  AuthResponse,
  LeaseExpireResponse,
  MemberAttributesResponse,
} from "./outcome.ts";
import type { PutCommand } from "./put-command.ts";
import type { DecodedRequest } from "./request.ts";
import type { RequestKind } from "./request-kind.ts";
import { executeDeleteRange, executePath, executePut, preparePath, validatePut } from "./txn.ts";
import { ResponseReads, maxTxnResponseBytes } from "./response-reads.ts";

/** The replicated state that requests change. */
export interface ReplicatedState {
  readonly backend: Backend;
  readonly store: MvccStore;
  readonly leases: LeaseTable;
  readonly alarms: AlarmTable;
  readonly members: MemberTable;
  readonly auth: AuthTable;
}

/**
 * What members ask for by themselves. While users must sign in, all other requests come as those of
 * a user.
 */
const membersMake: ReadonlySet<RequestKind> = new Set([
  "compact",
  "lease-expire",
  "lease-checkpoint",
  "alarm",
  "member-attributes",
  "cluster-version",
]);

/** Row of bucket `meta` with the version that all members can serve. */
export const clusterVersionKey = "clusterVersion";

/** Applies single requests. */
export class RequestApplier {
  readonly #state: ReplicatedState;
  #isMutating = false;
  #costBytes = 0;
  /** Hears of each lease that a request removes. */
  onLeaseEnded: ((lease: EndedLease) => void) | undefined;

  constructor(state: ReplicatedState) {
    this.#state = state;
  }

  /** Whether a request had begun to change the state when it threw. */
  get isMutating(): boolean {
    return this.#isMutating;
  }

  /** The estimated cost of the costliest request since the last call; 0 if none took space. */
  takeCostBytes(): number {
    const bytes = this.#costBytes;
    this.#costBytes = 0;
    return bytes;
  }

  /**
   * Applies one request.
   *
   * @param term - Term of the entry it came in.
   * @param hasCaller - Whether the caller is on this member; if not, pairs are left out of the
   *   response.
   * @throws RequestError or MvccError while {@link RequestApplier.isMutating} is false: refused,
   *   without any effect. Whatever is thrown while it is true is fatal.
   */
  apply(request: DecodedRequest, term: number, hasCaller: boolean): AppliedResponse {
    if (request.kind === "as-user") {
      checkUserRequest(this.#state, request.message);
      return this.#perform(request.message.request, term, hasCaller);
    }
    if (this.#state.auth.isEnabled && !membersMake.has(request.kind))
      throw new RequestError("user-empty", "Cannot apply: nobody is signed in");
    return this.#perform(request, term, hasCaller);
  }

  #perform(request: DecodedRequest, term: number, hasCaller: boolean): AppliedResponse {
    const { kind, message } = request;
    switch (kind) {
      case "put":
        return this.#put(message);
      case "delete-range":
        return this.#deleteRange(message, hasCaller);
      case "txn":
        return this.#txn(message, hasCaller);
      case "compact":
        return { kind, message: this.#compact(message) };
      case "lease-grant":
        return { kind, message: this.#leaseGrant(message) };
      case "lease-revoke":
        return { kind, message: this.#leaseRevoke(message) };
      case "lease-expire":
        return { kind, message: this.#leaseExpire(message, term) };
      case "lease-checkpoint":
        return {
          kind,
          message: {
            ...this.#leaseCheckpoint(message),
            isMarker: message.checkpoints.length === 0,
          },
        };
      case "alarm":
        return { kind, message: this.#alarm(message) };
      case "member-attributes":
        return { kind, message: this.#memberAttributes(message) };
      case "cluster-version":
        return { kind, message: this.#clusterVersion(message) };
      case "auth":
        return { kind, message: this.#auth(message) };
      case "as-user":
        throw new MalformedRequestError("user request");
    }
  }

  // Hot: what `#mutate` does, without a closure.
  #put(put: PutCommand): AppliedPut {
    this.#refuseIfCorrupt();
    this.#refuseIfFull();
    checkPut(put);
    validatePut(this.#state, put);
    const txn = this.#state.store.beginWrite();
    this.#isMutating = true;
    const response = executePut(this.#state, txn, put.key, put);
    txn.end();
    this.#isMutating = false;
    this.#noteCost(putCostBytes(put));
    return response;
  }

  #deleteRange(request: DeleteRangeRequest, hasCaller: boolean): AppliedDeleteRange {
    this.#refuseIfCorrupt();
    checkDeleteRangeRequest(request);
    const txn = this.#state.store.beginWrite();
    return this.#mutate(() => {
      // A single deletion has no fixed limit, like a single range.
      const reads = hasCaller ? new ResponseReads(this.#state.store.memory, Infinity) : undefined;
      const response = executeDeleteRange(this.#state, txn, request, reads);
      txn.end();
      return reads?.cutBy === undefined ? response : { ...response, cutBy: reads.cutBy };
    });
  }

  // Hot: as `#put`.
  #txn(request: TxnRequest, hasCaller: boolean): AppliedTxn {
    if (!isReadOnlyTxn(request)) this.#refuseIfCorrupt();
    const costBytes = txnCostBytes(request);
    if (costBytes > 0) this.#refuseIfFull();
    checkTxnRequest(request, Number.POSITIVE_INFINITY);
    const path = preparePath(this.#state, request);
    const txn = this.#state.store.beginWrite();
    this.#isMutating = true;
    const reads = hasCaller
      ? new ResponseReads(this.#state.store.memory, maxTxnResponseBytes)
      : undefined;
    const operations = executePath(this.#state, txn, path, reads);
    const revision = txn.end();
    this.#isMutating = false;
    this.#noteCost(costBytes);
    const cutBy = reads?.cutBy;
    const isCut = cutBy !== undefined;
    return { kind: "txn", revision, succeeded: path.succeeded, isCut, cutBy, operations };
  }

  #compact({ revision }: CompactionRequest): CompactionResponseInit {
    this.#refuseIfCorrupt();
    const { store } = this.#state;
    // This throws before it changes anything. The removal continues in the background;
    // `compactionFinished` of the store waits for it, and resolves too if the store closes first.
    store.scheduleCompaction(revision).catch(() => undefined);
    return { header: this.#header() };
  }

  #leaseGrant(request: LeaseGrantRequest): LeaseGrantResponseInit {
    this.#refuseIfCorrupt();
    this.#refuseIfFull();
    checkLeaseGrantRequest(request);
    const { id } = request;
    const { leases } = this.#state;
    if (id === 0n) throw new RequestError("lease-not-found", "Cannot grant lease: its id is 0");
    if (leases.has(id)) {
      throw new RequestError("lease-exists", `Cannot grant lease ${id}: it exists`);
    }
    const ttl = Math.max(request.ttl, 1);
    this.#noteCost(leaseGrantCostBytes);
    return this.#mutate(() => {
      leases.grant(id, ttl);
      return { header: this.#header(), id, ttl };
    });
  }

  #leaseRevoke({ id }: LeaseRevokeRequest): LeaseRevokeResponseInit {
    this.#refuseIfCorrupt();
    if (!this.#state.leases.has(id)) {
      throw new RequestError("lease-not-found", `Cannot revoke lease ${id}: it does not exist`);
    }
    this.#removeLease(id);
    return { header: this.#header() };
  }

  #leaseExpire(request: LeaseExpireRequest, term: number): LeaseExpireResponse {
    this.#refuseIfCorrupt();
    if (request.term !== term) return { expired: [], isVoid: true };
    const expired: bigint[] = [];
    for (const id of request.ids) {
      if (!this.#state.leases.has(id)) continue;
      this.#removeLease(id);
      expired.push(id);
    }
    return { expired, isVoid: false };
  }

  #leaseCheckpoint({ checkpoints }: LeaseCheckpointRequest): LeaseCheckpointResponseInit {
    return this.#mutate(() => {
      for (const { id, remainingTtl } of checkpoints) {
        this.#state.leases.checkpoint(id, Math.max(remainingTtl, 0));
      }
      return { header: this.#header() };
    });
  }

  #alarm({ action, alarm, memberId }: AlarmRequest): AlarmResponseInit {
    const { alarms } = this.#state;
    const affected = { memberId, alarm };
    return this.#mutate(() => {
      const header = this.#header();
      switch (action) {
        case AlarmRequestAlarmAction.GET:
          return { header, alarms: alarms.list(alarm) };
        case AlarmRequestAlarmAction.ACTIVATE:
          if (alarm === AlarmType.NONE) return { header };
          alarms.activate(affected);
          return { header, alarms: [affected] };
        case AlarmRequestAlarmAction.DEACTIVATE:
          return { header, alarms: alarms.deactivate(affected) ? [affected] : [] };
        default:
          return { header };
      }
    });
  }

  #memberAttributes(attributes: MemberAttributes): MemberAttributesResponse {
    return this.#mutate(() => ({ isMember: this.#state.members.publish(attributes) }));
  }

  #clusterVersion(request: ClusterVersionRequest): ClusterVersionRequest {
    return this.#mutate(() => {
      this.#state.backend.put("meta", clusterVersionKey, Buffer.from(request.version, "utf8"));
      return request;
    });
  }

  #auth(change: AuthChange): AuthResponse {
    const make = this.#state.auth.prepare(change);
    return this.#mutate(() => {
      make();
      return { header: this.#header() };
    });
  }

  /** Deletes a lease and its keys, in one revision and in key order. */
  #removeLease(id: bigint): void {
    const { leases, store } = this.#state;
    const keys = leases.keysOf(id);
    const txn = keys.length === 0 ? undefined : store.beginWrite();
    this.#mutate(() => {
      for (const key of keys) txn?.deleteRange(key, rangeEndNone);
      txn?.end();
      leases.remove(id);
    });
    this.onLeaseEnded?.({ id, keys, revision: store.currentRevision });
  }

  #header(): ResponseHeaderInit {
    return { revision: this.#state.store.currentRevision };
  }

  #noteCost(bytes: number): void {
    if (bytes > this.#costBytes) this.#costBytes = bytes;
  }

  #refuseIfCorrupt(): void {
    if (this.#state.alarms.isRaised(AlarmType.CORRUPT)) {
      throw new RequestError("corrupt", "Cannot write: the CORRUPT alarm is raised");
    }
  }

  #refuseIfFull(): void {
    if (this.#state.alarms.isRaised(AlarmType.NOSPACE)) {
      throw new RequestError("no-space", "Cannot write: the NOSPACE alarm is raised");
    }
  }

  /** Runs changes; when they throw, {@link RequestApplier.isMutating} stays true. */
  #mutate<T>(change: () => T): T {
    this.#isMutating = true;
    const result = change();
    this.#isMutating = false;
    return result;
  }
}
