/** Compares the outcomes of a row with what is required, and lays them out. */
import { digits, layOut, mebibytes } from "../table.ts";
import type { Cost, Outcome } from "./measure.ts";
import type { Heading } from "./stage.ts";

const requiredOfServers = 2.5;
const growthMax = 1.3;

/** A row at both sizes. */
export interface Verdict {
  readonly name: string;
  readonly unit: string;
  readonly beside: string | undefined;
  readonly required: number;
  /** The small size first. */
  readonly outcomes: readonly Outcome[];
  /** Our processor time over the peer's, for each size that was measured. */
  readonly ratios: readonly number[];
  /** Our time for a unit at the large size over that at the small one. */
  readonly growth: number | undefined;
  readonly misses: readonly ("time" | "memory" | "growth" | "failed")[];
}

/** Judges a row. It has to reach its figures at both sizes. */
export function verdictOf(heading: Heading, unsorted: readonly Outcome[]): Verdict {
  const { name, unit, beside, required = requiredOfServers, requiredMemory = Infinity } = heading;
  const outcomes = unsorted.toSorted((one, other) => one.size - other.size);
  const measured = outcomes.filter((each) => "ours" in each);
  const ratios = measured.map(({ ours, theirs }) => ours.micros / theirs.micros);
  const [small, large] = measured;
  const growth = small && large && large.ours.micros / small.ours.micros;
  const misses: Verdict["misses"][number][] = [];
  if (ratios.some((ratio) => ratio > required)) misses.push("time");
  if (measured.some(({ ours, theirs }) => ours.peakBytes / theirs.peakBytes > requiredMemory))
    misses.push("memory");
  if (growth !== undefined && growth > growthMax) misses.push("growth");
  if (measured.length < outcomes.length) misses.push("failed");
  return { name, unit, beside, required, outcomes, ratios, growth, misses };
}

/** Sorts the worst ratio first. */
export function worstFirst(verdicts: readonly Verdict[]): readonly Verdict[] {
  const worst = ({ ratios }: Verdict): number => Math.max(0, ...ratios.filter(Number.isFinite));
  return verdicts.toSorted((one, other) => worst(other) - worst(one));
}

/** A line for each row, with the times and the memory of the large size. */
export function tableOf(verdicts: readonly Verdict[]): string {
  const left = (title: string) => ({ title, align: "left" as const });
  const right = (title: string) => ({ title, align: "right" as const });
  const columns = [
    left("row"),
    ...["small", "large", "required", "growth", "size", "us", "peer", "MiB", "peer"].map(right),
    ...["for each", "beside", "misses"].map(left),
  ];
  const lines = verdicts.map(({ name, unit, beside = "", required, outcomes, growth, misses }) => {
    const [small, large] = outcomes.map((each) => ("ours" in each ? each : undefined));
    const last = large ?? small;
    const ofBoth = (show: (cost: Cost) => string): readonly string[] =>
      last === undefined ? ["", ""] : [show(last.ours), show(last.theirs)];
    return {
      cells: [
        name,
        ...[small, large].map((each) => digits(each && each.ours.micros / each.theirs.micros)),
        Number.isFinite(required) ? String(required) : "",
        digits(growth),
        last?.size.toLocaleString("en-US") ?? "",
        ...ofBoth(({ micros }) => digits(micros)),
        ...ofBoth(({ peakBytes }) => mebibytes(peakBytes)),
        ...[unit, beside, misses.join(", ")],
      ],
    };
  });
  return layOut(columns, lines);
}
