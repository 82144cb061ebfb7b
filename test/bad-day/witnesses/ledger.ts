/**
 * etcd's Go client writes numbered keys through all members, and lists them every few seconds. No
 * acknowledged one is ever missing (P4), except those that a restore is meant to discard (N2).
 */
import { silences } from "../history.ts";
import { goProgram } from "../prepare.ts";
import { runClient, type Witness } from "./witness.ts";

const host = "h2";
/** Eight writes lie between two lists, and each may wait for a member that is cut off. */
const silenceMaxMillis = 35_000;

export const ledger: Witness = {
  start: (day, name) => runClient(day, { name, host }, [goProgram, "ledger", host]),
  check(history, name) {
    const { journal, restores } = history;
    const entries = journal.of<{ number: number; revision: number }>(name, "entry");
    const audits = journal
      .of<{ call: number; revision: number; absent: number[] }>(name, "audit")
      .filter(({ error }) => error === undefined);
    const wrong = entries.flatMap((entry) => {
      if (entry.error !== undefined) return [];
      const audit = audits.find(({ call, revision, absent }) => {
        const isDiscarded = restores.some(({ backupRevision, bumpedTo }) => {
          return (
            backupRevision < entry.revision && entry.revision < bumpedTo && bumpedTo <= revision
          );
        });
        return call > entry.at && absent.includes(entry.number) !== isDiscarded;
      });
      if (audit === undefined) return [];
      const fate = audit.absent.includes(entry.number) ? "is lost (P4)" : "outlived a restore (N2)";
      return { at: audit.at, says: `write ${entry.number} ${fate}`, evidence: [entry, audit] };
    });
    const spans = history.served([host]);
    return [...wrong, ...silences(audits, spans, silenceMaxMillis, "the keys were not listed")];
  },
};
