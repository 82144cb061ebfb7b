/** Checks the members' disks and clocks, and the certificates of all programs. */
import { sizeText } from "../../text/size.ts";
import type { Facts } from "../facts/gather.ts";
import { type Finding, step, findingIfAny } from "../finding.ts";
import { nameOf, roughDuration, timeOf } from "../wording.ts";
import { programsOf } from "./programs.ts";
import { scrapedMembers } from "./scraped-members.ts";

/**
 * A disk with less free space counts as full: the WAL allocates segments of 64 MB, and prepares one
 * ahead.
 */
const fullBytes = 128 * 1024 * 1024;
const spareBytes = 512 * 1024 * 1024;
const minSlowSyncs = 5;
/** A sync that lasts this long means that the disk hangs. */
export const hungMillis = 5_000;
const maxOffsetMillis = 1_000;
const renewMillis = 7 * 86_400_000;
/**
 * Less than the 30 days at which tools renew by themselves. Only a notice, since some certificates
 * last no longer.
 */
const noticeMillis = 28 * 86_400_000;

/** Findings about free space and slow syncs. */
export function checkDisks(facts: Facts): readonly Finding[] {
  const members = scrapedMembers(facts);
  const disks = members.flatMap(({ name, disks: own, sizeInUseBytes = 0 }) =>
    own.map(({ directory, freeBytes }) => ({
      line: `${name}: ${sizeText(freeBytes)} free for its ${directory} directory`,
      isFull: directory !== "backup" && freeBytes < fullBytes,
      // A backup and a defragmentation each write a copy of the database.
      isLow: freeBytes < spareBytes + (directory === "wal" ? 0 : sizeInUseBytes),
    })),
  );
  if (facts.localDisk !== undefined && "path" in facts.localDisk) {
    const { path, freeBytes } = facts.localDisk;
    const line = `this host: ${sizeText(freeBytes)} free for ${JSON.stringify(path)}`;
    disks.push({ line, isFull: freeBytes < fullBytes, isLow: freeBytes < spareBytes });
  }
  const makeRoom = step(
    "Enlarge the disk, or move other files away, such as old backups. Delete nothing in the data directory.",
  );
  const slow = members.flatMap(
    ({ name, syncs: { count, slowCount } = { count: 0, slowCount: 0 } }) =>
      slowCount >= Math.max(minSlowSyncs, count / 100)
        ? `${name}: ${slowCount} of ${count} syncs in the last five minutes took more than 100 ms`
        : [],
  );
  const hung = members.flatMap(({ name, syncingMillis }) =>
    syncingMillis >= hungMillis
      ? `${name}: one sync has lasted ${roughDuration(syncingMillis)}`
      : [],
  );
  return [
    ...findingIfAny(
      disks.flatMap(({ line, isFull }) => (isFull ? line : [])),
      {
        code: "disk-full",
        severity: "critical",
        summary: "A disk is full, or almost. A member that cannot write stops.",
        steps: [makeRoom, step("Then start the member again if it has stopped.")],
      },
    ),
    ...findingIfAny(
      disks.flatMap(({ line, isFull, isLow }) => (isLow && !isFull ? line : [])),
      {
        code: "disk-low",
        severity: "warning",
        summary:
          "A disk has little room left. Backups and defragmentation need room for a copy of the database.",
        steps: [makeRoom],
      },
    ),
    ...findingIfAny(hung, {
      code: "disk-hangs",
      severity: "critical",
      summary: "A disk hangs. Its member runs, but stores nothing, and a restart would hang too.",
      steps: [
        step("Look for errors of the device on its host:", "dmesg --level err,warn", "iostat -x 1"),
        step(
          "If the disk is broken, start the member on another, empty one. With --join it replaces itself.",
        ),
      ],
    }),
    ...findingIfAny(slow, {
      code: "disk-slow",
      severity: "warning",
      summary:
        "A disk is slow. Each write waits for a majority of the disks, and a slow leader stays the leader.",
      steps: [
        step(
          "If that member leads, hand over to one with a faster disk:",
          "quoratectl move-leader NAME",
        ),
        step(
          "See what else uses it, or give the log a disk of its own with --wal-dir:",
          "iostat -x 1",
        ),
      ],
    }),
  ];
}

