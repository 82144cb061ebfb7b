/**
 * What all methods share: decoding, the checks before a request, and turning errors into statuses.
 */
import { memberQuarantined, type Method, type RangeRequest } from "@quorate/api";
import type { RpcCall, RpcMethod, UnaryCall } from "@quorate/grpc";
import { ListenedRead, type ReadListener, toProposal } from "@quorate/member";
import { keyFromBytes } from "@quorate/mvcc";
import { codeOf, messageOf, ReadTooLargeError } from "@quorate/platform";
import type { DecodedRequest, RequestOutcome, ResponseMessages } from "@quorate/state-machine";
import { proposeAs } from "./auth/user-proposal.ts";
import type { Identity } from "./auth/tokens.ts";
import { failureError, internalStatus, learnerError, ServiceError, toStatus } from "./status.ts";
import type { ServiceContext } from "./service-context.ts";

/** How a unary method responds. Call `ok`, `fail` or `call.respond`, once. */
export interface Reply<Response> {
  readonly call: UnaryCall;
  ok(response: Response): void;
  readonly fail: (error: unknown) => void;
}

/** The code of a unary method. It gets the message and its bytes, and may throw. */
export type UnaryBody<Request, Response> = (
  request: Request,
  reply: Reply<Response>,
  bytes: Uint8Array,
) => void;

/** Exceptions to the checks that every call passes first. */
export interface CallRules {
  /** Whether a learner serves the call, too. @default false */
  readonly isServedByLearner?: boolean;
  /** Whether a quarantined member serves it; only for what helps to examine one. @default false */
  readonly isDiagnostic?: boolean;
}

/**
 * Refuses calls that this member cannot serve now.
 *
 * @param hasLeader - Whether calls that require a leader pass. @default whether one is known now
 * @throws ServiceError
 */
export function checkCall(
  context: ServiceContext,
  call: RpcCall,
  isServedByLearner: boolean,
  hasLeader: boolean = context.member.leader !== undefined,
): void {
  if (context.member.isQuarantined) throw new ServiceError("corrupt", memberQuarantined);
  checkDiagnosticCall(context, call, isServedByLearner, hasLeader);
}

function checkDiagnosticCall(
  { member }: ServiceContext,
  call: RpcCall,
  isServedByLearner: boolean,
  hasLeader: boolean = member.leader !== undefined,
): void {
  if (!isServedByLearner && member.isLearner) throw learnerError(call);
  if (!hasLeader && call.header("hasleader") === "true") throw new ServiceError("no-leader");
  if (member.isRestoring) throw new ServiceError("timeout-applied-index");
}

/** @throws ServiceError, RequestError unless the caller may read all keys of the range. */
export function checkRangePermission(
  { access }: ServiceContext,
  call: RpcCall,
  { key, rangeEnd }: RangeRequest,
): void {
  if (access.isEnabled) access.checkRange(call, keyFromBytes(key), keyFromBytes(rangeEnd));
}

/** Ends a call with the status for an error. One that the client cannot be told about is logged. */
export function failCall(context: ServiceContext, call: RpcCall, error: unknown): void {
  const { logger, clock } = context;
  const status = toStatus(error);
  if (status === internalStatus) logger.error("request failed", { error: String(error) });
  const isLimit = error instanceof ReadTooLargeError || limitCodes.has(codeOf(error));
  if (isLimit && clock.monotonicMillis() >= (quietUntil.get(context) ?? -Infinity)) {
    quietUntil.set(context, clock.monotonicMillis() + 1_000);
    logger.warn("request exceeds a limit", { remote: call.peer, reason: messageOf(error) });
  }
  call.fail(status);
}

/** Clients match etcd's words for these, so the figure goes to the log, once a second at most. */
const limitCodes = new Set<unknown>([
  "request-too-large",
  "too-many-operations",
  "lease-ttl-too-large",
]);
const quietUntil = new WeakMap<ServiceContext, number>();

/** @throws ServiceError `request-too-large` for a request that must not enter the log. */
export function checkSize({ options }: ServiceContext, { length }: Uint8Array): void {
  if (length <= options.requestBytesMax) return;
  const message = `the request has ${length} bytes, and --max-request-bytes is ${options.requestBytesMax}`;
  throw Object.assign(new ServiceError("request-too-large"), { message });
}

