/**
 * Smooth weighted round robin, as in nginx. At each pick, every choice gains its weight as credit;
 * the one with the most credit is picked and pays the sum of all weights. Weights 5, 1 and 1 give
 *
 *     a a b a c a a      rather than      a a a a a b c
 *
 * Credits survive an update. Otherwise a list that changes often would only ever yield its first
 * picks.
 */

export interface Choice<Value> {
  /** Identifies the choice from one update to the next. */
  readonly key: string;
  /** The choice's share of the picks. With 0, it is picked only if all weights are 0. */
  readonly weight: number;
  readonly value: Value;
}

/** Picks among choices in proportion to their weights, evenly interleaved. */
export class WeightedRoundRobin<Value> {
  #entries: (Choice<Value> & { credit: number })[] = [];
  #totalWeight = 0;

  /** Replaces the choices. */
  update(choices: readonly Choice<Value>[]): void {
    const weighted = choices.filter(({ weight }) => weight > 0);
    const used = weighted.length > 0 ? weighted : choices.map((each) => ({ ...each, weight: 1 }));
    const totalWeight = used.reduce((sum, { weight }) => sum + weight, 0);
    // A credit earned under large weights would be a long burst under small ones.
    const scale = totalWeight / this.#totalWeight;
    const credits = new Map(this.#entries.map(({ key, credit }) => [key, credit * scale]));
    this.#entries = used.map((each) => ({ ...each, credit: credits.get(each.key) ?? 0 }));
    this.#totalWeight = totalWeight;
    // Credits sum to 0, so that a newcomer starts in the middle.
    const mean = this.#entries.reduce((sum, { credit }) => sum + credit, 0) / used.length;
    for (const entry of this.#entries) entry.credit -= mean;
  }

  /** The next choice; undefined if there are none. O(choices). */
  pick(): Value | undefined {
    let [best] = this.#entries;
    if (best === undefined) return undefined;
    for (const entry of this.#entries) {
      entry.credit += entry.weight;
      if (entry.credit > best.credit) best = entry;
    }
    best.credit -= this.#totalWeight;
    return best.value;
  }
}
