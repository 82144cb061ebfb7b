import { AlarmType } from "@quorate/api";
import type { Entry } from "@quorate/raft";
import type { Coverage } from "../coverage.ts";
import type { ObservedProcess, WorldObserver } from "../world/observer.ts";
import { check } from "./check-failure.ts";

/**
 * Members at the same applied index have the same state (P8), and the same revision, which never
 * goes back (P7).
 *
 * Hashes are taken after entries, and wherever a state did not come from applying them: after an
 * install and after a restart. So the members' own comparison must never raise the CORRUPT alarm.
 */
export class StateHashChecker implements WorldObserver {
  readonly #coverage: Coverage;
  readonly #hashes = new Map<number, { readonly hash: string; readonly from: string }>();
  /** The store's revision at each applied index. */
  readonly #revisions: (number | undefined)[] = [];

  constructor(coverage: Coverage) {
    this.#coverage = coverage;
  }

  applied(process: ObservedProcess, { index }: Entry): void {
    this.#compareRevision(process, index);
    this.#compareHash(process, index);
    check(!process.state.alarms.isRaised(AlarmType.CORRUPT), "P8", () => {
      return `members with the same state have raised the CORRUPT alarm by entry ${index}`;
    });
  }

  restored(process: ObservedProcess): void {
    this.#compareAll(process);
    this.#coverage.sometimes("a received state was compared", true);
  }

  started(process: ObservedProcess): void {
    this.#compareAll(process);
  }

  #compareAll(process: ObservedProcess): void {
    const { appliedIndex } = process.state;
    this.#compareRevision(process, appliedIndex);
    this.#compareHash(process, appliedIndex);
  }

  #compareRevision({ memberId, state }: ObservedProcess, index: number): void {
    const revision = state.store.currentRevision;
    const known = this.#revisions[index];
    check(known === undefined || known === revision, "P7", () => {
      return `${memberId} is at revision ${revision} after entry ${index}, others at ${known}`;
    });
    const before = this.#revisions[index - 1];
    check(before === undefined || before <= revision, "P7", () => {
      return `entry ${index} takes ${memberId} from revision ${before} back to ${revision}`;
    });
    this.#revisions[index] = revision;
    this.#coverage.checked("P7");
  }

  #compareHash({ memberId, life, state }: ObservedProcess, index: number): void {
    const hash = state.stateHash();
    const from = `${memberId} in life ${life}`;
    const known = this.#hashes.get(index);
    if (known === undefined) {
      this.#hashes.set(index, { hash, from });
      return;
    }
    check(known.hash === hash, "P8", () => {
      return `${from} has another state after entry ${index} than ${known.from}`;
    });
    this.#coverage.checked("P8");
  }
}
