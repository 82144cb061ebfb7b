import { countedFlag, place } from "../src/budgets/places.ts";
import type { Log } from "../src/pipeline/log.ts";

/** The admitted series, each with its pool and its flags. */
export function placesOf({ state }: Log): readonly string[] {
  const { ledger } = state.budgets;
  const places = [...ledger.pools.values()].flatMap((pool) => {
    const words = new Int32Array(new Uint8Array(ledger.save([pool])[0]?.records ?? []).buffer);
    return Array.from({ length: words.length / place.stride }, (_, index) => {
      const at = index * place.stride;
      const flags = (words[at + place.state] ?? 0) & ~countedFlag;
      return [pool.key, words[at + place.low], words[at + place.high], flags].join();
    });
  });
  return places.sort();
}
