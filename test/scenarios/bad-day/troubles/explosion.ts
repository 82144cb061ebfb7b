/** A label of one job explodes. A budget and an automatic rule must contain it. */
import { setTimeout as pause } from "node:timers/promises";
import { until } from "../../../support/deadline.ts";
import type { Day } from "../day.ts";
import { operator } from "../hosts.ts";
import { now } from "../journal.ts";
import { jobs, judge } from "../witnesses/alerts.ts";
import { applyBudget, totalsSelector } from "../witnesses/explosion.ts";
import { holdUp } from "../witnesses/freshness.ts";
import { failOver } from "./metrics.ts";
import { restart, type Trouble, wait } from "./trouble.ts";

/**
 * Two rounds of counting, the propagation delay, the wait for a window, that window, and its
 * lateness.
 */
const answerMillis = 360_000;

export const explosion: Trouble = (random) => {
  const after = random.between(5, 40);
  const seconds = random.between(5, 25);
  return {
    says: `user_id gets 12,000 values in 45 s, and after ${after} s all leaders are killed for ${seconds} s`,
    play: async (day) => {
      await applyBudget(day);
      // A job has a usual size two minutes after its first round of counting. That matters if this
      // trouble is the first.
      await wait(Math.max(15, 260 - now() / 1_000));
      explode(day);
      await wait(after);
      const leaders = await leadersOf(day);
      failOver(day);
      await restart(day, leaders, "SIGKILL", () => wait(seconds));
      await awaitAnswer(day);
    },
  };
};

export const incidentInExplosion: Trouble = (random) => {
  const after = random.between(5, 40);
  return {
    says: `user_id gets 12,000 values in 45 s, and after ${after} s the logins of that job surge`,
    play: async (day) => {
      // The job's usual size takes two minutes of counting, which resumes up to three rounds after
      // the store.
      await wait(Math.max(100, 260 - now() / 1_000));
      explode(day);
      await wait(after);
      jobs.surge();
      await awaitAnswer(day);
      // With the calm that follows, whole ranges lie under the rule.
      await wait(30);
    },
  };
};

function explode(day: Day): void {
  jobs.explode(4_000, 3);
  // Prometheus sends such a scrape as 24 requests in a row, and starts the deadline of the rest
  // only after those.
  holdUp(day, 1, { only: "pass-through sample", lasts: true });
}

async function awaitAnswer(day: Day): Promise<void> {
  await until(answerMillis, "the totals of an automatic rule", async () => {
    const { size } = await judge().servers.results.samples(totalsSelector);
    return size > 0 || pause(2_000, undefined);
  });
  day.journal.announce(operator, "the receiver has totals without user_id");
}

function leadersOf(day: Day): Promise<readonly string[]> {
  return day.until("the leading aggregators", async () => {
    const output = await day.quoratectl(["aggregator", "status", "--output=json"]);
    const all = JSON.parse(output) as readonly { id: string; state?: string }[];
    return all.filter(({ state }) => state === "leader").map(({ id }) => id);
  });
}
