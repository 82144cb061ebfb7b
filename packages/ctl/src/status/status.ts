import type { Member } from "@quorate/api";
import {
  awaitedVotersOf,
  type MemberMetrics,
  type MemberState,
  readMetrics,
  replaceCommand,
  sizeText,
  toleranceOf,
  unknownTolerance,
} from "@quorate/operations";
import {
  askMembers,
  askStatus,
  failureText,
  listMembers,
  memberText,
  type Report,
} from "../member/members.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { formatTable } from "../program/table.ts";
import { tlsOf } from "../program/tls.ts";

/** One row of `quoratectl status`. The numbers are absent if the member does not respond. */
interface MemberStatus {
  readonly name: string;
  readonly id: string;
  readonly endpoint: string | undefined;
  readonly state: "leader" | "follower" | "learner" | "no leader" | "unreachable" | "unstarted";
  /** The version of etcd's API that the member reports. */
  readonly version?: string;
  /**
   * The program and its version, such as `etcd 3.7.1`; absent if the member's metrics cannot be
   * read.
   */
  readonly software?: string | undefined;
  /** Quorate's version and commit; absent for etcd. */
  readonly release?: MemberMetrics["release"];
  readonly revision?: number;
  readonly lagEntries?: number;
  readonly sizeBytes?: number;
  readonly inUseBytes?: number;
  /** The backend quota, which etcd reports only since 3.6. */
  readonly quotaBytes?: number | undefined;
  readonly alarms: readonly string[];
}

/** A database that uses this share of its quota is reported as a problem. */
const fullShare = 0.8;
const heading = "name,id,endpoint,state,version,revision,lag,size,in use,quota,alarms".split(",");

/** Shows all members. */
export async function status(
  context: Context,
  flags: { readonly exitCode: boolean; readonly "metrics-url": readonly string[] },
): Promise<void> {
  const asked = Promise.all(context.globals.endpoints.map((each) => askStatus(context, each)));
  const { listed, listProblem } = await knownMembers(context, asked);
  const reports = await askMembers(context, listed);
  const scraped = await askMetrics(context, reports, flags["metrics-url"]);
  const statuses = reports.flatMap((report) => report?.status ?? []);
  // Alarms are taken from each member's status errors, because the Alarm call needs a quorum.
  const errors = [...new Set(statuses.flatMap((each) => each.errors))];
  const alarms = errors.flatMap((text) => {
    const [, id = "0", type] = /^(?:memberID:(\d+)\s+)?alarm:(\w+)/.exec(text) ?? [];
    return type === undefined ? [] : [{ id: BigInt(id), type }];
  });
  const committed = Math.max(0, ...statuses.map(({ raftIndex }) => raftIndex));
  // The newest term that has a leader. Without pre-vote, a partitioned member keeps raising its own
  // term.
  const term = Math.max(0, ...statuses.map((each) => (each.leader === 0n ? 0 : each.raftTerm)));
  const members = listed.map((member, index) => {
    const metrics = scraped.find(({ id }) => id === member.id.toString(16));
    return {
      ...describe(member, reports[index], { committed, term }),
      software: metrics?.version,
      release: metrics?.release,
      alarms: alarms.filter(({ id }) => id === member.id).map(({ type }) => type),
    };
  });
  const states = members.map((member, index): MemberState => {
    const own = reports[index]?.status;
    const hasLeader = own?.leader !== 0n && own?.raftTerm === term;
    return stateOf(member, { isLearner: listed[index]?.isLearner === true, hasLeader }, scraped);
  });
  const tolerance = listProblem === undefined ? toleranceOf(states) : unknownTolerance;
  const leader = members.find(({ state }) => state === "leader");
  const problems = [
    ...differentClusters(await asked),
    ...(listProblem === undefined ? [] : [listProblem]),
    ...(leader === undefined && listProblem === undefined ? [noLeader(states)] : []),
    ...listed.flatMap((member, index) =>
      problemsOf(member, reports[index], leader === undefined ? undefined : members),
    ),
    ...alarms.map(({ id, type }) => {
      const member = listed.find((each) => each.id === id);
      const who = member === undefined ? `member ${id.toString(16)}` : memberText(member);
      const remedy = remedyOf(type, id.toString(16), listProblem === undefined ? states : []);
      return `Alarm ${type} of ${who}: ${remedy}.`;
    }),
  ];
  await context.output.print({ leader: leader?.id ?? null, members, tolerance, problems }, () => {
    const lines = [tolerance.summary, ...problems.map((each) => context.output.paint("red", each))];
    return `${formatTable(heading, members.map(rowOf))}\n${lines.join("\n")}\n`;
  });
  if (flags.exitCode && problems.length > 0) throw new Failure("error", "The cluster has problems");
}

