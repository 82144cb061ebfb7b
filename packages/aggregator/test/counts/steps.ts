import { Census } from "../../src/counts/census.ts";

/** Runs all steps of a generator at once. */
export function atOnce<Result>(steps: Iterator<undefined, Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** The union of what some counters or censuses encode. */
export function unionOf(...all: readonly { encode(): Iterator<undefined, Uint8Array> }[]): Census {
  return atOnce(new Census().merge(all.map((each) => atOnce<Uint8Array>(each.encode()))));
}
