/**
 * Each host runs Consul's own `consul lock` again and again, with its default settings. Two jobs
 * never run at once (K6), none is stopped without a cause, and there always is one again soon.
 */
import { type History, silences } from "../history.ts";
import type { Finding } from "../journal.ts";
import { consulProgram, goProgram } from "../prepare.ts";
import { runClient, type Witness } from "./witness.ts";

const lockDelayMillis = 15_000;
/**
 * A host is away for 20 s, the lock delay begins anew with a new leader, and contenders try every 5
 * s.
 */
const vacancyMaxMillis = 20_000 + 2 * lockDelayMillis + 10_000;

export const consulLock: Witness = {
  start(day, name) {
    for (const host of day.hosts.clients)
      runClient(day, { name, host }, [goProgram, "consul-lock", host, consulProgram]);
  },
  check(history, name) {
    const runs = history.journal.of(name, "runs");
    const vacancies = silences(runs, history.served([]), vacancyMaxMillis, "no job ran");
    return [...findOverlaps(history, name), ...findNeedlessStops(history, name), ...vacancies];
  },
};

function findOverlaps(history: History, name: string): Finding[] {
  const runs = history.journal.of<{ began: number }>(name, "runs");
  const reported = new Set<number>();
  return runs.flatMap((entry, index) => {
    const later = runs[index - 1];
    if (later === undefined || later.began <= entry.began || reported.has(entry.began)) return [];
    const lately = { begin: entry.at - lockDelayMillis, end: entry.at };
    // A paused agent can tell its holder nothing, and a restore takes the lock back to its backup.
    const pauses = history.spans((state) => state(entry.host).includes("paused"));
    const wasPaused = pauses.some(({ begin, end }) => begin <= lately.end && end >= lately.begin);
    if (wasPaused || history.hasSuddenRestore(lately)) return [];
    reported.add(entry.began);
    const says = `the job on ${entry.host} still runs after one has begun on ${later.host} (K6)`;
    return { at: entry.at, says, evidence: [later, entry] };
  });
}

function findNeedlessStops(history: History, name: string): Finding[] {
  const { all } = history.hosts;
  const calm = history.spans((state) => all.every((host) => state(host).length === 0));
  return history.journal
    .of(name, "stopped")
    .filter(({ at }) => calm.some(({ begin, end }) => begin + 2 * lockDelayMillis < at && at < end))
    .map((stop) => {
      const says = `the job on ${stop.host} was stopped although all was well (K7)`;
      return { at: stop.at, says, evidence: [stop] };
    });
}
