/**
 * Data are lost for good, and the operator follows deploy/manual/runbook.md. All clients keep
 * running.
 */
import { cpSync, rmSync } from "node:fs";
import { op } from "@quorate/client";
import type { Day } from "../day.ts";
import type { Restore } from "../history.ts";
import { clientUrlOf, operator } from "../hosts.ts";
import { install, settingsDirectoryOf } from "../installer.ts";
import { now } from "../journal.ts";
import { between } from "../network.ts";
import { backupsOf, dataOf, type Role } from "../platform.ts";
import { applyRules } from "../witnesses/aggregation.ts";
import { attempt, awaitComeback, awaitDiagnosis, type } from "./operator.ts";
import { restore } from "./restore.ts";
import { restart, type Trouble, wait } from "./trouble.ts";

const recover = "quoratectl recover";

/** What `recover` has said that it keeps. */
type Kept = Pick<Restore, "backupRevision" | "tailCount" | "savedAt">;

/** The survivor is cut off first, so that there are acknowledged writes which it lacks. */
export const lostMajority: Trouble = (random, { members }) => {
  const [survivor = "", ...lost] = random.shuffle([...members]);
  const lag = random.between(5, 8);
  const away = random.between(2, 6);
  return {
    says: `${survivor} is cut off, ${lag} s later ${lost.join(" ")} are lost, and ${away} s after the recovery they return with their disks`,
    play: async (day) => {
      const outage = day.impair([survivor], "cut off");
      const cut = day.network.shape(between([survivor], lost), { loss: 1 });
      await wait(lag);
      const gone = day.impair(lost, "down");
      await Promise.all(lost.map((host) => day.programOf(host).stop("SIGKILL")));
      cut[Symbol.dispose]();
      await awaitDiagnosis(day, "no-quorum", recover);
      await recoverWith(day, `${recover} --yes`, (said) => {
        const [, name, revision, tail = said.includes("the last entry") ? "1" : "0"] =
          /Continue with "(\w+)", revision ([\d,]*\d)(?:, and the last ([\d,]+) entries)?/.exec(
            said,
          ) ?? [];
        if (name !== survivor) throw new Error(`It has not continued with ${survivor}: ${said}`);
        return { backupRevision: numberOf(revision), tailCount: numberOf(tail) };
      });
      outage[Symbol.dispose]();
      await wait(away);
      day.journal.announce(operator, `${lost.join(" ")} return`);
      for (const host of lost) day.programOf(host).start();
      await Promise.all(lost.map((host) => day.probe(host, "/readyz")));
      gone[Symbol.dispose]();
      await awaitComeback(day);
    },
  };
};

export const lostVolumes: Trouble = (random, { clients, aggregators }) => {
  // The last agent has no directory, in which it could remember anything.
  const others = [random.pick(clients.slice(0, -1)), random.pick(aggregators)];
  const seconds = random.between(10, 14);
  return {
    says: `all members start empty beside their backups, ${others.join(" ")} restart, and so it stays for ${seconds} s`,
    play: async (day) => {
      const outage = await loseVolumes(day, [dataOf], others);
      await wait(seconds);
      await restoreNewestBackup(day);
      outage[Symbol.dispose]();
      await awaitComeback(day);
    },
  };
};

/**
 * The members have no evidence of their past, so they found a new cluster, which nobody may trust.
 * The only copy that is left is from before the first users, and so from before everything else.
 */
