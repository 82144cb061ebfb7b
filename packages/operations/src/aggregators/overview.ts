import type { AggregatorStatus } from "@quorate/placement";
import type { FoundInstances } from "./find-instances.ts";
import {
  type InstanceAddress,
  type InstanceReport,
  readInstanceReports,
  type StatusOptions,
} from "./instance-status.ts";

/** The status of all instances, as `quoratectl aggregator status` and the console show it. */
export interface Overview {
  /** The instances, sorted by shard set, with each set's leader first. */
  readonly instances: readonly InstanceReport[];
  /**
   * One sentence for each shard set without a leader, and each instance that is down, unplaced or
   * cut off.
   */
  readonly problems: readonly string[];
}

/** The instances to ask: the result of `findInstances`, or a list of URLs. */
export interface OverviewTargets extends Partial<Pick<FoundInstances, "missing">> {
  readonly instances: readonly InstanceAddress[];
}

/** The default time limit for a request to an instance, the same as for a call to the store. */
export const instanceTimeoutMillis = 10_000;

/** Asks all instances for their status. @throws Only the reason of `options.signal`. */
export async function readOverview(
  { instances: targets, missing = [] }: OverviewTargets,
  options: StatusOptions,
): Promise<Overview> {
  const { timeoutMillis = instanceTimeoutMillis } = options;
  const reports = await readInstanceReports(targets, { ...options, timeoutMillis });
  const instances = reports.toSorted((one, other) => rankOf(one) - rankOf(other));
  const problems = [
    ...missing.map(({ shardSet, ids }) => {
      const which = ids.length === 0 ? "an instance" : ids.join(" or ");
      return `Nobody leads shard set ${shardSet}: none of its instances runs; start ${which}`;
    }),
    ...instances.flatMap(({ error }) => error ?? []),
    ...instances.flatMap(({ status }) => (status === undefined ? [] : problemsOf(status))),
  ];
  return { instances, problems };
}

/**
 * A report as one flat object, the form of `aggregator status -o json` and of the console's API.
 */
export function flattenReport(
  report: InstanceReport,
): (AggregatorStatus & { readonly url: string }) | Omit<InstanceReport, "status"> {
  const { url, id, shardSet, status, error } = report;
  return status === undefined ? { url, id, shardSet, error } : { url, ...status };
}

function rankOf({ status, shardSet }: InstanceReport): number {
  const set = status?.shardSet ?? shardSet ?? Number.MAX_SAFE_INTEGER / 4;
  return set * 2 + (status !== undefined && status.leader?.id === status.id ? 0 : 1);
}

function problemsOf(status: AggregatorStatus): readonly string[] {
  const { id, shardSet, state, leader, oldRulesSeconds, startProblem } = status;
  if (startProblem !== undefined) return [`"${id}" neither leads nor follows: ${startProblem}`];
  if (oldRulesSeconds !== undefined)
    return [`"${id}" uses old rules: it has not heard from the store for ${oldRulesSeconds}s`];
  if (shardSet === null) return [`"${id}" makes no metrics: the placement does not have its id`];
  if (leader !== null || (state !== "follower" && state !== "waiting for the leader")) return [];
  return [`"${id}" knows no leader of shard set ${shardSet}: try again, and look at the store`];
}
