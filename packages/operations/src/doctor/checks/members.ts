/** Checks that the members run, agree on a leader, and can tolerate one more failure. */
import type { MemberFacts } from "../../members/member-facts.ts";
import { toleranceOfMembers, votersOf } from "../../members/member-tolerance.ts";
import { replaceCommand } from "../../members/replace-command.ts";
import { maxLagEntries } from "../../members/tolerance.ts";
import { counted } from "../../text/counted.ts";
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, type Step, step } from "../finding.ts";
import { recoverCommand } from "../place.ts";
import { nameOf } from "../wording.ts";
import { checkStandbys } from "./standbys.ts";

/** Findings about members and their quorum. */
export function checkMembers(facts: Facts): readonly Finding[] {
  const { members, unreachableEndpoints, listError, foreignEndpoints = [] } = facts.cluster;
  const errors = unreachableEndpoints.map(({ error }) => error);
  const waiting = checkStandbys(facts);
  if (waiting !== undefined) return [waiting];
  if (members.length === 0)
    return [facts.hasQuorum === false ? unreachable(facts) : refused([listError ?? "", ...errors])];
  // With two clusters, report nothing else: advice to replace a member could destroy data of the
  // wrong one.
  if (foreignEndpoints.length > 0) return [twoClusters(foreignEndpoints, members)];
  // Without any metrics, nothing is known about the single members.
  if (!members.some(({ isReachable }) => isReachable))
    return facts.hasQuorum === false ? [noLeader([])] : [];
  const outage = outageOf(facts);
  if (outage?.code === "no-quorum") return [outage];
  return [
    ...(outage === undefined ? [] : [outage]),
    ...members.flatMap((member) => checkMember(member, members)),
    ...(outage === undefined ? checkTolerance(members) : []),
    ...checkVersions(members),
    ...checkEndpoints(facts),
  ];
}

function unreachable({ cluster }: Facts): Finding {
  return {
    code: "store-unreachable",
    severity: "critical",
    summary: "No member responds. All are down, or the endpoints or certificates are wrong.",
    details: cluster.unreachableEndpoints.map(({ error }) => error),
    steps: [
      ...waitLonger(cluster.unreachableEndpoints),
      step(
        "Give --profile, or name all members with --endpoints; for TLS, give --cacert, --cert and --key.",
      ),
      start("Start the members."),
      step(
        "If they run, this shows what they have, and changes nothing:",
        `${recoverCommand} --dry-run`,
      ),
    ],
  };
}

function twoClusters(foreign: readonly string[], members: readonly MemberFacts[]): Finding {
  const running = members.filter(({ isReachable }) => isReachable).map(nameOf);
  return {
    code: "different-clusters",
    severity: "critical",
    summary: "The endpoints lead to different clusters, so clients see different data.",
    details: [`One has ${running.join(", ")}`, `Another responds at ${foreign.join(", ")}`],
    steps: [
      step(
        "Correct the endpoints. If they are right, choose one cluster; this first shows what would be lost:",
        recoverCommand,
      ),
    ],
  };
}

function refused(details: readonly string[]): Finding {
  return {
    code: "access-refused",
    severity: "warning",
    summary: "The store responds, but gives neither its member list nor its metrics.",
    details,
    steps: [step("Sign in with --user or --cert, or give --metrics-url.")],
  };
}

function outageOf(facts: Facts): Finding | undefined {
  const { members, listError } = facts.cluster;
  // etcd 3.4 lists its members without asking a quorum, so its response proves nothing.
  const isOld = members.some(({ metrics }) => metrics?.version?.startsWith("etcd 3.4."));
  const hasQuorum = isOld && facts.hasQuorum === true ? undefined : facts.hasQuorum;
  if (hasQuorum === true) return undefined;
  const voters = votersOf(members);
  const hasLeader = members.some(({ metrics }) => metrics?.hasLeader === true);
  // Without the member list, a learner that is down looks like a voter.
  const isSure = hasQuorum === false || listError === undefined || !hasLeader;
  const running = voters.filter(({ isRunning }) => isRunning);
  if (isSure && running.length < majorityOf(voters)) return noQuorum(voters, running);
  if (!hasLeader) return noLeader(members);
  if (hasQuorum === undefined) return undefined;
  return {
    code: "reads-time-out",
    severity: "critical",
    summary: "The cluster has a leader, but no endpoint has confirmed a read in time.",
    details: [],
    steps: [
      step(
        "Members hang, are overloaded or are electing. Look again:",
        "quoratectl doctor --command-timeout 10s",
      ),
    ],
  };
}

