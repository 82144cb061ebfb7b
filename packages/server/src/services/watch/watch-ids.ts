/**
 * Maps the watch ids that a client sees, which may be any int64, to the small numbers that the
 * store uses. A client that sends id 0 gets the next free one: 0, 1, 2, …
 */
export class WatchIds {
  readonly #hubIds = new Map<bigint, number>();
  #next = 0n;

  /** The id for a new watcher; undefined if the requested one is in use. */
  choose(requested: bigint): bigint | undefined {
    if (requested !== 0n) return this.#hubIds.has(requested) ? undefined : requested;
    while (this.#hubIds.has(this.#next)) this.#next += 1n;
    return this.#next;
  }

  /** Marks an id as in use. @param isRequested - Whether the client chose it */
  use(id: bigint, hubId: number, isRequested: boolean): void {
    this.#hubIds.set(id, hubId);
    if (!isRequested) this.#next += 1n;
  }

  /** Frees an id and returns the store's number for it; undefined if the id is not in use. */
  release(id: bigint): number | undefined {
    const hubId = this.#hubIds.get(id);
    this.#hubIds.delete(id);
    return hubId;
  }
}
