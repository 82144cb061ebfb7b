/**
 * Whether members are too slow to tell that the holder of a lease is dead.
 *
 * A member is *saturated* while a renewal would wait in it for a quarter of an election timeout:
 * because its event loop is late, or because sockets, handshakes or log entries pile up. It stays so
 * for as long again, up to ten seconds, in which clients catch up. Followers tell the leader.
 *
 *     delay        ____|^^^^^^^^|__________
 *     saturated    ____|^^^^^^^^^^^^^^^^^|_
 *
 * A member that is dead reports nothing, so the leases of a zone that dies expire on time.
 */
import type { MemberId } from "@quorate/raft";
import { LeaderRequestKind, type LeaderRequests } from "../leader-requests.ts";
import type { MemberContext } from "../member-context.ts";
import type { MemberPart } from "../member-part.ts";
import { decodeSeconds, encodeSeconds } from "./lease-frames.ts";

type Dependencies = Pick<MemberContext, "clock" | "timing" | "remoteLeader" | "logger">;

/** What the queues of a member tell a {@link Saturation} at each tick. */
export interface Backlogs {
  /** How long the oldest committed entry has waited to be applied. */
  applyMillis(nowMillis: number): number;
  /** How long the oldest renewal has waited since a quorum confirmed it. */
  renewalMillis(nowMillis: number): number;
}

const maxCatchUpMillis = 10_000;
/** The least time between two reports to the leader, unless the last one is about to run out. */
const reportMillis = 1_000;

/** Measures the delay of this member, and keeps the reports of the others. */
export class Saturation implements MemberPart {
  /** How far the event loop, or applying, was behind at the last tick. */
  busyMillis = 0;
  readonly #dependencies: Dependencies;
  readonly #requests: Pick<LeaderRequests, "ask">;
  readonly #backlogs: Backlogs;
  readonly #peers = new Map<MemberId, number>();
  /** The longest delay that was noted since the last tick, and in the interval before it. */
  #notedMillis = 0;
  #earlierMillis = 0;
  #tickedMillis = Infinity;
  #lookedMillis = Infinity;
  #sinceMillis = 0;
  #untilMillis = -Infinity;
  /** The end of the saturation, as the leader was last told. */
  #reportedMillis = -Infinity;
  #isLogged = false;

  constructor(
    dependencies: Dependencies,
    requests: Pick<LeaderRequests, "ask">,
    backlogs: Backlogs,
  ) {
    this.#dependencies = dependencies;
    this.#requests = requests;
    this.#backlogs = backlogs;
  }

  /** How long this member has been saturated; 0 if it is not. */
  get lastingMillis(): number {
    const nowMillis = this.#dependencies.clock.monotonicMillis();
    this.look(nowMillis);
    return nowMillis < this.#untilMillis ? nowMillis - this.#sinceMillis : 0;
  }

  /** Records that something has waited which every renewal may have to wait for. */
  note(delayMillis: number): void {
    this.#notedMillis = Math.max(this.#notedMillis, delayMillis);
  }

  /**
   * The monotonic time until which a lease must not expire.
   *
   * @param via - The member through which it was last renewed; undefined if it may be any.
   */
  untilMillis(via: MemberId | undefined): number {
    const others = via === undefined ? Math.max(...this.#peers.values()) : this.#peers.get(via);
    return Math.max(this.#untilMillis, others ?? -Infinity);
  }

  /** Brings the verdict up to date. After a standstill, other timers may run before the tick. */
  look(nowMillis: number): void {
    const { electionTicks, tickMillis } = this.#dependencies.timing;
    const lastMillis = Math.min(this.#lookedMillis, nowMillis);
    this.#lookedMillis = nowMillis;
    const delayMillis = Math.max(
      this.#notedMillis,
      this.#earlierMillis,
      this.#lateMillis(nowMillis),
    );
    if (delayMillis < (electionTicks * tickMillis) / 4) return;
    if (this.#untilMillis < lastMillis) this.#sinceMillis = this.#untilMillis = lastMillis;
    const wantedMillis = this.#untilMillis + 2 * (nowMillis - lastMillis);
    this.#untilMillis = Math.min(wantedMillis, nowMillis + maxCatchUpMillis);
  }

  tick(nowMillis: number): void {
    this.busyMillis = Math.max(this.#lateMillis(nowMillis), this.#backlogs.applyMillis(nowMillis));
    this.note(this.#backlogs.renewalMillis(nowMillis));
    this.look(nowMillis);
    [this.#earlierMillis, this.#notedMillis] = [this.#notedMillis, 0];
    this.#tickedMillis = nowMillis;
    this.#report(nowMillis);
    this.#log(nowMillis);
  }

  handleLeader(): void {
    this.#reportedMillis = -Infinity;
  }

  /** Takes the report of a follower. */
  respond(from: MemberId, payload: Uint8Array): Uint8Array {
    const [seconds = 0] = decodeSeconds(payload);
    const leftMillis = Math.min(1_000 * seconds, maxCatchUpMillis);
    this.#peers.set(from, this.#dependencies.clock.monotonicMillis() + leftMillis);
    return new Uint8Array(0);
  }

  /** Without a leader, a tick takes up to one and a half intervals. */
  #lateMillis(nowMillis: number): number {
    return nowMillis - this.#tickedMillis - 1.5 * this.#dependencies.timing.tickMillis;
  }

  /** A leader of an earlier release responds that it does not lead, which does no harm. */
  #report(nowMillis: number): void {
    const leader = this.#dependencies.remoteLeader();
    const newsMillis = this.#untilMillis - Math.max(this.#reportedMillis, nowMillis);
    const leftMillis = Math.max(this.#reportedMillis - nowMillis, 0);
    if (leader === undefined || newsMillis <= Math.min(reportMillis, leftMillis / 2)) return;
    this.#reportedMillis = this.#untilMillis;
    const payload = encodeSeconds([(this.#untilMillis - nowMillis) / 1_000]);
    void this.#requests.ask(leader, LeaderRequestKind.saturation, payload, reportMillis);
  }

  #log(nowMillis: number): void {
    const isLasting =
      nowMillis < this.#untilMillis && nowMillis - this.#sinceMillis >= maxCatchUpMillis;
    if (isLasting === this.#isLogged) return;
    this.#isLogged = isLasting;
    const { logger } = this.#dependencies;
    if (isLasting) logger.warn("this member is saturated, so leases expire late");
    else logger.info("this member is no longer saturated");
  }
}