function noQuorum(voters: readonly MemberFacts[], running: readonly MemberFacts[]): Finding {
  const indexOf = ({ metrics }: MemberFacts): number => metrics?.appliedIndex ?? 0;
  const [newest] = running.toSorted((one, other) => indexOf(other) - indexOf(one));
  const survivor = newest === undefined ? "the one with the newest data" : nameOf(newest);
  return {
    code: "no-quorum",
    severity: "critical",
    summary:
      `The cluster has no quorum: the majority is down or cut off. It has ${running.length} of ` +
      `${voters.length} voting members and needs ${majorityOf(voters)}, so it accepts no writes.`,
    details: voters.flatMap((member) =>
      member.isRunning ? [] : `${nameOf(member)} is down: ${member.error}`,
    ),
    steps: [
      ...waitLonger(voters),
      start("Start them again; then nothing is lost."),
      step(
        "If they or their data are lost for good, go on without them; this first shows what would be lost:",
        recoverCommand,
      ),
      step(
        `That needs --join, which init and the chart set. Otherwise stop all members, copy every data directory that is left, start ${survivor} once with ` +
          "--force-new-cluster, and add the others again with new data directories.",
      ),
    ],
  };
}

function noLeader(members: readonly MemberFacts[]): Finding {
  return {
    code: "no-leader",
    severity: "critical",
    summary: "The cluster has no leader, so it accepts no writes.",
    details: members.flatMap((member) => {
      const count = member.metrics?.connectedMemberIds.length;
      return count === undefined
        ? []
        : `${nameOf(member)} is connected to ${counted(count, "other member")}`;
    }),
    steps: [
      step(
        "An election takes seconds. If this stays, check that the members reach each other's peer URLs:",
        "quoratectl member list",
      ),
    ],
  };
}

function checkMember(member: MemberFacts, all: readonly MemberFacts[]): readonly Finding[] {
  const { metrics, id, lagEntries = 0 } = member;
  const name = nameOf(member);
  const warn = (code: string, summary: string, ...steps: Finding["steps"]): readonly Finding[] => [
    {
      code,
      severity: "warning",
      summary,
      details: member.error === undefined ? [] : [member.error],
      steps,
    },
  ];
  if (member.errorCode === "unusable-data")
    return warn(
      "member-down",
      `Member ${name} cannot use its data, and has not rebuilt itself.`,
      step("Remove the obstacle that it names. It then goes on by itself, without a restart."),
    );
  const remove = `quoratectl member remove ${id}`;
  if (!member.isRunning && member.name === "" && member.peerUrls.length > 0)
    return warn(
      "member-not-started",
      `Member ${name} was added, but has never started.`,
      step(
        "Start it with --join or --initial-cluster-state existing; after member replace, with its " +
          "former settings. Or take it out again:",
        remove,
      ),
    );
  if (!member.isRunning) {
    const replace = step(
      "If its data are lost or damaged, replace it, and start it with the same settings. It keeps " +
        "its old data aside; for etcd or an earlier release, move its data directory away first:",
      replaceCommand(member, all),
    );
    const wait = waitLonger([member]);
    const summary = `Member ${name} ${wait.length > 0 ? "runs, but does not respond" : "is down"}.`;
    return warn("member-down", summary, ...wait, start("Start it again."), replace);
  }
  if (metrics === undefined) {
    // Without the member list, this member's URLs are unknown, so it was never scraped.
    if (member.clientUrls.length === 0) return [];
    return warn(
      "member-unreachable",
      `Member ${name} is connected to the others, but does not respond from here.`,
      step(
        "If it hangs, restart it. Otherwise check its --advertise-client-urls, its certificate and the firewall.",
      ),
    );
  }
  if (!metrics.hasLeader && all.some(({ isLeader }) => isLeader))
    return warn(
      "member-cut-off",
      `Member ${name} has no leader, although the cluster has one. It refuses writes.`,
      step("Check that it and the others reach each other's peer URLs:", "quoratectl member list"),
    );
  if (lagEntries > maxLagEntries)
    return warn(
      "member-lagging",
      `Member ${name} is ${lagEntries} log entries behind.`,
      step(
        "After a start it catches up by itself. If the number does not fall, check its disk, processor and network.",
      ),
    );
  if (!member.isLearner) return [];
  const promote = step("It has caught up. To let it vote:", `quoratectl member promote ${id}`);
  const summary = `Member ${name} is a learner: it does not count for the quorum.`;
  return [{ code: "learner", severity: "notice", summary, details: [], steps: [promote] }];
}

