import { formatInstant } from "@quorate/operations/text";
import {
  m3Keys,
  type ChangeOptions,
  type RuleStore,
  type StoredRuleSet,
} from "@quorate/rule-store";
import { allRules, type RuleSet } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";

/** Flags of commands that change rules, as far as they say who, why and when. */
export interface ChangeFlags {
  readonly environment: string | undefined;
  readonly author: string | undefined;
  readonly reason: string | undefined;
  readonly at?: number | undefined;
  readonly in?: number | undefined;
  readonly "propagation-delay"?: number | undefined;
  /** What becomes of versions that are to take effect later. */
  readonly scheduled?: "refuse" | "replace" | "keep" | undefined;
}

/** Opens the rules of the environment that a flag names. */
export async function openRules(
  context: Context,
  flags: Pick<ChangeFlags, "environment" | "propagation-delay">,
): Promise<RuleStore> {
  const { RuleStore: Store } = await import("@quorate/rule-store");
  const propagationDelayMillis = flags["propagation-delay"];
  return new Store(await context.client(), {
    keys: m3Keys(flags.environment),
    ...(propagationDelayMillis !== undefined && { propagationDelayMillis }),
  });
}

/** Changes that take effect within this time were just made; later ones were scheduled. */
const soonMillis = 3_600_000;

/**
 * Who makes a change, why, and when it takes effect.
 *
 * @param present - The rules that it changes, if there are any.
 * @throws {@link Failure} if it is to take effect before readers know of it.
 */
export function toChangeOptions(
  context: Context,
  flags: ChangeFlags,
  { propagationDelayMillis: delayMillis }: RuleStore,
  present?: RuleSet,
): ChangeOptions {
  const now = context.now();
  // Who corrects what he has just done need not wait for that to take effect.
  const isCorrection = toMillis(lastCutover(present)) < now + soonMillis;
  const scheduled = flags.scheduled ?? (isCorrection ? "replace" : "refuse");
  const at = flags.at ?? (flags.in === undefined ? undefined : now + flags.in);
  if (at !== undefined && at < now + delayMillis) {
    const earliest = formatInstant(now + delayMillis);
    throw new Failure(
      "badArguments",
      `The change cannot take effect at ${formatInstant(at)}: readers need until ${earliest} to learn ` +
        "of it; choose a later time, or a shorter --propagation-delay if they are faster",
    );
  }
  return {
    author: flags.author ?? context.userName,
    reason: flags.reason ?? "",
    signal: context.signal,
    scheduled,
    ...(at !== undefined && { cutoverNanos: BigInt(at) * 1_000_000n, alignsCutover: true }),
  };
}

/** @throws {@link Failure} if a namespace is at another version than the one that the user has seen. */
export function checkVersion(namespace: string, version: number, seen: number | undefined): void {
  if (seen === undefined || seen === version) return;
  throw new Failure(
    "error",
    `Somebody has changed "${namespace}": it is at version ${version}, not ${seen}. Nothing was written.`,
  );
}

/** When the last stored change takes effect, in nanoseconds; 0 without rules. */
export function lastCutover(ruleSet: RuleSet | undefined): bigint {
  const rules = ruleSet === undefined ? [] : allRules(ruleSet);
  const cutovers = rules.flatMap(({ rule }) => rule.snapshots.map((each) => each.cutoverNanos));
  return cutovers.reduce((last, each) => (each > last ? each : last), 0n);
}

/** Says which version a change has made, and when it takes effect. */
export function noteVersion({ output }: Context, { ruleSet, version }: StoredRuleSet): void {
  const from = formatInstant(toMillis(ruleSet.cutoverNanos));
  output.note(`Namespace "${ruleSet.namespace}" is at version ${version}, in force from ${from}.`);
}

/** Unix milliseconds of an instant in nanoseconds. */
export function toMillis(nanos: bigint): number {
  return Number(nanos / 1_000_000n);
}
