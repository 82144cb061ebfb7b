/** Checks for settings that do no harm today, and will on a bad day. */
import { counted } from "../../text/counted.ts";
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, step } from "../finding.ts";
import { nameOf } from "../wording.ts";
import { lacksRequiredUsers } from "./refusals.ts";
import { scrapedMembers } from "./scraped-members.ts";

/**
 * An election takes two round trips. The advice leaves room for jitter, as that in a member's log
 * does.
 */
const roundTripsPerElection = { min: 2.5, advised: 5 };

/**
 * Findings about the settings of members, agents and aggregators. A cluster on loopback is for
 * trying things, and has none.
 */
export function checkSettings(facts: Facts): readonly Finding[] {
  const { members } = facts.cluster;
  if (members.every(({ clientUrls }) => clientUrls.every(isLocal))) return [];
  const plain = members.flatMap(({ clientUrls, peerUrls, ...member }) => {
    const urls = [...clientUrls, ...peerUrls].filter((url) => /^http:/.test(url) && !isLocal(url));
    return urls.length === 0 ? [] : `${nameOf(member)}: ${urls.join(", ")}`;
  });
  const isOpen = facts.hasUsers === false && !lacksRequiredUsers(facts);
  return [
    ...checkDistances(facts),
    ...checkUpkeep(facts),
    ...findingIfAny(plain, {
      code: "no-tls",
      severity: "notice",
      summary: "Members serve a network without TLS, so whoever is on it can read and change data.",
      steps: [step("To make certificates, users and settings:", "quoratectl init --help")],
    }),
    ...findingIfAny(isOpen ? ["authentication is not enabled"] : [], {
      code: "no-users",
      severity: "notice",
      summary:
        "The store has no users, so every client that it admits can read and change all data.",
      steps: [
        step("On a cluster that init has made:", "quoratectl init FILE --users"),
        step("Otherwise add root and the other users, and then:", "quoratectl auth enable"),
      ],
    }),
    ...checkDataDirectories(facts),
    ...checkShardSets(facts),
  ];
}

function isLocal(url: string): boolean {
  return /^(unixs?:|https?:\/\/(localhost|127(\.\d+){3}|\[::1\])(:|\/|$))/.test(url);
}

function checkDistances(facts: Facts): readonly Finding[] {
  const far = scrapedMembers(facts).flatMap(({ name, roundTripMillis, electionTimeoutMillis }) =>
    roundTripMillis * roundTripsPerElection.min > (electionTimeoutMillis ?? Infinity)
      ? { name, roundTripMillis, electionTimeoutMillis }
      : [],
  );
  const longest = Math.max(0, ...far.map(({ roundTripMillis }) => roundTripMillis));
  const advised = Math.ceil((longest * roundTripsPerElection.advised) / 500) * 500;
  return findingIfAny(
    far.map(
      ({ name, roundTripMillis, electionTimeoutMillis }) =>
        `${name}: a round trip takes ${roundTripMillis} ms, with --election-timeout ${electionTimeoutMillis}`,
    ),
    {
      code: "members-far-apart",
      severity: "warning",
      summary: "Members are too far apart for their election timeout, so elections may fail.",
      steps: [
        step(`Unless the network is overloaded, start all with --election-timeout ${advised}.`),
      ],
    },
  );
}

/**
 * Missing upkeep is only a notice, because a client may do the same work. Members of etcd do not
 * report their settings.
 */
function checkUpkeep(facts: Facts): readonly Finding[] {
  const members = scrapedMembers(facts);
  const isKnown =
    members.length === facts.cluster.members.length &&
    members.every(({ isAutoCompacting }) => isAutoCompacting !== undefined);
  const ifAll = (lacks: (member: (typeof members)[number]) => boolean): readonly string[] =>
    isKnown && members.every(lacks) ? members.map(({ name }) => name) : [];
  return [
    ...findingIfAny(
      ifAll(({ backups, sentSnapshots }) => backups === undefined && sentSnapshots === 0),
      {
        code: "no-backups",
        severity: "notice",
        summary: "No member saves backups, and no client has saved one since they started.",
        steps: [
          step(
            "Start the members with --backup-dir. To save one now:",
            "quoratectl snapshot save backup.db",
          ),
        ],
      },
    ),
    ...findingIfAny(
      ifAll(({ isAutoCompacting, compactRevision }) => !isAutoCompacting && compactRevision === 0),
      {
        code: "compaction-off",
        severity: "notice",
        summary: "Nothing has ever compacted the history. One day the database will be full.",
        steps: [step("Start the members with --auto-compaction-retention 1h.")],
      },
    ),
    ...findingIfAny(
      members.length > 1 ? ifAll(({ isComparingData }) => isComparingData === false) : [],
      {
        code: "comparison-off",
        severity: "notice",
        summary: "The members do not compare their data, so damage on one goes unnoticed.",
        steps: [
          step(
            "Start them with --corrupt-check-time 1h. To compare now:",
            "quoratectl endpoint hashkv --cluster",
          ),
        ],
      },
    ),
  ];
}

function checkDataDirectories({ agents, catalog }: Facts): readonly Finding[] {
  if ("error" in agents || "error" in catalog) return [];
  const stateless = new Set(agents.flatMap((each) => (each.hasDataDirectory ? [] : each.node)));
  return findingIfAny(
    catalog.nodes.flatMap(({ name, instances }) =>
      stateless.has(name) && instances > 0
        ? `${JSON.stringify(name)}, with ${counted(instances, "instance")}`
        : [],
    ),
    {
      code: "agent-without-data-dir",
      severity: "notice",
      summary:
        "Agents keep their registrations only in the store. They accept no changes while it is away, and cannot tell a clone of their host.",
      steps: [step("Unless they run in pods, start them with --data-dir.")],
    },
  );
}

/** Workers route samples among themselves, so only the shard sets of a placement need routers. */
function checkShardSets({ aggregators }: Facts): readonly Finding[] {
  if ("error" in aggregators) return [];
  const { instances, placedIds, routers = [] } = aggregators;
  const { size } = new Set(instances.flatMap(({ status }) => status?.shardSet ?? []));
  const isUnrouted = placedIds.length > 0 && size > 1 && routers.length === 0;
  return findingIfAny(isUnrouted ? [`${size} shard sets`] : [], {
    code: "shards-without-router",
    severity: "notice",
    summary: "Without a router every shard set reads all samples, so more sets add no capacity.",
    steps: [step("Start quorate-aggregator with --role router, and let senders write only to it.")],
  });
}
