/**
 * What agents tell the doctor. Most listen only on loopback, so each keeps a row under a lease of
 * its own:
 *
 * ```text
 * <history root>agents/<node>/<lease>     AgentReport
 * ```
 *
 * The rows are beside the history, which every agent may write and nobody mirrors.
 */
import type { CallOptions, Client, ProgramReport } from "@quorate/client";
import { parseFields } from "@quorate/platform";
import * as z from "zod";

/** The doctor's codes for the problems that only an agent itself can see. */
export type AgentProblemCode =
  | "agent-cannot-start"
  | "agent-lacks-permissions"
  | "agent-refuses-callers"
  | "node-name-taken"
  | "agent-not-in-sync"
  | "service-files-invalid"
  | "agent-cannot-probe"
  | "agent-drops-connections"
  | "agent-without-metrics-port"
  | "dns-refuses"
  | "dns-restricted"
  | "dns-truncates"
  | "dns-needs-recursors";

/** An agent's report. It quotes no file, token or value. */
export interface AgentReport extends ProgramReport {
  readonly node: string;
  readonly address: string;
  readonly hasDataDirectory: boolean;
  /** A later release may report other codes than {@link AgentProblemCode}. */
  readonly problems: readonly { readonly code: string; readonly detail: string }[];
}

const report: z.ZodType<AgentReport> = z.object({
  node: z.string(),
  address: z.string(),
  hasDataDirectory: z.boolean(),
  problems: z.array(z.object({ code: z.string(), detail: z.string() })),
  version: z.string(),
  nodeVersion: z.string(),
  settings: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])),
  certificates: z.array(
    z.object({ flag: z.string(), expiresAtMillis: z.number().min(0).max(8e15) }),
  ),
});

/** The prefix of the reports' rows. @param prefix - The agents' `--prefix`. */
export function agentReportPrefix(prefix: string): string {
  return `${prefix}history/agents/`;
}

/**
 * Reads the report of each host's newest agent. An agent that has crashed leaves its report for a
 * minute.
 *
 * @throws Errors of the store.
 */
export async function readAgentReports(
  client: Client,
  prefix: string,
  options: CallOptions,
): Promise<readonly AgentReport[]> {
  const rows = [];
  for await (const { kvs } of client.pages({ prefix: agentReportPrefix(prefix) }, options))
    rows.push(...kvs);
  const reports = rows
    .sort((one, other) => one.createRevision - other.createRevision)
    .flatMap((kv) => report.safeParse(parseFields(kv.text())).data ?? []);
  return [...new Map(reports.map((each) => [`${each.node} ${each.address}`, each])).values()];
}
