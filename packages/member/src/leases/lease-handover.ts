/**
 * Passes on the time that leases have left when a leader hands over before it stops.
 *
 * A new leader must otherwise assume that each lease has just been renewed. A rolling restart
 * changes the leader up to three times, and a dead holder would keep its lock for a further TTL
 * each time.
 *
 * No lease ends early: the former leader reads the deadlines only when it can confirm no more
 * renewals, and they count only in the very next term, for leases that have not been renewed in it.
 * If the message is lost, leases keep their full TTL.
 */
import { toMemberId } from "@quorate/raft";
import { highOfId, idOfHalves, type LeaseRecord, lowOfId } from "@quorate/state-machine";
import { LeaderRequestKind, type LeaderRequests } from "../leader-requests.ts";
import type { MemberContext } from "../member-context.ts";
import { ListenedRead } from "../reads/read-queue.ts";
import { decodeSeconds, encodeSeconds } from "./lease-frames.ts";
import type { Lessor } from "./lessor.ts";

type Dependencies = Pick<MemberContext, "clock" | "timing" | "state" | "remoteLeader" | "read">;

/** Most leases in the message, which the successor handles in one turn. */
const maxLeases = 10_000;

export class LeaseHandover {
  readonly #lessor: Lessor;
  readonly #requests: Pick<LeaderRequests, "ask">;
  readonly #dependencies: Dependencies;

  constructor(lessor: Lessor, requests: Pick<LeaderRequests, "ask">, dependencies: Dependencies) {
    this.#lessor = lessor;
    this.#requests = requests;
    this.#dependencies = dependencies;
  }

  /**
   * Call it on the leader. @returns Sends the message; call it once this member has stepped down.
   */
  prepare(): () => Promise<void> {
    const { clock, timing, state, remoteLeader, read } = this.#dependencies;
    const term = this.#lessor.term;
    const leases = this.#lessor.soonest(maxLeases);
    const stillExists = (record: LeaseRecord): boolean => state.leases.get(record.id) === record;
    return async () => {
      if (term === undefined || leases.length === 0) return;
      // The last entries of this term may have revoked a lease, and granted its id anew.
      const failure = await new Promise((resolve) => read(new ListenedRead(resolve)));
      const to = remoteLeader();
      const nowMillis = clock.monotonicMillis();
      if (failure !== undefined || to === undefined) return;
      const numbers = leases.flatMap((lease) => {
        const { id } = lease.record;
        const via = lease.via ?? 0n;
        const leftSeconds = (this.#lessor.endMillis(lease) - nowMillis) / 1_000;
        return stillExists(lease.record)
          ? [highOfId(id), lowOfId(id), leftSeconds, highOfId(via), lowOfId(via)]
          : [];
      });
      const payload = encodeSeconds([term, ...numbers]);
      await this.#requests.ask(
        to,
        LeaderRequestKind.handover,
        payload,
        timing.requestTimeoutMillis,
      );
    };
  }

  /** Takes the message of the former leader. */
  respond(payload: Uint8Array): Uint8Array | undefined {
    const [term = NaN, ...numbers] = decodeSeconds(payload);
    if (this.#lessor.term !== term + 1) return undefined;
    for (let at = 0; at < numbers.length; at += 5) {
      const [idHigh = 0, idLow = 0, leftSeconds = Infinity, viaHigh = 0, viaLow = 0] =
        numbers.slice(at, at + 5);
      const via = BigInt.asUintN(64, idOfHalves(viaHigh, viaLow));
      this.#lessor.inherit(
        { idHigh, idLow },
        1_000 * leftSeconds,
        via === 0n ? undefined : toMemberId(via),
      );
    }
    return new Uint8Array(0);
  }
}
