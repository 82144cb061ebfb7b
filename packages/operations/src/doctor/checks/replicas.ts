/**
 * Checks that the aggregator's replicas can replace each other, and that their totals are complete.
 */
import type { AggregatorStatus } from "@quorate/placement";
import { type Finding, findingIfAny, step } from "../finding.ts";
import { roughDuration, timeOf } from "../wording.ts";

/** Events at aggregators that are older than this are no longer reported. */
export const recentMillis: number = 10 * 60_000;

const reachLeader =
  "Replicas must reach each other at their --advertise-url, with certificates from a CA in --cacert.";

/** One kind of finding, and the cases of it that an instance reports. */
interface Check extends Omit<Finding, "details"> {
  casesOf(status: AggregatorStatus, sinceMillis: number): readonly string[];
}

const checks: readonly Check[] = [
  {
    code: "aggregator-cannot-start",
    severity: "warning",
    summary: "Aggregators cannot finish starting, so they accept no samples and cannot take over.",
    steps: [
      step("They need the store, with permission to read the rules and to write their --prefix."),
      step(reachLeader),
      step("All replicas need the same --workers, and a placement rules that flag out."),
    ],
    casesOf: ({ state, startProblem, storeProblem }) =>
      state === "starting" ? [startProblem ?? storeProblem ?? []].flat() : [],
  },
  {
    code: "aggregator-old-rules",
    severity: "warning",
    summary:
      "Aggregators go on with old rules. They accept and send samples; changes of rules, shards and leaders wait for the store.",
    steps: [step("Restore their connection to the store, or their user's permissions.")],
    casesOf: ({ oldRulesSeconds }) =>
      oldRulesSeconds === undefined
        ? []
        : [`it has not heard from the store for ${roughDuration(oldRulesSeconds * 1_000)}`],
  },
  {
    code: "replica-out-of-sync",
    severity: "warning",
    summary: "Replicas are not in sync with their leader, so they cannot take over.",
    steps: [
      step("If the leader runs a later release, upgrade this replica too."),
      step(reachLeader),
      step(
        "If all replicas that were in sync are lost for good, empty the data directory of this one.",
      ),
    ],
    casesOf: ({ state, startProblem }) => {
      if (state === "catching up") return ["it catches up with the leader"];
      return state === "waiting for the leader" ? [startProblem ?? []].flat() : [];
    },
  },
  {
    code: "totals-restarted",
    severity: "notice",
    summary:
      "No replica in sync had the state of a shard set. Its open windows and unsent samples are lost, and its totals restarted from 0.",
    steps: [step("Run two replicas on different machines, each with a disk that outlives it.")],
    casesOf: ({ lostStateMillis = 0 }, sinceMillis) =>
      lostStateMillis >= sinceMillis ? [`it began without it at ${timeOf(lostStateMillis)}`] : [],
  },
];

/** Findings about the instances that have reported their status. */
export function checkReplicas(
  all: readonly AggregatorStatus[],
  nowMillis: number,
): readonly Finding[] {
  return checks.flatMap((check) => {
    const { code, severity, summary, steps } = check;
    const cases = all.flatMap((status) =>
      check
        .casesOf(status, nowMillis - recentMillis)
        .map((text) => `${JSON.stringify(status.id)}: ${text}`),
    );
    return findingIfAny(cases, { code, severity, summary, steps });
  });
}
