/**
 * Makes the data directory of a new member from a snapshot: one that `etcdctl snapshot save` took,
 * of Quorate or of etcd 3.4 and later.
 *
 * Each member of the new cluster is made from the same file, with the same `--initial-cluster`. The
 * cluster begins with the keys, leases and users of the snapshot, and a compacted log.
 *
 * Clients that saw later revisions would take new changes for old ones. So unless the bump is 0,
 * the cluster goes on at a revision that nobody has seen, and what lies before counts as compacted.
 */
import { lchown, readdir, realpath, stat } from "node:fs/promises";
import { join } from "node:path";
import {
  bootstrapOf,
  checkInitialCluster,
  type FirstStart,
  type NodeStorageOptions,
  openNodeStorage,
  StorageError,
  writeGeneration,
} from "@quorate/member";
import { NodeClock, NodeFileSystem, NodeRandom, NodeTimers, noopLogger } from "@quorate/platform";
import type { Restored } from "./etcd-import.ts";
import { bumpedRevision, defaultBump } from "./first-revision.ts";
import {
  restoreDirectory,
  RestoreError,
  type Directories,
  type RestoreSource,
} from "./restore-directory.ts";

/** What to restore, and where. */
export interface RestoreOptions extends RestoreSource {
  /** How far the revision jumps ahead; 0 keeps it, and the history. @default a billion or more */
  readonly revisionBump?: number | undefined;
  /** The settings of the new member. */
  readonly server: FirstStart & { readonly member: NodeStorageOptions };
}

/**
 * Restores a snapshot file into a new data directory.
 *
 * @throws {@link RestoreError}, and what opening a new directory throws
 */
export async function restoreSnapshot(options: RestoreOptions): Promise<Restored> {
  const { member } = options.server;
  const { dataDirectory, walDirectory: givenLog } = member;
  checkInitialCluster(options.server);
  const bootstrap = bootstrapOf(options.server);
  // A new log is renamed to its place, which must not be a link.
  const walDirectory = givenLog && (await realpath(givenLog).catch(() => givenLog));
  const timers = new NodeTimers();
  const fileSystem = new NodeFileSystem();
  const runtime = { clock: new NodeClock(), timers, random: new NodeRandom(), logger: noopLogger };
  const raise = (saved: number, logIndex: number): number => {
    const bump = options.revisionBump ?? defaultBump(logIndex);
    return bumpedRevision(saved, bump, runtime.clock.wallMillis());
  };
  try {
    return await restoreDirectory(
      { raise, ...options },
      { dataDirectory, walDirectory },
      {
        fileSystem,
        timers,
        // After a failure the next write or flush is rejected, which reports it.
        openStorage: (staged) =>
          openNodeStorage({ ...member, ...staged }, bootstrap, runtime, () => undefined),
        onBuilt: async (staged) => {
          const generation = { generation: runtime.clock.wallMillis(), isUnstarted: true };
          await writeGeneration(fileSystem, staged.dataDirectory, generation);
          await handOver(staged, { dataDirectory, walDirectory });
        },
      },
    );
  } catch (cause) {
    throw cause instanceof StorageError ? new RestoreError(cause.message, { cause }) : cause;
  }
}

/** Gives what root has restored to the owner of the data directory, who will run the member. */
async function handOver(staged: Directories, target: Directories): Promise<void> {
  const { uid, gid } = await stat(target.dataDirectory);
  if (process.geteuid?.() !== 0 || uid === 0) return;
  const give = async (path: string): Promise<void> => {
    for (const entry of await readdir(path, { withFileTypes: true })) {
      if (entry.isDirectory()) await give(join(path, entry.name));
      else await lchown(join(path, entry.name), uid, gid);
    }
    await lchown(path, uid, gid);
  };
  await give(join(staged.dataDirectory, "member"));
  if (staged.walDirectory === undefined || staged.walDirectory !== target.walDirectory) return;
  await give(staged.walDirectory);
  await lchown(`${staged.walDirectory}.lock`, uid, gid);
}
