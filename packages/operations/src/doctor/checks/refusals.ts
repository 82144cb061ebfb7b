/**
 * Checks for programs that cannot leave a key in the store, because it refuses them or they refuse
 * it.
 */
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, type Step, step } from "../finding.ts";
import { acceptCommand, recoverCommand } from "../place.ts";
import { scrapedMembers } from "./scraped-members.ts";

/** The remedy for a program whose user lacks permissions. */
export const grantPermissions: Step = step(
  "An agent's user must read acl/, and write catalog/, registry/, history/, check-keys/ and consul/sessions/, below its --prefix. " +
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
        step("If the members were emptied on purpose:", "quoratectl init FILE --users --anew"),
      ],
    }),
    ...findingIfAny(lacksRequiredUsers(facts) ? [] : casesOf("store"), {
      code: "store-refused",
      severity: "critical",
      summary:
        "Programs say that they refuse the store, because it has lost its users or its history, and no operator has vouched for that.",
      steps: [
        step("Any client can say so. First look for the reason in those programs' own logs."),
        step(
          "If that was an accident, restore the newest backup; this first shows what would be lost:",
          `${recoverCommand} --backup FILE`,
        ),
        ...(facts.hasUsers === false
          ? [step("If authentication was disabled by mistake:", "quoratectl auth enable")]
          : []),
        step(
          "If the store is meant to be as it is, tell all programs to follow it:",
          acceptCommand,
        ),
      ],
    }),
    ...findingIfAny(facts.hasUsers === true ? unguardedMembers(facts) : [], {
      code: "users-not-required",
      // Root's certificate is the mark of a cluster that init or the chart has made.
      severity: facts.isRoot === true ? "warning" : "notice",
      summary:
        "Members lack --require-users. If they lose their disks, they begin an open cluster in which any client can make itself root.",
      steps: [
        step(
          "Add that setting, and restart them one at a time. On a cluster that init has made, install each member's host after:",
          "quoratectl init FILE",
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

/**
 * The members that could require users, because they verify the certificates of clients, and do
 * not.
 */
function unguardedMembers(facts: Facts): readonly string[] {
  return scrapedMembers(facts).flatMap(({ name, lacksRequireUsers, certificates }) => {
    const hasCa = certificates.some(
      ({ listener, usage }) => listener === "client" && usage === "ca",
    );
    return lacksRequireUsers && hasCa ? name : [];
  });
}
