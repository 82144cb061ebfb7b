import { AlarmType } from "@quorate/api";
import type { ObservedProcess, WorldObserver } from "../world/observer.ts";
import { check } from "./check-failure.ts";

/**
 * No healthy member is quarantined or named by the CORRUPT alarm while they are a majority (Q1).
 */
export class QuarantineChecker implements WorldObserver {
  /** Members whose data were changed behind their backs; always a minority. */
  readonly damaged: Set<bigint> = new Set();

  stepped({ memberId, isQuarantined }: ObservedProcess): void {
    check(isQuarantined !== true || this.damaged.has(memberId), "Q1", () => {
      return `the healthy member ${memberId} is quarantined`;
    });
  }

  applied({ state }: ObservedProcess): void {
    for (const { memberId } of state.alarms.list(AlarmType.CORRUPT))
      check(this.damaged.has(memberId), "Q1", () => `the healthy member ${memberId} is accused`);
  }
}
