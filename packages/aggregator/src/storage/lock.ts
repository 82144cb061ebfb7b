import { deferred } from "@quorate/platform";

/** An asynchronous mutex. Tasks get it in the order in which they ask. */
export class Lock {
  #last: Promise<void> = Promise.resolve();

  /** Waits for the lock. Disposing of the result releases it. */
  async acquire(): Promise<Disposable> {
    const before = this.#last;
    const { promise, resolve } = deferred();
    this.#last = promise;
    await before;
    return { [Symbol.dispose]: () => resolve() };
  }
}
