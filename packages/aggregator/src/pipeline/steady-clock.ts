import type { Clock } from "@quorate/platform";

/** Smaller differences are drift. */
const stepMillis = 1_000;
/** For so long senders are heard before a step is followed. */
const votingMillis = 5_000;
/** A step that no sender says anything about is followed after so long. */
const patienceMillis = 600_000;

/**
 * The wall clock without its steps. A step may correct the clock or spoil it, and windows that are
 * closed by a spoilt one stay closed. So time goes on by the monotonic clock, until most samples that
 * come in are nearer to the new wall time than to the old.
 */
export class SteadyClock {
  readonly #clock: Clock;
  /** Our time less the monotonic one. */
  #baseMillis: number;
  /** A step that is not followed yet, by monotonic times. */
  #step: { readonly sinceMillis: number; observedMillis: number; votes: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#baseMillis = clock.wallMillis() - clock.monotonicMillis();
  }

  /** How far the wall clock is ahead; 0 unless a step is not followed yet. */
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

  /** Notes the time of the newest of some samples. */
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
