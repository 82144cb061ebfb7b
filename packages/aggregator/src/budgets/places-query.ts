/** What one instance asks of another about the series that its budgets have admitted. */
import type { SavedPlaces } from "../model/saved-places.ts";
import type { Ledger } from "./ledger.ts";
import { kinds } from "./places.ts";
import type { Pool } from "./pool.ts";

/** The HTTP path at which an instance serves its places. */
export const placesPath = "/api/v1/state/budgets";

/** Asks for all places, for those of direct pass-through series, or for the pools that differ from these. */
export function placesQuery(wanted: "all" | "direct" | readonly Pool[]): URLSearchParams {
  if (typeof wanted === "string") return new URLSearchParams({ places: wanted });
  return new URLSearchParams(wanted.map((pool): [string, string] => [pool.key, digestOf(pool)]));
}

/** Responds to a {@link placesQuery}. */
export function placesFor(ledger: Ledger, query: URLSearchParams): readonly SavedPlaces[] {
  const all = [...ledger.pools.values()];
  if (query.get("places") === "direct") return ledger.save(all, (_, kind) => kind === kinds.direct);
  if (query.has("places")) return ledger.save(all);
  return ledger.save(
    all.filter((pool) => (query.get(pool.key) ?? digestOf(pool)) !== digestOf(pool)),
  );
}

/** A text that is equal for pools with the same places. */
export function digestOf({ places, digest }: Pool): string {
  return `${places}.${digest}`;
}
