/** Checks for programs that cannot leave a key in the store, because it refuses them. */
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, type Step, step } from "../finding.ts";
import { recoverCommand } from "../place.ts";
import { scrapedMembers } from "./scraped-members.ts";

/** The remedy for a program whose user lacks permissions. */
export const grantPermissions: Step = step(
  "An agent's user must read acl/, and write catalog/, registry/, history/ and consul/sessions/, below its --prefix. " +
    "That of an aggregator or router must read _kv/, and write its --prefix. On a cluster that init has made:",
  "quoratectl init FILE --users",
);

/** Whether members admit only root, because they require users and have none. */
export function lacksRequiredUsers(facts: Facts): boolean {
  return facts.hasUsers === false && scrapedMembers(facts).some((each) => each.requiresUsers);
}

/** Findings about the clients that members are refusing now. */
export function checkRefusals(facts: Facts): readonly Finding[] {
  const all = scrapedMembers(facts).flatMap(({ refusedClients }) => refusedClients);
  const casesOf = (wanted: string): readonly string[] => [
    ...new Set(
      all.flatMap(({ program, name, address, reason }) => {
        if (reason !== wanted) return [];
        return program === "" ? address : `${program} ${JSON.stringify(name)} at ${address}`;
      }),
    ),
  ];
  return [
    ...findingIfAny(lacksRequiredUsers(facts) ? ["the members have --require-users"] : [], {
      code: "users-missing",
      severity: "critical",
      summary: "The store has no users, so it serves nobody but root.",
      steps: [
        step(
          "If the members have lost their data and backups, and have begun anew, restore a copy:",
          `${recoverCommand} --backup FILE`,
        ),
        step(
          "If the cluster is new, or a backup from before its users was restored:",
          "quoratectl init FILE --users",
        ),
      ],
    }),
    ...findingIfAny(casesOf("sign-in"), {
      code: "program-cannot-sign-in",
      severity: "warning",
      summary: "Programs say that they cannot sign in to the store, so they cannot work.",
      steps: [
        step(
          "Give them --user and --password-file, or a --cert whose common name is a user; for that, the members need --client-cert-auth. See the users:",
          "quoratectl user list",
        ),
      ],
    }),
    ...findingIfAny(casesOf("permission"), {
      code: "program-lacks-permissions",
      severity: "warning",
      summary: "Programs say that the store denies them their keys.",
      steps: [grantPermissions],
    }),
    ...findingIfAny(casesOf("tls"), {
      code: "client-certificate-refused",
      severity: "warning",
      summary: "The TLS handshakes of clients at these addresses keep failing.",
      steps: [
        step(
          "They need the members' CA in --cacert, and a valid --cert from a CA in --trusted-ca-file. A member's log gives the reason:",
          "journalctl -u quorate --grep 'refused a TLS connection'",
        ),
      ],
    }),
  ];
}
