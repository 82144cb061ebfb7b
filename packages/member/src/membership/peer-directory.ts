/**
 * Which peers this member talks to, and where: the members of its state, and some that the state
 * cannot name.
 *
 * - **Members** are dialled at the address that they last announced, then at the one in the state.
 *   Say B's container restarts with another address. B dials A and announces it, so A finds B at
 *   once, before the state is updated.
 * - **Strangers** talk to this member though it does not know them. Say D was just added and has an
 *   empty state: it knows nobody, yet must listen to the leader to learn who the members are.
 * - **Departing members** were removed a moment ago. They are still served for a while, so that
 *   they learn of their removal from their own log and stop. After that they are refused for good.
 */
import type { Clock } from "@quorate/platform";
import { toMemberId, type MemberId } from "@quorate/raft";
import type { MembershipView } from "@quorate/state-machine";
import type { Reach } from "../consensus/leader-state.ts";
import type { MemberPart } from "../member-part.ts";
import type { MemberTiming } from "../member-timing.ts";
import type { PeerAddress, PeerTransport } from "../peer-transport.ts";

/** What the directory works with. */
export interface PeerDirectoryDependencies {
  readonly memberId: MemberId;
  readonly state: { readonly members: MembershipView };
  readonly transport: Pick<PeerTransport, "setPeers" | "connectedSince">;
  readonly clock: Clock;
  readonly timing: Pick<MemberTiming, "electionTicks" | "tickMillis">;
}

/** Most strangers; another one replaces the one that has been silent for longest. */
const strangersMax = 16;

export class PeerDirectory implements MemberPart {
  readonly #dependencies: PeerDirectoryDependencies;
  #known = new Map<MemberId, PeerAddress>();
  /** Addresses that members have announced. */
  readonly #announced = new Map<MemberId, readonly string[]>();
  /** The one that has been silent for longest comes first. */
  readonly #strangers = new Map<MemberId, PeerAddress>();
  readonly #departing = new Map<
    MemberId,
    { readonly address: PeerAddress; readonly endMillis: number }
  >();
  /** Guards against calls of `admit` that `setPeers` makes itself. */
  #isPublishing = false;

  constructor(dependencies: PeerDirectoryDependencies) {
    this.#dependencies = dependencies;
  }

  /** The members may have changed. */
  update(): void {
    const { state, clock, timing } = this.#dependencies;
    const view = state.members;
    const known = view.members.map(({ id, peerUrls }) => ({ memberId: toMemberId(id), peerUrls }));
    const before = this.#known;
    this.#known = new Map(known.map((address) => [address.memberId, address]));
    const endMillis = clock.monotonicMillis() + 2 * timing.electionTicks * timing.tickMillis;
    for (const [memberId, address] of before) {
      if (!this.#known.has(memberId)) this.#departing.set(memberId, { address, endMillis });
    }
    for (const memberId of this.#announced.keys()) {
      if (!this.#known.has(memberId)) this.#announced.delete(memberId);
    }
    for (const [memberId, { peerUrls }] of this.#strangers) {
      const isKnown = this.#known.has(memberId);
      // The state may be older than the member's address.
      if (isKnown && peerUrls.length > 0) this.#announced.set(memberId, peerUrls);
      if (isKnown || view.isRemoved(memberId)) this.#strangers.delete(memberId);
    }
    this.#publish();
  }

  /**
   * Whether a peer that dials may speak to this member.
   *
   * @param peerUrls - Where it can be dialled, as it announces.
   */
  admit(from: MemberId, peerUrls: readonly string[]): "known" | "removed" {
    if (this.#known.has(from)) {
      if (!this.#isPublishing) this.#note(from, peerUrls);
      return "known";
    }
    if (this.#departing.has(from)) return "known";
    if (this.#dependencies.state.members.isRemoved(from)) return "removed";
    // `setPeers` asks again about existing connections. What a peer announced when it connected may
    // be out of date, and two connections with different addresses would replace each other for
    // ever.
    if (!this.#isPublishing) this.#meet({ memberId: from, peerUrls });
    return "known";
  }

  /** Whether a peer's frame may be accepted. */
  // Hot: one look-up for members.
  accepts(from: MemberId): boolean {
    if (this.#known.has(from)) return true;
    const stranger = this.#strangers.get(from);
    if (stranger !== undefined) {
      this.#strangers.delete(from);
      this.#strangers.set(from, stranger);
      return true;
    }
    return this.admit(from, []) === "known";
  }

  /** Which voters are connected, for the log. */
  reach(voters: readonly MemberId[]): Reach {
    const { memberId, state, transport } = this.#dependencies;
    const unreachable = voters.filter(
      (id) => id !== memberId && transport.connectedSince(id) === undefined,
    );
    const nameOf = (id: MemberId): string => {
      const { name = "", peerUrls = [] } = state.members.get(id) ?? {};
      return `${name || id.toString(16)} (${peerUrls.join(", ")})`;
    };
    return { votersTotal: voters.length, unreachable: unreachable.map(nameOf) };
  }

  tick(nowMillis: number): void {
    let hasChanged = false;
    for (const [memberId, { endMillis }] of this.#departing) {
      if (endMillis > nowMillis) continue;
      this.#departing.delete(memberId);
      hasChanged = true;
    }
    if (hasChanged) this.#publish();
  }

  /** A member announces its address. */
  #note(memberId: MemberId, peerUrls: readonly string[]): void {
    const before = this.#announced.get(memberId) ?? this.#known.get(memberId)?.peerUrls;
    if (peerUrls.length === 0 || peerUrls.join() === before?.join()) return;
    this.#announced.set(memberId, peerUrls);
    this.#publish();
  }

  #meet({ memberId, peerUrls }: PeerAddress): void {
    if (memberId === this.#dependencies.memberId) return;
    const before = this.#strangers.get(memberId);
    // Not every connection says where its peer can be dialled; what another one said still holds.
    const address = peerUrls.length === 0 && before !== undefined ? before : { memberId, peerUrls };
    this.#strangers.delete(memberId);
    const [oldest] = this.#strangers.keys();
    if (this.#strangers.size >= strangersMax && oldest !== undefined) {
      this.#strangers.delete(oldest);
    }
    this.#strangers.set(memberId, address);
    if (before?.peerUrls.join() !== address.peerUrls.join()) this.#publish();
  }

  #publish(): void {
    const departing = [...this.#departing.values()].map(({ address }) => address);
    const known = [...this.#known.values()].map(({ memberId, peerUrls }) => ({
      memberId,
      peerUrls: [...new Set([...(this.#announced.get(memberId) ?? []), ...peerUrls])],
    }));
    this.#isPublishing = true;
    this.#dependencies.transport.setPeers([...known, ...this.#strangers.values(), ...departing]);
    this.#isPublishing = false;
  }
}
