/**
 * On each host Consul's Go client reads, waits for, writes and swaps three keys through the agent.
 * What they see is linearizable (K5), and each agent serves them while it can reach a majority.
 */
import { type History, silences } from "../history.ts";
import { goProgram } from "../prepare.ts";
import { findMisfits, type RegisterCall } from "./registers.ts";
import { runClient, type Witness } from "./witness.ts";

/** A request that fails after 9 s, the 5 s of V1, and the agent's start or new login. */
const silenceMaxMillis = 22_000;

export const consulKeys: Witness = {
  start(day, name) {
    for (const host of day.hosts.clients)
      runClient(day, { name, host }, [goProgram, "consul-keys", host]);
  },
  check(history, name) {
    const calls = history.journal.of<RegisterCall & { isRepeat?: true }>(name, "read", "write");
    const ends = history.journal.of<{ says: string }>("rig", "ends");
    const upgradedAt = ends.find(({ says }) => says === "upgrade")?.at ?? 0;
    const judged = calls.map((each) => {
      // The release before the upgrade lets any member confirm a write of what that member has.
      const isDoubtful = each.isRepeat === true && each.call < upgradedAt;
      // Nothing tells on which side of a restore a call took effect.
      const isBetween = history.hasRestore({ begin: each.call, end: each.at });
      return isDoubtful || isBetween ? { ...each, error: "it may still take effect" } : each;
    });
    const effective = judged.filter(({ kind, error }) => {
      if (error === undefined) return true;
      const isRefusal =
        /code: 50[03]|connection refused/.test(error) &&
        !/may still|quota|Internal Server/.test(error);
      return kind === "write" && !isRefusal;
    });
    const { restores } = history;
    const lives = [{ end: 0 }, ...restores].flatMap((start, index) => {
      const next = restores[index]?.end ?? Infinity;
      const life = effective.filter(({ call, at }) => at > start.end && call < next);
      const found = new Set(life.map((each) => each.found));
      // A write with an unknown outcome that nobody saw may as well not have happened.
      const relevant = life.filter(({ error, value }) => !error || found.has(value));
      return [...Map.groupBy(relevant, ({ key }) => key).values()];
    });
    return [...findMisfits(history, lives, "K5"), ...checkService(history, calls)];
  },
};

function checkService(history: History, calls: readonly RegisterCall[]) {
  return history.hosts.clients.flatMap((host) => {
    const running = history.spans((state) => state(host).length === 0);
    return (["read", "write"] as const).flatMap((kind) => {
      const spans = history.served([host], kind).flatMap((span) => {
        return running
          .map(({ begin, end }) => ({
            begin: Math.max(begin, span.begin),
            end: Math.min(end, span.end),
          }))
          .filter(({ begin, end }) => begin < end);
      });
      const done = calls.filter((each) => each.host === host && each.kind === kind && !each.error);
      return silences(done, spans, silenceMaxMillis, `the agent of ${host} served no ${kind}`);
    });
  });
}
