import type { SoftState } from "@quorate/raft";
import type { Saturation } from "../leases/saturation.ts";
import type { MemberContext } from "../member-context.ts";
import type { MemberPart } from "../member-part.ts";
import { rankSuccessors } from "./successors.ts";

/**
 * Notices when a leader's machine is in trouble.
 *
 * - **Late ticks** mean late heartbeats; they are counted.
 * - **A stalled disk** makes the leader transfer its leadership. Say A leads B and C, and A's disk
 *   hangs: entries are still committed, by the disks of B and C, but A cannot apply them, so its
 *   clients wait. B, whose disk works, serves them better (the least delayed follower is chosen).
 *   The stall has to last two election timeouts at B's pace: if all members lack processor time,
 *   writes only seem to stall, and an election among them would take far longer.
 */
export class LeaderHealth implements MemberPart {
  readonly #context: Pick<MemberContext, "timing" | "raft" | "storage" | "logger" | "meter">;
  readonly #saturation: Pick<Saturation, "delayMillisOf">;
  #isLeader = false;
  #lastTickMillis = Infinity;

  constructor(
    context: Pick<MemberContext, "timing" | "raft" | "storage" | "logger" | "meter">,
    saturation: Pick<Saturation, "delayMillisOf">,
  ) {
    this.#context = context;
    this.#saturation = saturation;
  }

  handleLeader({ role }: SoftState): void {
    this.#isLeader = role === "leader";
  }

  tick(nowMillis: number): void {
    const { timing, storage, meter } = this.#context;
    const { tickMillis, electionTicks } = timing;
    const isLate = nowMillis - this.#lastTickMillis > 2 * tickMillis;
    if (isLate && this.#isLeader) meter.lateHeartbeats?.add();
    this.#lastTickMillis = nowMillis;
    const { syncMillis } = storage.wal.status();
    if (syncMillis >= 2 * electionTicks * tickMillis) this.#transferLeadership(syncMillis);
  }

  #transferLeadership(syncMillis: number): void {
    const { raft, logger, timing } = this.#context;
    const status = raft.status();
    const [target] = rankSuccessors(status, this.#saturation);
    if (target === undefined || status.leadership?.transferTarget !== undefined) return;
    const paceMillis = timing.tickMillis + this.#saturation.delayMillisOf(target);
    if (syncMillis < 2 * timing.electionTicks * paceMillis) return;
    logger.warn("disk is stuck; handing leadership over", {
      to: target.toString(16),
      "sync-millis": syncMillis,
    });
    raft.transferLeadership(target);
  }
}
