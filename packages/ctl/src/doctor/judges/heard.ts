import type { Facts } from "../facts.ts";
import type { Finding } from "../finding.ts";
import type { MemberFacts } from "../member-facts.ts";
import type { MemberMetrics } from "../member-metrics.ts";
import { firstOf, nameOf } from "../wording.ts";

/** A member whose metrics were read. */
export interface HeardMember extends MemberMetrics, Pick<MemberFacts, "clock"> {
  /** The member's name and ID, formatted for findings. */
  readonly name: string;
}

/** The members whose metrics were read. */
export function heardMembers({ cluster }: Facts): readonly HeardMember[] {
  return cluster.members.flatMap(({ metrics, clock, ...member }) =>
    metrics === undefined ? [] : [{ ...metrics, ...(clock && { clock }), name: nameOf(member) }],
  );
}

/** One finding whose details list the cases; no finding if there are no cases. */
export function ifAny(
  cases: readonly string[],
  finding: Omit<Finding, "details">,
): readonly Finding[] {
  return cases.length === 0 ? [] : [{ ...finding, details: firstOf(cases) }];
}
