/**
 * How long an instance goes on serving after it has left the catalog, for `join` and for
 * `quoratectl run`.
 *
 * A caller may notice at once, or at its next poll, and never tells us. So the instance serves until
 * the calls have ceased: until the silence is three times as long as any pause between two calls
 * has been. Probes and scrapes never cease, so there is also a limit, which leaves the program time
 * to stop before it is killed.
 */
import { type Clock, sleep, type Timers, within } from "@quorate/platform";
import { isContainerCommand } from "./container.ts";

/** The time in which callers that watch the catalog notice a change. */
const noticeMillis = 1_000;
/** After this much silence nobody calls, however rare the calls were. */
const maxSilenceMillis = 60_000;
/** Kubernetes' grace period. */
const usualStopMillis = 30_000;
/** The part of the time to stop that a drain may take. Traefik polls every 15 s, and adds 2 s. */
const drainShare = 0.6;
const lookMillis = 250;

/** The calls that an instance has had. */
export class Calls {
  #lastMillis: number;
  #longestPauseMillis: number | undefined;

  /** @param startMillis - When the instance started, on the monotonic clock like all times here. */
  constructor(startMillis: number) {
    this.#lastMillis = startMillis;
  }

  /** When the calls count as having ceased, unless another comes. */
  get ceasedMillis(): number {
    if (this.#longestPauseMillis === undefined) return -Infinity;
    const silenceMillis = Math.max(3 * this.#longestPauseMillis, noticeMillis);
    return this.#lastMillis + Math.min(silenceMillis, maxSilenceMillis);
  }

  /** Notes a call. One that is older than the last, or than the instance, is ignored. */
  add(atMillis: number): void {
    if (atMillis < this.#lastMillis) return;
    this.#longestPauseMillis = Math.max(this.#longestPauseMillis ?? 0, atMillis - this.#lastMillis);
    this.#lastMillis = atMillis;
  }
}

/** Options of {@link drain}. */
export interface DrainOptions {
  /** Takes the instance out of the catalog. */
  readonly leave: () => Promise<void>;
  readonly calls: Calls;
  /** Brings `calls` up to date, if they are not noted as they come. */
  readonly look?: (() => Promise<void>) | undefined;
  /** The time that the whole stop may take. */
  readonly stopMillis: number;
  /** A time to serve that the user has set. It holds whether or not anybody calls. */
  readonly fixedMillis: number | undefined;
  /** Ends the wait early. */
  readonly signal: AbortSignal;
}

/** Leaves the catalog, and waits until callers have had time to notice. */
export async function drain(
  { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
  { leave, calls, look, stopMillis, fixedMillis, signal }: DrainOptions,
): Promise<void> {
  const limitMillis = clock.monotonicMillis() + drainShare * Math.min(stopMillis, usualStopMillis);
  await leave();
  if (fixedMillis !== undefined) return void (await sleep(timers, fixedMillis, signal));
  const noticedMillis = clock.monotonicMillis() + noticeMillis;
  for (;;) {
    if (look !== undefined)
      await within(timers, limitMillis - clock.monotonicMillis(), look(), signal);
    const endMillis = Math.min(Math.max(noticedMillis, calls.ceasedMillis), limitMillis);
    const leftMillis = endMillis - clock.monotonicMillis();
    if (leftMillis <= 0 || !(await sleep(timers, Math.min(leftMillis, lookMillis), signal))) return;
  }
}

/** The time from the signal to stop until this process is killed, as far as it can tell. */
export function stopMillisOf(
  environment: Readonly<Record<string, string | undefined>>,
  isContainer: boolean = isContainerCommand(),
): number {
  // PM2 passes its settings on as variables.
  if (environment["pm_id"] !== undefined)
    return Math.min(Number(environment["kill_timeout"]) || 1_600, usualStopMillis);
  const isDocker = isContainer && environment["KUBERNETES_SERVICE_HOST"] === undefined;
  return isDocker ? 10_000 : usualStopMillis;
}
