import type { MemberFacts } from "../../members/member-facts.ts";
import type { MemberMetrics } from "../../members/member-metrics.ts";
import type { Facts } from "../facts/gather.ts";
import { nameOf } from "../wording.ts";

/** A member whose metrics were read. */
export interface ScrapedMember extends MemberMetrics, Pick<MemberFacts, "clock"> {
  /** The member's name and ID, formatted for findings. */
  readonly name: string;
}

/** The members whose metrics were read. */
export function scrapedMembers({ cluster }: Facts): readonly ScrapedMember[] {
  return cluster.members.flatMap(({ metrics, clock, ...member }) =>
    metrics === undefined ? [] : [{ ...metrics, ...(clock && { clock }), name: nameOf(member) }],
  );
}
