/** The start-up checks that a member without `--join` runs instead of a `Recovery`. */
import { checkAgainstBackup, type Generation, type Member, readGeneration } from "@quorate/member";
import { type FileSystem, type Runtime, within } from "@quorate/platform";
import { findNewestBackup } from "@quorate/snapshot";
import type { ServerOptions } from "../config/options.ts";

/**
 * The time limit for reading backups. Their disk may hang, and must not block the member's start.
 */
const backupMillis = 2_000;

/**
 * Reads the generation of a member's data. `--force-new-cluster` counts as a restore.
 *
 * @throws If the data are older than the member's own backup.
 */
export async function admitAlone(
  member: Member,
  { dataDirectory, backups, name, isNewClusterForced }: ServerOptions["member"],
  files: FileSystem,
  { clock, timers }: Runtime,
): Promise<Generation> {
  if (isNewClusterForced === true) return { generation: clock.wallMillis(), isUnstarted: true };
  const generation = await readGeneration(files, dataDirectory);
  const found = backups && findNewestBackup(files, backups.directory, name).catch(() => undefined);
  const advice =
    '; restore that by "quoratectl snapshot restore", or run "quoratectl member replace" if a majority has its data. To go on with the older data, move the backups away';
  checkAgainstBackup(
    member,
    generation,
    found && (await within(timers, backupMillis, found)),
    advice,
  );
  return generation;
}
