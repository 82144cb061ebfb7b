/** Works out from the reports what `quoratectl recover` should do, and says it in sentences. */
import { count, describeWrites, type Fork, forkOf } from "./losses.ts";
import type { BackupReport, Order, Report, UrlPair } from "./report.ts";
import { compareLogEnds, type Holder, namesOf, type Side, sidesOf, strangersOf } from "./rivals.ts";

/** The operator's choice of data. */
export type Wish =
  | { readonly source: "best" | "empty" }
  | { readonly source: "upload"; readonly revision?: number }
  | { readonly source: "member"; readonly name: string };

/** What was found at the URLs of `--join`. */
export interface Survey {
  /** The report of the process that has asked comes first. */
  readonly reports: readonly Report[];
  readonly silent: readonly { readonly url: string; readonly cause: string }[];
  /** The URLs in the member list of the surveying process; absent if it runs no member. */
  readonly urls?: readonly UrlPair[] | undefined;
  readonly nowMillis: number;
}

/** What has happened, what would be done, and what would be lost. */
export interface Plan {
  /** `well`: there is nothing to recover. `stuck`: there is nothing to recover from. */
  readonly kind: Order["kind"] | "well" | "stuck";
  /** Stays the same as long as the same would be done. */
  readonly id: string;
  /** One line for each process. */
  readonly members: readonly string[];
  /** The processes that have responded, in the order of their lines. */
  readonly names: readonly string[];
  /** Where the operator may reach the others. */
  readonly silentUrls: readonly string[];
  readonly summary: string;
  readonly action: string;
  readonly losses: readonly string[];
  /** Ways to lose less, or other data. */
  readonly advice: readonly string[];
  readonly progress: Progress;
  /** The names of the processes that get the order. */
  readonly targets: readonly string[];
  readonly order: Order | undefined;
}

/** How far a recovery has come. */
export interface Progress {
  readonly isBusy: boolean;
  readonly failures: readonly { readonly name: string; readonly cause: string }[];
  /** The generation of the cluster that has a leader; -1 if none has. */
  readonly servingGeneration: number;
  /** The processes that respond, and those of them that vote in that cluster. */
  readonly responding: number;
  readonly voters: number;
}

type Choice = Pick<Plan, "kind" | "action" | "losses" | "targets"> & {
  /** Identifies the data that are chosen. */
  readonly data?: string;
  readonly advice?: readonly string[];
};

const revivalWarning =
  "Changes of users, passwords and tokens too: those that were deleted since then work again.";

const unreachableAdvice =
  "If none is elected, the members cannot reach each other at their recorded peer URLs. If all addresses have changed, start one member with --force-new-cluster, and the others empty.";

/** Plans a recovery. Does no I/O. */
export function planRecovery(survey: Survey, wish: Wish): Plan {
  const { reports, silent, nowMillis } = survey;
  const sides = sidesOf(reports).toSorted(compareSides);
  const { data = "", ...choice } = choose(survey, sides, wish);
  const { kind, targets } = choice;
  const generation = Math.max(nowMillis, ...sides.map((side) => side.generation + 1));
  const revisions = reports.flatMap((each) => [each.data?.revision, each.backup?.revision]);
  const revision = Math.max(...revisions.map((each) => each ?? 0));
  const file = kind === "restore" ? data : "";
  const memberIds = reports.flatMap((each) =>
    targets.includes(each.name) ? (each.data?.memberId ?? []) : [],
  );
  const sorted = reports.toSorted((one, other) => (one.name < other.name ? -1 : 1));
  return {
    advice: [],
    ...choice,
    progress: progressOf(reports, sides),
    id: [kind, data, ...targets].join(" "),
    members: [
      ...sorted.map(describeMember),
      ...silent.map(({ url, cause }) => `${url} does not respond: ${cause}`),
    ],
    names: sorted.map(({ name }) => name),
    silentUrls: silentUrlsOf(survey),
    summary: summaryOf(sides),
    order:
      kind === "well" || kind === "stuck"
        ? undefined
        : { kind, generation, memberIds, revision, file },
  };
}

/**
 * To its peers, a member with the wrong certificate or behind a firewall looks the same as a dead
 * one.
 */
function silentUrlsOf({ reports, silent, urls }: Survey): readonly string[] {
  const peerUrls = silent.map(({ url }) => url);
  const pairs = urls ?? reports[0]?.backup?.urls ?? [];
  // Several members may advertise one URL, such as that of a load balancer.
  const clientUrls = pairs
    .map(([, client]) => client)
    .filter((url) => pairs.every(([peer, client]) => client !== url || peerUrls.includes(peer)));
  // A peer port does not speak HTTP, but a TLS handshake or an open connection shows that the
  // process runs.
  return [...clientUrls, ...peerUrls];
}

function isRecovering({ isOrdered, standby }: Report): boolean {
  return isOrdered || standby?.reason === "recovering";
}

