import { nextTurn, type Timers } from "@quorate/platform";

/** Runs a generator to its end, with a turn of the event loop between its steps. */
export async function inTurns<Result>(
  timers: Timers,
  steps: Iterator<undefined, Result>,
): Promise<Result> {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    await nextTurn(timers);
  }
}
