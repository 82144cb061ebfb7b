/**
 * Reads the companions of a total at a receiver. Each use of one rises from 0, and ends with a
 * marker (R7).
 */
import type { Coverage } from "../coverage.ts";
import { type ReceiverHistory, totalOf } from "../history/aggregator-history.ts";
import { check } from "./check-failure.ts";

/** What a sample of a series adds to the one before it. */
export interface Growth {
  readonly atMillis: number;
  readonly increase: number;
}

/** @throws CheckFailure */
export function readCompanions(
  total: string,
  { stored }: ReceiverHistory,
  coverage: Coverage,
): readonly Growth[] {
  const growths: Growth[] = [];
  for (const [name, samples] of stored) {
    if (name === total || totalOf(name) !== total) continue;
    let last: number | undefined;
    for (const [atMillis, value] of samples) {
      const expect = (isRight: boolean, wanted: string): void =>
        check(isRight, "R7", () => {
          return `"${name}" goes from ${last ?? "nothing"} to ${value} at ${atMillis}, expected ${wanted}`;
        });
      if (value === "stale") {
        const hasSettled = samples.get(atMillis - 1) === last && growths.at(-1)?.increase === 0;
        expect(last !== undefined && hasSettled, "its last value again 1 ms before");
        coverage.checked("R7 companions");
        last = undefined;
        continue;
      }
      expect(last === undefined ? value === 0 : value >= last, "a 0 first, and then no fall");
      growths.push({ atMillis, increase: value - (last ?? 0) });
      last = value;
    }
    // The 0 comes ahead of the rest, and stays alone if another companion found no room.
    check(!last, "R7", () => `"${name}" ends with ${last}, expected a staleness marker`);
  }
  return growths;
}
