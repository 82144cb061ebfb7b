/** Decides when a change of rules takes effect. */
import type { ChangeOptions, RuleStore } from "@quorate/rule-store";
import { allRules, type RuleSet } from "@quorate/rules";
import { OperationError } from "../io/operation-error.ts";
import { formatInstant } from "../text/instant.ts";

/** Who changes rules, why, and when the change takes effect. */
export interface ChangeRequest {
  readonly author: string;
  readonly reason?: string | undefined;
  /** The current Unix time. */
  readonly nowMillis: number;
  /** The cut-over, in Unix milliseconds. @default the first window after the propagation delay */
  readonly atMillis?: number | undefined;
  /**
   * What happens to versions of the same rules that are scheduled for later.
   * @default "replace" if the last cut-over is less than an hour away, else "refuse"
   */
  readonly scheduled?: "refuse" | "replace" | "keep" | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * A cut-over within this time belongs to a change that was just made; a later one was scheduled.
 */
const soonMillis = 3_600_000;

/**
 * Turns a request into the options of the rule store.
 *
 * @param present - The rules that are being changed, if there are any.
 * @throws {@link OperationError} if the cut-over is earlier than the propagation delay allows.
 */
export function changeOptionsOf(
  store: RuleStore,
  { author, reason = "", nowMillis, atMillis, scheduled, signal }: ChangeRequest,
  present?: RuleSet,
): ChangeOptions {
  checkCutover(store, { nowMillis, atMillis });
  // A correction of a change that was just made need not wait for that change to take effect.
  const isCorrection = toMillis(lastCutover(present)) < nowMillis + soonMillis;
  return {
    author,
    reason,
    scheduled: scheduled ?? (isCorrection ? "replace" : "refuse"),
    replacesPending: (scheduled ?? "replace") === "replace",
    ...(signal && { signal }),
    ...(atMillis !== undefined && {
      cutoverNanos: BigInt(atMillis) * 1_000_000n,
      alignsCutover: true,
    }),
  };
}

/** @throws {@link OperationError} if the cut-over is earlier than the propagation delay allows. */
export function checkCutover(
  { propagationDelayMillis }: RuleStore,
  { nowMillis, atMillis }: Pick<ChangeRequest, "nowMillis" | "atMillis">,
): void {
  const earliestMillis = nowMillis + propagationDelayMillis;
  if (atMillis !== undefined && atMillis < earliestMillis) {
    throw new OperationError(
      "invalid-argument",
      `The change cannot take effect at ${formatInstant(atMillis)}: readers need until ` +
        `${formatInstant(earliestMillis)} to learn of it; choose a later time`,
    ).withRemedy("propagationDelay");
  }
}

/** When the last stored change takes effect, in nanoseconds; 0 without rules. */
export function lastCutover(ruleSet: RuleSet | undefined): bigint {
  const rules = ruleSet === undefined ? [] : allRules(ruleSet);
  const cutovers = rules.flatMap(({ rule }) => rule.snapshots.map((each) => each.cutoverNanos));
  return cutovers.reduce((last, each) => (each > last ? each : last), 0n);
}

/** Converts Unix nanoseconds to Unix milliseconds. */
export function toMillis(nanos: bigint): number {
  return Number(nanos / 1_000_000n);
}
