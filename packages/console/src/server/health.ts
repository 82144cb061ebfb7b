/** The health of instances and checks, as the pages "Services" and "Nodes" show it. */
import { outputOf } from "@quorate/operations";
import { redactUrls } from "@quorate/platform";
import {
  agentCheckId,
  type Check,
  concealedOf,
  type Instance,
  isInMaintenance,
} from "@quorate/registry";
import type { CheckView, Health, HealthCounts } from "../api.ts";

const worstFirst: readonly Health[] = ["critical", "warning", "maintenance", "passing"];

/** Checks as the page shows them, the worst first. */
export function checkViewsOf(checks: readonly Check[]): readonly CheckView[] {
  return checks
    .map((check): CheckView => {
      const { id, name, status, sinceMillis, by, definition } = check;
      const output = outputOf(check);
      if (definition === undefined && id !== agentCheckId)
        return { name, health: "maintenance", probe: "", output, sinceMillis, by };
      // The store does not record since when an agent has been alive.
      const isAgent = id === agentCheckId;
      if (isAgent && status === "passing")
        return { name: "Agent", health: status, probe: "", output, sinceMillis: 0, by };
      return {
        name: isAgent ? "Agent" : name,
        health: status,
        probe: probeOf(check),
        output,
        sinceMillis,
        by,
      };
    })
    .sort((one, other) => rankOf(one.health) - rankOf(other.health));
}

/** The worst check that does not pass. */
export function problemOf(checks: readonly Check[]): CheckView | undefined {
  return checkViewsOf(checks.filter(({ status }) => status !== "passing"))[0];
}

function probeOf({ definition }: Check): string {
  if (definition === undefined) return "";
  const { probe, intervalMillis } = definition;
  const seconds = `${intervalMillis / 1_000} s`;
  const concealed = concealedOf(probe);
  if (concealed !== undefined) return `${concealed.url} every ${seconds}`;
  if (probe.kind === "external")
    return probe.runs ? `${probe.runs.kind} every ${seconds}` : "set by another program";
  if (probe.kind === "ttl") return `needs a heartbeat every ${seconds}`;
  const target = probe.kind === "http" ? redactUrls(probe.url) : `${probe.kind}://${probe.address}`;
  return `${target} every ${seconds}`;
}

/** An instance's status, or that it is in maintenance. */
export function healthOf(instance: Instance): Health {
  return isInMaintenance(instance) ? "maintenance" : instance.status;
}

/** The place of a state in lists: 0 for the worst. */
export function rankOf(health: Health): number {
  return worstFirst.indexOf(health);
}

/** Sorts instances by their health. */
export function worstFirstOf(all: readonly Instance[]): readonly Instance[] {
  return all.toSorted((one, other) => rankOf(healthOf(one)) - rankOf(healthOf(other)));
}

/** Counts the instances in each state. */
export function countsOf(all: readonly Instance[]): HealthCounts {
  const counts = { passing: 0, warning: 0, critical: 0, maintenance: 0 };
  for (const instance of all) counts[healthOf(instance)] += 1;
  return counts;
}

/** The health of some instances together. */
export interface Tally {
  readonly counts: HealthCounts;
  /** The rank of the worst instance; that of "passing" if there is none. */
  readonly rank: number;
  /** The first instance of that rank. */
  readonly worst: Instance | undefined;
}

/** Sums up the instances of a service or a node. */
export function tallyOf(all: readonly Instance[]): Tally {
  const counts = countsOf(all);
  const health = worstFirst.find((each) => counts[each] > 0) ?? "passing";
  return { counts, rank: rankOf(health), worst: all.find((each) => healthOf(each) === health) };
}

/** Adds up the counts of tallies. */
export function sumOf(tallies: readonly Tally[]): HealthCounts {
  const sum = { ...countsOf([]) };
  for (const { counts } of tallies) {
    sum.passing += counts.passing;
    sum.warning += counts.warning;
    sum.critical += counts.critical;
    sum.maintenance += counts.maintenance;
  }
  return sum;
}
