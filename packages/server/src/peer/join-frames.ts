/**
 * The requests and responses of `--join` on the wire: one frame each, on a connection of their own.
 *
 * ```
 * | HMAC-SHA-256, 32 bytes | JSON |
 * ```
 *
 * The key is the join token, which therefore never travels; without a token it is empty. A request
 * has a random nonce, and the HMAC of a response also covers that of its request, so that an old
 * response cannot be replayed.
 */
import { createHmac, randomUUID, timingSafeEqual } from "node:crypto";
import {
  type AskPeer,
  FrameKind,
  type JoinRequest,
  type JoinResponse,
  urlShapeProblem,
} from "@quorate/member";
import { type Fields, parseFields, type Timers, toFields } from "@quorate/platform";
import { requestFrame } from "./conversation.ts";
import { decodeRefusal, encodePayload, encodeRefusal, parseHex, toTexts } from "./handshake.ts";
import { describeFailure } from "./peer-link.ts";
import type { PeerSockets } from "./peer-sockets.ts";
import { toOrder, toReport } from "./recovery-frames.ts";

/**
 * Turns the payload of a request into the frame of its response; undefined closes the connection.
 */
export type JoinResponder = (payload: Uint8Array) => readonly [FrameKind, Uint8Array] | undefined;

/** Covers a name server that is down (5 s), and a TLS handshake with round trips of a second. */
const responseTimeoutMillis = 10_000;
const macBytes = 32;
const noBytes = new Uint8Array(0);

/** Makes the function that sends requests. */
export function createAsk(
  token: string | undefined,
  sockets: PeerSockets,
  timers: Timers,
): AskPeer {
  return async (url, request) => {
    const signed = sign({ ...request, nonce: randomUUID() }, token, noBytes);
    const frame = [FrameKind.joinRequest, signed] as const;
    const socket = sockets.connect(url);
    const { kind, payload } = await requestFrame(socket, frame, timers, responseTimeoutMillis)
      .catch((cause: unknown) => {
        throw new Error(describeFailure(cause), { cause });
      })
      .finally(() => socket.destroy());
    if (kind === FrameKind.refusal) {
      const { reason, message } = decodeRefusal(payload);
      throw new Error(reason === "unknown-member" ? message : "it runs without --join");
    }
    const response = toResponse(verify(payload, token, signed.subarray(0, macBytes)) ?? {});
    if (kind === FrameKind.joinResponse && response !== undefined) return response;
    throw new Error("its response is not valid for this join token");
  };
}

/** Makes the function that serves requests. Only those with the right token reach `respond`. */
export function createResponder(
  token: string | undefined,
  respond: (request: JoinRequest) => JoinResponse | undefined,
): JoinResponder {
  return (payload) => {
    const request = toRequest(verify(payload, token, noBytes) ?? {});
    if (request === undefined) {
      const message = "it has another token; expected the same --join-token-file on all members";
      return [FrameKind.refusal, encodeRefusal({ reason: "unknown-member", message })];
    }
    const response = respond(request);
    const mac = payload.subarray(0, macBytes);
    return response && [FrameKind.joinResponse, sign(response, token, mac)];
  };
}

function sign(message: object, token: string | undefined, requestMac: Uint8Array): Uint8Array {
  const json = encodePayload(message);
  return Buffer.concat([macOf(json, token, requestMac), json]);
}

function verify(
  payload: Uint8Array,
  token: string | undefined,
  requestMac: Uint8Array,
): Fields | undefined {
  if (payload.length < macBytes) return undefined;
  const json = payload.subarray(macBytes);
  const isSigned = timingSafeEqual(payload.subarray(0, macBytes), macOf(json, token, requestMac));
  return isSigned ? parseFields(json) : undefined;
}

function macOf(json: Uint8Array, token: string | undefined, requestMac: Uint8Array): Uint8Array {
  return createHmac("sha256", token ?? "")
    .update(requestMac)
    .update(json)
    .digest();
}

function toRequest(fields: Fields): JoinRequest | undefined {
  const newcomer = toNewcomer(fields);
  const clusterId = parseHex(fields["clusterId"]);
  const isLearner = fields["isLearner"] === true;
  return newcomer && { ...newcomer, clusterId, isLearner, order: toOrder(fields["order"]) };
}

function toResponse(fields: Fields): JoinResponse | undefined {
  const { kind, standing, problem } = fields;
  const report = toReport(fields["report"]);
  if (kind === "standby") return { kind, report };
  if (kind === "empty") {
    const newcomer = toNewcomer(fields);
    const isUnclaimed = fields["isUnclaimed"] === true;
    const joinUrls = toTexts(fields["joinUrls"]);
    const [evidence] = toTexts([fields["evidence"]]);
    return newcomer && { kind, ...newcomer, joinUrls, isUnclaimed, evidence, report };
  }
  const clusterId = parseHex(fields["clusterId"]);
  const listed: unknown = fields["founders"];
  if (kind !== "member" || clusterId === undefined || !Array.isArray(listed)) return undefined;
  if (standing !== "member" && standing !== "removed" && standing !== "unknown") return undefined;
  const founders = listed.map((each) => toNewcomer(toFields(each)));
  if (typeof problem !== "string" || !founders.every((each) => each !== undefined))
    return undefined;
  const leaderUrls = toPeerUrls(fields["leaderUrls"]);
  const isLearner = fields["isLearner"] === true;
  return { kind, clusterId, standing, founders, leaderUrls, isLearner, problem, report };
}

function toNewcomer(fields: Fields): Pick<JoinRequest, "id" | "name" | "peerUrls"> | undefined {
  const { name } = fields;
  const id = parseHex(fields["id"]);
  const peerUrls = toPeerUrls(fields["peerUrls"]);
  return id && typeof name === "string" && peerUrls.length > 0 ? { id, name, peerUrls } : undefined;
}

/** The URLs in a list from a peer that can be dialled. */
export function toPeerUrls(value: unknown): readonly string[] {
  return toTexts(value).filter((url) => urlShapeProblem(url) === undefined);
}
