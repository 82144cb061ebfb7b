/**
 * Services on `join` lead, lock and call each other, while one more of them is killed again and
 * again. The store lets no write through after one with a greater token, one leads within 5 s once
 * it serves, and no GET fails.
 */
import { type History, silences, type Span } from "../history.ts";
import { addressOf } from "../hosts.ts";
import type { Entry, Finding } from "../journal.ts";
import { operationsOf } from "./registers.ts";
import { runClient, script, type Witness } from "./witness.ts";

const ttlMillis = 10_000;
const vacancyMaxMillis = 5_000;
/** The store does not serve while etcd's clients get no write through for this long. */
const pauseMillis = 1_500;

export const apps: Witness = {
  start(day, name) {
    const command = (host: string) => [...script("app-main.ts"), addressOf(host)];
    for (const host of ["h1", "h2"]) runClient(day, { name, host }, command(host));
    runClient(day, { name, host: "h3", repeats: true }, [...command("h3"), "victim"]);
  },
  check: (history, name) => [
    ...checkTokens(history, name),
    ...checkVacancies(history, name),
    ...checkCalls(history, name),
  ],
};

function checkTokens(history: History, name: string): Finding[] {
  const all = history.journal.of<{ what: string; token: number; revision: number }>(name, "wrote");
  return ["leader", "lock"].flatMap((what): Finding[] => {
    const writes = all
      .filter((each) => each.what === what && !history.isDiscarded(each.revision))
      .sort((one, other) => one.revision - other.revision);
    if (writes.length === 0)
      return [{ at: history.watched.end, says: `no ${what} ever wrote`, evidence: [] }];
    return writes.flatMap((entry, index) => {
      const previous = writes[index - 1] ?? entry;
      const isSame = entry.token === previous.token && entry.host === previous.host;
      if (isSame || entry.token > previous.token) return [];
      const says = `the ${what} with token ${entry.token} wrote after that with ${previous.token} (K1)`;
      return { at: entry.at, says, evidence: [previous, entry] };
    });
  });
}

function checkVacancies(history: History, name: string): Finding[] {
  const served = operationsOf(history).filter(
    ({ kind, error }) => kind === "write" && error === undefined,
  );
  const limit = (vacancy: Span): number => {
    // The lease of a candidate that is dead, cut off or in a backup has to expire, and gets its TTL
    // anew at each election.
    const before = { begin: vacancy.begin - 3 * ttlMillis, end: vacancy.end };
    const awayMillis = servedSince(served, vacancy) - vacancy.begin;
    const mustExpire = history.hasRestore(before) || !areWell(history, before, ["h1", "h2"]);
    const expiryMillis = mustExpire ? (2 + history.elections(vacancy).length) * ttlMillis : 0;
    return awayMillis + expiryMillis + vacancyMaxMillis;
  };
  const leading = history.journal.of(name, "leads");
  const spans = history
    .served(["h1", "h2"])
    .map(({ begin, end }) => ({ begin: Math.max(begin, leading[0]?.at ?? 0), end }));
  return silences(leading, spans, limit, "nobody led");
}

/** The time from which writes got through without a pause, until the end of a span. */
function servedSince(served: readonly Entry[], { begin, end }: Span): number {
  const times = [begin, ...served.map(({ at }) => at).filter((at) => begin < at && at < end), end];
  return times.findLast((at, index) => at - (times[index - 1] ?? at) > pauseMillis) ?? begin;
}

/** A host that is paused or cut off may keep a request. One whose process is killed may not. */
function checkCalls(history: History, name: string): Finding[] {
  const missed = history.journal.of<{ call: number; error: string }>(name, "missed");
  return missed
    .filter(({ call, at }) =>
      areWell(history, { begin: call - ttlMillis, end: at }, history.hosts.clients),
    )
    .map((entry) => ({
      at: entry.at,
      says: `a GET of ${entry.host} failed: ${entry.error}`,
      evidence: [entry],
    }));
}

function areWell(history: History, { begin, end }: Span, hosts: readonly string[]): boolean {
  const troubled = history.spans((state) =>
    hosts.some((host) => state(host).some((how) => how !== "over quota")),
  );
  return troubled.every((span) => span.end < begin || span.begin > end);
}
