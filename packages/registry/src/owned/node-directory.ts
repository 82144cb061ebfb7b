import { dirname } from "node:path";
import { type FileSystem, type Random, readText, replaceFile } from "@quorate/platform";
import { Journal } from "./journal.ts";

/** An agent's data directory, locked: the files `lock`, `node-id` and `registrations`. */
export interface NodeDirectory {
  readonly path: string;
  /** A UUID that stays when the node is renamed. */
  readonly id: string;
  /**
   * Identifies this directory on this running machine. Only one process at a time can lock it, so
   * an agent that finds its own value in the store knows that its predecessor has ended.
   */
  readonly place: string;
  readonly journal: Journal;
  /** What the journal held when it was opened. */
  readonly values: ReadonlyMap<string, unknown>;
  close(): Promise<void>;
}

export interface NodeDirectoryDependencies {
  readonly files: FileSystem;
  readonly random: Random;
  /** Called once the directory exists. @returns The value of {@link NodeDirectory.place}. */
  readonly findPlace: (path: string) => Promise<string>;
}

/** Opens a directory, and makes it if it is missing. @throws If it is in use, or cannot be read. */
export async function openNodeDirectory(
  path: string,
  { files, random, findPlace }: NodeDirectoryDependencies,
): Promise<NodeDirectory> {
  if ((await files.stat(path)) === undefined) {
    await files.makeDirectory(path);
    await files.syncDirectory(dirname(path));
  }
  const lock = await files.lock(`${path}/lock`);
  if (lock === undefined)
    throw new Error(`Cannot use the data directory "${path}": another process is using it`);
  try {
    const id = await readId(files, `${path}/node-id`, random);
    const journal = new Journal(files, `${path}/registrations`);
    const values = await journal.read();
    const place = await findPlace(path);
    const close = (): Promise<void> => journal.close().finally(() => lock.release());
    return { path, id, place, journal, values, close };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

async function readId(files: FileSystem, path: string, random: Random): Promise<string> {
  // An empty file counts as missing: tools that prepare machine images often empty such files.
  const stored = (await readText(files, path))?.trim().toLowerCase();
  if (stored) {
    if (/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(stored)) return stored;
    throw new Error(`Cannot read "${path}": expected a UUID; delete the file to get a new one`);
  }
  const hex = [0, 1].map(() => random.nextBigUint64().toString(16).padStart(16, "0")).join("");
  const id = hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  await replaceFile(files, path, `${id}\n`);
  return id;
}
