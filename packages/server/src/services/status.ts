/**
 * The only mapping from errors of the lower packages to errors on the wire. It does not compile if
 * an error is missing.
 */
import { DecodeError, toWireError, unmarshalFailure, type WireErrorCode } from "@quorate/api";
import { StatusCode, type RpcCall, type RpcStatus } from "@quorate/grpc";
import type { ProposalFailure, ReadFailure } from "@quorate/member";
import { MvccError, type MvccErrorCode } from "@quorate/mvcc";
import { ReadTooLargeError } from "@quorate/platform";
import { StateMachineError, type StateMachineErrorCode } from "@quorate/state-machine";

/** An error raised by a service itself, with its code on the wire. */
export class ServiceError extends Error {
  override readonly name = "ServiceError";
  readonly code: WireErrorCode;
  readonly status: RpcStatus;

  constructor(code: WireErrorCode, status: RpcStatus = toWireError(code)) {
    super(status.message);
    this.code = code;
    this.status = status;
  }
}

/**
 * The error of a learner for a call that it does not serve.
 *
 * Go clients since etcd 3.5 recognise the text and try another member; they also send their API
 * version. Older clients try another member only if the code is UNAVAILABLE, as it was in etcd at
 * the time.
 */
export function learnerError(call: Pick<RpcCall, "header">): ServiceError {
  const code = "not-supported-for-learner";
  if (call.header("client-api-version") !== undefined) return new ServiceError(code);
  return new ServiceError(code, { ...toWireError(code), code: StatusCode.UNAVAILABLE });
}

/** Errors that end the process or never reach a client. If one does, it is reported as INTERNAL. */
const internal = "internal";

/** The codes that the wire does not have. All others keep their names. */
const domainErrors = {
  "malformed-batch": internal,
  "malformed-request": internal,
  "apply-failed": internal,
  "revision-exhausted": "no-space",
  "backend-foreign-file": internal,
  "backend-failed": internal,
  "backend-closed": "stopped",
  "disk-full": "no-space",
  "store-corrupt": internal,
} as const satisfies Record<
  Exclude<StateMachineErrorCode | MvccErrorCode, WireErrorCode>,
  WireErrorCode | typeof internal
>;

function isDomainOnly(code: string): code is keyof typeof domainErrors {
  return Object.hasOwn(domainErrors, code);
}

/** The error for a read or proposal without an outcome. */
export function failureError(reason: ReadFailure | ProposalFailure["reason"]): ServiceError {
  return new ServiceError(reason);
}

/** The status for unexpected errors. */
export const internalStatus: RpcStatus = {
  code: StatusCode.INTERNAL,
  message: "etcdserver: internal error",
};

/** The status for anything that was thrown. Clients do not see the text of unexpected errors. */
export function toStatus(error: unknown): RpcStatus {
  if (error instanceof ServiceError) return error.status;
  // Clients know these words from etcd's transport, and do not conclude from them that a write has
  // failed.
  if (error instanceof ReadTooLargeError)
    return {
      code: StatusCode.RESOURCE_EXHAUSTED,
      message: `trying to send message larger than max: ${error.message}`,
    };
  if (error instanceof DecodeError) return unmarshalFailure(error.message);
  if (error instanceof StateMachineError || error instanceof MvccError) {
    const code = isDomainOnly(error.code) ? domainErrors[error.code] : error.code;
    if (code !== internal) return toWireError(code);
  }
  return internalStatus;
}
