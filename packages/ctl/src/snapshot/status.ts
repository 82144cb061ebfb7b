import { sizeText } from "@quorate/operations";
import { inspectSnapshot, type SnapshotSummary } from "@quorate/snapshot";
import type { Context } from "../program/context.ts";
import { printRows } from "../program/etcdctl-output.ts";
import { Failure } from "../program/failure.ts";

/** Verifies a snapshot file, and prints the same summary as etcdutl. */
export async function status(
  context: Context,
  _flags: object,
  [path = ""]: readonly string[],
): Promise<void> {
  const { output } = context;
  const found = await inspectFile(context, path);
  const { hash, revision, keys, sizeBytes, storageVersion: version } = found;
  if (!found.hasChecksum)
    output.note("The file has no checksum: to restore it, add --skip-hash-check.");
  await printRows(
    context,
    { hash, revision, totalKey: keys, totalSize: sizeBytes, version },
    ["hash", "revision", "total keys", "total size", "version"],
    [[hash.toString(16), String(revision), String(keys), sizeText(sizeBytes), version]],
  );
}

/** Reads and verifies a snapshot file. @throws {@link Failure} */
export function inspectFile({ output }: Context, path: string): Promise<SnapshotSummary> {
  return output
    .withProgress(
      () => `Reading "${path}"`,
      () => inspectSnapshot(path),
    )
    .catch((error: unknown) => {
      if (!(error instanceof Error) || error.name !== "BoltError") throw error;
      throw new Failure("invalidInput", `Cannot use "${path}": ${error.message}`, error);
    });
}
