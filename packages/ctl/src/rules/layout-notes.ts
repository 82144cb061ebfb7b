import { findInstances, layoutWarnings, readInstanceReports } from "@quorate/operations";
import type { RuleDifference } from "@quorate/rules";
import { requestOptionsOf } from "../aggregator/instance-flags.ts";
import type { Context } from "../program/context.ts";

/** The flag by which the commands that change rules find the aggregators. */
export interface LayoutFlags {
  readonly prefix?: string | undefined;
}

/**
 * The usual time limit for an aggregator's status. It is short, because a change of rules may be
 * urgent.
 */
const usualTimeoutMillis = 3_000;

/**
 * Warns if the running aggregators would throw series away, or double sums under the changed rules.
 */
export async function noteLayout(
  context: Context,
  { prefix }: LayoutFlags,
  differences: readonly RuleDifference[],
): Promise<void> {
  const changed = differences.flatMap(({ after }) => after ?? []);
  if (changed.length === 0) return;
  const { output, signal } = context;
  // Changing rules needs no permission for the aggregators' keys.
  const found = await findInstances(await context.client(), prefix, { signal }).catch(() => {});
  const instances = found?.instances ?? [];
  const urls = instances.map(({ url }) => url);
  const timeoutMillis = context.globals["command-timeout"] ?? usualTimeoutMillis;
  const options = { ...(await requestOptionsOf(context, urls)), timeoutMillis };
  const reports = await readInstanceReports(instances, options);
  if (reports.length > 0 && reports.every(({ status }) => status === undefined))
    output.note(`Not checked: where the aggregators send the results (${reports[0]?.error}).`);
  const rules = changed.filter((rule) => "aggregate" in rule);
  const warnings = reports.flatMap(({ status }) =>
    status?.layout === undefined ? [] : layoutWarnings(status.layout, rules),
  );
  for (const warning of new Set(warnings)) output.note(`Warning: ${warning}`);
}
