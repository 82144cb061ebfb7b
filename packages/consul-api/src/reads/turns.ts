import { HttpError } from "@quorate/http";
import { onAbort } from "@quorate/platform";
import { noQuorum } from "./patience.ts";

const maxQueued = 4_096;

/** Lets a number of tasks run at once, and the others in the order of their arrival. */
export class Turns {
  readonly #limit: number;
  readonly #queue = new Set<() => void>();
  #running = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  get isIdle(): boolean {
    return this.#running === 0;
  }

  /** @throws HttpError 429 if too many wait; 503 if the signal aborts before the task begins. */
  async run<Result>(signal: AbortSignal, task: () => Promise<Result>): Promise<Result> {
    if (signal.aborted) throw noQuorum();
    if (this.#running < this.#limit) this.#running += 1;
    else await this.#wait(signal);
    try {
      return await task();
    } finally {
      const [next] = this.#queue;
      if (next === undefined) this.#running -= 1;
      else next();
    }
  }

  #wait(signal: AbortSignal): Promise<void> {
    if (this.#queue.size >= maxQueued)
      throw new HttpError(429, `More than ${maxQueued} requests are waiting for their turn`);
    return new Promise((resolve, reject) => {
      const begin = (): void => {
        this.#queue.delete(begin);
        stopListening();
        resolve();
      };
      const stopListening = onAbort(signal, () => {
        this.#queue.delete(begin);
        reject(noQuorum());
      });
      this.#queue.add(begin);
    });
  }
}
