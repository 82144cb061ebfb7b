/** Loses samples on their way to single replicas, as a sender does whose queue overflows. */
import type { SeededRandom } from "@quorate/platform/sim";

import type { Sample } from "../../support/traffic/write-request.ts";

/** The losses on the way from one sender to one replica. They come in spells, with pauses in between. */
export class Losses {
  readonly #random: SeededRandom;
  readonly #lost: Set<Sample>;
  #spell = { untilMillis: -Infinity, share: 0 };

  /** @param lost - Gets each sample that is lost. */
  constructor(random: SeededRandom, lost: Set<Sample>) {
    this.#random = random;
    this.#lost = lost;
  }

  /** Decides whether a sample gets through. */
  passes(sample: Sample): boolean {
    const random = this.#random;
    if (sample.atMillis >= this.#spell.untilMillis) {
      const untilMillis = sample.atMillis + random.between(500, 12_000);
      this.#spell = { untilMillis, share: random.pick([0, 0, 0, 0, 0.05, 0.5, 1]) };
    }
    const isLost = random.chance(this.#spell.share);
    if (isLost) this.#lost.add(sample);
    return !isLost;
  }
}
