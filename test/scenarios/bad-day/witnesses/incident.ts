/**
 * Under a budget, rollouts fire no alert, and an incident during an explosion fires its alert on
 * both sides.
 */
import type { Prometheus } from "../../../support/prometheus.ts";
import { jobs, judge, shopSender } from "./alerts.ts";
import { applyBudget, findCutover } from "./explosion.ts";
import { report } from "./sender.ts";
import type { Witness } from "./witness.ts";

const windowMillis = shopSender.windowSeconds * 1_000;
/** After the cut-over of a rule that keeps the name, rates are too low for one range. */
const rangeMillis = 4 * windowMillis;

export const incident: Witness = {
  // The rule is for the sender with a backlog. Its windows are as long as those that must not wait.
  start: (day) =>
    applyBudget(day, [
      { match: "edge_hits_total", without: ["pod"], interval: `${shopSender.windowSeconds}s` },
    ]),
  async check({ journal }, source) {
    const { raw, results } = judge().servers;
    const evaluated = await timesOf(results, "evaluated");
    const firing = async (side: Prometheus, name: string) => {
      const times = await timesOf(side, `ALERTS{alertname="${name}",alertstate="firing"}`);
      return times.filter((at) => evaluated.includes(at));
    };
    const onRaw = await firing(raw, "LoginsSurge");
    const onResults = await firing(results, "LoginsSurge");
    const cutoverMillis = await findCutover();
    const owed = onRaw.filter((at) => at < cutoverMillis || at > cutoverMillis + rangeMillis);
    const faults = Object.entries({
      "CartsAreMissing fires on the results": await firing(results, "CartsAreMissing"),
      "LoginsSurge fires only on the raw data": owed.filter((at) => !onResults.includes(at)),
      "LoginsSurge fires before the incident": onResults.filter(
        (at) => at < (onRaw[0] ?? Infinity),
      ),
    }).flatMap(([says, times]) => times.map((atMillis) => ({ atMillis, says })));
    if (jobs.hasExploded && !owed.some((at) => at > cutoverMillis))
      faults.push({
        atMillis: Date.now(),
        says: "LoginsSurge was never judged under the automatic rule",
      });
    const notes = [
      `LoginsSurge: fired in ${onRaw.length} (raw) and ${onResults.length} evaluations`,
    ];
    return report(journal, source, { faults, notes });
  },
};

/** The times of the data over which a rule has given a result. */
async function timesOf(side: Prometheus, selector: string): Promise<number[]> {
  const series = [...(await side.samples(selector)).values()];
  return series.flatMap((own) => [...own.keys()].map((at) => at - judge().shiftMillis));
}
