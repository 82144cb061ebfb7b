import type { Client } from "@quorate/client";
import { sleep } from "@quorate/platform";

/** A step that has taken this long is followed by a pause. */
const sliceMillis = 20;
/** A request needs several turns of the event loop, so a pause is longer than one turn. */
const pauseMillis = 10;

/**
 * Runs one step of the work on rules, and lets other work run if the step was long. With thousands
 * of rules a step takes a tenth of a second, and an aggregator ingests samples on the same thread.
 */
export async function inSlice<Result>(
  { runtime: { clock, timers } }: Pick<Client, "runtime">,
  step: () => Result,
): Promise<Result> {
  const beginMillis = clock.monotonicMillis();
  const result = step();
  if (clock.monotonicMillis() - beginMillis >= sliceMillis) await sleep(timers, pauseMillis);
  return result;
}
