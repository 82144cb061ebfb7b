/**
 * The check at the door: a peer whose release is older than the previous one is refused, as in
 * etcd's `cluster_util.go`. Only running processes are judged, so data of any release open.
 *
 * A member names its release in its hello and in its welcome. Those up to 0.6.0 name none, and are
 * told apart by how they welcome a snapshot, which is then not sent: up to 0.4.0 they ask for a
 * SHA-256. 0.5.0 speaks exactly as 0.6.0 does, and passes for it.
 */
import { FrameKind } from "@quorate/member";
import type { Runtime } from "@quorate/platform";
import { previousRelease, upgradeAdvice } from "@quorate/program";
import type { MemberId } from "@quorate/raft";
import { requestFrame } from "./conversation.ts";
import { encodeHello, type Hello, type Refusal } from "./handshake.ts";
import type { PeerSockets } from "./peer-sockets.ts";
import { acceptsCrc } from "./snapshot-file-receiver.ts";

/** Time for a peer to welcome a snapshot. It closes its other connection after 10 s of silence. */
const welcomeTimeoutMillis = 5_000;
/** A refused peer is asked again after this, since it may have been upgraded to 0.6.0. */
const askAgainMillis = 5_000;

const releases = new Intl.Collator("en", { numeric: true });

/** Judges the releases of peers. */
export class ReleaseCheck {
  readonly #sockets: PeerSockets;
  readonly #runtime: Pick<Runtime, "clock" | "timers">;
  /** What was found out about peers that name no release, and when to ask them again. */
  readonly #findings = new Map<MemberId, { isTooOld: boolean; askAgainMillis: number }>();

  constructor(sockets: PeerSockets, runtime: Pick<Runtime, "clock" | "timers">) {
    this.#sockets = sockets;
    this.#runtime = runtime;
  }

  /** Why a peer that names this release, or none, is refused; undefined if it is not. */
  refusalOf(peer: MemberId, release: string | undefined): Refusal | undefined {
    const isTooOld =
      release === undefined
        ? this.#findings.get(peer)?.isTooOld === true
        : releases.compare(release, previousRelease) < 0;
    if (!isTooOld) return undefined;
    const runs = release ?? `a release before ${previousRelease}`;
    // Every release knows this reason, and logs the message with it.
    return {
      reason: "protocol-mismatch",
      message: `Member ${peer.toString(16)} runs ${runs}: ${upgradeAdvice}`,
    };
  }

  /** Finds out about a peer that names no release. If it is busy or silent, nothing changes. */
  async ask(hello: Hello, url: string): Promise<void> {
    const { clock, timers } = this.#runtime;
    if (clock.monotonicMillis() < (this.#findings.get(hello.to)?.askAgainMillis ?? 0)) return;
    const socket = this.#sockets.connect(url);
    const request = [FrameKind.hello, encodeHello({ ...hello, purpose: "snapshot" })] as const;
    const response = await requestFrame(socket, request, timers, welcomeTimeoutMillis)
      .catch(() => undefined)
      .finally(() => socket.destroy());
    if (response?.kind !== FrameKind.welcome) return;
    const isTooOld = response.payload[0] !== acceptsCrc;
    // One that passed is not asked again: it would drop a snapshot that this leader is sending.
    const millis = isTooOld ? clock.monotonicMillis() + askAgainMillis : Infinity;
    this.#findings.set(hello.to, { isTooOld, askAgainMillis: millis });
  }
}
