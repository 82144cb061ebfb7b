/**
 * The first frame in each direction of a peer connection. It identifies both sides before they
 * exchange anything of the log, so that members of different clusters never mix, and a removed
 * member learns that it was removed.
 */
import { parseFields } from "@quorate/platform";
import { toMemberId, type MemberId } from "@quorate/raft";

/**
 * The version of the peer protocol. Members with different versions refuse each other. Raise it
 * whenever a frame changes, such as a raft message, a forwarded batch or a lease request, and also
 * when one side begins to rely on new behaviour of the other, as senders of snapshots do on
 * unsolicited pongs.
 */
export const peerProtocolVersion = 4;

/** How the dialling side identifies itself. */
export interface Hello {
  readonly protocol: number;
  /** The release of the dialling side, such as `0.7.0`; see `release-check.ts`. */
  readonly release?: string | undefined;
  readonly clusterId: bigint;
  readonly from: MemberId;
  readonly to: MemberId;
  readonly purpose: "messages" | "snapshot";
  /** Where the dialling member can be reached, for a member that does not know it yet. */
  readonly peerUrls: readonly string[];
}

/** Why a connection was refused. */
export interface Refusal {
  readonly reason: (typeof refusalReasons)[number];
  /** A sentence for the log of the refused member. */
  readonly message: string;
}

/** Encodes a message as the JSON payload of its frame, with ids in hexadecimal. */
export function encodePayload(message: object): Uint8Array {
  const hex = (_key: string, value: unknown): unknown =>
    typeof value === "bigint" ? value.toString(16) : value;
  return Buffer.from(JSON.stringify(message, hex));
}

/** Encodes a hello as the payload of its frame. */
export const encodeHello: (hello: Hello) => Uint8Array = encodePayload;

/** Decodes a hello; undefined if it is malformed. */
export function decodeHello(payload: Uint8Array): Hello | undefined {
  const { protocol, purpose, ...fields } = parseFields(payload);
  const clusterId = parseHex(fields["clusterId"]);
  const from = parseHex(fields["from"]);
  const to = parseHex(fields["to"]);
  if (typeof protocol !== "number" || !from || !to || clusterId === undefined) return undefined;
  if (purpose !== "messages" && purpose !== "snapshot") return undefined;
  const peerUrls = toTexts(fields["peerUrls"]);
  const ids = { clusterId, from: toMemberId(from), to: toMemberId(to) };
  return { protocol, release: toRelease(fields["release"]), ...ids, purpose, peerUrls };
}

/** The release that a peer names in its hello or welcome; undefined if it names none. */
export function toRelease(value: unknown): string | undefined {
  return typeof value === "string" ? /^\d{1,4}\.\d{1,4}\.\d{1,4}/.exec(value)?.[0] : undefined;
}

/** Encodes a refusal as the payload of its frame. */
export const encodeRefusal: (refusal: Refusal) => Uint8Array = encodePayload;

/** Decodes a refusal. If it cannot be read, the reason is `malformed`. */
export function decodeRefusal(payload: Uint8Array): Refusal {
  const { reason: given, message } = parseFields(payload);
  const reason = refusalReasons.find((known) => known === given);
  if (reason === undefined || typeof message !== "string") {
    return { reason: "malformed", message: "Peer refused the connection without a known reason" };
  }
  return { reason, message };
}

const refusalReasons = [
  "protocol-mismatch",
  "cluster-mismatch",
  "wrong-member",
  "unknown-member",
  "removed",
  "busy",
  "malformed",
] as const;

/** The texts in a list from an untrusted source. */
export function toTexts(value: unknown): readonly string[] {
  if (!Array.isArray(value)) return [];
  return value.filter((each) => typeof each === "string");
}

/** Parses a 64-bit id in hexadecimal. */
export function parseHex(value: unknown): bigint | undefined {
  if (typeof value !== "string" || !/^[0-9a-f]{1,16}$/.test(value)) return undefined;
  return BigInt(`0x${value}`);
}