export const lostBackups: Trouble = (random, { clients, aggregators }) => {
  const others = [random.pick(clients.slice(0, -1)), random.pick(aggregators)];
  const empty = random.between(8, 12);
  const closed = random.between(6, 10);
  return {
    says: `all members lose data and backups, ${others.join(" ")} restart, ${empty} s later a copy without users is restored, and ${closed} s later come the users`,
    play: async (day) => {
      const outage = await loseVolumes(day, [dataOf, backupsOf], others);
      await wait(empty);
      await awaitDiagnosis(day, "users-missing", `${recover} --backup FILE`);
      await recoverWith(day, `${recover} --backup backup.db --yes`, (said) => {
        return { backupRevision: numberOf(/"backup.db" .* at revision (\d+)/.exec(said)?.[1]) };
      });
      await applyRules(day);
      await wait(closed);
      await awaitDiagnosis(day, "users-missing", "quoratectl init FILE --users");
      await using root = day.connect();
      await day.credentials.addLogins(root);
      await type(day, "quoratectl init cluster.yaml --users");
      outage[Symbol.dispose]();
      await awaitComeback(day);
    },
  };
};

/**
 * The operator empties all members, and begins anew. Agents and aggregators keep their directories.
 */
export const wipe: Trouble = (random) => {
  const seconds = random.between(6, 10);
  return {
    says: `all members are emptied on purpose, and get users ${seconds} s later`,
    play: async (day) => {
      const outage = await loseVolumes(day, [dataOf, backupsOf], []);
      await wait(seconds);
      await awaitDiagnosis(day, "users-missing", "quoratectl init FILE --users --anew");
      // Fencing tokens would start again at 1, and the checkers could not tell the two histories
      // apart.
      await recoverWith(day, `${recover} --empty --yes`, () => ({ backupRevision: 0 }));
      await applyRules(day);
      await using root = day.connect();
      await day.credentials.addLogins(root);
      await type(day, "quoratectl init cluster.yaml --users --anew");
      outage[Symbol.dispose]();
      await awaitComeback(day);
    },
  };
};

/** The members have saved backups since the images were taken. */
export const oldImages: Trouble = (random, { members }) => {
  const seconds = random.between(13, 16);
  return {
    says: `the data of all members are put back to images that are ${seconds} s old`,
    play: async (day) => {
      const imageOf = (host: string): string => day.credentials.file(`images/${host}`);
      const filter = (path: string): boolean => !/\.sock$|\/old-\d+$/.test(path);
      await restart(day, members, "SIGKILL", () => {
        for (const host of members)
          cpSync(dataOf(day, host), imageOf(host), { recursive: true, filter });
      });
      await wait(seconds);
      const outage = await loseVolumes(day, [], [], () => {
        for (const host of members) {
          rmSync(`${dataOf(day, host)}/member`, { recursive: true });
          cpSync(imageOf(host), dataOf(day, host), { recursive: true });
          rmSync(imageOf(host), { recursive: true });
        }
      });
      await wait(10);
      await restoreNewestBackup(day);
      outage[Symbol.dispose]();
      await awaitComeback(day);
    },
  };
};

/**
 * A restore in etcd's way, with the usual bump. After a recovery its revisions stay far above those
 * of a new cluster.
 */
export const restoreByHand: Trouble = (random, hosts) => {
  const { says, play } = restore(random, hosts);
  return { says, play: (day) => play(day).then(() => awaitComeback(day)) };
};

export const deletedPrefix: Trouble = () => ({
  says: "a prefix is deleted, and brought back",
  play: async (day) => {
    await using root = day.connect();
    const puts = Array.from({ length: 120 }, (_, at) => op.put(`config/${at}`, "x"));
    const txn = root.txn();
    await txn.then(...puts).commit();
    const { revision } = await root.delete({ prefix: "config/" });
    const command = `quoratectl restore config/ --rev ${revision - 1}`;
    await awaitDiagnosis(day, "mass-deletion", command);
    const { text } = await attempt(day, `${command} --yes`);
    if (!text.includes("Created 120 keys")) throw new Error(text);
    await awaitComeback(day);
  },
});

/**
 * The road of deploy/manual/hosts.md. Only a program that `install` restarts is excused, and only
 * meanwhile.
 */
