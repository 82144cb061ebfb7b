import type { Client } from "@quorate/client";
import { oneLine } from "../services/instance-text.ts";
import { type DoctorOptions, type Facts, gatherFacts } from "./facts.ts";
import type { Diagnosis, Finding } from "./finding.ts";
import { judgeAggregators, judgeRuleChanges } from "./judges/aggregators.ts";
import { judgeCatalog } from "./judges/catalog.ts";
import { coverageOf } from "./judges/coverage.ts";
import { judgeBackups, judgeDeletions, judgeSpace } from "./judges/data.ts";
import { judgeCertificates, judgeClocks, judgeDisks } from "./judges/hosts.ts";
import { judgeMembers } from "./judges/members.ts";
import { toleranceOfMembers } from "./member-tolerance.ts";

const judges: readonly ((facts: Facts) => readonly Finding[])[] = [
  judgeMembers,
  judgeSpace,
  judgeDisks,
  judgeDeletions,
  judgeCertificates,
  judgeClocks,
  judgeBackups,
  judgeCatalog,
  judgeAggregators,
  judgeRuleChanges,
];

const severities: readonly Finding["severity"][] = ["critical", "warning", "notice"];

/**
 * Examines a cluster with the permissions of the client's user. Changes nothing.
 *
 * @throws Only the reason of `options.signal`. Any other failure becomes a finding, or is listed as
 *   unchecked.
 */
export async function diagnose(client: Client, options: DoctorOptions = {}): Promise<Diagnosis> {
  return judge(await gatherFacts(client, options));
}

/** Runs all checks on the facts. Does no I/O. */
export function judge(facts: Facts): Diagnosis {
  // Texts are made single lines: a line break in a name or an error could pose as a suggested command.
  const findings = judges
    .flatMap((each) => each(facts))
    .map(({ code, severity, summary, details, steps }) => ({
      code,
      severity,
      summary: oneLine(summary),
      details: details.map(oneLine),
      steps: steps.map(({ text, commands }) => ({ text: oneLine(text), commands })),
    }))
    .sort((one, other) => severities.indexOf(one.severity) - severities.indexOf(other.severity));
  const { checked, unchecked } = coverageOf(facts);
  const tolerance = toleranceOfMembers(facts.cluster.members);
  return {
    findings,
    tolerance: { ...tolerance, summary: oneLine(tolerance.summary) },
    checked,
    unchecked: unchecked.map(({ what, why }) => ({ what: oneLine(what), why: oneLine(why) })),
  };
}
