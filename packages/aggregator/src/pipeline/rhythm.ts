/**
 * Notices when all senders have fallen silent, by how often their requests have come so far. Windows then
 * wait: no result could be computed meanwhile anyway, and with the senders' backlog they will be exact.
 */
export class Rhythm {
  readonly #latenessMillis: number;
  /** The monotonic times of the first and the last request. */
  #firstMillis = Infinity;
  #lastMillis = Infinity;
  #newestMillis = -Infinity;
  /** The longest pause between two requests, in the present period of observation and the one before. */
  #pauses = { sinceMillis: -Infinity, presentMillis: 0, previousMillis: 0 };

  constructor(latenessMillis: number) {
    this.#latenessMillis = latenessMillis;
  }

  /** The newest timestamp in any request. */
  get newestMillis(): number {
    return this.#newestMillis;
  }

  /** Reports a request, with its newest timestamp. `nowMillis` is monotonic, here and below. */
  note(nowMillis: number, newestMillis: number): void {
    // An outage lengthens the usual pause only a little, and a slower sender does so step by step.
    const pauseMillis = Math.min(
      nowMillis - this.#lastMillis,
      0.6 * this.#silenceMillis(nowMillis),
    );
    const { sinceMillis, presentMillis } = this.#pauses;
    if (nowMillis - sinceMillis > patientLatenesses * this.#latenessMillis)
      this.#pauses = { sinceMillis: nowMillis, presentMillis: 0, previousMillis: presentMillis };
    this.#pauses.presentMillis = Math.max(this.#pauses.presentMillis, pauseMillis);
    this.#firstMillis = Math.min(this.#firstMillis, nowMillis);
    this.#lastMillis = nowMillis;
    this.#newestMillis = Math.max(this.#newestMillis, newestMillis);
  }

  /** The time after which no window may end and be closed; Infinity unless the senders are silent. */
  limitMillis(nowMillis: number): number {
    const pauseMillis = nowMillis - this.#lastMillis;
    const isOver = pauseMillis > patientLatenesses * this.#latenessMillis;
    return pauseMillis > this.#silenceMillis(this.#lastMillis) && !isOver
      ? this.#newestMillis
      : Infinity;
  }

  /** The pause from which on the senders count as silent; Infinity until their rhythm is known. */
  #silenceMillis(nowMillis: number): number {
    const usualMillis = Math.max(this.#pauses.presentMillis, this.#pauses.previousMillis);
    const observedMillis = nowMillis - this.#firstMillis;
    const isKnown = observedMillis >= Math.max(minObservedMillis, 4 * usualMillis);
    return isKnown ? Math.max(2 * usualMillis, this.#latenessMillis / 2) : Infinity;
  }
}

/** How long windows wait for silent senders, in latenesses: five minutes by default. */
const patientLatenesses = 20;
const minObservedMillis = 60_000;
