/** Reads from a play's journal what its users have felt. */
import { addressOf } from "../bad-day/hosts.ts";
import type { Entry, Journal } from "../bad-day/journal.ts";
import type { Felt, Gone } from "./compare.ts";
import { modestHosts, type Mortal, type Plan } from "./plan.ts";

/** The observer watches this prefix, which has the locks and the background's writes. */
export const watched = "day/watched/";

export interface Times {
  readonly begin: number;
  /** Requests count if their deadline is before this. */
  readonly dusk: number;
  readonly end: number;
}

type Offer = Entry & { readonly addresses: readonly string[] };

/** The lists of healthy instances that the agents have given. */
export function offersOf(journal: Journal, { instances }: Plan): Offer[] {
  const all = instances.flatMap(({ name }) => journal.of<Offer>(name, "offered"));
  return all.filter(({ error }) => error === undefined).sort((one, other) => one.at - other.at);
}

export function measure(journal: Journal, plan: Plan, { begin, dusk, end }: Times): Felt {
  const shares: Record<string, number> = {};
  const hosts: Record<string, string> = {};
  const gone: Record<string, Gone> = {};
  const lost: string[] = [];
  const blind: string[] = [];
  const since = <T extends Entry>(witness: string, entries: readonly T[]): T[] => {
    const found = entries.filter(({ at }) => at > begin);
    if (found.length === 0) blind.push(`${witness} saw nothing`);
    return found;
  };

  for (const client of plan.modest) {
    for (const kind of (["reads", "writes"] as const).filter((each) => client[each] > 0)) {
      const calls = journal.of<{ call: number }>(client.name, kind).filter(({ call }) => {
        return call > begin && call + 1_000 * client.deadlineSeconds < dusk;
      });
      const served = since(client.name, calls).filter(({ error }) => error === undefined);
      shares[`${client.name} ${kind}`] = (100 * served.length) / Math.max(1, calls.length);
      hosts[`${client.name} ${kind}`] = client.host;
    }
  }

  /** What was lost in its lifetime says nothing about how soon the dead go. */
  const judge = ({ name, ttlSeconds }: Mortal, missedAt = Infinity, givenUpAt = Infinity): void => {
    const diedAt = journal
      .of<{ name: string }>("rig", "dies")
      .find((each) => each.name === name)?.at;
    if (Math.min(missedAt, givenUpAt) < (diedAt ?? end)) lost.push(name);
    else if (diedAt !== undefined) {
      const seconds = (Math.min(missedAt, end) - diedAt) / 1_000;
      gone[name] = { seconds, isGone: missedAt <= end, ttlSeconds };
    }
  };
  const changes = since("the observer", journal.of<{ key: string }>("observer", "PUT", "DELETE"));
  for (const holder of plan.holders) {
    const deletion = changes.find(({ kind, key }) => {
      return kind === "DELETE" && key.startsWith(`${watched}${holder.name}/`);
    });
    judge(holder, deletion?.at, journal.of(holder.name, "gives up")[0]?.at);
  }
  const offers = since("the watchers of instances", offersOf(journal, plan));
  for (const each of plan.instances)
    judge(each, offers.find(({ addresses }) => !addresses.includes(addressOf(each.host)))?.at);

  const reports = journal.of<{ text: string }>("doctor", "reports", "absent");
  const texts = since("the doctor", reports).map(({ text }) => text);
  const blamed = modestHosts.filter((host) => texts.some((text) => text.includes(addressOf(host))));
  for (const { host, error } of journal.of("rig", "unharmed"))
    blind.push(`the trouble missed ${host}: ${error}`);
  return { shares, hosts, gone, lost, blamed, blind };
}
