/** Checks the store's data: alarms, space, deletions and backups. */
import { isHistoryGrowing } from "@quorate/api";
import type { MemberFacts } from "../../members/member-facts.ts";
import { votersOf } from "../../members/member-tolerance.ts";
import { replaceCommand } from "../../members/replace-command.ts";
import { counted } from "../../text/counted.ts";
import { sizeText } from "../../text/size.ts";
import { shellWord } from "../../text/untrusted.ts";
import type { DeletionFacts } from "../facts/deletions.ts";
import type { Facts } from "../facts/gather.ts";
import { type Finding, type Step, step, findingIfAny } from "../finding.ts";
import { nameOf, roughDuration, timeOf } from "../wording.ts";
import { type ScrapedMember, scrapedMembers } from "./scraped-members.ts";

const quotaShare = 0.8;
const minFragmentedBytes = 128 * 1024 * 1024;

const defragment = "quoratectl defrag --cluster";
const disarm = "quoratectl alarm disarm";
const makeRoom = "Delete keys that are not needed. Then give up the history and free its space:";
const keepCompacted = step(
  "Start the members with --auto-compaction-retention 1h, so that the history stops growing.",
);
const awaitRecovery = step(
  "Or wait, if old versions take the space. The members defragment and lift the alarm by themselves " +
    "once automatic compaction has left less than half of the quota in use, and the doctor reports " +
    "no large deletion. Their logs say what they wait for.",
);

/** Findings about alarms, the quota, compaction and fragmentation. */
export function checkSpace(facts: Facts): readonly Finding[] {
  const members = scrapedMembers(facts);
  const open = facts.deletions.filter(
    ({ isInHistory, range }) => isInHistory && range?.isBack !== true,
  );
  const quota = checkQuota(members, open);
  const history = checkHistory(members, facts.nowMillis);
  return [
    ...checkCorruption(facts.cluster.members),
    // The remedy for the quota includes compacting and defragmenting, so those findings are then
    // left out.
    ...(quota.length > 0 ? quota : [...history, ...checkFragmentation(members)]),
  ];
}

function checkCorruption(members: readonly MemberFacts[]): readonly Finding[] {
  const corrupt = members.filter(
    ({ metrics }) => metrics?.isQuarantined === true || metrics?.alarms.includes("CORRUPT"),
  );
  const voters = votersOf(members);
  const isMinority = 2 * voters.filter((each) => corrupt.includes(each)).length < voters.length;
  return findingIfAny(corrupt.map(nameOf), {
    code: "corrupt",
    severity: "critical",
    summary:
      "The data of members differ from the others' (alarm CORRUPT), so the cluster accepts no writes.",
    steps: [
      isMinority
        ? step(
            "Replace them, one at a time. Each keeps its old data aside, and gets the others'; " +
              "for etcd or an earlier release, move its data directory away before it starts again:",
            ...corrupt.map((member) => replaceCommand(member, members)),
          )
        : step(
            "No majority agrees. With --join, run quoratectl recover --from NAME for the member with the right data. Otherwise stop all members, and copy every data directory. Start the one with the right data once with --force-new-cluster, then:",
            disarm,
          ),
    ],
  });
}

interface KeptDeletion {
  readonly revision: number;
  /** The last revision of a deletion that took several requests. @default revision */
  readonly last?: number;
  readonly range?: { readonly prefix: string };
}

/**
 * The way to make room in a store at revision `present` without losing the keys of these deletions.
 */
export function keepingSteps(deletions: readonly KeptDeletion[], present: number): readonly Step[] {
  const free = (text: string, words: string): Step =>
    step(text, `quoratectl compact ${words}`, defragment, disarm);
  if (deletions.length === 0) return [free(makeRoom, "--physical --yes")];
  const all = deletions.map(({ revision, last = revision, range }) => ({
    prefix: prefixWord(range),
    revisions: last === revision ? revision : `${revision}-${last}`,
    file: `deleted-${revision}.jsonl`,
  }));
  return [
    step(
      "First save the keys of each deletion that was a mistake:",
      ...all.map(
        ({ prefix, revisions, file }) =>
          `quoratectl export ${prefix} --deleted-in ${revisions} -f ${file}`,
      ),
    ),
    free("Give up the history and free its space:", `${present} --physical`),
    step(
      "Put back the keys that you have saved:",
      ...all.map(
        ({ prefix, file }) => `quoratectl restore ${prefix} --deleted-earlier --backup ${file}`,
      ),
    ),
  ];
}

