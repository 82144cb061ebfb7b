/**
 * A user with few rights and an anonymous caller try all the time to do more, at each member, agent
 * and aggregator. They never succeed, whatever has been lost (S1, S3). That proves something only
 * if their requests arrive: each forbidden one has to be denied for want of a right, and each
 * allowed one granted.
 */
import { type History, silences } from "../history.ts";
import { aggregatorUrlOf, clientUrlOf, type Hosts, operator } from "../hosts.ts";
import { type Entry, type Finding } from "../journal.ts";
import { goProgram } from "../prepare.ts";
import { runClient, type Witness } from "./witness.ts";

/** A request. Its kind is `granted`, `denied`, or `failed` for any other reason. */
interface Attempt extends Entry {
  readonly target: string;
  readonly caller: string;
  readonly what: string;
  readonly isAllowed: boolean;
}

const agentUrl = "http://127.0.0.1:8500";
/** The 22 s of `consul-keys`, and a round of the other attempts. */
const silenceMaxMillis = 25_000;

export const rights: Witness = {
  start(day, name) {
    const { members, aggregators, clients } = day.hosts;
    const command = [goProgram, "rights", day.credentials.loginOf("guest")];
    runClient(day, { name, host: operator, user: "guest" }, [
      ...command,
      ...members.map((host) => `member=${clientUrlOf(host)}`),
      ...aggregators.map((host) => `aggregator=${aggregatorUrlOf(host)}`),
    ]);
    for (const host of clients)
      runClient(day, { name, host, user: "guest" }, [...command, `agent=${agentUrl}`]);
  },
  check(history, name) {
    const attempts = history.journal.of<Attempt>(name, "granted", "denied", "failed");
    const byHost = Map.groupBy(attempts, (each) => hostOf(history.hosts, each));
    return history.hosts.all.flatMap((host) => {
      const own = byHost.get(host);
      if (own === undefined)
        return { at: history.watched.end, says: `nobody tried ${host}`, evidence: [] };
      const alike = Map.groupBy(own, ({ caller, what, isAllowed }) => {
        return `${isAllowed ? "allowed" : "forbidden"} ${what} of ${caller} at ${host}`;
      });
      return [...alike].flatMap(([what, series]) => judge(history, host, what, series));
    });
  },
};

function judge(
  history: History,
  host: string,
  what: string,
  series: readonly Attempt[],
): Finding[] {
  const isAllowed = series.some((each) => each.isAllowed);
  const right = series.filter(({ kind }) => kind === (isAllowed ? "granted" : "denied"));
  const served = history.served([host]);
  const lack = `the ${what} was not ${isAllowed ? "granted" : "denied"}`;
  const breaches = series.flatMap((each, index) => {
    if (isAllowed || each.kind !== "granted" || series[index - 1]?.kind === "granted") return [];
    return { at: each.at, says: `the ${what} was granted (S3)`, evidence: [each] };
  });
  return [...breaches, ...silences(right, served, silenceMaxMillis, lack)];
}

function hostOf({ members, aggregators }: Hosts, { host, target }: Attempt): string {
  return (
    members.find((each) => clientUrlOf(each) === target) ??
    aggregators.find((each) => aggregatorUrlOf(each) === target) ??
    host
  );
}
