/**
 * Finds out which writes a host's disks held at one moment. Each write has a key of its own, such
 * as `w/17;`.
 */
import { isUnusableData, type OpenedStorage, type StorageOptions } from "@quorate/member";
import { noopLogger } from "@quorate/platform";
import type { SimFileSystem } from "../../support/sim/index.ts";
import { openSimStorage, type SimStorageSetting } from "../../support/sim-storage.ts";
import { contentOf } from "../checkers/backup-checker.ts";
import type { Site } from "./site.ts";

export const dataDirectory = "/data";
export const backupDirectory = "/backups";
/** Where the operator puts old data that are in the way. */
export const archiveDirectory = "/archive";

/** The data of one member. */
export interface Held {
  readonly clusterId: string;
  readonly keys: ReadonlySet<string>;
  /** The keys of those entries that the member knows to be committed. */
  readonly committedKeys: ReadonlySet<string>;
}

/** The contents of two disks. Reading takes time, so it is left for the end of the run. */
export class Copy {
  readonly #data: SimFileSystem;
  readonly #backups: SimFileSystem;
  readonly #site: Site;
  readonly #members = new Map<string, Promise<Held | undefined>>();
  readonly #oldPaths: readonly string[];

  constructor(data: SimFileSystem, backups: SimFileSystem, site: Site) {
    this.#data = data;
    this.#backups = backups;
    this.#site = site;
    this.#oldPaths = [dataDirectory, archiveDirectory].flatMap((directory) =>
      oldNamesIn(data, directory).map((name) => `${directory}/${name}`),
    );
  }

  /** The data on which a member would start. */
  live(): Promise<Held | undefined> {
    return this.#read(`${dataDirectory}/member`);
  }

  /** The writes in live data, in data that were moved aside, and in backups. */
  async keys(): Promise<readonly string[]> {
    const members = (await this.#all()).flatMap(({ keys }) => [...keys]);
    return [...members, ...keysOfBackups(this.#backups, backupDirectory)];
  }

  /** The writes that a member, live or moved aside, knows to be committed, and those in backups. */
  async committedKeys(): Promise<readonly string[]> {
    const members = (await this.#all()).flatMap(({ committedKeys }) => [...committedKeys]);
    return [...members, ...keysOfBackups(this.#backups, backupDirectory)];
  }

  async #all(): Promise<readonly Held[]> {
    const all = [await this.live()];
    for (const path of this.#oldPaths) all.push(await this.#read(path));
    return all.filter((each) => each !== undefined);
  }

  #read(path: string): Promise<Held | undefined> {
    const held = this.#members.get(path) ?? this.#open(path, `/read-${this.#members.size}`);
    this.#members.set(path, held);
    return held;
  }

  async #open(path: string, directory: string): Promise<Held | undefined> {
    const fileSystem = this.#data;
    if (namesIn(fileSystem, `${path}/wal`).length === 0) return undefined;
    await fileSystem.makeDirectory(directory);
    await fileSystem.rename(path, `${directory}/member`);
    const bootstrap = { memberId: 1n, clusterId: 0n, initialCluster: undefined };
    const place = { dataDirectory: directory, bootstrap };
    const storage = await openDirectory(this.#site, place, { fileSystem }).catch(
      (error: unknown) => {
        if (!isUnusableData(error)) throw error;
      },
    );
    if (storage === undefined) return undefined;
    const { entries, hardState } = storage.raftState;
    const applied = [...contentOf(storage.state).pairs.keys()];
    const upTo = (last: number): ReadonlySet<string> =>
      new Set([
        ...applied,
        ...entries.flatMap(({ index, data }) => (index > last ? [] : keysIn(data))),
      ]);
    await storage.close();
    const clusterId = storage.clusterId.toString(16);
    return { clusterId, keys: upTo(Infinity), committedKeys: upTo(hardState.commit) };
  }
}

/** Opens a data directory with the settings of the run. */
export function openDirectory(
  { plan, clock, timers, random }: Site,
  { dataDirectory, bootstrap }: Omit<StorageOptions, "walDirectory">,
  setting: Partial<SimStorageSetting> & Pick<SimStorageSetting, "fileSystem">,
): Promise<OpenedStorage> {
  const { segmentBytes, commitIntervalMillis } = plan.machine;
  const usual = { clock, timers, random, segmentBytes, commitIntervalMillis, logger: noopLogger };
  return openSimStorage(
    { dataDirectory, walDirectory: undefined, bootstrap },
    { ...usual, onFailure: () => undefined, ...setting },
  );
}

/** The keys of writes that occur in a log entry or in a backup. */
export function keysIn(bytes: Uint8Array): readonly string[] {
  return (
    Buffer.from(bytes)
      .toString("latin1")
      .match(/w\/\d+;/g) ?? []
  );
}

/** The names in a directory; none if there is no such directory. */
export function namesIn(files: SimFileSystem, directory: string): readonly string[] {
  const parts = directory.split("/").filter(Boolean);
  const exists = parts.every((name, at) =>
    files.names(parts.slice(0, at).join("/")).includes(name),
  );
  return exists ? files.names(directory) : [];
}

/** The names of the data that were moved aside in a directory. */
export function oldNamesIn(files: SimFileSystem, directory: string): readonly string[] {
  return namesIn(files, directory).filter((name) => name.startsWith("old-"));
}

function keysOfBackups(files: SimFileSystem, directory: string): readonly string[] {
  return namesIn(files, directory).flatMap((name) => {
    const path = `${directory}/${name}`;
    if (name.startsWith("before-")) return keysOfBackups(files, path);
    return name.endsWith(".db") ? keysIn(files.contents(path)) : [];
  });
}