function prefixWord(range: { readonly prefix: string } | undefined): string {
  return range === undefined ? "PREFIX" : shellWord(range.prefix, "PREFIX");
}

function checkQuota(
  members: readonly ScrapedMember[],
  deletions: readonly DeletionFacts[],
): readonly Finding[] {
  const usage = ({ name, sizeBytes = 0, sizeInUseBytes = 0, quotaBytes }: ScrapedMember): string =>
    `${name}: ${sizeText(sizeBytes)}${quotaBytes === undefined ? "" : ` of ${sizeText(quotaBytes)}`}, ${sizeText(sizeInUseBytes)} in use`;
  const keeping = keepingSteps(deletions, Math.max(...members.map(({ revision = 0 }) => revision)));
  const remedy = (first: readonly Step[]): readonly Step[] => [
    ...first,
    step("If the data need the room, restart the members with a larger --quota-backend-bytes."),
    ...(members.some(({ isAutoCompacting }) => isAutoCompacting === false) ? [keepCompacted] : []),
  ];
  const full = members.filter(({ alarms }) => alarms.includes("NOSPACE"));
  if (full.length > 0)
    return findingIfAny(full.map(usage), {
      code: "quota-exceeded",
      severity: "critical",
      summary:
        "The database has reached its quota (alarm NOSPACE), so the cluster accepts only reads and deletions.",
      steps: remedy(members.every(reclaimsSpace) ? [...keeping, awaitRecovery] : keeping),
    });
  const near = members.filter(
    ({ sizeBytes = 0, quotaBytes = Infinity }) => sizeBytes > quotaShare * quotaBytes,
  );
  return findingIfAny(near.map(usage), {
    code: "quota-near",
    severity: "warning",
    summary: "The database has more than 80% of its quota. At 100% the cluster accepts no writes.",
    steps: remedy(deletions.length > 0 ? keeping : [step(makeRoom, compact(members), defragment)]),
  });
}

/** Whether a member recovers from a full store by itself. etcd does not. */
function reclaimsSpace({ isAutoCompacting, release }: ScrapedMember): boolean {
  return isAutoCompacting === true && release !== undefined;
}

function checkHistory(members: readonly ScrapedMember[], nowMillis: number): readonly Finding[] {
  const member = members.find((each) => {
    const { revision = 0, keys = 0, sizeInUseBytes = 0, isAutoCompacting } = each;
    const sinceMillis = each.compactedAtMillis ?? each.startedAtMillis;
    const quietMillis =
      each.hasCompactionTime && sinceMillis !== undefined
        ? (each.nowMillis ?? nowMillis) - sinceMillis
        : undefined;
    const history = { ...each, revision, keys, sizeInUseBytes, quietMillis };
    return isAutoCompacting !== true && isHistoryGrowing(history);
  });
  if (member === undefined) return [];
  const { revision = 0, compactRevision, keys = 0, sizeInUseBytes = 0, quotaBytes } = member;
  const quota = quotaBytes === undefined ? "" : `; the quota is ${sizeText(quotaBytes)}`;
  return findingIfAny(
    [
      `${revision - compactRevision} revisions of ${counted(keys, "key")} take ${sizeText(sizeInUseBytes)}${quota}`,
    ],
    {
      code: "no-compaction",
      severity: "warning",
      summary: "Nothing compacts the history, so the database grows until it is full.",
      steps: [keepCompacted, step("To give up the history now:", compact(members))],
    },
  );
}

function checkFragmentation(members: readonly ScrapedMember[]): readonly Finding[] {
  const cases = members.flatMap(({ name, sizeBytes = 0, sizeInUseBytes = sizeBytes }) => {
    const unused = sizeBytes - sizeInUseBytes;
    if (unused < Math.max(minFragmentedBytes, sizeInUseBytes)) return [];
    return `${name}: ${sizeText(unused)} of ${sizeText(sizeBytes)} are unused`;
  });
  return findingIfAny(cases, {
    code: "fragmented",
    severity: "notice",
    summary: "More than half of the database file is unused. New data reuse that space.",
    steps: [step("To give it back to the disk:", defragment)],
  });
}

/**
 * The compact command. It needs `--physical`, or the following defragmentation would copy history
 * that is not yet removed.
 */