/** Makes a method of the RPC server from its description and code. */
export function unary<Request, RequestInit, Response, ResponseInit>(
  context: ServiceContext,
  method: Method<"unary", Request, RequestInit, Response, ResponseInit>,
  body: UnaryBody<Request, ResponseInit>,
  { isServedByLearner = false, isDiagnostic = false }: CallRules = {},
): RpcMethod {
  const check = isDiagnostic ? checkDiagnosticCall : checkCall;
  return {
    kind: "unary",
    path: method.path,
    handle: (bytes, call) => {
      const reply = replyTo(context, call, method.encodeResponse);
      try {
        check(context, call, isServedByLearner);
        body(method.decodeRequest(bytes), reply, bytes);
      } catch (error) {
        reply.fail(error);
      }
    },
  };
}

/**
 * Makes a unary method that decodes its request and encodes its response itself. `handle` may
 * throw, and may keep the bytes in a proposal.
 */
export function rawUnary(
  context: ServiceContext,
  path: string,
  handle: (bytes: Uint8Array, call: UnaryCall) => void,
): RpcMethod {
  return {
    kind: "unary",
    path,
    handle: (bytes, call) => {
      try {
        checkCall(context, call, false);
        handle(context.member.detachFromBuffer(bytes), call);
      } catch (error) {
        failCall(context, call, error);
      }
    },
  };
}

function replyTo<Response>(
  context: ServiceContext,
  call: UnaryCall,
  encode: (response: Response) => Uint8Array,
): Reply<Response> {
  const fail = (error: unknown): void => failCall(context, call, error);
  const ok = (response: Response): void => {
    // Often called back by a promise, a timer or the log, where nobody would catch an exception.
    try {
      call.respond([encode(response)]);
    } catch (error) {
      fail(error);
    }
  };
  return { call, ok, fail };
}

/**
 * A request for the log and the callbacks for its outcome. Only for kinds that are rare: see
 * `kv-call.ts` for the others.
 */
export interface ProposeRequest<Kind extends keyof ResponseMessages> {
  /** The call whose trace is continued. */
  readonly call?: RpcCall;
  /** Whose permissions count; undefined: this member asks for it, or nobody needs to sign in. */
  readonly identity?: Identity | undefined;
  readonly decoded: DecodedRequest & { readonly kind: Kind };
  readonly bytes: Uint8Array;
  readonly onResponse: (response: ResponseMessages[Kind]) => void;
  readonly onError: (error: unknown) => void;
}

/**
 * Sends a request through the log.
 *
 * @throws ServiceError `request-too-large`.
 */
export function propose<Kind extends keyof ResponseMessages>(
  context: ServiceContext,
  { call, identity, decoded, bytes, onResponse, onError }: ProposeRequest<Kind>,
): void {
  const { member, logger } = context;
  checkSize(context, bytes);
  const proposal = toProposal(decoded, member.detachFromBuffer(bytes), (outcome, failure) => {
    if (outcome === undefined) {
      onError(failureError(failure?.reason ?? "stopped"));
    } else if (outcome.kind === "refused") {
      onError(outcome.error);
    } else {
      // Called while applying the log: a response that cannot be encoded must not end the process.
      try {
        onResponse(toMessage(decoded.kind, outcome));
      } catch (error) {
        logger.error("cannot respond", { kind: decoded.kind, error: String(error) });
        onError(error);
      }
    }
  });
  proposeAs(context, identity, proposal, call);
}

/** The message of the response. An outcome of another kind is a bug. */
function toMessage<Kind extends keyof ResponseMessages>(
  kind: Kind,
  outcome: RequestOutcome,
): ResponseMessages[Kind] {
  if (outcome.kind !== kind || !("message" in outcome)) {
    throw new Error(`Cannot respond to ${kind}: got ${outcome.kind}`);
  }
  return outcome.message as ResponseMessages[Kind];
}

/**
 * Runs `body` once the state includes everything that was committed before this call. Errors thrown
 * by `body` go to `onError`.
 */
export function whenLinearizable(
  { member }: ServiceContext,
  onError: (error: unknown) => void,
  body: () => void,
): void {
  member.readIndex(toReadListener(onError, body));
}

/**
 * The same for a read that may be stale. It waits only after a restart, until the state is at least
 * as new as what clients saw before.
 */
export function whenSerializable(
  { member }: ServiceContext,
  onError: (error: unknown) => void,
  body: () => void,
): void {
  member.readSerializable(new ListenedRead(toReadListener(onError, body)));
}

function toReadListener(onError: (error: unknown) => void, body: () => void): ReadListener {
  return (failure) => {
    if (failure !== undefined) {
      onError(failureError(failure));
      return;
    }
    try {
      body();
    } catch (error) {
      onError(error);
    }
  };
}