/**
 * Findings about clocks that differ by more than a second, even allowing for the error of the
 * measurement.
 */
export function checkClocks(facts: Facts): readonly Finding[] {
  const clocks = scrapedMembers(facts).flatMap(({ name, clock }) =>
    clock ? [{ name, ...clock }] : [],
  );
  const latest = Math.max(
    ...clocks.map(({ offsetMillis, errorMillis }) => offsetMillis - errorMillis),
  );
  const earliest = Math.min(
    ...clocks.map(({ offsetMillis, errorMillis }) => offsetMillis + errorMillis),
  );
  const doMembersDiffer = latest - earliest > maxOffsetMillis;
  if (!doMembersDiffer && latest <= maxOffsetMillis && earliest >= -maxOffsetMillis) return [];
  const cases = clocks.map(
    ({ name, offsetMillis }) =>
      `${name} is ${roughDuration(offsetMillis)} ${offsetMillis < 0 ? "behind" : "ahead of"} this host`,
  );
  return findingIfAny(cases, {
    code: "clocks-differ",
    severity: "warning",
    summary: doMembersDiffer
      ? "The clocks of the members differ. Tokens, certificates and backups go by them."
      : "The clock of this host differs from the members'. Changes of rules made here take effect at the wrong time.",
    steps: [step("On each host that is wrong:", "timedatectl set-ntp true")],
  });
}

function programCertificates(facts: Facts): { what: string; atMillis: number }[] {
  return programsOf(facts).flatMap(({ name, report }) =>
    (report.certificates ?? []).map(({ flag, expiresAtMillis }) => ({
      what: `${name}: --${flag}`,
      atMillis: expiresAtMillis,
    })),
  );
}

/** Findings about the certificates of all programs, and that of the user. */
export function checkCertificates(facts: Facts): readonly Finding[] {
  const members = scrapedMembers(facts);
  const all = members.flatMap(({ name, certificates }) =>
    certificates.map(({ listener, usage, expiresAtMillis }) => ({
      what: `${name}: the ${usage === "ca" ? "CA" : usage} certificate for ${listener}s`,
      atMillis: expiresAtMillis,
    })),
  );
  all.push(...programCertificates(facts));
  if (facts.ownExpiresAtMillis !== undefined)
    all.push({ what: "your own certificate", atMillis: facts.ownExpiresAtMillis });
  const ending = (afterMillis: number, untilMillis: number): readonly string[] =>
    all.flatMap(({ what, atMillis }) =>
      atMillis > afterMillis && atMillis <= untilMillis ? `${what}, at ${timeOf(atMillis)}` : [],
    );
  const steps = [
    step(
      "Replace the files; no program needs a restart. On a cluster that init has made, install what this writes:",
      "quoratectl init FILE --renew",
    ),
  ];
  const refused = members.flatMap(({ name, failedCertificateReloads }) =>
    failedCertificateReloads.map((listener) => `${name}: those for ${listener}s`),
  );
  // A member whose certificate has expired cannot be asked for the date.
  const unverified = facts.cluster.members.flatMap((member) =>
    member.errorCode === "CERT_HAS_EXPIRED"
      ? `${nameOf(member)}: the server certificate for clients`
      : [],
  );
  const isUrgent = ending(facts.nowMillis, facts.nowMillis + renewMillis).length > 0;
  return [
    ...findingIfAny([...unverified, ...ending(-Infinity, facts.nowMillis)], {
      code: "certificate-expired",
      severity: "critical",
      summary: "Certificates have expired, so new connections fail.",
      steps,
    }),
    ...findingIfAny(
      ending(facts.nowMillis, facts.nowMillis + (isUrgent ? renewMillis : noticeMillis)),
      {
        code: "certificate-expiring",
        severity: isUrgent ? "warning" : "notice",
        summary: `Certificates expire within ${isUrgent ? "a week" : "four weeks"}. New connections will then fail.`,
        steps,
      },
    ),
    ...findingIfAny(refused, {
      code: "certificate-reload-failed",
      severity: "warning",
      summary:
        "New certificate files cannot be used. The old ones stay in use, and a restart would fail.",
      steps: [step("The member's log says why. Correct the files.")],
    }),
  ];
}
