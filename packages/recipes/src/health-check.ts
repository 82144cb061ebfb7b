import { type Timers, within } from "@quorate/platform";

/**
 * Runs one health check. Returns undefined if it passed, else its error or a time-out. @internal
 */
export async function checkHealth(
  health: (signal: AbortSignal) => void | Promise<void>,
  limitMillis: number,
  timers: Timers,
): Promise<unknown> {
  const controller = new AbortController();
  try {
    const passed = Promise.resolve(health(controller.signal)).then(() => true);
    if ((await within(timers, limitMillis, passed)) === true) return undefined;
    controller.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError"));
    return new Error("The health check took too long");
  } catch (error) {
    return error ?? new Error("The health check failed");
  }
}
