/**
 * On each host a service registers once with the agent, and then keeps asking it by Consul's API who
 * is healthy. Nobody is missing because of the store's trouble, a restore or an agent's restart (H3, H5),
 * and who was cut off comes back without registering again (H1).
 */
import { type History, silences, type Span } from "../history.ts";
import { goProgram } from "../prepare.ts";
import { runClient, type Witness } from "./witness.ts";

/** The node's TTL and 5 s. */
const returnMaxMillis = 20_000;
/** With the shipped settings, a check outlives its agent's silence by about 4 s. */
const unnoticedMillis = 3_000;
const silenceMaxMillis = 15_000;

export const services: Witness = {
  start(day, name) {
    for (const host of day.hosts.clients) runClient(day, { name, host }, [goProgram, "service"]);
  },
  check(history, name) {
    const { journal, hosts, watched } = history;
    const lists = journal.of<{ nodes: string[] }>(name, "passing").filter(({ error }) => !error);
    return hosts.clients.flatMap((host) => {
      const own = lists.filter((list) => list.host === host);
      const missing = hosts.clients.flatMap((node) => {
        const excuses = [...absencesOf(history, node), ...absencesOf(history, host)];
        const isWrong = ({ at, nodes }: (typeof own)[number]): boolean => {
          if (nodes.includes(node) || at < watched.begin + returnMaxMillis) return false;
          return !excuses.some(({ begin, end }) => begin <= at && at <= end);
        };
        return own.flatMap((list, index) => {
          const previous = own[index - 1];
          if (!isWrong(list) || (previous && isWrong(previous))) return [];
          const says = `the agent of ${host} does not offer the living service on ${node} (H1, H3)`;
          return { at: list.at, says, evidence: [list] };
        });
      });
      const isUp = history.spans((state) => state(host).every((how) => how === "cut off"));
      const what = `the agent of ${host} did not respond`;
      return [...missing, ...silences(own, isUp, silenceMaxMillis, what)];
    });
  },
};

/** When a host may look dead: from its absence until it has had time to return. */
function absencesOf(history: History, host: string): Span[] {
  const served = history.served([host]);
  const absences = history
    .spans((state) => state(host).length > 0)
    .filter(({ begin, end }) => end - begin > unnoticedMillis);
  return absences.map(({ begin, end }) => {
    let [back, left] = [end, returnMaxMillis];
    for (const span of served) {
      if (span.end <= back || left <= 0) continue;
      const from = Math.max(back, span.begin);
      const used = Math.min(span.end - from, left);
      [back, left] = [from + used, left - used];
    }
    return { begin, end: left > 0 ? Infinity : back };
  });
}
