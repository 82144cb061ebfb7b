/**
 * etcd's Go client, etcdctl, Quorate's recipes and quoratectl take turns at one lock and in one
 * election. Each records its fencing token at moments when it owns. In the order of time the tokens
 * never fall, so there is one owner at a time (K1, K3); and there always is one again soon (R2).
 */
import { type History, silences, type Span } from "../history.ts";
import type { Finding } from "../journal.ts";
import { currentRelease, etcdctl, goProgram } from "../prepare.ts";
import { job, ttlSeconds } from "./holders.ts";
import { runClient, script, type Witness } from "./witness.ts";

/**
 * A dead owner's lease has to end, and each new leader of the store grants it its whole TTL again.
 */
function vacancyMaxMillis(history: History, vacancy: Span): number {
  return ((1 + Math.max(1, history.elections(vacancy).length)) * ttlSeconds + 15) * 1_000;
}

export const lock = owners("lock", 2);
export const election = owners("elect", 8);

function owners(verb: "lock" | "elect", turnSeconds: number): Witness {
  const key = `day/${verb}`;
  const turn = `${turnSeconds}s`;
  const words = verb === "lock" ? [verb, key] : [verb, key, "quoratectl"];
  return {
    start(day, name) {
      runClient(day, { name, host: "h1" }, [goProgram, "own", verb, key, turn]);
      runClient(day, { name, host: "h2" }, [goProgram, "own-by-etcdctl", verb, key, turn, etcdctl]);
      runClient(day, { name, host: "h3" }, [
        ...script("holder-main.ts"),
        verb,
        key,
        String(turnSeconds),
      ]);
      const quoratectl = [`${currentRelease}/quoratectl`, ...words, "--", ...job(turn)];
      runClient(day, { name, host: "h1", repeats: true }, quoratectl);
    },
    check,
  };
}

function check(history: History, name: string): Finding[] {
  const owning = history.journal.of<{ token: number }>(name, "owns");
  const overlaps = owning.flatMap((entry, index) => {
    const previous = owning[index - 1];
    if (previous === undefined) return [];
    if (entry.token > previous.token) return [];
    if (entry.token === previous.token && entry.host === previous.host) return [];
    // An owner whose key was discarded learns that only with its next renewal.
    const ttlBefore = { begin: entry.at - ttlSeconds * 1_000, end: entry.at };
    const isDiscarded = history.isDiscarded(entry.token) || history.isDiscarded(previous.token);
    if (isDiscarded && history.hasSuddenRestore(ttlBefore)) return [];
    const says = `${entry.host} owns with token ${entry.token} after ${previous.host} with ${previous.token} (K1)`;
    return { at: entry.at, says, evidence: [previous, entry] };
  });
  const limit = (vacancy: Span): number => vacancyMaxMillis(history, vacancy);
  const vacancies = silences(owning, history.served([]), limit, "nobody owned it");
  return [...overlaps, ...vacancies];
}
