import { setMaxListeners } from "node:events";
import { onAbort } from "./on-abort.ts";

/**
 * A signal that aborts when one of several does. Undefined sources are ignored.
 *
 * Dispose of it when the wait is over. `AbortSignal.any` would stay attached to its sources, which
 * live as long as a session: on Node 20 that leaks some 50 bytes for each wait.
 */
export class LinkedSignal implements Disposable {
  readonly signal: AbortSignal;
  readonly #ignoreSources: readonly (() => void)[];

  constructor(...sources: readonly (AbortSignal | undefined)[]) {
    const controller = new AbortController();
    this.signal = controller.signal;
    setMaxListeners(0, this.signal);
    const abort = (): void => {
      this[Symbol.dispose]();
      controller.abort(sources.find((source) => source?.aborted === true)?.reason);
    };
    this.#ignoreSources = sources.map((source) => onAbort(source, () => abort()));
    if (sources.some((source) => source?.aborted === true)) abort();
  }

  get aborted(): boolean {
    return this.signal.aborted;
  }

  [Symbol.dispose](): void {
    for (const ignore of this.#ignoreSources) ignore();
  }
}
