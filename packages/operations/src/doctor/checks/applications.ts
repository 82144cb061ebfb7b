/** Checks for applications that may do more than `quoratectl app add` was asked for. */
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, step } from "../finding.ts";

/**
 * A finding about applications with further roles. It is a notice if an operator may have meant
 * them.
 */
export function checkApplications({ applications = [] }: Facts): readonly Finding[] {
  const all = applications.flatMap(({ name, otherRoles }) =>
    otherRoles.map((role) => ({ name, role })),
  );
  return findingIfAny(
    all.map(({ name, role }) => `${JSON.stringify(name)} has the role ${JSON.stringify(role)}`),
    {
      code: "application-has-more-rights",
      severity: all.some(({ role }) => /^(root$|app-)/.test(role)) ? "warning" : "notice",
      summary: "Applications may do more than app add was asked for.",
      steps: [
        step(
          "If one has the name of an operator or of another role, add it again under a new name. To take a role away:",
          "quoratectl user revoke-role USER ROLE",
        ),
      ],
    },
  );
}
