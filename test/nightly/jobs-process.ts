/**
 * A replica that schedules jobs with croner, and prints `TICK/JOB` for each that it runs.
 *
 * usage: jobs-process.ts ENDPOINTS JOBS INTERVAL_SECONDS LATE_MILLIS
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Cron } from "croner";
import { join, WaitCancelledError } from "quorate-client";

const [endpoints = "", ...numbers] = process.argv.slice(2);
const [jobs = 0, intervalSeconds = 0, lateMillis = 0] = numbers.map(Number);
const app = await join({ endpoints: endpoints.split(",") });

async function runJob(tick: number, job: number): Promise<void> {
  try {
    await app.withLock(`jobs/${job}`, () => console.log(`${tick}/${job}`), { atLeastSeconds: 5 });
  } catch (error) {
    const isTaken = error instanceof WaitCancelledError && error.holder !== undefined;
    if (!isTaken) console.error(String(error));
  }
}

void new Cron(`*/${intervalSeconds} * * * * *`, async () => {
  const tick = Math.round(Date.now() / 1_000 / intervalSeconds);
  await sleep(lateMillis);
  await Promise.all(Array.from({ length: jobs }, (_, job) => runJob(tick, job)));
});
console.error("scheduled");
