/**
 * Lets a full store recover once a compaction has freed its space. The quota limits the size of the
 * file, which no compaction shrinks, so the alarm NOSPACE would otherwise stand for good.
 *
 * While any member has that alarm, each member looks at its own database. If less than half of its
 * quota is in use, it defragments the file, and then lifts its own alarm. Writes are accepted again
 * when the last alarm has gone. Nobody lifts the alarm of a member that could raise it again at
 * once, so members with different files, quotas or releases make no loop.
 *
 * The member's tick drives this, because no single event would: a deletion stops being a finding
 * with time, a member with an alarm goes down, and a proposal is lost with its leader.
 */
import { AlarmRequestAlarmAction, AlarmType, encodeAlarmRequest } from "@quorate/api";
import { toMemberId } from "@quorate/raft";
import { propose } from "../calls.ts";
import type { ServiceContext } from "../service-context.ts";
import { defragmentMember } from "./defragment.ts";

/** Finds the revision of a mass deletion that the doctor still reports. */
type FindDeletion = () => Promise<number | undefined>;

/** Runs from construction to `close`. It never compacts. */
export class SpaceReclaimer {
  readonly #context: ServiceContext;
  readonly #findDeletion: FindDeletion;
  readonly #stopTicking: () => void;
  #isBusy = false;
  #isClosed = false;
  /** Whether there was an alarm at the last look. */
  #wasFull: boolean;
  /**
   * The compaction after which the file was last defragmented in this alarm, or that has failed.
   */
  #triedCompactRevision: number | undefined;
  /** The last reason for waiting that was logged in this alarm. */
  #loggedReason: string | undefined;

  constructor(context: ServiceContext, findDeletion: FindDeletion) {
    this.#context = context;
    this.#findDeletion = findDeletion;
    // A member that was down may catch up with the end of the alarm before its first tick.
    this.#wasFull = context.member.state.alarms.isRaised(AlarmType.NOSPACE);
    this.#stopTicking = context.member.onTick(() => this.#tick());
  }

  /** Starts nothing more. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#stopTicking();
  }

  #tick(): void {
    const isFull = this.#context.member.state.alarms.isRaised(AlarmType.NOSPACE);
    // One more look follows the alarm. Another member may have been quicker, and this file, which
    // is nearly as large, would raise the next alarm.
    if (this.#isBusy || !(isFull || this.#wasFull)) return;
    this.#wasFull = isFull;
    this.#isBusy = true;
    void this.#look()
      // A failed backend reports that itself, and a lost proposal is repeated at the next tick.
      .catch((error: unknown) => {
        this.#context.logger.debug("cannot reclaim space now", { error: String(error) });
      })
      .finally(() => {
        this.#isBusy = false;
        if (isFull) return;
        this.#triedCompactRevision = undefined;
        this.#loggedReason = undefined;
      });
  }

  async #look(): Promise<void> {
    const { member, options } = this.#context;
    const { store } = member.state;
    const limitBytes = (options.quotaBytes ?? Infinity) / 2;
    const { compactRevision } = store;
    await store.compactionFinished();
    // The sizes are those of the last commit.
    await store.backend.flush();
    const deletion = await this.#findDeletion();
    if (this.#isClosed || member.isRestoring || member.isQuarantined) return;

    if (store.backend.sizeInUseBytes >= limitBytes) {
      this.#wait("half of the quota or more is in use");
    } else if (deletion !== undefined) {
      this.#wait(`"quoratectl doctor" still reports the deletion in revision ${deletion}`);
    } else if (store.backend.sizeBytes < limitBytes) {
      await this.#liftAlarms();
    } else if (this.#triedCompactRevision !== compactRevision) {
      this.#triedCompactRevision = compactRevision;
      await defragmentMember(this.#context);
    } else {
      this.#wait('the file did not shrink; mend the cause, and run "quoratectl defrag --cluster"');
    }
  }

  #wait(reason: string): void {
    if (!this.#wasFull || reason === this.#loggedReason) return;
    this.#loggedReason = reason;
    const { member, options, logger } = this.#context;
    const { sizeBytes, sizeInUseBytes } = member.state.store.backend;
    const { quotaBytes } = options;
    logger.warn("cannot reclaim space yet", { reason, sizeBytes, sizeInUseBytes, quotaBytes });
  }

  /**
   * Lifts this member's alarm. The leader also lifts those of members that are down or removed. If
   * one of them returns with a full file, it raises its alarm again, and reclaims its own space.
   */
  async #liftAlarms(): Promise<void> {
    const { member } = this.#context;
    const isAbsent = (id: bigint): boolean =>
      id === 0n || member.connectedSince(toMemberId(id)) === undefined;
    const alarms = member.state.alarms
      .list(AlarmType.NOSPACE)
      .filter(
        ({ memberId }) => memberId === member.memberId || (member.isLeader && isAbsent(memberId)),
      );
    await Promise.all(alarms.map(({ memberId }) => this.#lift(memberId)));
  }

  async #lift(memberId: bigint): Promise<void> {
    const action = AlarmRequestAlarmAction.DEACTIVATE;
    const message = { action, memberId, alarm: AlarmType.NOSPACE };
    await new Promise((resolve, reject) => {
      propose(this.#context, {
        decoded: { kind: "alarm", message },
        bytes: encodeAlarmRequest(message),
        onError: reject,
        onResponse: resolve,
      });
    });
    this.#context.logger.info("lifted the alarm NOSPACE: less than half of the quota is in use", {
      "member-id": memberId.toString(16),
    });
  }
}
