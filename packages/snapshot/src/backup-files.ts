/** The files of one member in a directory of scheduled backups. */
import { dirname, join } from "node:path";
import type { BackupReport } from "@quorate/member/internal";
import type { FileSystem } from "@quorate/platform";
import { readText, replaceFile } from "@quorate/platform/internal";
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
export type Saved = Pick<BackupReport, "clusterId" | "revision" | "appliedIndex" | "urls">;

const namePattern = /^(\d{4}-\d\d-\d\d)T(\d\d-\d\d-\d\d)Z\.db(\.part|\.pending)?$/;

/** `2026-12-20T03-00-00Z`: no file system objects to it. */
export function nameOfTime(millis: number): string {
  return `${new Date(millis).toISOString().slice(0, 19).replaceAll(":", "-")}Z`;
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

/** The member's newest backup; undefined if it has none. @throws FileSystemError */
export async function findNewestBackup(
  fileSystem: FileSystem,
  directory: string,
  name: string,
): Promise<BackupReport | undefined> {
  const files = await listBackupFiles(fileSystem, directory, name);
  const newest = files.findLast(({ suffix }) => suffix === "");
  if (newest === undefined) return undefined;
  const saved = await readLast(fileSystem, directory, name);
  const { file, atMillis } = newest;
  return { file, atMillis, clusterId: "", revision: 0, appliedIndex: 0, ...saved };
}

/** Renames a backup that a restore has found damaged, so that the next recovery takes another. */
export async function setAsideIfDamaged(
  fileSystem: FileSystem,
  path: string,
  name: string,
  error: unknown,
): Promise<void> {
  if (!(error instanceof Error && error.cause instanceof BoltError)) return;
  await fileSystem.rename(path, `${path}.damaged`);
  const last = await readLast(fileSystem, dirname(path), name);
  if (last !== undefined)
    await writeLast(fileSystem, dirname(path), name, { ...last, revision: 0, appliedIndex: 0 });
}

/** Reads `.NAME.last`. Releases up to 0.2.0 recorded no index, and 0.3.0 no URLs. */
export async function readLast(
  fileSystem: FileSystem,
  directory: string,
  name: string,
): Promise<Saved | undefined> {
  const text = await readText(fileSystem, join(directory, `.${name}.last`));
  if (text === undefined) return undefined;
  const [clusterId = "", revision, index, ...pairs] = text.trim().split(" ");
  const urls = pairs.flatMap((pair) => {
    const [peer = "", client = ""] = pair.split(",");
    return URL.canParse(client) ? [[peer, client] as const] : [];
  });
  return { clusterId, revision: Number(revision) || 0, appliedIndex: Number(index) || 0, urls };
}

/** Replaces `.NAME.last`. */
export function writeLast(
  fileSystem: FileSystem,
  directory: string,
  name: string,
  { clusterId, revision, appliedIndex, urls = [] }: Saved,
): Promise<void> {
  const text = [clusterId, revision, appliedIndex, ...urls.map((pair) => pair.join())].join(" ");
  return replaceFile(fileSystem, join(directory, `.${name}.last`), text);
}
