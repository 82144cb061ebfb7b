import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";

/** Flags of `quoratectl snapshot restore`. */
export interface RestoreFlags {
  readonly "data-dir": string | undefined;
  readonly "wal-dir"?: string | undefined;
  readonly name: string | undefined;
  readonly "initial-cluster": string | undefined;
  readonly "initial-cluster-token": string | undefined;
  readonly "initial-advertise-peer-urls": string | undefined;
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
  const {
    "skip-hash-check": isChecksumSkipped,
    "bump-revision": revisionBump = 0,
    "mark-compacted": _isMarked,
    "initial-memory-map-size": _mapSize,
    timeout: _timeout,
    ...memberFlags
  } = flags;
  const given = Object.entries(memberFlags).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name}=${value}`],
  );
  const { loadOptions, RestoreError, restoreSnapshot } = await import("@quorate/server");
  // As the member itself reads them: what is wrong is said now, not when it starts.
  const loaded = await loadOptions(given, {});
  if (loaded.kind !== "run") {
    const problems = loaded.kind === "invalid" ? loaded.problems : ["--help was given"];
    throw new Failure("badArguments", problems.join("\n"));
  }
  const { dataDirectory } = loaded.options.member;
  let notedVersions = 0;
  try {
    const restored = await restoreSnapshot({
      ...{ snapshotPath, server: loaded.options, isChecksumSkipped, revisionBump, signal },
      onProgress: (versions) => {
        if (versions < notedVersions + 500_000) return;
        notedVersions = versions;
        output.note(`${versions} versions of keys are copied`);
      },
    });
    await output.print({ dataDirectory, ...restored }, () => {
      const { revision, versions, leases } = restored;
      return (
        `Restored ${versions} versions of keys and ${leases} leases to "${dataDirectory}".\n` +
        `It goes on at revision ${revision}.\n`
      );
    });
  } catch (error) {
    const isKnown =
      error instanceof RestoreError || (error instanceof Error && error.name === "JoinError");
    throw isKnown ? new Failure("invalidInput", error.message, error) : error;
  }
}
