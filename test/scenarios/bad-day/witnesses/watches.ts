/**
 * etcd's Go client watches the registers from each host. Events come in order, once and without a
 * gap (W1 to W3), are those that were written (W7), and keep coming (W11).
 */
import { type History, silences } from "../history.ts";
import { type Entry, type Finding } from "../journal.ts";
import { goProgram } from "../prepare.ts";
import { operationsOf } from "./registers.ts";
import { runClient, type Witness } from "./witness.ts";

/** An `event`, or `compacted`: the watch goes on from `revision`. */
interface Told extends Entry {
  readonly revision: number;
  readonly key?: string;
  readonly value?: string;
}

/**
 * The client takes 14 s to notice a dead connection, and may then try a member without a leader.
 */
const silenceMaxMillis = 25_000;

export const watches: Witness = {
  start(day, name) {
    for (const host of day.hosts.clients) {
      runClient(day, { name, host }, [goProgram, "watch", "day/registers/"]);
    }
  },
  check(history, name) {
    const told = history.journal.of<Told>(name, "event", "compacted");
    // Each change that a writer or any watcher knows of.
    const changes = [
      ...operationsOf(history).filter((each) => !each.error && each.found === undefined),
      ...told.filter(({ kind }) => kind === "event"),
    ] as Told[];
    const byRevision = [...Map.groupBy(changes, ({ revision }) => String(revision)).values()];
    const known = byRevision.flatMap(([first]) => first ?? []);
    known.sort((one, other) => one.revision - other.revision);
    return [
      ...byRevision.flatMap(checkAgreement),
      ...history.hosts.clients.flatMap((host) => {
        const own = told.filter((each) => each.host === host);
        const what = `the watcher on ${host} got no event`;
        const late = silences(own, history.served([host]), silenceMaxMillis, what);
        return [...checkStream(history, own, known), ...late];
      }),
    ];
  },
};

function checkAgreement(reports: readonly Told[]): Finding[] {
  const [first] = reports;
  const other = reports.find(({ key, value }) => key !== first?.key || value !== first?.value);
  if (other === undefined) return [];
  return [{ at: other.at, says: `revision ${other.revision} differs (W7)`, evidence: reports }];
}

/** @param known - All changes, by rising revision. */
function checkStream(history: History, stream: readonly Told[], known: readonly Told[]): Finding[] {
  const compactions = history.journal.of<{ revision: number }>("rig", "compacts");
  const floors = [
    ...compactions.map(({ revision }) => revision),
    ...history.restores.map(({ bumpedTo }) => bumpedTo),
  ];
  let next = 1;
  return stream.flatMap((told, index) => {
    const { at, kind, revision } = told;
    const from = next;
    const evidence = stream.slice(Math.max(0, index - 1), index + 1);
    next = kind === "event" ? revision + 1 : revision;
    if (revision < from) {
      return { at, says: `revision ${revision} came again or out of order (W1, W2)`, evidence };
    }
    if (kind === "compacted") {
      if (floors.includes(revision)) return [];
      return { at, says: `nobody has compacted revision ${revision} (W9)`, evidence };
    }
    const missed = known.find((change) => change.revision >= from);
    if (missed === undefined || missed.revision === revision) return [];
    const says = `revision ${missed.revision} was skipped (W3)`;
    return { at, says, evidence: [missed, ...evidence] };
  });
}
