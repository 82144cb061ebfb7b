import { setTimeout as pause } from "node:timers/promises";

/**
 * Waits for a promise, but not for ever.
 *
 * @param what - What did not happen, for the message: "a watch response".
 * @throws Error when `millis` have passed first; the promise itself goes on.
 */
export async function within<T>(millis: number, what: string, promise: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => {
      reject(new Error(`Waited ${millis} ms in vain for ${what}`));
    }, millis);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Polls until there is a result: for what nothing but a question tells. The pause is a tenth of the
 * time waited so far, so that a long wait leaves the cores to the programs.
 */
export function until<T>(
  millis: number,
  what: string,
  ask: () => Promise<T | undefined>,
): Promise<T> {
  return poll(millis, what, ask, (waitedMillis) => Math.min(500, 5 + waitedMillis / 10));
}

/** Polls every 5 ms, for measuring how long something takes. */
export function untilExactly<T>(
  millis: number,
  what: string,
  ask: () => Promise<T | undefined>,
): Promise<T> {
  return poll(millis, what, ask, () => 5);
}

async function poll<T>(
  millis: number,
  what: string,
  ask: () => Promise<T | undefined>,
  pauseAfter: (waitedMillis: number) => number,
): Promise<T> {
  for (const begun = performance.now(); ;) {
    const result = await ask();
    if (result !== undefined) return result;
    const waitedMillis = performance.now() - begun;
    if (waitedMillis > millis) throw new Error(`Waited ${millis} ms in vain for ${what}`);
    await pause(pauseAfter(waitedMillis));
  }
}
