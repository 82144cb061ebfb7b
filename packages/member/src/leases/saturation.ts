/**
 * Detects when members are too slow to tell whether the holder of a lease is dead.
 *
 * A member is *saturated* while a renewal would wait in it for a quarter of an election timeout:
 * because its event loop is late, or because sockets, handshakes or log entries pile up. It then
 * stays saturated for as long again as the delay lasted, up to ten seconds, so that clients can
 * catch up. Followers report their saturation to the leader.
 *
 *     delay        ____|^^^^^^^^|__________
 *     saturated    ____|^^^^^^^^^^^^^^^^^|_
 *
 * A lease waits for a saturated member only as long as a renewal could be on its way, going by the
 * longest recent delay. A member that is dead reports nothing, so the leases of a zone that dies
 * expire on time.
 *
 * etcd's clients keep their streams at a member until it is gone. So a follower that is too late to
 * serve any request in time, while its leader is healthy, *sheds* its connections, once. It does
 * not do so sooner, because the handshakes of those who know no other member make it slower still.
 */
import type { MemberId, SoftState } from "@quorate/raft";
import { LeaderRequestKind, type LeaderRequests } from "../leader-requests.ts";
import type { MemberContext } from "../member-context.ts";
import type { MemberPart } from "../member-part.ts";
import type { ScheduledLease } from "./lease-schedule.ts";
import { decodeSeconds, encodeSeconds } from "./lease-frames.ts";

type Dependencies = Pick<MemberContext, "clock" | "timing" | "remoteLeader" | "logger">;

/** The queue delays that a {@link Saturation} reads from its member at each tick. */
export interface Backlogs {
  /** How long the oldest committed entry has waited to be applied. */
  applyMillis(nowMillis: number): number;
  /**
   * How long the oldest renewal has waited since a quorum confirmed it. Only a leader has such a
   * queue.
   */
  renewalMillis(nowMillis: number): number;
}

/** The end of a member's saturation in monotonic milliseconds, and its longest recent delay. */
interface Slowness {
  readonly untilMillis: number;
  readonly delayMillis: number;
}

const maxCatchUpMillis = 10_000;
/**
 * The minimum time between two reports to the leader, unless the last report is about to expire.
 */
const reportMillis = 1_000;
/**
 * A member may shed its connections after this many ticks that are late by an election timeout, and
 * by a second.
 */
const sheddingTicks = 3;
/** The timeout of a report. It is long because the leader may be saturated too. */
const responseMillis = 60_000;

