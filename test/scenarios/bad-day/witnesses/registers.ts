/**
 * Each host has one of etcd's Go clients for each member, and they share five keys. What they see
 * is linearizable (P1, P2), each member of a connected majority serves them (V1), and those of a
 * minority say that they have no leader (V2).
 */
import { execFileSync } from "node:child_process";
import { type History, silences } from "../history.ts";
import { type Entry, type Finding } from "../journal.ts";
import { goProgram } from "../prepare.ts";
import { runClient, type Witness } from "./witness.ts";

/** A read, a put, or a swap that writes only if it finds what is `expected`. */
export interface RegisterCall extends Entry {
  readonly key: string;
  readonly call: number;
  readonly value?: string;
  readonly expected?: string;
  /** What a read found, or a swap that did not write. */
  readonly found?: string;
}

/** One by etcd's client. */
export interface Operation extends RegisterCall {
  readonly member: string;
  /** The revision of the response; absent after an error. */
  readonly revision?: number;
}

/** The 5 s of V1, after a call has waited for its deadline of 4 s, and as long for a new login. */
const silenceMaxMillis = 13_000;

/** Two election timeouts, a call that waits for its deadline, and the pause before the next. */
const refusalMaxMillis = 8_000;

export const registers: Witness = {
  start(day, name) {
    for (const host of day.hosts.clients) {
      runClient(day, { name, host }, [goProgram, "registers", host, ...day.hosts.members]);
    }
  },
  check(history) {
    const operations = operationsOf(history);
    return [
      ...checkValues(history, operations),
      ...checkRevisions(operations),
      ...checkService(history, operations),
      ...checkRefusals(history, operations),
    ];
  },
};

export function operationsOf({ journal }: History): Operation[] {
  return journal.of<Operation>("registers", "read", "write");
}

/** Each key is judged between two restores. */
function checkValues(history: History, operations: readonly Operation[]): Finding[] {
  const { restores } = history;
  const lives = [{ end: 0, bumpedTo: 0 }, ...restores].flatMap((start, index) => {
    const next = restores[index] ?? { end: Infinity, bumpedTo: Infinity };
    const life = operations.filter(({ revision, call, at }) => {
      if (revision === undefined) return at > start.end && call < next.end;
      return revision >= start.bumpedTo && revision < next.bumpedTo;
    });
    const found = new Set(life.map((each) => each.found));
    // A write with an unknown outcome that nobody saw in this life may as well not have happened in
    // it.
    const relevant = life.filter((each) => !each.error || found.has(each.value ?? "none"));
    return [...Map.groupBy(relevant, ({ key }) => key).values()];
  });
  return findMisfits(history, lives, "P1");
}

/**
 * Has Porcupine search for an order of the calls in each life of a key. An error leaves the outcome
 * open.
 */
export function findMisfits(
  { watched }: History,
  lives: readonly (readonly RegisterCall[])[],
  promise: string,
): Finding[] {
  const steps = lives.map((life) => {
    return life.map(({ call, at, error, found, expected, value }) => ({
      call,
      return: error === undefined ? at : watched.end + 60_000,
      finds: found ?? expected,
      leaves: found === undefined ? value : undefined,
    }));
  });
  const output = execFileSync(goProgram, ["linearize"], { input: JSON.stringify(steps) });
  return (JSON.parse(String(output)) as number[]).flatMap((index, number) => {
    const life = lives[number] ?? [];
    const misfit = life[index];
    if (misfit === undefined) return [];
    const says = `no order of the operations on ${misfit.key} explains this ${misfit.kind} (${promise})`;
    return { at: misfit.at, says, evidence: life.slice(Math.max(0, index - 8), index + 1) };
  });
}

/** Across all keys, an operation has at least the revision of those that ended before it began. */
function checkRevisions(operations: readonly Operation[]): Finding[] {
  const done = operations.filter(({ error }) => error === undefined);
  let newest = done[0];
  let ended = 0;
  return done
    .toSorted((one, other) => one.call - other.call)
    .flatMap((operation) => {
      for (let next = done[ended]; next && next.at < operation.call; next = done[++ended]) {
        if (Number(next.revision) > Number(newest?.revision)) newest = next;
      }
      if (!newest || ended === 0 || Number(operation.revision) >= Number(newest.revision))
        return [];
      const says = `revision ${operation.revision} was served after ${newest.revision} (P2)`;
      return { at: operation.at, says, evidence: [newest, operation] };
    });
}

function checkService(history: History, operations: readonly Operation[]): Finding[] {
  const { clients, members } = history.hosts;
  const done = Map.groupBy(
    operations.filter(({ error }) => error === undefined),
    ({ host, member, kind }) => `${host} ${member} ${kind}`,
  );
  return clients.flatMap((host) => {
    return members.flatMap((member) => {
      return (["read", "write"] as const).flatMap((kind) => {
        const own = done.get(`${host} ${member} ${kind}`);
        const spans = history.served([host, member], kind);
        return silences(
          own ?? [],
          spans,
          silenceMaxMillis,
          `${member} served no ${kind} of ${host}`,
        );
      });
    });
  });
}

function checkRefusals(history: History, operations: readonly Operation[]): Finding[] {
  return history.hosts.members.flatMap((member) => {
    const refusals = operations.filter((each) => {
      return each.member === member && each.error === "etcdserver: no leader";
    });
    const spans = history.spans((state) => state(member).includes("in a minority"));
    return silences(refusals, spans, refusalMaxMillis, `${member} did not refuse its clients (V2)`);
  });
}
