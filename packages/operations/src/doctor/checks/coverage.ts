import { counted } from "../../text/counted.ts";
import type { Facts } from "../facts/gather.ts";
import type { Diagnosis, Unchecked } from "../finding.ts";
import { nameOf } from "../wording.ts";
import { type ScrapedMember, scrapedMembers } from "./scraped-members.ts";

/** Lists what the doctor examined, and what it could not examine and why. */
export function coverageOf(facts: Facts): Pick<Diagnosis, "checked" | "unchecked"> {
  const { cluster, catalog, agents, aggregators, ruleChanges, readers, localDisk } = facts;
  if (cluster.members.length === 0)
    return {
      checked: [],
      unchecked: [{ what: "all that the store knows", why: "no member can be read" }],
    };
  const members = scrapedMembers(facts);
  const checked = [counted(members.length, "member")];
  if (!("error" in catalog))
    checked.push(
      counted(catalog.nodes.length, "agent"),
      counted(catalog.services.length, "service"),
    );
  if (!("error" in aggregators)) checked.push(counted(aggregators.instances.length, "aggregator"));
  const routers = "error" in aggregators ? 0 : (aggregators.routers?.length ?? 0);
  if (routers > 0) checked.push(counted(routers, "router"));
  if (!("error" in ruleChanges)) checked.push("changes of rules");
  const sources = readers === undefined || "error" in readers ? [] : readers.sources;
  if (sources.length > 0) checked.push("readers of metrics");
  const unread = new Map<string, string[]>();
  for (const [what, part] of [
    ["agents and services", catalog],
    ["the agents' own reports", "error" in catalog ? {} : agents],
    ["aggregators", aggregators],
    ["changes of rules", ruleChanges],
    ["readers of metrics", "error" in ruleChanges ? {} : (readers ?? {})],
    ["the disk of --data-dir", localDisk ?? {}],
  ] as const) {
    if ("error" in part) unread.set(part.error, [...(unread.get(part.error) ?? []), what]);
  }
  const denied = "error" in catalog ? undefined : catalog.deniedPrefix;
  const unchecked = [
    ...(cluster.listError === undefined
      ? []
      : [{ what: "the member list", why: cluster.listError }]),
    ...cluster.members.flatMap((member) => {
      if (member.isReachable) return [];
      const why =
        members.length > 0 ? "its metrics cannot be read" : `${member.error}; see --metrics-url`;
      return [{ what: `disk, clock, space, certificates and backups of ${nameOf(member)}`, why }];
    }),
    ...(isInAggregator(facts) ? [] : unreportedBy(members)),
    ...sources.flatMap(({ name, problems: [why] }) =>
      why === undefined ? [] : { what: `some readers in ${name}`, why },
    ),
    ...Array.from(unread, ([why, whats]) => ({ what: whats.join(", "), why })),
    ...(denied === undefined
      ? []
      : [{ what: `instances in "${denied}"`, why: "permission denied" }]),
  ];
  return { checked, unchecked };
}

/** Whether this is the store of `quorate-aggregator --rules-file`, whose backup is that file. */
function isInAggregator({ cluster }: Facts): boolean {
  return cluster.members.every(({ peerUrls }) => peerUrls.includes("unix://no-peers:0"));
}

function unreportedBy(members: readonly ScrapedMember[]): readonly Unchecked[] {
  const others = members.filter(({ nowMillis }) => nowMillis === undefined).map(({ name }) => name);
  const gaps: Unchecked[] = [];
  if (others.length > 0)
    gaps.push({
      what: `disks, clocks and deletions of ${others.join(", ")}`,
      why: "etcd and earlier releases do not report them",
    });
  if (members.length > 0 && members.every(({ backups }) => backups === undefined))
    gaps.push({
      what: "backups",
      why: "no member that responds saves any; see --backup-dir of quorate",
    });
  return gaps;
}
