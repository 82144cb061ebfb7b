/** One process of `run-seeds.ts`: plays the seeds that it is told, one after the other. */
import { drawPlan } from "./plan/draw-plan.ts";
import { runPlan } from "./run-plan.ts";
import type { Order, Report } from "./run-seeds.ts";
import { orExit, startWatchdog } from "./watchdog.ts";

startWatchdog();
process.on("message", (order) => {
  void orExit(play(order as Order)).then((report) => process.send?.(report));
});

async function play({ seed, focus, isTwice }: Order): Promise<Report> {
  const plan = drawPlan(BigInt(seed), focus);
  const { failure, coverage, traceHash } = await runPlan(plan);
  if (failure !== undefined) {
    const { lines, message, stack } = failure;
    return { coverage, failure: [...lines, stack, message].join("\n") };
  }
  const again = isTwice ? (await runPlan(plan)).traceHash : traceHash;
  const isSame = again === traceHash;
  return { coverage, failure: isSame ? undefined : "D2: the same seed tells another story" };
}
