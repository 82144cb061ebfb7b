import { normalizePeerUrls } from "@quorate/state-machine";
import { FrameKind } from "@quorate/member";
import type { Timers } from "@quorate/platform";
import type { MemberId } from "@quorate/raft";
import { requestFrame } from "./conversation.ts";
import { encodeHello, peerProtocolVersion, type Hello } from "./handshake.ts";
import { PeerSockets } from "./peer-sockets.ts";

/** The identity of this member. */
export interface OwnIdentity {
  readonly clusterId: bigint;
  readonly memberId: MemberId;
}

/** Where other members can reach this one. */
export interface OwnAddress {
  /** The URLs to announce to peers, the most likely first. */
  readonly peerUrls: (known: readonly string[]) => readonly string[];
  /** Whether to update the cluster: only the configured URLs lead here, not those that it knows. */
  readonly hasMoved: Promise<boolean>;
}

/**
 * Finds out under which URLs other members can reach this process, which must be listening already.
 *
 * The URLs that the cluster knows normally win, because `--initial-advertise-peer-urls` only
 * describes the first start. The exception is a member that has moved, such as a container that was
 * restarted with another address: then only the configured URLs lead here.
 *
 * @param known - The URLs that the cluster knows; undefined for a member that starts for the first
 *   time.
 */
export async function findOwnAddress(
  known: readonly string[] | undefined,
  setting: readonly string[],
  identity: OwnIdentity,
  timers: Timers,
  sockets: PeerSockets = new PeerSockets(),
): Promise<OwnAddress> {
  const leadsHere = async (urls: readonly string[]): Promise<boolean> => {
    const results = urls.map((url) => isWelcomed(url, identity, timers, sockets));
    return (await Promise.all(results)).includes(true);
  };
  const isSame = known === undefined || [...known].sort().join() === [...setting].sort().join();
  if (!isSame && setting.some(isLocal) && !known.every(isLocal)) {
    // The setting is the default, because the member was restarted without one.
    return { peerUrls: (now) => now, hasMoved: Promise.resolve(false) };
  }
  const isHere = !isSame && (await leadsHere(setting));
  return {
    peerUrls: (now) => [...new Set(isHere ? [...setting, ...now] : [...now, ...setting])],
    hasMoved: isHere
      ? leadsHere(known).then((isStillHere) => !isStillHere)
      : Promise.resolve(false),
  };
}

/** Whether a URL leads every machine to itself. */
function isLocal(url: string): boolean {
  const { protocol, hostname } = new URL(url);
  return protocol === "unix:" || /^(localhost|127\..*|0\.0\.0\.0|\[::1?\])$/.test(hostname);
}

/** A process that dials itself needs no network, so a longer wait means that nothing is there. */
const responseTimeoutMillis = 2_000;

/** Dials a URL. Only this member accepts its own hello; any other listener refuses it. */
async function isWelcomed(
  url: string,
  { clusterId, memberId }: OwnIdentity,
  timers: Timers,
  sockets: PeerSockets,
): Promise<boolean> {
  const hello: Hello = {
    protocol: peerProtocolVersion,
    clusterId,
    from: memberId,
    to: memberId,
    purpose: "messages",
    peerUrls: [],
  };
  try {
    const socket = sockets.connect(url);
    const request = [FrameKind.hello, encodeHello(hello)] as const;
    const { kind } = await requestFrame(socket, request, timers, responseTimeoutMillis);
    socket.destroy();
    return kind === FrameKind.welcome;
  } catch {
    return false;
  }
}

/** A member's peer URLs, as the cluster records them. */
export function ownPeerUrlsOf(member: {
  readonly advertisePeerUrls: readonly string[];
}): readonly string[] {
  return normalizePeerUrls(member.advertisePeerUrls.map((url) => url.replace(/\/$/, "")));
}
