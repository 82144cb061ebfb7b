/**
 * Members tell each other their last digests. Two of them exchange reports when a connection comes
 * up and when one has a new digest.
 */
import { parseFields } from "@quorate/platform";
import type { MemberId } from "@quorate/raft";
import { LeaderRequestKind, type LeaderRequests } from "../leader-requests.ts";
import type { MemberPart } from "../member-part.ts";
import { isDigest, type Digest } from "./digest.ts";

/** Every report names these: 0.6.0 uses a feature only while all its peers name it. */
const ownFeatures = ["users", "digest-1", "lease-checkpoints"] as const;

/** What a member has last said. */
export interface PeerReport {
  readonly digest?: Digest;
}

/** An exchange without a response is given up after this, and a new one begins. */
const timeoutMillis = 10_000;

/** Sends this member's report to its peers, and keeps theirs. */
export class ReportExchange implements MemberPart {
  readonly #requests: Pick<LeaderRequests, "ask">;
  readonly #onReport: () => void;
  readonly #reports = new Map<MemberId, PeerReport>();
  readonly #connected = new Set<MemberId>();
  /** Peers that may lack this member's current report. */
  readonly #due = new Set<MemberId>();
  readonly #asking = new Set<MemberId>();
  #own: PeerReport = {};

  constructor(requests: Pick<LeaderRequests, "ask">, onReport: () => void) {
    this.#requests = requests;
    this.#onReport = onReport;
  }

  /** The last report of a peer, also if it is down now; undefined if this process has had none. */
  of(peer: MemberId): PeerReport | undefined {
    return this.#reports.get(peer);
  }

  /** Sends a new digest of this member to all peers. */
  publish(digest: Digest): void {
    this.#own = { digest };
    for (const peer of this.#connected) this.#due.add(peer);
    this.tick();
  }

  /** Takes the report of a peer, and returns this member's. */
  respond(from: MemberId, payload: Uint8Array): Uint8Array {
    this.#take(from, decodeReport(payload));
    return encodeReport(this.#own);
  }

  handleConnected(peer: MemberId): void {
    this.#connected.add(peer);
    this.#due.add(peer);
  }

  handleDisconnected(peer: MemberId): void {
    this.#connected.delete(peer);
    this.#due.delete(peer);
  }

  tick(): void {
    for (const peer of this.#due) if (!this.#asking.has(peer)) void this.#exchange(peer);
  }

  async #exchange(peer: MemberId): Promise<void> {
    this.#due.delete(peer);
    this.#asking.add(peer);
    const payload = encodeReport(this.#own);
    const response = await this.#requests.ask(
      peer,
      LeaderRequestKind.report,
      payload,
      timeoutMillis,
    );
    this.#asking.delete(peer);
    if (response.kind === "ok") this.#take(peer, decodeReport(response.payload));
    else if (this.#connected.has(peer)) this.#due.add(peer);
  }

  #take(peer: MemberId, report: PeerReport | undefined): void {
    if (report === undefined) return;
    // A response can arrive after a later request of the same peer.
    const known = this.#reports.get(peer)?.digest?.index ?? 0;
    if ((report.digest?.index ?? known) < known) return;
    this.#reports.set(peer, report);
    this.#onReport();
  }
}

function encodeReport(report: PeerReport): Uint8Array {
  return Buffer.from(JSON.stringify({ features: ownFeatures, ...report }));
}

/** Reads a report; undefined if it is malformed. Unknown fields are ignored. */
function decodeReport(payload: Uint8Array): PeerReport | undefined {
  const { features, digest } = parseFields(payload);
  if (!Array.isArray(features)) return undefined;
  // A later release may compute its digests in another way.
  return features.includes("digest-1") && isDigest(digest) ? { digest } : {};
}
