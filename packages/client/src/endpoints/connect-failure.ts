import { toError } from "../calls/classify-error.ts";
import type { EtcdError } from "../errors.ts";
import { statusCode } from "../calls/status-code.ts";

/**
 * After a failure to connect, callers get its reason for this long, without another attempt.
 * @internal
 */
export const restMillis = 100;

/** The TLS alerts by which a server refuses the client, and how we report them. */
const certificateRefusals: readonly (readonly [RegExp, string])[] = [
  [/alert unknown ca/, "it refused this client's certificate: not from a CA that it trusts"],
  [/alert certificate required/, "it requires a client certificate"],
  [/alert certificate expired/, "it refused this client's certificate: expired or not valid yet"],
  [/alert certificate revoked/, "it refused this client's certificate: revoked"],
  [/alert bad certificate/, "it refused this client's certificate, its log says why"],
];

/** Error texts of Node and OpenSSL, and how we report them. */
const reasons: readonly (readonly [RegExp, string, TlsFailure?])[] = [
  [/ECONNREFUSED/, "connection refused, nobody listens there"],
  [/ENOTFOUND|EAI_AGAIN/, "host not found"],
  [/ENOENT/, "no such socket"],
  [/wrong version number/, "there is no TLS, http:// may be right", "no-tls"],
  ...certificateRefusals.map((each) => [...each, "client-certificate"] as const),
  [/Protocol error/, "no gRPC there, expected a client URL of a member"],
  [
    /Failed to connect|Socket closed|ECONNRESET/,
    "it closed the connection, expected a client URL of a member, with https:// if it has TLS",
  ],
];

/**
 * Why TLS has failed: the server refuses the client's certificate or wants one, its own is not
 * accepted, or it has no TLS.
 */
type TlsFailure = "client-certificate" | "server-certificate" | "no-tls";

const tlsFailures = new WeakMap<Error, TlsFailure>();

/** The error of a call that was never sent. @internal */
export function notConnected(
  method: string,
  { name, connectFailure }: { readonly name: string; readonly connectFailure: string | undefined },
): EtcdError {
  const [reason, tls] = connectFailure === undefined ? [] : explain(connectFailure);
  const details = `No connection established to ${name}${reason === undefined ? "" : `: ${reason}`}`;
  const grpcCode = statusCode.unavailable;
  // What was never sent has no effect, like a read.
  const error = toError({ grpcCode, details, method, safety: "read", endpoint: name });
  if (tls !== undefined) tlsFailures.set(error, tls);
  return error;
}

/** The way in which TLS has caused an error; undefined if it has not. */
export function tlsFailureOf(error: unknown): TlsFailure | undefined {
  return error instanceof Error ? (tlsFailures.get(error) ?? tlsFailureOf(error.cause)) : undefined;
}

function explain(failure: string): readonly [reason: string, tls: TlsFailure | undefined] {
  const known = reasons.find(([pattern]) => pattern.test(failure));
  if (known !== undefined) return [known[1], known[2]];
  return [failure, failure.includes("certificate") ? "server-certificate" : undefined];
}