function compact(members: readonly ScrapedMember[]): string {
  return `quoratectl compact ${Math.max(...members.map(({ revision = 0 }) => revision))} --physical`;
}

/** Findings about mass deletions, except those whose keys have been restored. */
export function checkDeletions(facts: Facts): readonly Finding[] {
  const isFull = scrapedMembers(facts).some(({ alarms }) => alarms.includes("NOSPACE"));
  return facts.deletions
    .filter(({ range }) => range?.isBack !== true)
    .map((deletion) => {
      const { keys, revision, atMillis, range } = deletion;
      const where = range?.prefix ? ` with the prefix ${JSON.stringify(range.prefix)}` : "";
      return {
        code: "mass-deletion",
        severity: deletion.isInHistory && deletion.isOld !== true ? "warning" : "notice",
        summary: `One request deleted ${keys} keys${where} at ${timeOf(atMillis)}, in revision ${revision}.`,
        details: range
          ? [`from ${JSON.stringify(range.firstKey)} to ${JSON.stringify(range.lastKey)}`]
          : [],
        steps: isFull ? undeleteWhenFull(deletion) : undelete(deletion),
      };
    });
}

/** A full store takes no write, so neither `restore` nor `--meant` works before there is room. */
function undeleteWhenFull(deletion: DeletionFacts): readonly Step[] {
  if (!deletion.isInHistory)
    return [step("First make room, as the finding about the quota says."), ...undelete(deletion)];
  return [
    step(
      "If that was a mistake, save them before you compact, as the finding about the quota says. " +
        "Do not wait: automatic compaction would discard them.",
    ),
  ];
}

function undelete({ revision, isInHistory, range }: DeletionFacts): readonly Step[] {
  const restore = `quoratectl restore ${prefixWord(range)}`;
  return [
    isInHistory
      ? step(
          `If that was a mistake, revision ${revision - 1} has them until the next compaction, which may be automatic. To put them back:`,
          `${restore} --rev ${revision - 1}`,
        )
      : step(
          "If that was a mistake, take an earlier backup, since the history is compacted. This lists its missing keys, and the command that puts them back:",
          `${restore} --backup FILE`,
        ),
    step("If it was meant, or is dealt with:", `quoratectl doctor --meant ${revision}`),
  ];
}

/** Findings about scheduled backups. A backup's age is measured by its member's own clock. */
export function checkBackups(facts: Facts): readonly Finding[] {
  const failing: string[] = [];
  const overdue: string[] = [];
  const uncopied: string[] = [];
  for (const {
    name,
    backups,
    nowMillis = facts.nowMillis,
    startedAtMillis = nowMillis,
  } of scrapedMembers(facts)) {
    if (backups === undefined) continue;
    if (backups.isCommandFailing === true) uncopied.push(`its last run failed on ${name}`);
    const { intervalMillis, lastAtMillis, failures } = backups;
    const ageMillis = nowMillis - (lastAtMillis ?? startedAtMillis);
    const last =
      lastAtMillis === undefined ? "it has none" : `its last is ${roughDuration(ageMillis)} old`;
    const line = `${name} should save one every ${roughDuration(intervalMillis)}; ${last}`;
    // The failure count may be old, so it matters only if a backup is due. A running backup gets up
    // to five minutes.
    const isDue =
      lastAtMillis === undefined || ageMillis > intervalMillis + Math.min(intervalMillis, 300_000);
    if (failures > 0 && isDue) failing.push(`${line}, after ${counted(failures, "failure")}`);
    else if (ageMillis > 2 * intervalMillis + 60_000) overdue.push(line);
  }
  const save = step("Save one meanwhile:", "quoratectl snapshot save backup.db");
  return [
    ...findingIfAny(failing, {
      code: "backup-failing",
      severity: "warning",
      summary: "Backups fail.",
      steps: [
        step(
          "The member's log says why. Check the free space and the permissions of its --backup-dir.",
        ),
        save,
      ],
    }),
    ...findingIfAny(uncopied, {
      code: "backup-command-failing",
      severity: "warning",
      summary: "The command that runs after each backup fails.",
      steps: [step("The member's log has the output of its --backup-command.")],
    }),
    ...findingIfAny(overdue, {
      code: "backup-overdue",
      severity: "warning",
      summary: "No backup was saved for two intervals.",
      steps: [step("Check the member's log and its clock."), save],
    }),
  ];
}
