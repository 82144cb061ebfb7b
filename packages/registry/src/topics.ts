/** How many topics of removed services and nodes keep their own index. */
const maxGone = 10_000;

/**
 * When each part of the catalog last changed, and who waits for it. An index is a revision of the
 * store, so clients can carry it from one agent to another.
 */
export class Topics {
  readonly #indexes = new Map<string, number>();
  readonly #listeners = new Map<string, Set<() => void>>();
  /**
   * Topics of removed services and nodes. Forgetting them raises the floor, which ends one query
   * for each absent topic early.
   */
  readonly #gone = new Set<string>();
  /** The index of all topics that have none of their own; never below one that they have had. */
  #floor = 1;

  /** The index of a topic: at least 1, and higher after each change. */
  indexOf(topic: string): number {
    return this.#indexes.get(topic) ?? this.#floor;
  }

  /** @returns A function that ends the subscription, and says whether it had not ended before. */
  subscribe(topic: string, listener: () => void): () => boolean {
    const listeners = this.#listeners.getOrInsert(topic, new Set()).add(listener);
    return () => {
      if (!listeners.delete(listener)) return false;
      if (listeners.size === 0) this.#listeners.delete(topic);
      return true;
    };
  }

  /** @param isGone - Whether nothing is left of a topic, so that it need not be remembered. */
  publish(topics: Iterable<string>, revision: number, isGone: (topic: string) => boolean): void {
    const changed = [...topics].map((topic) => {
      // The catalog has several mirrors, so a revision can arrive after a later one.
      return [topic, Math.max(revision, this.indexOf(topic) + 1)] as const;
    });
    for (const [topic, index] of changed) {
      this.#indexes.set(topic, index);
      this.#gone.delete(topic);
      if (isGone(topic)) this.#gone.add(topic);
    }
    if (this.#gone.size > maxGone) this.#forgetGone();
    for (const [topic] of changed)
      for (const listener of this.#listeners.get(topic) ?? []) listener();
  }

  /**
   * Raises all indexes to a revision. After the first read, earlier deletions are unknown, so all
   * topics count as changed.
   *
   * @param isKnown - Whether a topic had been read before, and keeps its index.
   */
  raise(revision: number, isKnown: (topic: string) => boolean = () => false): void {
    this.#floor = Math.max(this.#floor, revision);
    for (const [topic, index] of this.#indexes)
      if (!isKnown(topic)) this.#indexes.set(topic, Math.max(index, revision));
  }

  #forgetGone(): void {
    for (const topic of this.#gone) {
      this.#floor = Math.max(this.#floor, this.indexOf(topic));
      this.#indexes.delete(topic);
    }
    this.#gone.clear();
  }
}
