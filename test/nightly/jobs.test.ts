/** Five processes schedule the same forty jobs, so five intervals have 200 ticks (K11). */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { leaderOf } from "../support/cluster-requests.ts";

const jobs = 40;
const intervalSeconds = 10;

test("each tick runs once, and at most once through a killed replica and a killed leader", async (t) => {
  await using cluster = await ClusterProcesses.start(3);
  await using stack = new AsyncDisposableStack();
  const program = join(import.meta.dirname, "jobs-process.ts");
  const replicas = [0, 0, 700, 1_400, 2_000].map((lateMillis) => {
    const words = [program, cluster.endpoints, jobs, intervalSeconds, lateMillis].map(String);
    return stack.use(new ChildProgram(process.execPath, words, { timeoutMillis: 600_000 }));
  });
  await Promise.all(replicas.map((replica) => replica.errorOutput(/scheduled/)));
  const first = Math.ceil(Date.now() / 1_000 / intervalSeconds) + 1;
  const untilTick = (tick: number) => sleep((first + tick) * intervalSeconds * 1_000 - Date.now());
  const runs = () => replicas.flatMap(({ stdout }) => stdout.split("\n").filter(Boolean));
  const runsOf = (tick: number) => runs().filter((run) => run.startsWith(`${first + tick}/`));

  // The two earliest replicas compete for each job. The one that starts a job first is killed.
  await untilTick(5);
  const starting = replicas.map(async (replica) => {
    await replica.output(new RegExp(`^${first + 5}/`, "m"));
    return replica;
  });
  (await Promise.any(starting)).signal("SIGKILL");
  const leader = await leaderOf(cluster);
  await untilTick(7);
  await sleep(100);
  await leader.kill();
  await untilTick(10);

  const counts = Array.from({ length: 10 }, (_, tick) => runsOf(tick).length);
  t.diagnostic(`runs in each interval: ${counts.join(" ")}`);
  assert.equal(new Set(runs()).size, runs().length, "a tick has run twice");
  const complaints = replicas.map(({ stderr }) => stderr).join("");
  for (const tick of [0, 1, 2, 3, 4, 9]) assert.equal(counts[tick], jobs, complaints);
});
