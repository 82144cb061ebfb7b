/**
 * Troubles of other senders, other jobs and the store. None of them may delay a sample that is on
 * time.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { compressSync } from "snappy";
import { encodeSamples, type Sample } from "../../../support/traffic/write-request.ts";
import type { Day } from "../day.ts";
import { aggregatorUrlOf, operator, scraper } from "../hosts.ts";
import { jobs, judge, shopSender } from "../witnesses/alerts.ts";
import { defaultSeconds, holdUp } from "../witnesses/freshness.ts";
import { failOver, leaderOf } from "./metrics.ts";
import { restart, type Trouble, wait } from "./trouble.ts";

const outageSeconds = 600;
const backlogMillis = 1_800_000;
const edgePods = 20;

export const lostStore: Trouble = (random, { members, aggregators, routers }) => {
  const replicaAt = random.between(30, 450);
  const routerAt = random.between(30, 450);
  const router = random.pick(routers);
  const seconds = random.between(5, 25);
  return {
    says: `the store is down for ${outageSeconds} s; the follower is killed and restarted after ${replicaAt} s, and ${router} is killed after ${routerAt} s for ${seconds} s`,
    play: async (day) => {
      const leader = await leaderOf(day);
      const followers = aggregators.filter((host) => host !== leader);
      await restart(day, members, "SIGKILL", () =>
        Promise.all([
          wait(outageSeconds),
          wait(replicaAt).then(() => {
            // Without the store, a leader cannot commit until its follower is back.
            failOver(day);
            return restart(day, followers, "SIGKILL");
          }),
          wait(routerAt).then(async () => {
            holdUp(day, defaultSeconds.retry);
            await day.programOf(router).stop("SIGKILL");
            await wait(seconds);
            day.programOf(router).start();
          }),
        ]),
      );
      // A router has no disk, and so gets its rules only now.
      await day.probe(router, "/readyz");
    },
  };
};

export const rollouts: Trouble = (random) => {
  const after = random.between(90, 300);
  return {
    says: `after ${after} s, a job at 70 % of its share replaces all its pods three times in five minutes`,
    play: async () => {
      jobs.rollOut();
      await wait(after);
      for (let count = 0; count < 3; count++) {
        jobs.rollOut();
        await wait(90);
      }
    },
  };
};

export const backlog: Trouble = (random) => {
  const after = random.between(10, 240);
  const speed = random.between(8, 20);
  return {
    says: `after ${after} s, a second sender delivers half an hour of backlog, at ${speed} times the speed of its scrapes`,
    play: async (day) => {
      await wait(after);
      const endMillis = Date.now();
      void sendFrom(day, endMillis - backlogMillis, speed);
      await wait(backlogMillis / 1_000 / speed);
      await day.until("the pass-through samples of the backlog", async () => {
        const series = await judge().servers.results.samples("edge_load");
        const old = [...series.values()].flatMap((own) =>
          [...own.keys()].filter((at) => at < endMillis),
        );
        assert.equal(old.length, (edgePods * backlogMillis) / 1_000 / shopSender.scrapeSeconds);
      });
      day.journal.announce(operator, "the receiver has the backlog");
    },
  };
};

/**
 * Sends a metric that a rule reads and one that passes through, in order, for the rest of the day.
 */
async function sendFrom(day: Day, beginMillis: number, speed: number): Promise<never> {
  const { scrapeSeconds } = shopSender;
  const startMillis = Date.now();
  for (let value = 0; ; value++) {
    const atMillis = beginMillis + value * scrapeSeconds * 1_000;
    const dueMillis = Math.max(atMillis, startMillis + (atMillis - beginMillis) / speed);
    await wait(Math.max(0, dueMillis - Date.now()) / 1_000);
    const samples = ["edge_hits_total", "edge_load"].flatMap((name) =>
      Array.from({ length: edgePods }, (_, pod) => {
        return { labels: { __name__: name, job: "edge", pod: `${pod}` }, atMillis, value };
      }),
    );
    for (let turn = value; !(await post(day, turn, samples)); turn++) await wait(1);
  }
}

/**
 * Writes straight to a router, since all senders behind the load balancer have one address and look
 * like one.
 *
 * @returns Whether the request need not be repeated.
 */
async function post(day: Day, turn: number, samples: readonly Sample[]): Promise<boolean> {
  const { routers } = day.hosts;
  const file = `${tmpdir()}/backlog.snappy`;
  writeFileSync(file, compressSync(Buffer.from(encodeSamples(samples))));
  const curl = [
    ...["curl", "--silent", "--max-time", "30", "--write-out", "\n%{http_code}"],
    ...["-H", "content-encoding: snappy", "-H", "content-type: application/x-protobuf"],
    ...["--oauth2-bearer", day.credentials.senderToken, "--data-binary", `@${file}`],
    ...day.credentials.flagsOf("witness").flatMap((flag) => flag.split("=")),
    `${aggregatorUrlOf(routers[turn % routers.length] ?? "")}/api/v1/write`,
  ];
  return /\n[24]\d\d$/.test(await day.execute(scraper, curl).catch(() => ""));
}
