/** Checks that the aggregator's replicas can replace each other, and that their totals are complete. */
import type { AggregatorStatus } from "@quorate/placement/internal";
import { counted } from "../../text/index.ts";
import { type Finding, findingIfAny, step } from "../finding.ts";
import { roughDuration, timeOf } from "../wording.ts";

/** Events at aggregators that are older than this are no longer reported. */
export const recentMillis: number = 10 * 60_000;

/** A single flush differs whenever a sample reaches one replica too late. */
const minDifferingFlushes = 3;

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
      "Aggregators go on with old rules. They miss changes of rules and shards, and send nothing meanwhile.",
    steps: [
      step("Restore their connection to the store, or their user's permissions."),
      step("If rules or shards have changed meanwhile, let another replica lead afterwards."),
    ],
    casesOf: ({ oldRulesSeconds }) =>
      oldRulesSeconds === undefined
        ? []
        : [`it has not heard from the store for ${roughDuration(oldRulesSeconds * 1_000)}`],
  },
  {
    code: "replica-cannot-fetch-totals",
    severity: "warning",
    summary:
      "Replicas cannot fetch the leader's totals. If one of them takes over, its totals restart from 0.",
    steps: [step(reachLeader)],
    casesOf: ({ comparison }) => [comparison?.problem ?? []].flat(),
  },
  {
    code: "replicas-differ",
    severity: "warning",
    summary: "Replicas compute other results than their leader, so one of them misses samples.",
    steps: [
      step(
        "Let every sender write to every replica, and give all replicas the same flags. Compare their series:",
        "quoratectl aggregator status",
      ),
    ],
    casesOf: ({ state, comparison }, sinceMillis) => {
      const { differingInARow = 0, lastDifferedMillis = 0 } = comparison ?? {};
      const isCurrent = state !== "leader" && lastDifferedMillis >= sinceMillis;
      return isCurrent && differingInARow >= minDifferingFlushes
        ? [`its last ${differingInARow} flushes differed, until ${timeOf(lastDifferedMillis)}`]
        : [];
    },
  },
  {
    code: "totals-restarted",
    severity: "notice",
    summary:
      "A new leader could not learn which totals were last sent, and restarted them from 0. rate() and increase() treat that as a counter reset.",
    steps: [step(`If it happens at every change of leader, see its log. ${reachLeader}`)],
    casesOf: ({ comparison }, sinceMillis) => {
      const { restartedTotals = 0, lastRestartedMillis = 0 } = comparison ?? {};
      return lastRestartedMillis >= sinceMillis
        ? [`${counted(restartedTotals, "total")}, the last at ${timeOf(lastRestartedMillis)}`]
        : [];
    },
  },
  {
    code: "increases-left-out",
    severity: "notice",
    summary:
      "Increases that built up in gaps were left out, so that rate() shows no spike. Totals are too low by as much.",
    steps: [
      step("Look for targets that could not be scraped, and for senders that were delayed."),
      step("Where the total matters more than the rate, give the rule `gaps: keep-total`."),
    ],
    casesOf: ({ state, leftOut = [] }, sinceMillis) =>
      leftOut
        .filter(({ lastMillis }) => state === "leader" && lastMillis >= sinceMillis)
        .map(
          ({ metric, increase, lastMillis }) =>
            `${Number(increase.toPrecision(6))} of ${metric}, the last at ${timeOf(lastMillis)}`,
        ),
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
