import type { CallOptions } from "@quorate/client";
import type { RuleChange, RuleSet } from "@quorate/rules";

/** Says who changes rules, why, and from when on the change holds. */
export interface ChangeOptions extends CallOptions {
  /** Who makes the change: stored with every rule that it touches. */
  readonly author: string;
  /** Why, for the history. @default "" */
  readonly reason?: string;
  /**
   * The version that the change was made for; any other is a conflict. Without it, it does not
   * matter what others have done to other rules. @default whichever is there
   */
  readonly version?: number;
  /**
   * When the change takes effect, in nanoseconds since 1970. @default the first instant after the
   * propagation delay that begins a window of all changed rules
   */
  readonly cutoverNanos?: bigint;
  /**
   * Whether `cutoverNanos` is put off until a window of all changed rules begins. New mapping and
   * rollup rules do not count. @default false
   */
  readonly alignsCutover?: boolean;
  /**
   * What becomes of versions of the changed rules that are scheduled for later: the change is
   * refused, replaces them, or holds until they do. @default "refuse"
   */
  readonly scheduled?: "refuse" | "replace" | "keep";
  /**
   * Whether a version that is still on its way gives its cut-over to the one that replaces it, and so
   * never takes effect. Readers then have less than the propagation delay to learn of the change.
   * It does not apply with `cutoverNanos`. @default false
   */
  readonly replacesPending?: boolean;
  /** Gets the rules before they are written, and refuses them by throwing. @default none */
  readonly check?: (before: RuleSet | undefined, after: RuleSet) => Promise<void>;
  /** The document that the rules were made from, kept with its comments. @default none */
  readonly document?: string;
}

/** Who changes rules and when: the same for everything in one change. */
export interface ChangeStamp {
  readonly author: string;
  readonly atNanos: bigint;
  /** When the change takes effect, unless it is known better once the changed rules are. */
  readonly cutoverNanos: bigint;
}

/**
 * Says what to change in the present rules, or returns them as they are to be. It may run several
 * times.
 */
export type RuleEdit = (ruleSet: RuleSet, stamp: ChangeStamp) => readonly RuleChange[] | RuleSet;
