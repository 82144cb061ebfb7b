/**
 * On each host two services register once with the agent: `web` always lives, and `batch` lives and
 * dies in turn. A watcher of `?passing` and `dig` ask that agent where they are. Nobody is missing
 * because of the store's trouble, a restore or an agent's restart (H3, H5), who was cut off comes
 * back without registering again (H1), and who has died is soon left out (H2).
 */
import { type History, silences, type Span } from "../history.ts";
import { addressOf } from "../hosts.ts";
import type { Entry, Finding } from "../journal.ts";
import { goProgram } from "../prepare.ts";
import { runClient, type Witness } from "./witness.ts";

interface List {
  readonly by: "watch" | "dig";
  readonly service: "web" | "batch";
  readonly addresses: readonly string[];
}

/** The node's TTL and 5 s. */
const returnMaxMillis = 20_000;
const batchTtlMillis = 8_000;
const changeMaxMillis = batchTtlMillis + 5_000;
/** What an election adds to that, or the grace period after a restore. */
const troubleMillis = 13_000;
/** A check of `batch` outlives its agent's silence by about 7 s, less the agent's start. */
const unnoticedMillis = 3_000;
const silenceMaxMillis = 15_000;

export const services: Witness = {
  start(day, name) {
    for (const [at, host] of day.hosts.clients.entries())
      runClient(day, { name, host }, [goProgram, "service", at === 1 ? "http" : "ttl"]);
  },
  check(history, name) {
    const { journal, hosts } = history;
    const all = journal.of<List>(name, "offered").filter(({ error }) => !error);
    return hosts.clients.flatMap((host) =>
      (["watch", "dig"] as const).flatMap((by) => {
        const lists = all.filter((list) => list.host === host && list.by === by);
        const isUp = history.spans((state) => state(host).every((how) => how === "cut off"));
        const reader = { host, who: `${by} on ${host}`, lists };
        return [
          ...hosts.clients.flatMap((node) => judgeNode(history, name, reader, node)),
          ...judgeEmptyLists(history, reader),
          ...silences(lists, isUp, silenceMaxMillis, `${reader.who} got no response`),
        ];
      }),
    );
  },
};

interface Reader {
  readonly host: string;
  readonly who: string;
  readonly lists: readonly (Entry & List)[];
}

function judgeNode(history: History, name: string, reader: Reader, node: string): Finding[] {
  const { host, who, lists } = reader;
  const changes = history.journal.of<{ isAlive: boolean }>(name, "health");
  const phases = changes
    .filter((each) => each.host === node)
    .map(({ at, isAlive }, index, own) => {
      // A full store still takes a service out.
      const served = isAlive ? history.served([host, node]) : history.served([host], "read");
      const soon = after(served, at, changeMaxMillis);
      const isTroubled = hasTrouble(history, { begin: at - troubleMillis, end: soon });
      const begin = isTroubled ? after(served, soon, troubleMillis) : soon;
      return { begin, end: own[index + 1]?.at ?? Infinity, isAlive };
    });
  const always = { begin: history.watched.begin + returnMaxMillis, end: Infinity };
  const stale = absencesOf(history, host);
  const away = absencesOf(history, node);
  return (["web", "batch"] as const).flatMap((service) => {
    const living = service === "web" ? [always] : phases.filter(({ isAlive }) => isAlive);
    const dead = service === "web" ? [] : phases.filter(({ isAlive }) => !isAlive);
    const own = lists.filter((list) => list.service === service && !isIn(stale, list.at));
    const has = ({ addresses }: List): boolean => addresses.includes(addressOf(node));
    return [
      ...firsts(own, `${who} misses the living ${service} on ${node} (H1, H3)`, (list) => {
        return !has(list) && isIn(living, list.at) && !isIn(away, list.at);
      }),
      ...firsts(own, `${who} gets the dead ${service} on ${node} (H2)`, (list) => {
        return has(list) && isIn(dead, list.at);
      }),
    ];
  });
}

/** No agent may say that there is no `web`, not even one that has just started or was cut off. */
function judgeEmptyLists(history: History, { who, lists }: Reader): Finding[] {
  const absences = history.hosts.clients.map((node) => absencesOf(history, node));
  const own = lists.filter(({ service }) => service === "web");
  return firsts(own, `${who} gets an empty list for the living web (H3)`, ({ at, addresses }) => {
    return addresses.length === 0 && !absences.every((spans) => isIn(spans, at));
  });
}

/** A finding for the first of each run of wrong lists. */
function firsts(
  lists: Reader["lists"],
  says: string,
  isWrong: (list: Entry & List) => boolean,
): Finding[] {
  return lists.flatMap((list, index) => {
    const previous = lists[index - 1];
    if (!isWrong(list) || (previous && isWrong(previous))) return [];
    return { at: list.at, says, evidence: [list] };
  });
}

function hasTrouble(history: History, span: Span): boolean {
  const { members, clients } = history.hosts;
  const troubles = history.spans((state) => {
    return [...members, ...clients].some((host) => state(host).length > 0);
  });
  return troubles.some(({ begin, end }) => begin <= span.end && end >= span.begin);
}

/** When a host may look dead, or be behind: from its absence until it has had time to return. */
function absencesOf(history: History, host: string): Span[] {
  const served = history.served([host]);
  return history
    .spans((state) => state(host).length > 0)
    .filter(({ begin, end }) => end - begin > unnoticedMillis)
    .map(({ begin, end }) => ({ begin, end: after(served, end, returnMaxMillis) }));
}

/** The moment at which so much time has passed within the spans; Infinity if it never does. */
function after(spans: readonly Span[], from: number, millis: number): number {
  let left = millis;
  for (const { begin, end } of spans) {
    const start = Math.max(from, begin);
    if (end - start >= left) return start + left;
    left -= Math.max(0, end - start);
  }
  return Infinity;
}

function isIn(spans: readonly Span[], at: number): boolean {
  return spans.some(({ begin, end }) => begin <= at && at <= end);
}
