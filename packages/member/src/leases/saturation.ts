/**
 * Detects when members are too slow to tell whether the holder of a lease is dead.
 *
 * A member is *saturated* while a renewal would wait in it for a quarter of an election timeout: because its
 * event loop is late, or because sockets, handshakes or log entries pile up. It then stays saturated for as
 * long again as the delay lasted, up to ten seconds, so that clients can catch up. Followers report their
 * saturation to the leader.
 *
 *     delay        ____|^^^^^^^^|__________
 *     saturated    ____|^^^^^^^^^^^^^^^^^|_
 *
 * A member that is dead reports nothing, so the leases of a zone that dies expire on time.
 *
 * A follower that is seconds late while its leader is healthy is worse than a dead one, because its clients
 * do not fail over. So it *withdraws* until its ticks are on time again: it serves no clients, and postpones
 * no expiry.
 */
import type { MemberId, SoftState } from "@quorate/raft";
import { LeaderRequestKind, type LeaderRequests } from "../leader-requests.ts";
import type { MemberContext } from "../member-context.ts";
import type { MemberPart } from "../member-part.ts";
import { decodeSeconds, encodeSeconds } from "./lease-frames.ts";

type Dependencies = Pick<MemberContext, "clock" | "timing" | "remoteLeader" | "logger">;

/** The queue delays that a {@link Saturation} reads from its member at each tick. */
export interface Backlogs {
  /** How long the oldest committed entry has waited to be applied. */
  applyMillis(nowMillis: number): number;
  /** How long the oldest renewal has waited since a quorum confirmed it. */
  renewalMillis(nowMillis: number): number;
}

const maxCatchUpMillis = 10_000;
/** The minimum time between two reports to the leader, unless the last report is about to expire. */
const reportMillis = 1_000;
/**
 * A member withdraws after this many ticks that are late by an election timeout, and by at least a second.
 */
const withdrawalTicks = 3;
/** The timeout of a report. It is long because the leader may be saturated too. */
const responseMillis = 60_000;

/** Measures the delay of this member, and keeps the reports of the others. */
export class Saturation implements MemberPart {
  /** How far behind the event loop, or the applying of entries, was at the last tick. */
  busyMillis = 0;
  /** Called when the member withdraws, and when it returns. */
  onWithdrawal: (isWithdrawn: boolean) => void = () => undefined;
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
  /** The end of the saturation, as last reported to the leader. */
  #reportedMillis = -Infinity;
  #isLogged = false;
  /** Rises with each very late tick, and falls by a quarter with each that is on time. */
  #lateTicks = 0;
  #isLeaderWell = false;
  #isWithdrawn = false;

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

  /** Records a delay that any renewal could also suffer. */
  note(delayMillis: number): void {
    this.#notedMillis = Math.max(this.#notedMillis, delayMillis);
  }

  /**
   * The monotonic time until which a lease must not expire.
   *
   * @param via - The member through which the lease was last renewed; undefined if it could be any member.
   */
  untilMillis(via: MemberId | undefined): number {
    const others = via === undefined ? Math.max(...this.#peers.values()) : this.#peers.get(via);
    return Math.max(this.#untilMillis, others ?? -Infinity);
  }

  /** Updates whether the member is saturated. After a stall, other timers may run before the tick does. */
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
    this.#judgeTick(this.#lateMillis(nowMillis));
    [this.#earlierMillis, this.#notedMillis] = [this.#notedMillis, 0];
    this.#tickedMillis = nowMillis;
    this.#report(nowMillis);
    this.#log(nowMillis);
  }

  handleLeader({ role }: SoftState): void {
    this.#reportedMillis = -Infinity;
    if (role === "leader") this.#isLeaderWell = false;
  }

  /** Records a follower's report, and responds with how long this member has been saturated. */
  respond(from: MemberId, payload: Uint8Array): Uint8Array {
    const [seconds = 0] = decodeSeconds(payload);
    const leftMillis = Math.min(1_000 * seconds, maxCatchUpMillis);
    const untilMillis = this.#dependencies.clock.monotonicMillis() + leftMillis;
    this.#peers.set(from, Math.max(untilMillis, this.#peers.get(from) ?? -Infinity));
    return encodeSeconds([this.lastingMillis / 1_000]);
  }

  #judgeTick(lateMillis: number): void {
    const { timing, logger } = this.#dependencies;
    const timeoutMillis = timing.electionTicks * timing.tickMillis;
    if (lateMillis >= Math.max(timeoutMillis, 1_000))
      this.#lateTicks = Math.min(this.#lateTicks + 1, 2 * withdrawalTicks);
    else if (lateMillis < timeoutMillis / 4 && this.#lateTicks > 0) this.#lateTicks -= 0.25;
    if (this.#lateTicks === 0) this.#isLeaderWell = false;
    const isWithdrawn =
      this.#isLeaderWell && (this.#isWithdrawn || this.#lateTicks >= withdrawalTicks);
    if (isWithdrawn === this.#isWithdrawn) return;
    this.#isWithdrawn = isWithdrawn;
    if (isWithdrawn)
      logger.warn(
        "this member is far slower than its leader, so it closes the connections of its clients",
      );
    else logger.info("this member serves clients again");
    this.onWithdrawal(isWithdrawn);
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
    const payload = encodeSeconds([
      this.#isWithdrawn ? 0 : (this.#untilMillis - nowMillis) / 1_000,
    ]);
    void this.#requests
      .ask(leader, LeaderRequestKind.saturation, payload, responseMillis)
      .then((response) => {
        if (response.kind === "ok") this.#isLeaderWell = decodeSeconds(response.payload)[0] === 0;
      });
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
