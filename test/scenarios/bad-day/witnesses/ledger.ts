/**
 * etcd's Go client writes numbered keys through all members, and lists them every few seconds. No
 * acknowledged one is ever missing (P4), except those that a restore is meant to discard (N2).
 * After `quoratectl recover`, those are the ones that it has said.
 */
import { type Restore, silences } from "../history.ts";
import { goProgram } from "../prepare.ts";
import { runClient, type Witness } from "./witness.ts";

const host = "h2";
/** Seven writes lie between two lists, and each may wait for a member that is cut off. */
const silenceMaxMillis = 35_000;

export const ledger: Witness = {
  start: (day, name) => void runClient(day, { name, host }, [goProgram, "ledger", host]),
  check(history, name) {
    const { journal, restores } = history;
    const entries = journal.of<{ number: number; revision: number }>(name, "entry");
    const audits = journal
      .of<{ call: number; revision: number; absent: number[] }>(name, "audit")
      .filter(({ error }) => error === undefined);
    const wrong = entries.flatMap((entry) => {
      if (entry.error !== undefined) return [];
      const audit = audits.find(({ call, revision, absent }) => {
        const past = restores.filter(({ bumpedTo }) => bumpedTo <= revision);
        return (
          call > entry.at &&
          fateOf(entry, past) === (absent.includes(entry.number) ? "kept" : "discarded")
        );
      });
      if (audit === undefined) return [];
      const fate = audit.absent.includes(entry.number) ? "is lost (P4)" : "outlived a restore (N2)";
      return { at: audit.at, says: `write ${entry.number} ${fate}`, evidence: [entry, audit] };
    });
    const spans = history.served([host]);
    return [...wrong, ...silences(audits, spans, silenceMaxMillis, "the keys were not listed")];
  },
};

/** What these restores have promised for a write. */
function fateOf(
  { at, revision }: { readonly at: number; readonly revision: number },
  restores: readonly Restore[],
): "kept" | "discarded" | "either" {
  const own = restores.filter(({ backupRevision, bumpedTo, savedAt = 0 }) => {
    return at >= savedAt && backupRevision < revision && revision < bumpedTo;
  });
  if (own.length === 0) return "kept";
  const isBeyond = own.some(
    ({ backupRevision, tailCount = 0 }) => revision > backupRevision + tailCount,
  );
  return isBeyond ? "discarded" : "either";
}