function checkTolerance(members: readonly MemberFacts[]): readonly Finding[] {
  const { voters, majority, notCounted, working: sure } = toleranceOfMembers(members);
  // A voter that is "not reached" is connected to the others, so it probably works. It has its own
  // finding.
  const working = sure + notCounted.filter(({ why }) => why === "not reached").length;
  if (voters < 2 || working !== majority) return [];
  return [
    {
      code: "no-fault-tolerance",
      severity: "warning",
      summary: `One more failure stops the cluster: ${working} of ${voters} voting members work, and it needs them all.`,
      details: [],
      steps: [
        notCounted.length > 0
          ? step("Restart or upgrade no other member until all are back.")
          : step(
              "Add a third member: to the list of hosts if init has made the cluster, or else with:",
              "quoratectl member add NAME --peer-urls URL",
            ),
      ],
    },
  ];
}

/** Finds dead endpoints that no member explains, as after --force-new-cluster or a restore. */
function checkEndpoints({ cluster }: Facts): readonly Finding[] {
  if (!cluster.members.every(({ isReachable }) => isReachable)) return [];
  // A live endpoint may serve only gRPC, so only a failed connection counts.
  const advertised = cluster.members.flatMap(({ clientUrls }) => clientUrls);
  const codes = ["ECONNREFUSED", "EHOSTUNREACH", "ENETUNREACH", "ENOTFOUND", "late"];
  const dead = cluster.unreachableEndpoints.filter(
    ({ url, errorCode = "" }) => !advertised.includes(url) && codes.includes(errorCode),
  );
  return findingIfAny(
    dead.map(({ error }) => error),
    {
      code: "endpoint-without-member",
      severity: "warning",
      summary: `Endpoints do not respond, and are not in the cluster, which has ${counted(cluster.members.length, "member")}.`,
      steps: [
        step("If they are gone for good, remove them from the endpoints of all clients."),
        step(
          "Otherwise start each. After a recovery it joins by itself; one that was removed must be added first:",
          "quoratectl member add NAME --peer-urls URL",
        ),
      ],
    },
  );
}

function checkVersions(members: readonly MemberFacts[]): readonly Finding[] {
  const known = members.filter(({ metrics }) => metrics?.version !== undefined);
  if (new Set(known.map(({ metrics }) => metrics?.version)).size < 2) return [];
  return [
    {
      code: "versions-differ",
      severity: "warning",
      summary: "The members run different versions.",
      details: known.map((member) => `${nameOf(member)}: ${member.metrics?.version}`),
      steps: [step("Finish the upgrade, one member at a time.")],
    },
  ];
}

function majorityOf(voters: readonly MemberFacts[]): number {
  return Math.floor(voters.length / 2) + 1;
}

/** A restart would only add to the work of a member that is slow. */
function waitLonger(silent: readonly Pick<MemberFacts, "errorCode">[]): readonly Step[] {
  const text =
    "A member that accepts connections may only be overloaded. Wait for it longer first:";
  const isSlow = silent.some(({ errorCode }) => errorCode === "slow");
  const disk =
    "If it stays silent, its disk may hang, and a restart would hang too. Its state is then D; on its host:";
  return isSlow
    ? [
        step(text, "quoratectl doctor --command-timeout 1m"),
        step(disk, "ps -eo stat,wchan,args | grep '^D'", "dmesg --level err,warn"),
      ]
    : [];
}

function start(advice: string): Step {
  return step(
    `${advice} If a member stops by itself, its log says why, such as a full disk. On its host:`,
    "systemctl restart --no-block quorate",
    "journalctl -u quorate -n 50",
    "df -h /var/lib/quorate",
  );
}