function differentClusters(reports: readonly Report[]): readonly string[] {
  const ids = reports.flatMap(({ endpoint, status: own }) =>
    own?.header === undefined ? [] : { endpoint, id: own.header.clusterId.toString(16) },
  );
  if (ids.every(({ id }) => id === ids[0]?.id)) return [];
  const which = ids.map(({ endpoint, id }) => `${endpoint} to ${id}`).join(", ");
  return [`The endpoints lead to different clusters, and only one is shown: ${which}.`];
}

/**
 * Scrapes the members' metrics. They have what etcd's API lacks: Quorate's version, and which
 * members are quarantined or awaited.
 */
async function askMetrics(
  { globals, signal }: Context,
  reports: ReadonlyArray<Report | undefined>,
  metricsUrls: readonly string[],
): Promise<readonly MemberMetrics[]> {
  const endpoints = reports.flatMap((report) => (report?.status ? report.endpoint : []));
  const options = { tls: await tlsOf(globals), timeoutMillis: globals["command-timeout"], signal };
  return await readMetrics([...endpoints, ...metricsUrls], options);
}

function stateOf(
  { id, name, lagEntries, alarms }: MemberStatus,
  { isLearner, hasLeader }: { readonly isLearner: boolean; readonly hasLeader: boolean },
  scraped: readonly MemberMetrics[],
): MemberState {
  const metrics = scraped.find((each) => each.id === id);
  const isQuarantined = metrics?.isQuarantined ?? alarms.includes("CORRUPT");
  const own = lagEntries === undefined ? undefined : { hasLeader, isQuarantined, lagEntries };
  return {
    id,
    name,
    isLearner,
    isAwaited: awaitedVotersOf(scraped).includes(id),
    hasStarted: name !== "",
    isRunning: own !== undefined || scraped.some((each) => each.connectedMemberIds.includes(id)),
    own,
  };
}

/**
 * Advice for an alarm. Replacing a corrupt member is advised only if a majority is sound; otherwise
 * its data may be the right copy.
 */
function remedyOf(alarm: string, id: string, members: readonly MemberState[]): string {
  if (alarm === "NOSPACE")
    return "writes are rejected until compact, defrag and alarm disarm have made room";
  if (alarm !== "CORRUPT") return "see its log";
  const member = members.find((each) => each.id === id);
  const voters = members.filter(({ isLearner, isAwaited }) => !isLearner && !isAwaited);
  const sound = voters.filter((each) => each !== member && each.own?.isQuarantined === false);
  const remedy =
    member !== undefined && 2 * sound.length > voters.length
      ? `run ${replaceCommand(member, members)}`
      : member === undefined && members.length > 0
        ? "it is not a member, so run alarm disarm if doctor names no other"
        : "keep every data directory, and see quoratectl doctor";
  return `its data differ, and writes are rejected; ${remedy}`;
}

/**
 * The member list, or else the members behind `--endpoints`: learners and quarantined members
 * report their status, but no list.
 */
