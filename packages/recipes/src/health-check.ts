import type { InstanceCheck } from "@quorate/client";
import { redactUrls, type Timers, within } from "@quorate/platform";

/** The result of one health check. @internal */
export type HealthResult = Pick<InstanceCheck, "status" | "output">;

const maxOutputLength = 4_096;
const outputDelayMaxMillis = 60_000;

/** The check of an instance as its row should have it. @internal */
export class ReportedCheck {
  value: InstanceCheck;
  /** When the output was last updated; undefined before the first result. */
  #outputMillis: number | undefined;

  constructor(by: string, ttlSeconds: number) {
    this.value = { status: "critical", output: "", sinceMillis: 0, by, ttlSeconds };
  }

  /**
   * Takes a result. The output of a failing check is updated, because a starting program first
   * refuses connections and only later reports the real problem. The delay doubles with each update,
   * up to a limit, since the output may differ every time.
   *
   * @returns Whether the value has changed.
   */
  add({ status, output: given }: HealthResult, nowMillis: number): boolean {
    const output = redactUrls(given).slice(0, maxOutputLength);
    const { value } = this;
    if (this.#outputMillis !== undefined && status === value.status) {
      const delayMillis = Math.min(this.#outputMillis - value.sinceMillis, outputDelayMaxMillis);
      const isDue = nowMillis - this.#outputMillis > delayMillis;
      if (status === "passing" || output === value.output || !isDue) return false;
      this.value = { ...value, output };
    } else this.value = { ...value, status, output, sinceMillis: nowMillis };
    this.#outputMillis = nowMillis;
    return true;
  }
}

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
