/**
 * How a member asks the leader to change the members of the cluster.
 *
 * Request: `term f64 | change`. The term ties it to one leader, as it does for a forwarded batch
 * (see `proposal-queue.ts`). Response: `kind u8`, and for a refusal its code and a sentence.
 */
import {
  decodeMemberChange,
  encodeMemberChange,
  MalformedRequestError,
  MemberChangeError,
  toMemberErrorCode,
  type RequestedMemberChange,
  type RequestId,
} from "@quorate/state-machine";

/** A change, and the request that it belongs to. */
export interface MemberRequest {
  readonly term: number;
  /** The request's id, which is also in the log entry that makes the change. */
  readonly requestId: RequestId;
  readonly change: RequestedMemberChange;
}

/** What the leader decided. */
export type MemberResponse =
  /** The change is in the leader's log. */
  | { readonly kind: "proposed" }
  /**
   * The change is in no log: another one is under way, or the leader is new or about to step down.
   */
  | { readonly kind: "later" }
  /** The change is not allowed, and is in no log. */
  | { readonly kind: "refused"; readonly error: MemberChangeError };

const termBytes = 8;
const responseKinds = ["proposed", "later", "refused"] as const;

/** Encodes a request. */
export function encodeMemberRequest({ term, requestId, change }: MemberRequest): Uint8Array {
  const head = Buffer.allocUnsafe(termBytes);
  head.writeDoubleLE(term, 0);
  return Buffer.concat([head, encodeMemberChange({ requestId, change })]);
}

/** Decodes a request; undefined when it is malformed. */
export function decodeMemberRequest(payload: Uint8Array): MemberRequest | undefined {
  if (payload.length < termBytes) return undefined;
  try {
    const context = decodeMemberChange(payload.subarray(termBytes));
    if (context?.requestId === undefined || context.change.kind === "bootstrap") return undefined;
    const { requestId, change } = context;
    const term = Buffer.from(payload.subarray(0, termBytes)).readDoubleLE(0);
    return { term, requestId, change };
  } catch (error) {
    if (error instanceof MalformedRequestError) return undefined;
    throw error;
  }
}

/** Encodes a response. */
export function encodeMemberResponse(response: MemberResponse): Uint8Array {
  const kind = Buffer.of(responseKinds.indexOf(response.kind));
  if (response.kind !== "refused") return kind;
  const { code, message } = response.error;
  return Buffer.concat([kind, Buffer.from(`${code}\n${message}`)]);
}

/** Decodes a response; undefined when it is malformed. */
export function decodeMemberResponse(payload: Uint8Array): MemberResponse | undefined {
  const kind = responseKinds[payload[0] ?? responseKinds.length];
  if (kind !== "refused") return kind && { kind };
  const [first, message] = Buffer.from(payload.subarray(1)).toString().split("\n", 2);
  const code = toMemberErrorCode(first ?? "");
  if (code === undefined || message === undefined) return undefined;
  return { kind, error: new MemberChangeError(code, message) };
}
