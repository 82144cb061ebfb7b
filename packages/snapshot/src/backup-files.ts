/** The files of one member in a directory of scheduled backups. */
import { basename, dirname, join } from "node:path";
import type { BackupReport } from "@quorate/member";
import { type FileSystem, readText, replaceFile } from "@quorate/platform";
import { BoltError } from "./bolt-reader.ts";

/** A backup, or a file that belongs to one. */
export interface BackupFile {
  readonly path: string;
  readonly file: string;
  readonly atMillis: number;
  /** What follows the backup's name in the file's name; empty for a backup itself. */
  readonly suffix: string;
}

/** What the last backup holds, as recorded in `.NAME.last`. */
export type Saved = Pick<
  BackupReport,
  "clusterId" | "revision" | "appliedIndex" | "urls" | "memberId" | "history"
> & {
  /** Whether a command was set to run on it. */
  readonly hasCommand?: boolean;
};

/** Follows the name of a new backup on its record, until that replaces `.NAME.last`. */
export const recordSuffix = ".last";

const namePattern =
  /^(\d{4}-\d\d-\d\d)T(\d\d-\d\d-\d\d)Z\.db(\.part|\.pending|\.last|\.last\.tmp)?$/;
const timeLength = "-2026-12-20T03-00-00Z.db".length;

/** `2026-12-20T03-00-00Z`: no file system objects to it. */
export function nameOfTime(millis: number): string {
  return `${new Date(millis).toISOString().slice(0, 19).replaceAll(":", "-")}Z`;
}

/** The time in the name of a backup; 0 if it has none. */
export function timeOfBackup(file: string): number {
  const [, day = "", clock = ""] = namePattern.exec(file.slice(1 - timeLength)) ?? [];
  return Date.parse(`${day}T${clock.replaceAll("-", ":")}Z`) || 0;
}

/** The files of the member `name`, oldest first. */
export async function listBackupFiles(
  fileSystem: FileSystem,
  directory: string,
  name: string,
): Promise<readonly BackupFile[]> {
  return (await fileSystem.list(directory))
    .filter((file) => file.startsWith(`${name}-`))
    .flatMap((file) => {
      const time = file.slice(name.length + 1);
      const [, day = "", clock = "", suffix = ""] = namePattern.exec(time) ?? [];
      const atMillis = Date.parse(`${day}T${clock.replaceAll("-", ":")}Z`);
      if (Number.isNaN(atMillis)) return [];
      return [{ path: join(directory, file), file, atMillis, suffix }];
    })
    .toSorted((one, other) => one.atMillis - other.atMillis);
}

/**
 * The member's newest backup, or else the newest under any name, since the member may have been
 * renamed.
 * @throws FileSystemError
 */
export async function findNewestBackup(
  fileSystem: FileSystem,
  directory: string,
  name: string,
): Promise<BackupReport | undefined> {
  const own = await findNewestOf(fileSystem, directory, name);
  if (own !== undefined) return own;
  const files = (await fileSystem.list(directory)).filter((file) => file.endsWith("Z.db"));
  const [newest] = files.toSorted((one, other) =>
    other.slice(-timeLength) < one.slice(-timeLength) ? -1 : 1,
  );
  const found = newest && (await findNewestOf(fileSystem, directory, newest.slice(0, -timeLength)));
  return found ? { ...found, isOfOtherName: true } : undefined;
}

async function findNewestOf(
  fileSystem: FileSystem,
  directory: string,
  name: string,
): Promise<BackupReport | undefined> {
  const files = await listBackupFiles(fileSystem, directory, name);
  const newest = files.findLast(({ suffix }) => suffix === "");
  if (newest === undefined) return undefined;
  const record =
    (await readRecord(fileSystem, newest.path + recordSuffix)) ??
    (await readLast(fileSystem, directory, name));
  const { hasCommand: _, ...saved } = record ?? {};
  const { file, atMillis } = newest;
  return { file, atMillis, clusterId: "", revision: 0, appliedIndex: 0, ...saved };
}

/** Renames a backup that a restore has found damaged, so that the next recovery takes another. */
export async function setAsideIfDamaged(
  fileSystem: FileSystem,
  path: string,
  error: unknown,
): Promise<void> {
  const name = basename(path).slice(0, -timeLength);
  if (!(error instanceof Error && error.cause instanceof BoltError)) return;
  await fileSystem.rename(path, `${path}.damaged`);
  const last = await readLast(fileSystem, dirname(path), name);
  const emptied = last && { ...last, revision: 0, appliedIndex: 0 };
  if (emptied) await writeRecord(fileSystem, pathOfLast(dirname(path), name), emptied);
}

/** The path of `.NAME.last`. */
export function pathOfLast(directory: string, name: string): string {
  return join(directory, `.${name}.last`);
}

/** Reads `.NAME.last`. */
export function readLast(
  fileSystem: FileSystem,
  directory: string,
  name: string,
): Promise<Saved | undefined> {
  return readRecord(fileSystem, pathOfLast(directory, name));
}

/**
 * Reads what a backup holds. Releases up to 0.2.0 recorded no index, and 0.3.0 neither URLs nor the
 * member.
 */
export async function readRecord(fileSystem: FileSystem, path: string): Promise<Saved | undefined> {
  const text = await readText(fileSystem, path);
  if (text === undefined) return undefined;
  const [clusterId = "", revision, index, ...pairs] = text.trim().split(" ");
  const urls = pairs.flatMap((pair) => {
    const [peer = "", client = ""] = pair.split(",");
    return URL.canParse(client) ? [[peer, client] as const] : [];
  });
  const [, memberId, history = ""] = / member=(\w+):([\w-]*)/.exec(text) ?? [];
  return {
    clusterId,
    revision: Number(revision) || 0,
    appliedIndex: Number(index) || 0,
    urls,
    ...(pairs.includes("command") && { hasCommand: true }),
    ...(memberId && { memberId, history: Buffer.from(history, "base64url").toString() }),
  };
}

/** Records what a backup holds. */
export function writeRecord(
  fileSystem: FileSystem,
  path: string,
  { clusterId, revision, appliedIndex, urls = [], memberId, history = "", hasCommand }: Saved,
): Promise<void> {
  const member = memberId
    ? [`member=${memberId}:${Buffer.from(history).toString("base64url")}`]
    : [];
  const pairs = urls.map((pair) => pair.join());
  const command = hasCommand === true ? ["command"] : [];
  const text = [clusterId, revision, appliedIndex, ...pairs, ...member, ...command].join(" ");
  return replaceFile(fileSystem, path, text);
}
