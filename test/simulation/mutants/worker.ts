/** Plays what its parent sends, with the bug that `mutate.mjs` has planted in this process. */
import { drawPlan } from "../plan/draw-plan.ts";
import { runPlan, type RunResult } from "../run-plan.ts";
import { runSchedule } from "../schedules/schedule.ts";
import { schedules } from "../schedules/schedules.ts";
import { orExit, startWatchdog } from "../watchdog.ts";
import type { Order, Play, Played } from "./mutant.ts";

startWatchdog();
// The parent has what it wants, or is gone.
process.once("disconnect", () => process.exit());
process.once("message", (order) => {
  void playAll(order as Order).then(() => process.disconnect?.());
});

async function playAll({ plays, isTold }: Order): Promise<void> {
  const onLine = isTold ? (line: string) => process.stdout.write(`${line}\n`) : undefined;
  for (const play of plays) {
    const { failure } = await orExit(playOnce(play, onLine));
    const played: Played = { play, failure: failure?.message };
    process.send?.(played);
    if (failure !== undefined) return;
  }
}

function playOnce(
  { seed, schedule: name, focus }: Play,
  onLine: ((line: string) => void) | undefined,
): Promise<RunResult> {
  if (name === undefined) return runPlan(drawPlan(BigInt(seed), focus), { onLine });
  const schedule = schedules.find((each) => each.name === name);
  if (schedule === undefined) throw new Error(`Cannot find schedule "${name}"`);
  return runSchedule(schedule, BigInt(seed), onLine);
}