export const lostFolder: Trouble = (random, { all }) => {
  const order = random.shuffle([...all]);
  const replace = "quoratectl init cluster.yaml --replace-authority";
  const installAll = async (day: Day): Promise<void> => {
    for (const host of order) {
      if (await install(day, host, day.programOf(host).name as Role))
        await restart(day, [host], "SIGTERM");
    }
  };
  return {
    says: `the folder of init is lost, and ${order.join(" ")} change to a new one in turn`,
    play: async (day) => {
      const { credentials } = day;
      rmSync(credentials.file("cluster"), { recursive: true });
      await attempt(day, "quoratectl doctor");
      cpSync(`${settingsDirectoryOf("m1")}/member/ca.crt`, credentials.file("ca.crt"));
      await type(day, replace, " --former-ca ca.crt");
      await installAll(day);
      await type(day, replace);
      credentials.handOut();
      await installAll(day);
      await type(day, replace);
      await installAll(day);
      credentials.handOut();
      await type(day, "quoratectl init cluster.yaml --users");
      await awaitComeback(day);
    },
  };
};

/**
 * Kills the members and some other programs, and starts them without these directories of the
 * members.
 */
async function loseVolumes(
  day: Day,
  directories: readonly ((day: Day, host: string) => string)[],
  others: readonly string[],
  meanwhile: () => void = () => undefined,
): Promise<Disposable> {
  const { members } = day.hosts;
  const outage = day.impair([...members, ...others], "down");
  const programs = [...members, ...others].map((host) => day.programOf(host));
  await Promise.all(programs.map((program) => program.stop("SIGKILL")));
  for (const directoryOf of directories)
    for (const host of members) rmSync(directoryOf(day, host), { recursive: true });
  meanwhile();
  for (const program of programs) program.start();
  return outage;
}

async function restoreNewestBackup(day: Day): Promise<void> {
  await awaitDiagnosis(day, "no-data", recover);
  for (const host of day.hosts.members) {
    // A recovery moves these files aside.
    cpSync(backupsOf(day, host), day.credentials.file(`backups/${host}`), { recursive: true });
  }
  await recoverWith(day, `${recover} --yes`, async (said) => {
    const [, date, time = "", host] =
      /Restore the backup of (\S+) (\S+) UTC, which "(\w+)" has/.exec(said) ?? [];
    const file = `backups/${host}/${host}-${date}T${time.replaceAll(":", "-")}Z.db`;
    const savedAt = Date.parse(`${date}T${time}Z`) - (Date.now() - now());
    return { backupRevision: await revisionOf(day, file), savedAt };
  });
}

/** Runs `recover`, and records what it has said that it keeps. The checkers hold it to that. */
async function recoverWith(
  day: Day,
  command: string,
  read: (said: string) => Kept | Promise<Kept>,
): Promise<void> {
  // The former cluster has stopped serving, and the new one cannot have begun.
  const at = now();
  const kept = await read(await type(day, command));
  const bumpedTo = await day.until("the first revision of the new cluster", () => {
    return Promise.any(day.hosts.members.map((host) => firstRevisionAt(day, host)));
  });
  day.journal.note(operator, "restored", { at, begin: at, isAfterOutage: true, bumpedTo, ...kept });
}

async function firstRevisionAt(day: Day, member: string): Promise<number> {
  const metrics = await day.fetch(operator, `${clientUrlOf(member)}/metrics`);
  const revision = numberOf(/^etcd_debugging_mvcc_compact_revision (\S+)$/m.exec(metrics)?.[1]);
  if (revision <= 0) throw new Error(`${member} has no data yet`);
  return revision;
}

async function revisionOf(day: Day, file: string): Promise<number> {
  const { stdout } = await attempt(day, `quoratectl snapshot status ${file} --output json`);
  return Number(JSON.parse(stdout).revision);
}

function numberOf(text: string | undefined): number {
  if (text === undefined) throw new Error("Cannot find a number where one is expected");
  return Number(text.replaceAll(",", ""));
}
