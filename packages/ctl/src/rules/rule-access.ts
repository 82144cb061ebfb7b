import { type ChangeRequest, formatInstant, type NamespaceVersion } from "@quorate/operations";
import { m3Keys, RuleStore } from "@quorate/rule-store";
import type { Context } from "../program/context.ts";

/** The flags that say who changes rules, why, and when the change takes effect. */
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
  const propagationDelayMillis = flags["propagation-delay"];
  return new RuleStore(await context.client(), {
    keys: m3Keys(flags.environment),
    ...(propagationDelayMillis !== undefined && { propagationDelayMillis }),
  });
}

export function changeRequestOf(context: Context, flags: ChangeFlags): ChangeRequest {
  const nowMillis = context.now();
  return {
    author: flags.author ?? context.userName,
    reason: flags.reason,
    nowMillis,
    atMillis: flags.at ?? (flags.in === undefined ? undefined : nowMillis + flags.in),
    scheduled: flags.scheduled,
    signal: context.signal,
  };
}

/** Says which version a change has made, and when it takes effect. */
export function noteVersion(
  { output }: Context,
  { namespace, version, cutoverMillis }: NamespaceVersion,
): void {
  const from = formatInstant(cutoverMillis);
  output.note(`Namespace "${namespace}" is at version ${version}, in force from ${from}.`);
}
