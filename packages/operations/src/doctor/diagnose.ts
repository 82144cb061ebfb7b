import type { Client } from "@quorate/client";
import { toleranceOfMembers } from "../members/member-tolerance.ts";
import { oneLine } from "../text/untrusted.ts";
import { checkAgents } from "./checks/agents.ts";
import { checkAggregators } from "./checks/aggregators.ts";
import { checkApplications } from "./checks/applications.ts";
import { checkBudgets } from "./checks/budgets.ts";
import { checkCatalog } from "./checks/catalog.ts";
import { coverageOf } from "./checks/coverage.ts";
import { checkBackups, checkDeletions, checkSpace } from "./checks/data.ts";
import { checkExplosions } from "./checks/explosions.ts";
import { checkCertificates, checkClocks, checkDisks } from "./checks/hosts.ts";
import { checkMembers } from "./checks/members.ts";
import { checkOverload } from "./checks/overload.ts";
import { checkReaders } from "./checks/readers.ts";
import { checkRefusals } from "./checks/refusals.ts";
import { checkReleases } from "./checks/releases.ts";
import { checkRouters } from "./checks/routers.ts";
import { checkSenderQueues } from "./checks/sender-queues.ts";
import { checkRuleChanges } from "./checks/rule-changes.ts";
import { checkSettings } from "./checks/settings.ts";
import { type DoctorOptions, type Facts, gatherFacts } from "./facts/gather.ts";
import type { Diagnosis, Finding } from "./finding.ts";
import { commandsFor } from "./place.ts";

const checks: readonly ((facts: Facts) => readonly Finding[])[] = [
  checkMembers,
  checkReleases,
  checkOverload,
  checkSpace,
  checkDisks,
  checkDeletions,
  checkCertificates,
  checkClocks,
  checkBackups,
  checkRefusals,
  checkApplications,
  checkCatalog,
  checkAgents,
  checkAggregators,
  checkRouters,
  checkSenderQueues,
  checkExplosions,
  checkBudgets,
  checkReaders,
  checkRuleChanges,
  checkSettings,
];

const severities: readonly Finding["severity"][] = ["critical", "warning", "notice"];

/**
 * Examines a cluster with the permissions of the client's user. Changes nothing.
 *
 * @throws Only the reason of `options.signal`. Any other failure becomes a finding, or is listed as
 *   unchecked.
 */
export async function diagnose(client: Client, options: DoctorOptions = {}): Promise<Diagnosis> {
  return checkFacts(await gatherFacts(client, options));
}

/** Runs all checks on the facts. Does no I/O. */
export function checkFacts(facts: Facts): Diagnosis {
  // Texts are made single lines: a line break in a name or an error could pose as a suggested
  // command.
  const findings = checks
    .flatMap((each) => each(facts))
    .map(({ code, severity, summary, details, steps }) => ({
      code,
      severity,
      summary: oneLine(summary),
      details: details.map(oneLine),
      steps: steps.map(({ text, commands }) => ({
        text: oneLine(text),
        commands: commands.flatMap((command) => commandsFor(facts, command)),
      })),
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
