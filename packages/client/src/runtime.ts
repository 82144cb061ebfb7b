import { type Clock, type Logger, type Random, type Timers, onAbort } from "@quorate/platform";
import type { Tracer } from "@opentelemetry/api";

import type { Channel } from "./channel.ts";
import type { ResolvedOptions } from "./resolved-options.ts";

/** What the client needs from its environment. @internal */
export interface Runtime {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly createChannel: ChannelFactory;
  readonly logger: Logger | undefined;
  readonly tracer: Tracer | undefined;
}

/**
 * Creates the channel of an endpoint, without connecting yet.
 *
 * @param endpoint - As the user of the client wrote it. `parseEndpoint` parses it.
 * @internal
 */
export type ChannelFactory = (
  endpoint: string,
  options: ResolvedOptions,
  runtime: Runtime,
) => Channel;

/**
 * Waits for a promise that never rejects, but no longer than a time or a signal allows.
 *
 * @returns Whether the promise settled.
 */
export function settledOr(
  timers: Timers,
  promise: Promise<void>,
  waitMillis: number,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  if (signal?.aborted === true) return Promise.resolve(false);
  return new Promise((resolve) => {
    const end = (isSettled: boolean): void => {
      timer.cancel();
      stopWaiting();
      resolve(isSettled);
    };
    const timer = timers.setTimer(waitMillis, () => end(false));
    const stopWaiting = onAbort(signal, () => end(false));
    void promise.then(() => end(true));
  });
}

/** A promise with the functions that settle it. */
export interface Deferred<Value> {
  readonly promise: Promise<Value>;
  readonly resolve: (value: Value) => void;
  readonly reject: (error: unknown) => void;
}

/** See {@link Deferred}. */
export function deferred<Value>(): Deferred<Value> {
  let resolve: (value: Value) => void = () => undefined;
  let reject: (error: unknown) => void = () => undefined;
  const promise = new Promise<Value>((fulfil, refuse) => {
    resolve = fulfil;
    reject = refuse;
  });
  return { promise, resolve, reject };
}
