import type { Clock } from "@quorate/platform";
import { patienceMillis } from "../model/times.ts";

/**
 * The smallest change of the wall clock that counts as a step. Smaller ones are drift, and are
 * followed at once.
 */
const stepMillis = 1_000;
/** How long the timestamps of samples are observed before a step is followed. */
const votingMillis = 5_000;

/**
 * A wall clock that does not jump. A step of the system clock may be a correction or a mistake, and
 * a window that is closed too early stays closed. So this clock runs on by the monotonic clock,
 * until most arriving samples are nearer to the new wall time than to the old.
 */
export class SteadyClock {
  readonly #clock: Clock;
  /** This clock's offset from the monotonic clock. */
  #baseMillis: number;
  /**
   * A step that is not followed yet. `votes` is the samples for it minus those against; the times
   * are monotonic.
   */
  #step: { readonly sinceMillis: number; observedMillis: number; votes: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#baseMillis = clock.wallMillis() - clock.monotonicMillis();
  }

  /** How far the system's wall clock is ahead of this one; 0 unless a step is pending. */
  stepMillis(): number {
    const monotonicMillis = this.#clock.monotonicMillis();
    const aheadMillis = this.#clock.wallMillis() - monotonicMillis - this.#baseMillis;
    if (Math.abs(aheadMillis) >= stepMillis && !this.#isFollowed(monotonicMillis))
      return Math.round(aheadMillis);
    this.#baseMillis += aheadMillis;
    this.#step = undefined;
    return 0;
  }

  wallMillis(): number {
    return -this.stepMillis() + this.#clock.wallMillis();
  }

  monotonicMillis(): number {
    return this.#clock.monotonicMillis();
  }

  /**
   * Lets a batch vote on a pending step, by its newest timestamp and with the weight of its
   * samples.
   */
  observe(newestMillis: number, samples: number): void {
    const aheadMillis = this.stepMillis();
    if (this.#step === undefined) return;
    const fromWall = newestMillis - this.#clock.wallMillis();
    const isForWall = Math.abs(fromWall) < Math.abs(fromWall + aheadMillis);
    this.#step.votes += isForWall ? samples : -samples;
  }

  #isFollowed(nowMillis: number): boolean {
    const step = (this.#step ??= { sinceMillis: nowMillis, observedMillis: nowMillis, votes: 0 });
    if (nowMillis - step.observedMillis < votingMillis) return false;
    if (step.votes < 0)
      this.#step = { sinceMillis: nowMillis, observedMillis: nowMillis, votes: 0 };
    return step.votes > 0 || (step.votes === 0 && nowMillis - step.sinceMillis > patienceMillis);
  }
}
