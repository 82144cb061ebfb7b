/** After a failure to connect, callers get its reason for this long, without another attempt. @internal */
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
const reasons: readonly (readonly [RegExp, string])[] = [
  [/ECONNREFUSED/, "connection refused, nobody listens there"],
  [/Name resolution failed|ENOTFOUND|EAI_AGAIN/, "host not found"],
  [/ENOENT/, "no such socket"],
  [/wrong version number/, "there is no TLS, http:// may be right"],
  ...certificateRefusals,
  [/Protocol error/, "no gRPC there, expected a client URL of a member"],
  [
    /Failed to connect|Socket closed|ECONNRESET/,
    "it closed the connection, expected a client URL of a member, with https:// if it has TLS",
  ],
];

/** Why there is no connection, in plain words. @internal */
export function toReason(details: string): string {
  const known = reasons.find(([pattern]) => pattern.test(details));
  if (known !== undefined) return known[1];
  return details
    .replace(/^No connection established\. Last error: (Error: )?/, "")
    .replace(/( \([^()]*Z\))?\s*\. Resolution note: .*$/s, "");
}

/** Whether a call failed because the server did not accept the client's certificate, or wanted one. */
export function isCertificateRefusal(error: unknown): boolean {
  // gRPC reports a failed connection only as text, so the reason is found by the table that wrote it.
  return (
    error instanceof Error && certificateRefusals.some(([, text]) => error.message.includes(text))
  );
}

/** Whether a call failed because one side does not accept the other's certificate, or has no TLS. @internal */
export function isTlsMismatch(error: unknown): boolean {
  const reasons = /No connection established to .*(certificate|there is no TLS)/;
  return error instanceof Error && reasons.test(error.message);
}
