import { deferred } from "@quorate/platform";

/** Lets one task at a time run, in the order in which they ask. */
export class Lock {
  #last: Promise<void> = Promise.resolve();

  /** Waits for the tasks before. Disposing of the result lets the next one run. */
  async acquire(): Promise<Disposable> {
    const before = this.#last;
    const { promise, resolve } = deferred();
    this.#last = promise;
    await before;
    return { [Symbol.dispose]: () => resolve() };
  }
}