/** Measures the delay of this member, and keeps the reports of the others. */
export class Saturation implements MemberPart {
  /** How far behind the event loop, or the applying of entries, was at the last tick. */
  busyMillis = 0;
  /** Closes the connections of the member's clients. */
  shedConnections: () => void = () => undefined;
  readonly #dependencies: Dependencies;
  readonly #requests: Pick<LeaderRequests, "ask">;
  readonly #backlogs: Backlogs;
  readonly #peers = new Map<MemberId, Slowness>();
  /** The longest delay that was noted since the last tick, and in the interval before it. */
  #notedMillis = 0;
  #earlierMillis = 0;
  #tickedMillis = Infinity;
  #lookedMillis = Infinity;
  #sinceMillis = 0;
  #untilMillis = -Infinity;
  /** The longest delay of the period that began at `#periodMillis`, and of the period before it. */
  #peaksMillis: [number, number] = [0, 0];
  #periodMillis = -Infinity;
  /** The end of the saturation, as last reported to the leader. */
  #reportedMillis = -Infinity;
  #isLogged = false;
  /** Rises with each very late tick, and falls by a quarter with each that is on time. */
  #lateTicks = 0;
  #isLeaderWell = false;
  #hasShed = false;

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
   * The monotonic time until which a lease must not expire, although its deadline has passed.
   *
   * A renewal passes the holder's member and the leader. The holder may time it by the response to
   * the previous one, which came back through both. Holders renew after half the TTL at the latest,
   * so the other half is spare.
   */
  graceEndMillis({
    deadline,
    via,
    record,
  }: Pick<ScheduledLease, "deadline" | "via" | "record">): number {
    const ownMillis = this.#lookedMillis < this.#untilMillis ? this.#own.delayMillis : 0;
    const endOf = ({ untilMillis, delayMillis }: Slowness): number => {
      const lateMillis = 2 * (delayMillis + ownMillis) - 500 * record.ttlSeconds;
      return Math.min(untilMillis, deadline + Math.max(delayMillis, lateMillis));
    };
    let endMillis = endOf(this.#own);
    for (const [peer, slowness] of this.#peers)
      if (via === undefined || via === peer) endMillis = Math.max(endMillis, endOf(slowness));
    return endMillis;
  }

  /**
   * The delay that a follower has reported; 0 if it has not been saturated in the last ten seconds.
   */
  delayMillisOf(peer: MemberId): number {
    const { untilMillis = -Infinity, delayMillis = 0 } = this.#peers.get(peer) ?? {};
    const nowMillis = this.#dependencies.clock.monotonicMillis();
    return nowMillis < untilMillis + maxCatchUpMillis ? delayMillis : 0;
  }

  /**
   * Updates whether the member is saturated. After a stall, other timers may run before the tick
   * does.
   */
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
    if (this.#untilMillis < lastMillis) {
      this.#sinceMillis = this.#untilMillis = lastMillis;
      this.#peaksMillis = [0, 0];
    }
    // What a delay has held up needs about as long again to get through.
    if (nowMillis >= this.#periodMillis + Math.max(maxCatchUpMillis / 2, ...this.#peaksMillis)) {
      this.#periodMillis = nowMillis;
      this.#peaksMillis = [0, this.#peaksMillis[0]];
    }
    this.#peaksMillis[0] = Math.max(this.#peaksMillis[0], delayMillis);
    const wantedMillis = this.#untilMillis + 2 * (nowMillis - lastMillis);
    this.#untilMillis = Math.min(wantedMillis, nowMillis + maxCatchUpMillis);
  }

  tick(nowMillis: number): void {
    this.busyMillis = Math.max(this.#lateMillis(nowMillis), this.#backlogs.applyMillis(nowMillis));
    this.note(this.#backlogs.renewalMillis(nowMillis));
    this.look(nowMillis);
    this.#judgeTick(this.#lateMillis(nowMillis));
    this.#earlierMillis = this.#notedMillis;
    this.#notedMillis = 0;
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
    const [seconds = 0, delaySeconds = 0] = decodeSeconds(payload);
    // The next report waits for the follower's next turn, which is longer still while its queues
    // grow.
    const leftMillis = Math.min(1_000 * (seconds + 2 * delaySeconds), maxCatchUpMillis);
    const untilMillis = this.#dependencies.clock.monotonicMillis() + leftMillis;
    this.#peers.set(from, { untilMillis, delayMillis: 1_000 * delaySeconds });
    return encodeSeconds([this.lastingMillis / 1_000]);
  }

  #judgeTick(lateMillis: number): void {
    const { timing, logger } = this.#dependencies;
    const timeoutMillis = timing.electionTicks * timing.tickMillis;
    if (lateMillis >= Math.max(timeoutMillis, 1_000))
      this.#lateTicks = Math.min(this.#lateTicks + 1, 2 * sheddingTicks);
    else if (lateMillis < timeoutMillis / 4 && this.#lateTicks > 0) this.#lateTicks -= 0.25;
    if (this.#lateTicks === 0) {
      this.#isLeaderWell = false;
      this.#hasShed = false;
    }
    if (this.#hasShed || !this.#isLeaderWell || this.#lateTicks < sheddingTicks) return;
    if (this.#own.delayMillis < timing.requestTimeoutMillis) return;
    this.#hasShed = true;
    logger.warn(
      "this member is far slower than its leader, so it closes the connections of its clients once",
    );
    this.shedConnections();
  }

  get #own(): Slowness {
    return { untilMillis: this.#untilMillis, delayMillis: Math.max(...this.#peaksMillis) };
  }

  /** Without a leader, a tick takes up to one and a half intervals. */
  #lateMillis(nowMillis: number): number {
    return nowMillis - this.#tickedMillis - 1.5 * this.#dependencies.timing.tickMillis;
  }

  #report(nowMillis: number): void {
    const leader = this.#dependencies.remoteLeader();
    const newsMillis = this.#untilMillis - Math.max(this.#reportedMillis, nowMillis);
    const leftMillis = Math.max(this.#reportedMillis - nowMillis, 0);
    if (leader === undefined || newsMillis <= Math.min(reportMillis, leftMillis / 2)) return;
    this.#reportedMillis = this.#untilMillis;
    const { untilMillis, delayMillis } = this.#own;
    const payload = encodeSeconds([(untilMillis - nowMillis) / 1_000, delayMillis / 1_000]);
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