async function knownMembers(
  context: Context,
  asked: Promise<readonly Report[]>,
): Promise<{ readonly listed: readonly Member[]; readonly listProblem?: string }> {
  const listing = listMembers(context);
  // If all endpoints are learners, give up at once: the client would retry until its deadline.
  const unlessLearners = asked.then((reports) => {
    if (reports.every((each) => each.status?.isLearner)) throw new Error("they are learners");
    return listing;
  });
  try {
    const members = await Promise.race([listing, unlessLearners]);
    return { listed: members.toSorted((a, b) => a.name.localeCompare(b.name)) };
  } catch (error) {
    const reports = await asked;
    const listed = reports.flatMap(({ endpoint, status: own }) =>
      own === undefined
        ? []
        : {
            id: own.header?.memberId ?? 0n,
            name: "",
            peerUrls: [],
            clientUrls: [endpoint],
            isLearner: own.isLearner,
          },
    );
    if (listed.length === 0) throw error;
    return {
      listed,
      listProblem: `Only --endpoints are shown, since none of them lists the members: ${failureText(error)}.`,
    };
  }
}

function describe(
  member: Member,
  report: Report | undefined,
  newest: { readonly committed: number; readonly term: number },
): Omit<MemberStatus, "alarms"> {
  const known = { name: member.name, id: member.id.toString(16), endpoint: report?.endpoint };
  const own = report?.status;
  if (own === undefined)
    return { ...known, state: report === undefined ? "unstarted" : "unreachable" };
  // A partitioned leader may not know yet that a later term has another leader.
  const leads = own.leader === member.id && own.raftTerm === newest.term;
  return {
    ...known,
    state: leads
      ? "leader"
      : own.leader === 0n
        ? "no leader"
        : member.isLearner
          ? "learner"
          : "follower",
    version: own.version,
    revision: own.header?.revision ?? 0,
    lagEntries: Math.max(0, newest.committed - own.raftAppliedIndex),
    sizeBytes: own.dbSize,
    inUseBytes: own.dbSizeInUse,
    quotaBytes: own.dbSizeQuota > 0 ? own.dbSizeQuota : undefined,
  };
}

function noLeader(members: readonly MemberState[]): string {
  const voters = members.filter(({ isLearner, isAwaited }) => !isLearner && !isAwaited);
  const running = voters.filter(({ own }) => own !== undefined).length;
  return `No member that responds leads: ${running} of ${voters.length} voters respond, and a majority is ${Math.floor(voters.length / 2) + 1}.`;
}

/**
 * The problems of one member, as sentences.
 *
 * @param led - All members; undefined if the cluster has no leader, so that no member can be
 *   replaced.
 */
function problemsOf(
  member: Member,
  report: Report | undefined,
  led: readonly MemberStatus[] | undefined,
): string[] {
  const who = `Member ${memberText(member)}`;
  if (report === undefined) return [`${who} was added, but has not started.`];
  if (report.status === undefined) {
    const replace = led && replaceCommand({ ...member, id: member.id.toString(16) }, led);
    const remedy = replace === undefined ? "" : ` If its data are lost or damaged, run ${replace}.`;
    return [`${who} does not respond: ${failureText(report.error)}.${remedy}`];
  }
  const { dbSize, dbSizeQuota, leader, errors } = report.status;
  const problems = errors
    .filter((text) => !/\balarm:|no leader/.test(text))
    .map((text) => `${who} reports: ${text}`);
  if (led !== undefined && leader === 0n) problems.push(`${who} has no contact with the leader.`);
  if (dbSizeQuota > 0 && dbSize >= fullShare * dbSizeQuota) {
    problems.push(
      `${who} has used ${percent(dbSize, dbSizeQuota)} of its quota: run compact and defrag.`,
    );
  }
  return problems;
}

function rowOf(member: MemberStatus): string[] {
  const { sizeBytes, inUseBytes, quotaBytes } = member;
  const size = (bytes: number | undefined): string | undefined =>
    bytes === undefined ? undefined : sizeText(bytes);
  return [
    member.name,
    member.id,
    member.endpoint,
    member.state,
    member.software ?? (member.version && `API ${member.version}`),
    member.revision?.toString(),
    member.lagEntries?.toString(),
    size(sizeBytes),
    size(inUseBytes),
    quotaBytes === undefined
      ? undefined
      : `${percent(sizeBytes ?? 0, quotaBytes)} of ${sizeText(quotaBytes)}`,
    member.alarms.join(),
  ].map((cell) => cell || "-");
}

function percent(part: number, whole: number): string {
  return `${Math.floor((100 * part) / whole)}%`;
}
