/**
 * Quorate's own client holds leases all day, and quoratectl a lock. Neither they nor the owners of
 * other witnesses give up what they could have renewed. Whether they could is told by etcd's
 * clients on the same host: by the members that served those while the holder was trying.
 */
import { type History, seconds } from "../history.ts";
import { type Entry } from "../journal.ts";
import { currentRelease, goProgram } from "../prepare.ts";
import { type Operation, operationsOf } from "./registers.ts";
import { runClient, script, type Witness } from "./witness.ts";

export const ttlSeconds = 10;

/**
 * A holder had its chance at a member that served so many calls in a row, over at least so long.
 */
const chance = { calls: 6, millis: 2_000 };

/** A command for `quoratectl lock`, which renews after a third of the TTL and gives up at 3/4. */
export function job(duration: string): string[] {
  return [goProgram, "job", duration, (ttlSeconds * 1_000 * (3 / 4 - 1 / 3)).toFixed(0)];
}

export const holders: Witness = {
  start(day, name) {
    for (const host of ["h1", "h2"])
      runClient(day, { name, host }, [...script("holder-main.ts"), "leases"]);
    const lock = [`${currentRelease}/quoratectl`, "lock", "day/alone", "--", ...job("24h")];
    runClient(day, { name, host: "h3", repeats: true }, lock);
  },
  check(history) {
    const operations = operationsOf(history);
    const losses = history.journal.entries.filter(({ kind }) => kind === "gave-up");
    return (losses as (Entry & { triedMillis: number })[]).flatMap((loss) => {
      const { at, host, triedMillis } = loss;
      if (history.hasRestore({ begin: at - ttlSeconds * 1_000, end: at })) return [];
      const meanwhile = operations.filter((each) => {
        return each.host === host && each.call >= at - triedMillis && each.at <= at;
      });
      const runs = [...Map.groupBy(meanwhile, ({ member }) => member).values()].flatMap((calls) => {
        const run = servedRun(calls);
        return run === undefined ? [] : [run];
      });
      if (!isMajority(history, runs.length)) return [];
      const says =
        `a holder on ${host} gave up its lease, though ${runs.length} members served that host ` +
        `in the ${seconds(triedMillis)} in which it had to renew`;
      return { at, says, evidence: [...(runs[0] ?? []), loss] };
    });
  },
};

function isMajority({ hosts }: History, count: number): boolean {
  return count > hosts.members.length / 2;
}

/** The first calls in a row that amount to a chance. A full quota refuses no renewal. */
function servedRun(calls: readonly Operation[]): Operation[] | undefined {
  let run: Operation[] = [];
  for (const call of calls) {
    const isServed = call.error === undefined || call.error.includes("database space exceeded");
    run = isServed ? [...run, call] : [];
    const millis = call.at - (run[0]?.at ?? call.at);
    if (run.length >= chance.calls && millis >= chance.millis) return run;
  }
  return undefined;
}
