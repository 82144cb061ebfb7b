/** Loses samples on their way to single replicas, as a sender does whose queue overflows. */
import type { SeededRandom } from "../../support/sim/index.ts";

import type { Sample } from "../../support/traffic/write-request.ts";

/**
 * The losses on the way from one sender to one replica. They come in spells, with pauses in
 * between.
 */
export class Losses {
  readonly #random: SeededRandom;
  #spell = { untilMillis: -Infinity, share: 0 };

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  /** Decides whether a sample gets through. */
  passes(sample: Sample): boolean {
    const random = this.#random;
    if (sample.atMillis >= this.#spell.untilMillis) {
      const untilMillis = sample.atMillis + random.between(500, 12_000);
      this.#spell = { untilMillis, share: random.pick([0, 0, 0, 0, 0.05, 0.5, 1]) };
    }
    return !random.chance(this.#spell.share);
  }
}
