import {
  BoltReader,
  type MemberFlag,
  newMemberOf,
  RestoreError,
  restoreSnapshot,
} from "@quorate/snapshot";
import { stat } from "node:fs/promises";
import { counted } from "@quorate/operations";
import { NodeFileSystem } from "@quorate/platform";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { cleanUpAtInterruption } from "../program/interruption.ts";

/** Flags of `quoratectl snapshot restore`. */
export interface RestoreFlags extends Partial<Record<MemberFlag, string | undefined>> {
  readonly "skip-hash-check": boolean;
  readonly "bump-revision": number | undefined;
  readonly "mark-compacted": boolean;
  readonly "initial-memory-map-size"?: string | undefined;
  readonly timeout?: string | undefined;
}

/** Makes a data directory from a snapshot. */
export async function restore(
  { output, signal }: Context,
  flags: RestoreFlags,
  [snapshotPath = ""]: readonly string[],
): Promise<void> {
  const { "skip-hash-check": isChecksumSkipped, "bump-revision": revisionBump } = flags;
  // The member's flags are validated now, so that a mistake does not show only when the member
  // starts.
  const server = newMemberOf(flags);
  if (typeof server === "string") throw new Failure("badArguments", server);
  const { dataDirectory } = server.member;
  using _cleanUp = cleanUpAtInterruption(signal);
  let notedVersions = 0;
  try {
    const restored = await restoreSnapshot({
      snapshotPath,
      server,
      isChecksumSkipped,
      revisionBump,
      signal,
      onProgress: (versions) => {
        if (versions < notedVersions + 500_000) return;
        notedVersions = versions;
        output.note(`${versions} versions of keys are copied`);
      },
    });
    await output.print({ dataDirectory, ...restored }, () => {
      const { revision, versions, leases } = restored;
      return (
        `Restored ${counted(versions, "version")} of keys and ${counted(leases, "lease")} to "${dataDirectory}".\n` +
        `It goes on at revision ${revision}.\n`
      );
    });
    if (!(await hasUsers(snapshotPath))) {
      output.note(
        "Authentication is not enabled in this backup, so a member serves it to everybody, unless it has " +
          '--require-users. If the cluster had users, restore a later backup, or run "quoratectl init FILE --users".',
      );
    }
  } catch (error) {
    const isKnown =
      error instanceof RestoreError || (error instanceof Error && error.name === "JoinError");
    throw isKnown ? new Failure("invalidInput", error.message, error) : error;
  }
}

/** Whether authentication is enabled in a snapshot that is known to be intact. */
async function hasUsers(path: string): Promise<boolean> {
  const file = await new NodeFileSystem().open(path, "read");
  try {
    const rows = [...new BoltReader(file, (await stat(path)).size).rows("auth")];
    return rows.some(([key, row]) => key.toString() === "authEnabled" && row[0] === 1);
  } finally {
    await file.close();
  }
}