function progressOf(reports: readonly Report[], sides: readonly Side[]): Progress {
  const serving = sides.find(({ hasLeader }) => hasLeader);
  return {
    isBusy: reports.some(isRecovering),
    failures: reports.flatMap(({ name, failure }) =>
      failure === "" ? [] : { name, cause: failure },
    ),
    servingGeneration: serving?.generation ?? -1,
    responding: reports.length,
    voters: serving?.members.filter(({ data }) => data.isVoter && data.hasLeader).length ?? 0,
  };
}

/**
 * The side that serves comes first, then that of the latest recovery, then that with the most
 * writes.
 */
function compareSides(one: Side, other: Side): number {
  return (
    Number(other.hasLeader) - Number(one.hasLeader) ||
    Number(one.isUnstarted) - Number(other.isUnstarted) ||
    other.generation - one.generation ||
    other.revision - one.revision
  );
}

function choose(survey: Survey, sides: readonly Side[], wish: Wish): Choice {
  const { reports } = survey;
  const busy = reports.find(isRecovering);
  if (busy !== undefined) return without("stuck", `${quoted(busy)} is recovering; wait for it.`);
  if (wish.source === "upload" || wish.source === "empty") {
    const isEmpty = wish.source === "empty";
    return {
      kind: isEmpty ? "empty" : "restore",
      targets: reports.slice(0, 1).map(({ name }) => name),
      action: isEmpty ? "Start an empty cluster." : "Restore the file.",
      losses: [
        ...(isEmpty
          ? ["All keys, leases and users."]
          : ["All writes since the file was saved.", revivalWarning]),
        ...sides.map((side) => {
          const saved = wish.source === "upload" ? wish.revision : undefined;
          const writes =
            saved &&
            ` If the file is of this cluster, its later writes are ${describeWrites(side, { revision: saved })}.`;
          return `The data on ${namesOf(side)} reach revision ${count(side.revision)}.${writes || ""}`;
        }),
      ],
    };
  }
  const name = wish.source === "member" ? wish.name : undefined;
  const isWanted = (member: Holder): boolean =>
    member.data.lastIndex > 0 && (name ?? member.name) === member.name;
  // A member that has just joined has no log yet, but the leader that it hears has one.
  const side = sides.find(
    ({ members, hasLeader }) => (hasLeader && name === undefined) || members.some(isWanted),
  );
  const others = sides.filter((each) => each !== side);
  if (side?.hasMajority === true) return keep(side, others);
  const [survivor] = side?.members.filter(isWanted).toSorted(compareLogs) ?? [];
  const saved = name === undefined ? newestBackup(reports) : undefined;
  if (saved !== undefined && (survivor === undefined || isNewer(saved.backup, survivor)))
    return restore(saved, sides.filter(hasLog), survey);
  if (side !== undefined && survivor !== undefined)
    return continueWith(survivor, [...strangersOf(survivor, side), ...others], survey);
  return without(
    "stuck",
    name === undefined
      ? "No member that responds has data or a current backup. Bring back their disks, or give a backup with --backup FILE; older ones may be in the folders before-TIME of --backup-dir. To begin anew, give --empty."
      : `Member ${JSON.stringify(name)} does not respond, or has no data.`,
  );
}

function without(kind: "well" | "stuck", action: string): Choice {
  return { kind, action, losses: [], targets: [] };
}

function keep(side: Side, others: readonly Side[]): Choice {
  if (others.length === 0)
    return {
      ...without("well", "There is nothing to recover."),
      advice: side.hasLeader ? [] : [unreachableAdvice],
    };
  return {
    kind: "prevail",
    data: side.clusterId,
    targets: side.members.map(({ name }) => name).toSorted(),
    action: `Keep the cluster of ${namesOf(side)}, at revision ${count(side.revision)}.`,
    losses: others.map((other) => lossOf(other, forkOf(other, side.members))),
    advice: others.map(alternativeOf),
  };
}

function continueWith(survivor: Holder, others: readonly Side[], survey: Survey): Choice {
  const { clusterId, revision, lastIndex, appliedIndex, isQuarantined } = survivor.data;
  const rest = lastIndex - appliedIndex;
  const entries = rest === 1 ? "entry" : `${count(rest)} entries`;
  const log = rest > 0 ? `, and the last ${entries} of its log` : "";
  return {
    kind: "continue",
    data: `${clusterId} ${lastIndex}`,
    targets: [survivor.name],
    action: `Continue with ${quoted(survivor)}, revision ${count(revision)}${log}.`,
    losses: [
      `Any later write, which ${quoted(survivor)} has not received.`,
      ...(isQuarantined ? ["Its data were found to differ from those of other members."] : []),
      ...others.map((other) => lossOf(other, forkOf(other, [survivor]))),
    ],
    advice: [...hopesOf(survey), ...others.map(alternativeOf)],
  };
}

