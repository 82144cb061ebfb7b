import type { Use } from "@quorate/rule-tools";
import type { Counts } from "./census.ts";
import type { Reader } from "./readers.ts";

/** A rule, or a metric in the place of the rules that have changed it. */
export interface Subject {
  readonly name: string;
  /** The metrics of its inputs and of its results. */
  readonly metrics: ReadonlySet<string>;
  /** The selectors of further metrics, without series today, whose readers it may break. */
  readonly scope: readonly Use["matchers"][];
  /** The number of its input series, and what is stored in their place. */
  readonly before: number;
  readonly after: number;
  /** The samples a minute on each server, if it saves those and no series. */
  readonly samples?: Counts;
  /** Whether it is known to leave every series, so that it explains no missing one. */
  readonly keepsSeries?: boolean;
  /** Whether a selector can read one of its input series or results. */
  selects(use: Use): boolean;
  /** Why the aggregated side does not seem to run it; undefined if it does. */
  readonly whyNotInForce: string | undefined;
  /** Why it breaks a reader, whatever today's data show; undefined if it is not known to. */
  whyBroken(reader: Reader): string | undefined;
  /** Whether a reader that it is not known to break is known to be safe. */
  isAnalyzed(reader: Reader): boolean;
}
