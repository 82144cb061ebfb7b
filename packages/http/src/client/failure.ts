import { codeOf, messageOf, systemReason } from "@quorate/platform";

/** Says why a request or a file has failed, in a few words. */
export function reasonOf(error: unknown): string {
  const code = codeOf(error);
  return typeof code === "string" ? systemReason(code) : messageOf(error);
}

/**
 * Says why a connection that trusts only Node's CAs has failed, and what to do if another CA is the
 * cause.
 */
export function connectionReason(error: unknown): string {
  const reason = reasonOf(error);
  return /^UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)|^(DEPTH_ZERO_)?SELF_SIGNED/.test(reason)
    ? `${reason}, its certificate is not from a trusted CA: name the CA's file in NODE_EXTRA_CA_CERTS`
    : reason;
}

/** A request has reached its time limit. */
export class LateError extends Error {}

/** The error of a request whose signal has aborted. */
export function abortErrorOf({ reason }: AbortSignal): Error {
  const isLate = reason instanceof Error && reason.name === "TimeoutError";
  return isLate
    ? new LateError("it has not responded in time")
    : new Error("the request was cancelled");
}

/** Whether the server has closed the connection before it responded. */
export function isReset(error: unknown): boolean {
  return /^(ECONNRESET|EPIPE)$/.test(String(codeOf(error)));
}

const unverified = new WeakSet<object>();

/** Records that a connection has failed because the server's certificate was not trusted. */
export function markUnverified(error: Error): void {
  unverified.add(error);
}

/**
 * Whether a request has failed because of the server's certificate. Nothing was sent to the server
 * then.
 */
export function isUnverified(error: unknown): boolean {
  return error instanceof Error && unverified.has(error);
}
