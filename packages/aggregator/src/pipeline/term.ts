import type { Entry } from "../storage/entry.ts";
import type { Log } from "./log.ts";

/** One replica's term as the leader, as seen by the components that append entries. */
export interface Term {
  /** Aborts when the term is over, with a `NotReadyError`. */
  readonly signal: AbortSignal;
  /**
   * The ids of the members that block all commits until they return or are removed from the in-sync
   * set.
   */
  readonly missing: readonly string[];
  /** Appends an entry to the log, and applies it. @throws The signal's reason. */
  append(entry: Entry): void;
  /**
   * Waits until all replicas that are in sync have all entries so far.
   *
   * @param level - `synced` if the entries that need it must also survive a power cut.
   * @throws The signal's reason.
   */
  committed(level: "written" | "synced"): Promise<void>;
  /** Whether the instance with this id is the leader, or is connected to it. */
  isPresent(id: string): boolean;
}

/**
 * Logs the leader's changes of admitted series. It must follow them at once, since the term may end
 * at any pause.
 */
export function appendAdmissions({ log, term }: { readonly log: Log; readonly term: Term }): void {
  const changes = log.state.budgets.ledger.takeChanges();
  if (changes !== undefined) term.append({ kind: "admissions", ...changes });
}
