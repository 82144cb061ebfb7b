import type { CallOptions, Client } from "@quorate/client";
import { RuleStore } from "@quorate/rule-store";
import type { CheckedStoredRules } from "../../advice/conflicts.ts";
import { foundOf, loadReaders, type ReaderSource } from "../../readers/stored-readers.ts";
import { readStoredRules } from "../../rules/namespaces.ts";

/** The stored readers, and what the rules take from them. */
export interface ReaderFacts extends Omit<CheckedStoredRules, "thinning"> {
  readonly sources: readonly Omit<ReaderSource, "expressions">[];
}

/** Compares the stored readers with the rules. @throws Errors of the store. */
export async function readReaderFacts(client: Client, call: CallOptions): Promise<ReaderFacts> {
  const store = new RuleStore(client);
  const readers = await loadReaders(store, call);
  const { sources } = readers;
  if (sources.length === 0) return { sources, conflicts: [], thinned: [], unchecked: [] };
  const stored = await readStoredRules(store, call);
  // The PromQL parser is slow to load.
  const { checkReaders } = await import("../../advice/conflicts.ts");
  const { expressions, problems } = foundOf(readers);
  const { conflicts, thinned, unchecked } = checkReaders(stored, expressions, {
    timing: readers.timing,
  });
  return { sources, conflicts, thinned, unchecked: [...problems, ...unchecked] };
}
