import type { TransferredState } from "../storage/saved-state.ts";

/** The requests that a replica makes to the other replicas of its shard set, by their URLs. */
export interface Peers {
  /** Reads what `TotalsExchange.serve` streams there. */
  fetchTotals(
    url: string,
    request: {
      readonly windowMillis: number;
      readonly afterMillis: number;
      readonly onlyDigests?: boolean;
    },
    signal: AbortSignal,
  ): AsyncIterable<TransferredState>;
  askToResign(url: string, signal: AbortSignal): Promise<void>;
}
