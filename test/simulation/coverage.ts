import { troubleKinds } from "./disasters/draw-disasters.ts";
import { faultKinds } from "./plan/fault.ts";
import { rarePaths } from "./rare-paths.ts";

/**
 * What checkers count: numbers of `PROMISES.md`, alone or with what of it was judged, and rules of
 * consensus. Whoever counts under a new name adds it here, so that it is missed when nobody comes.
 */
const promises: readonly string[] = [
  ...["P1", "P2", "P2 reads", "P3", "P4", "P5", "P6", "P7", "P8", "P9"],
  ...["W1", "W2", "W3", "W4", "W5", "W6", "W7", "W8", "W9", "W10", "W11"],
  ...["L1", "L2", "L3", "L4", "L5", "L6", "L7", "K1", "K2", "K3", "K4", "K8", "K9", "K10"],
  ...[
    "M1",
    "M2",
    "M3",
    "M4",
    "M7",
    "M8",
    "V1",
    "V2",
    "V5",
    "R1",
    "R2",
    "R4",
    "R5",
    "S3",
    "B3",
    "B14",
    "B17",
  ],
  ...["R6 equal", "R6 bounded", "R7", "R8 equal", "R8 bounded", "R9", "R10", "R11", "R12", "R13"],
  ...["R7 companions", "R12 restored"],
  ...["X1", "X2", "X3", "X4", "X5", "X6", "X7"],
  ...["H1", "H2", "H3", "H4", "H5", "H6", "H8", "H9", "L8"],
  ...["N1", "N2", "N3", "Q1", "Q2"],
  ...["C1", "C11", "C12", "C33", "C35"],
  ...["D8 acknowledgements", "D8 bounds", "D8 campaigns", "D8 votes"],
  ...["election safety", "leader completeness", "log matching", "state machine safety", "votes"],
];

/**
 * The promises that no seed judges. Schedules do, except for M6 and V3, which need real processes.
 */
const beyondSeeds: readonly string[] = [
  ...["H7", "H10", "H11"],
  ...["K5", "K6", "K7", "K11", "M5", "M6", "M9", "R3", "V3", "V4"],
];

/** What is counted together. */
export type CoverageGroup = "faults" | "promises" | "sometimes";

/** Counts by name, in order of name; goes from one process to another. */
export type CoverageJson = Readonly<Record<CoverageGroup, readonly (readonly [string, number])[]>>;

/** What a run has reached: faults by kind, checks by promise, rare paths by name. */
export class Coverage {
  readonly #counts: Readonly<Record<CoverageGroup, Map<string, number>>> = {
    faults: new Map(),
    promises: new Map(),
    sometimes: new Map(),
  };

  /** Counts of 0 for every fault, promise and rare path that there is (D12). */
  static ofEverything(): Coverage {
    const coverage = new Coverage();
    for (const kind of [...faultKinds, ...troubleKinds]) coverage.#add("faults", kind, 0);
    for (const name of promises) coverage.#add("promises", name, 0);
    for (const name of rarePaths) coverage.#add("sometimes", name, 0);
    return coverage;
  }

  /** Counts a fault that was carried out. */
  fault(kind: string): void {
    this.#add("faults", kind, 1);
  }

  /** Counts checks of a promise that held. */
  checked(promise: string, times: number = 1): void {
    this.#add("promises", promise, times);
  }

  /**
   * Counts a rare path that was reached, for `hasHappened`; others are noted with 0.
   *
   * @param name - One of `rare-paths.ts`, or a schedule's.
   */
  sometimes(name: string, hasHappened: boolean): void {
    this.#add("sometimes", name, hasHappened ? 1 : 0);
  }

  /** Counts of a group, in order of name. */
  counts(group: CoverageGroup): readonly (readonly [string, number])[] {
    return [...this.#counts[group]].sort(([one], [other]) => (one < other ? -1 : 1));
  }

  /** How many faults, promises and rare paths were reached, and the names of the others. */
  describeReached(): string {
    const groups = [
      ["faults", "kinds of faults struck"],
      ["promises", "promises were judged"],
      ["sometimes", "rare paths were reached"],
    ] as const;
    const lines = groups.map(([group, what]) => {
      const counts = this.counts(group);
      const missing = counts.filter(([, count]) => count === 0).map(([name]) => name);
      const rest = missing.length === 0 ? "" : `, not: ${missing.join(", ")}`;
      return `${counts.length - missing.length} of ${counts.length} ${what}${rest}`;
    });
    return [...lines, `only other tests judge: ${beyondSeeds.join(", ")}`].join("\n");
  }

  /**
   * How many results of the aggregator had one right value, and how many only bounds; empty if
   * there were none.
   */
  describeResults(): string {
    const countOf = (name: string): number => this.#counts.promises.get(name) ?? 0;
    const parts = Object.entries({ gauges: "R6", totals: "R8" }).flatMap(([what, promise]) => {
      const equal = countOf(`${promise} equal`);
      const bounded = countOf(`${promise} bounded`);
      const text = `results of ${what}: ${equal} compared with equality, ${bounded} only with bounds\n`;
      return equal + bounded > 0 ? text : [];
    });
    const runs = this.#counts.sometimes.get("aggregator: a companion was written") ?? 0;
    if (runs > 0) parts.push(`companions: ${countOf("R7 companions")} in ${runs} runs\n`);
    return parts.join("");
  }

  /** Adds what another run has reached. */
  addAll(other: CoverageJson): void {
    for (const group of ["faults", "promises", "sometimes"] as const) {
      for (const [name, count] of other[group]) this.#add(group, name, count);
    }
  }

  toJson(): CoverageJson {
    return {
      faults: this.counts("faults"),
      promises: this.counts("promises"),
      sometimes: this.counts("sometimes"),
    };
  }

  #add(group: CoverageGroup, name: string, count: number): void {
    const counts = this.#counts[group];
    counts.set(name, (counts.get(name) ?? 0) + count);
  }
}