function restore({ name, backup }: Saved, sides: readonly Side[], survey: Survey): Choice {
  const age = describeAge(survey.nowMillis - backup.atMillis);
  const lossBeside = (side: Side): string =>
    side.clusterId === backup.clusterId && side.revision < backup.revision
      ? `The writes that are only on ${namesOf(side)}: none, unless those data have served since they were put back to an older copy.`
      : lossOf(side);
  return {
    kind: "restore",
    data: backup.file,
    targets: [name],
    action: `Restore the backup of ${timeOf(backup)}, which ${JSON.stringify(name)} has.`,
    losses: [`All writes since then: up to ${age}.`, revivalWarning, ...sides.map(lossBeside)],
    advice: [...hopesOf(survey), ...sides.map(alternativeOf)],
  };
}

/** Ways to lose less. */
function hopesOf({ silent, reports }: Survey): readonly string[] {
  const isEmpty = reports.some(({ standby }) => standby?.reason === "joining");
  return [
    ...(silent.length > 0
      ? [
          "If the members that do not respond have their data, start them instead.",
          "Check their hosts first. If they are only suspended or cut off, all their writes are lost, also those after this recovery.",
        ]
      : []),
    ...(isEmpty
      ? ["If volumes are merely not mounted, mount them and restart those members instead."]
      : []),
  ];
}

function hasLog({ members }: Side): boolean {
  return members.some(({ data }) => data.lastIndex > 0);
}

/** Says which writes are given up with a side. */
export function lossOf(side: Side, fork?: Fork): string {
  const extent =
    fork === undefined
      ? `, up to revision ${count(side.revision)} there`
      : `: ${describeWrites(side, fork)}`;
  return `The writes that are only on ${namesOf(side)}${extent}. That includes changes of users.`;
}

function alternativeOf(side: Side): string {
  const [first] = side.members.toSorted(compareLogs);
  const saved =
    side.isLastCopy && first?.backup !== undefined && isNewer(first.backup, first)
      ? ` Its backup ${first.backup.file} is newer, at revision ${count(first.backup.revision)}; to restore that, give a copy with --backup.`
      : "";
  return `To keep the data of ${namesOf(side)} instead, add --from ${first?.name}.${saved}`;
}

/** Sound data come first, then the log that Raft would elect. */
function compareLogs({ data: one, name }: Holder, { data: other, name: second }: Holder): number {
  return (
    Number(one.isQuarantined) - Number(other.isQuarantined) ||
    compareLogEnds(other, one) ||
    (name < second ? -1 : 1)
  );
}

interface Saved {
  readonly name: string;
  readonly backup: BackupReport;
}

/** Revisions rise from one recovery to the next, and do not depend on a clock. */
function newestBackup(reports: readonly Report[]): Saved | undefined {
  const all = reports.flatMap(({ name, backup }) => (backup === undefined ? [] : { name, backup }));
  return all.toSorted(({ backup: one, name }, { backup: other, name: second }) => {
    return (
      other.revision - one.revision || other.atMillis - one.atMillis || (name < second ? -1 : 1)
    );
  })[0];
}

/** Whether a backup has more than a survivor, whose disk may be an old image. */
function isNewer(backup: BackupReport, { data }: Holder): boolean {
  return backup.clusterId === data.clusterId
    ? backup.appliedIndex > data.lastIndex
    : backup.revision > data.revision;
}

function summaryOf(sides: readonly Side[]): string {
  const [first, ...others] = sides;
  if (first === undefined) return "No member that responds has data.";
  const isSplit = sides.filter(({ isLastCopy }) => !isLastCopy).length > 1;
  if (isSplit || others.some(({ clusterId }) => clusterId !== first.clusterId))
    return "The members are in different clusters.";
  if (others.length > 0) return "Some members hold writes that the majority has lost.";
  if (first.hasLeader) return "The cluster has a leader.";
  return first.hasMajority
    ? "A majority runs, but has no leader yet."
    : "The cluster has lost its majority.";
}

function describeMember(report: Report): string {
  const { standby, data, backup, failure } = report;
  return [
    `${quoted(report)} ${standby === undefined ? "runs" : states[standby.reason]}`,
    data && `cluster ${data.clusterId}, revision ${count(data.revision)}`,
    backup && `backup of ${timeOf(backup)}`,
    failure !== "" && `its last recovery failed: ${failure}`,
  ]
    .filter(Boolean)
    .join("; ");
}

const states = {
  joining: "is empty",
  "unusable-data": "has damaged or outdated data",
  "other-cluster": "stands by",
  "last-copy": "holds writes that the majority has lost",
  recovering: "is recovering",
} as const;

function quoted({ name }: Report): string {
  return JSON.stringify(name);
}

/** The time in the name of the file, which ends in `2026-12-20T03-00-00Z.db`. */
function timeOf({ file }: BackupReport): string {
  return file.slice(-23).replace(/T(\d\d)-(\d\d)-(\d\d)Z\.db$/, " $1:$2:$3 UTC");
}

function describeAge(millis: number): string {
  const minutes = Math.max(1, Math.ceil(millis / 60_000));
  if (minutes >= 120) return `${count(Math.ceil(minutes / 60))} hours`;
  return minutes === 1 ? "a minute" : `${minutes} minutes`;
}
