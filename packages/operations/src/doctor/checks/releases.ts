/** Checks that every process can take part in a rolling upgrade to this release. */
import { previousRelease, upgradeAdvice } from "@quorate/program";
import { earlierQuorate } from "../../members/member-metrics.ts";
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, step } from "../finding.ts";
import { programsOf } from "./programs.ts";
import { scrapedMembers } from "./scraped-members.ts";

/** The finding about processes that are older than the previous release. */
export function checkReleases(facts: Facts): readonly Finding[] {
  const members = scrapedMembers(facts)
    .filter(({ version, release }) =>
      release ? isTooOld(release.version) : version === earlierQuorate,
    )
    .map(({ name, version }) => `${name}: ${version}`);
  const others = programsOf(facts)
    .filter(({ report }) => isTooOld(report.version))
    .map(({ name, report }) => `${name}: ${report.version}`);
  return findingIfAny([...members, ...others], {
    code: "release-too-old",
    severity: "warning",
    summary: `Processes run a release before ${previousRelease}.`,
    steps: [step(`Upgrade them: ${upgradeAdvice}.`)],
  });
}

function isTooOld(version: string): boolean {
  return /^\d/.test(version) && version.localeCompare(previousRelease, "en", { numeric: true }) < 0;
}
