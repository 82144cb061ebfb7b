/** Compares the results of the aggregator with those of the program whose rules it has imported. */
import assert from "node:assert/strict";
import { convertRules } from "@quorate/rule-tools";
import { plainRules } from "@quorate/rules";
import type { Matrix } from "../prometheus.ts";

/** One series at one time. */
export interface Point {
  readonly labels: string;
  readonly atMillis: number;
  readonly found: number | undefined;
  readonly expected: number | undefined;
}

/** The rule file that `rules import` makes of a file. Nothing may be left out. */
export function imported(file: object): { readonly rules: readonly object[] } {
  const conversion = convertRules({ name: "source", text: JSON.stringify(file) });
  assert.deepEqual(
    conversion.remarks.filter(({ isRefusal }) => isRefusal),
    [],
  );
  return plainRules(conversion) as { rules: object[] };
}

/** Every point that one of the two has. */
export function pointsOf(found: Matrix, expected: Matrix): readonly Point[] {
  return [...new Set([...expected.keys(), ...found.keys()])].flatMap((labels) => {
    const ours = found.get(labels);
    const theirs = expected.get(labels);
    return [...new Set([...(theirs?.keys() ?? []), ...(ours?.keys() ?? [])])].map((atMillis) => {
      return { labels, atMillis, found: ours?.get(atMillis), expected: theirs?.get(atMillis) };
    });
  });
}

/** Sums in another order differ in their last bits. */
export function agrees({ found, expected }: Point): boolean {
  if (found === undefined || expected === undefined || !Number.isFinite(expected))
    return Object.is(found, expected);
  return Math.abs(found - expected) <= 1e-9 * Math.max(1e-3, Math.abs(expected));
}

/** @throws AssertionError with some of the points, if there are any. */
export function assertNone(wrong: readonly Point[], all: readonly Point[]): void {
  const some = wrong
    .filter((_, index) => index % Math.ceil(wrong.length / 10) === 0)
    .map(({ labels, atMillis, found, expected }) => {
      return `{${labels}} at ${atMillis}: ${found ?? "nothing"} for ${expected ?? "nothing"}`;
    });
  assert.ok(wrong.length === 0, `${wrong.length} of ${all.length} differ:\n${some.join("\n")}`);
}
