/** Databases of etcd, and a simulated disk to restore them to. */
import { encodeKeyValue, encodeRole, encodeUser } from "@quorate/api";
import type { OpenedStorage } from "@quorate/member";
import { NodeClock, NodeTimers, noopLogger } from "@quorate/platform";
import { SeededRandom, SimFileSystem } from "../../../test/support/sim/index.ts";
import { parseInitialCluster } from "@quorate/state-machine";
import { openSimStorage } from "../../../test/support/sim-storage.ts";
import { BoltReader } from "../src/bolt-reader.ts";
import { BoltWriter, rowOf } from "../src/bolt-writer.ts";
import type { Restored } from "../src/etcd-import.ts";
import { restoreDirectory, type Directories } from "../src/restore-directory.ts";

/** The rows of each bucket, in order. */
export type Buckets = Record<string, readonly (readonly [key: Uint8Array, value: Uint8Array])[]>;

/** The key of a row of bucket `key`. */
export function revisionKey(main: number, mark = ""): Buffer {
  const key = Buffer.from(`\0\0\0\0\0\0\0\0_\0\0\0\0\0\0\0\0${mark}`);
  key.writeBigUInt64BE(BigInt(main));
  return key;
}

/** The row of a key that was created at a revision. */
export function putAt(main: number, value = "value", lease = 0n): readonly [Buffer, Uint8Array] {
  const pair = { key: Buffer.from(`key ${main}`), value: Buffer.from(value), lease };
  const numbers = { createRevision: main, modRevision: main, version: 1 };
  return [revisionKey(main), encodeKeyValue({ ...pair, ...numbers })];
}

/** Three leaves of keys, lease 7, and a user who must sign in. */
export const usualBuckets = {
  key: Array.from({ length: 60 }, (_, at) => putAt(at + 2, "x".repeat(100), at === 5 ? 7n : 0n)),
  lease: [[Buffer.from([0, 0, 0, 0, 0, 0, 0, 7]), Buffer.from([0x08, 7, 0x10, 60])]],
  meta: [],
  auth: [[Buffer.from("authEnabled"), Buffer.of(1)]],
  authUsers: [[Buffer.from("root"), encodeUser({ name: Buffer.from("root"), roles: ["root"] })]],
  authRoles: [[Buffer.from("root"), encodeRole({ name: Buffer.from("root") })]],
} as const satisfies Buckets;

/** A database without a checksum, as etcd's `member/snap/db`. */
export function databaseOf(changed: Buckets = {}): Buffer {
  const writer = new BoltWriter();
  for (const [name, rows] of Object.entries({ ...usualBuckets, ...changed })) {
    writer.bucket(name);
    for (const [key, value] of rows) writer.add(rowOf(Buffer.from(key).toString("latin1"), value));
  }
  return Buffer.concat([writer.finish(), writer.take()]);
}

/** Reads a database in memory. */
export function readerOf(file: Buffer): BoltReader {
  const readSync = (target: Uint8Array, position: number): number =>
    position < file.length ? file.copy(target, 0, position) : 0;
  return new BoltReader({ readSync }, file.length);
}

const initialCluster = parseInitialCluster("one=http://127.0.0.1:2380", "test");
const target: Directories = { dataDirectory: "/data", walDirectory: undefined };

/** The disk of a cluster's only member. */
export class Disk {
  readonly files: SimFileSystem = new SimFileSystem();
  readonly #timers = new NodeTimers();

  /** Opens the data directory as the member does when it starts. */
  open(directories: Directories = target): Promise<OpenedStorage> {
    const memberId = initialCluster.members[0]?.id ?? 0n;
    const bootstrap = { memberId, clusterId: initialCluster.clusterId, initialCluster };
    return openSimStorage(
      { ...directories, bootstrap },
      {
        ...{ fileSystem: this.files, clock: new NodeClock(), timers: this.#timers },
        ...{ random: new SeededRandom(1n), logger: noopLogger, onFailure: () => undefined },
        ...{ segmentBytes: 4_096, commitIntervalMillis: 100 },
      },
    );
  }

  /** Restores a database as `--skip-hash-check` does. */
  async restore(database: Uint8Array): Promise<Restored> {
    const snapshotPath = "/backup.db";
    const file = await this.files.open(snapshotPath, "create-or-truncate");
    file.writeSync([database], 0);
    await file.close();
    return restoreDirectory({ snapshotPath, isChecksumSkipped: true }, target, {
      ...{ fileSystem: this.files, timers: this.#timers },
      openStorage: (directories) => this.open(directories),
    });
  }
}
