/**
 * Plays a plan with disasters: its troubles, then a healed phase in which the operator gets one
 * cluster back (X6).
 */
import { check } from "../checkers/check-failure.ts";
import { eventsMax } from "../world/world.ts";
import { startCallers } from "./callers.ts";
import { Operator } from "./operator.ts";
import type { Site } from "./site.ts";
import { playTroubles } from "./troubles.ts";

/** How long the operator waits for the members before looking again. */
const patienceMillis = 15_000;
/** Time in which the healed hosts become one cluster. */
const healingMillis = 150_000;

/** Plays the site's plan to its end, or to its first broken promise. */
export async function runDisasters(site: Site): Promise<void> {
  let isOver = false;
  site.spawn(play(site).then(() => (isOver = true)));
  await site.scheduler.drainUntil(() => {
    check(site.scheduler.executed <= eventsMax, "D12", () => `no end within ${eventsMax} events`);
    return isOver || site.failure !== undefined;
  });
}

async function play(site: Site): Promise<void> {
  const { hosts, judge } = site;
  const operator = new Operator(site);
  for (const host of hosts) host.start();
  startCallers(site);
  const troubles = playTroubles(site, operator);
  check(await site.until(() => isWhole(site), 8_000), "X6", () => "no cluster is founded");
  for (const host of hosts) host.isExistingSet = site.disasters.isExistingSet;
  await troubles;
  site.story.tell("heals");
  await heal(site, operator);
  if (hosts.length > 1 && site.random.chance(0.2)) await pauseMajority(site, operator);
  for (const host of hosts) host.stop("kill");
  await judge.conclude();
}

async function heal(site: Site, operator: Operator): Promise<void> {
  const { hosts, judge, random } = site;
  const { heir } = judge;
  const endMillis = site.nowMillis + healingMillis;
  let commands = 0;
  const count = (): void => {
    commands += 1;
    check(commands <= 2, "X6", () => "two commands have not brought one cluster back");
  };
  while (!(await site.until(() => isWhole(site), patienceMillis))) {
    for (const host of hosts) await operator.clearAway(host);
    const { host = random.pick(hosts), plan } =
      (await operator.survey(hosts, { source: "best" })) ?? {};
    const state = plan === undefined ? "no plan" : [plan.summary, ...plan.members].join(" | ");
    site.story.tell(`${host.name} says: ${state}`);
    check(site.nowMillis < endMillis, "X6", () => `not all members vote in one cluster: ${state}`);
    if (plan === undefined || plan.kind === "well" || plan.progress.isBusy) continue;
    count();
    if (plan.kind !== "stuck") await operator.confirm(host, { source: "best" }, plan);
    else {
      // There is nothing to recover from, and the command has said what to give it.
      count();
      const file = operator.files.at(-1);
      const wish = { source: file === undefined ? "empty" : "upload" } as const;
      const next = await operator.survey(hosts, wish);
      if (next !== undefined) await operator.confirm(next.host, wish, next.plan, file);
    }
  }
  site.coverage.checked("X6");
  site.coverage.sometimes("disasters: healing took a command", commands > 0);
  if (heir === undefined || commands > 0) return;
  const clusterId = judge.writes.at(-1)?.clusterId;
  check(
    clusterId === heir,
    "X5",
    () => `cluster ${clusterId} has won over the last recovery, ${heir}`,
  );
}

/** A majority stands still, and the operator runs `recover` on another host. */
async function pauseMajority(site: Site, operator: Operator): Promise<void> {
  const paused = site.random.shuffle([...site.hosts]);
  const others = paused.splice(0, Math.floor(paused.length / 2));
  site.story.tell(`TROUBLE paused ${paused.map(({ name }) => name).join(" ")}`);
  for (const { process } of paused) process?.timers.pause();
  const { plan } = (await operator.survey(others, { source: "best" })) ?? {};
  check(
    plan?.order === undefined,
    "X4",
    () => `beside paused members, the plan is: ${plan?.action}`,
  );
  site.coverage.sometimes("disasters: recover met paused members", plan?.kind === "stuck");
  for (const { process } of paused) process?.timers.goOn();
  check(
    await site.until(() => isWhole(site), healingMillis),
    "X6",
    () => "the cluster does not serve after a pause",
  );
}

/** Whether all hosts vote in one cluster, and each has just acknowledged a write. */
function isWhole({ hosts, judge, nowMillis }: Site): boolean {
  const servers = hosts.map(({ process }) => process?.server);
  const recent = judge.writes
    .slice(-50)
    .filter((write) => write.calledAtMillis > nowMillis - 1_000);
  return servers.every((server) => {
    if (server === undefined || server.member.clusterId !== servers[0]?.member.clusterId)
      return false;
    const { voters } = server.member.status().configuration;
    const isVoter = voters.length === hosts.length && voters.includes(server.member.memberId);
    return isVoter && recent.some((write) => write.server === server);
  });
}
