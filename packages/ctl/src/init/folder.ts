import { randomBytes } from "node:crypto";
import { chmod, mkdir, readdir, readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { reasonOf } from "@quorate/operations";
import { codeOf } from "@quorate/platform";
import type { z } from "zod";
import { Failure } from "../program/failure.ts";
import { replaceFile } from "../program/replace-file.ts";

/**
 * The folder of a cluster. Changes stay in memory until {@link Folder.save}, so that an authority
 * which fails halfway leaves the folder as it was.
 */
export class Folder {
  readonly path: string;
  /** The new text of each file; undefined for one that is to be removed. */
  readonly #changes = new Map<string, string | undefined>();

  constructor(path: string) {
    this.path = path;
  }

  /** The text of a file, or undefined if it does not exist. */
  async read(name: string): Promise<string | undefined> {
    if (this.#changes.has(name)) return this.#changes.get(name);
    return await this.#unlessMissing(name, (at) => readFile(at, "utf8"));
  }

  /** The names in a saved directory; none if it does not exist. */
  async list(name: string): Promise<readonly string[]> {
    return (await this.#unlessMissing(name, (at) => readdir(at))) ?? [];
  }

  async write(name: string, text: string): Promise<void> {
    if ((await this.read(name)) !== text) this.#changes.set(name, text);
  }

  /** Gives a file another name, if it exists. */
  async move(from: string, to: string): Promise<void> {
    const text = await this.read(from);
    if (text !== undefined) this.#changes.set(to, text).set(from, undefined);
  }

  /** Deletes a saved file. */
  remove(name: string): void {
    this.#changes.set(name, undefined);
  }

  /** The one line of a file, which `create` supplies if the file is missing or empty. */
  async keep(name: string, create: () => string): Promise<string> {
    const present = (await this.read(name))?.trim();
    if (present) return present;
    const line = create();
    this.#changes.set(name, `${line}\n`);
    return line;
  }

  /**
   * Writes the changed files, readable only by their owner. Changes outside the prefix are dropped.
   * @returns The names of the changed files.
   */
  async save(prefix: string = ""): Promise<readonly string[]> {
    for (const name of this.#changes.keys())
      if (!name.startsWith(prefix)) this.#changes.delete(name);
    for (const [name, text] of this.#changes) {
      const path = join(this.path, name);
      if (text === undefined) {
        await rm(path);
        continue;
      }
      await mkdir(dirname(path), { recursive: true, mode: 0o700 }).catch((error: unknown) => {
        throw new Failure("io", `Cannot create "${dirname(path)}": ${reasonOf(error)}`, error);
      });
      await replaceFile(path, Readable.from([text]));
      if (text.startsWith("#!")) await chmod(path, 0o700);
    }
    const names = [...this.#changes.keys()];
    this.#changes.clear();
    return names;
  }

  async #unlessMissing<Result>(
    name: string,
    read: (path: string) => Promise<Result>,
  ): Promise<Result | undefined> {
    const path = join(this.path, name);
    try {
      return await read(path);
    } catch (error) {
      if (codeOf(error) === "ENOENT") return undefined;
      throw new Failure("io", `Cannot read "${path}": ${reasonOf(error)}`, error);
    }
  }
}

/** A new password or token. */
export function createSecret(): string {
  return randomBytes(24).toString("hex");
}

/** Parses a file of JSON that `init` has written. @throws {@link Failure} if it is damaged. */
export function parseRecord<Value>(file: string, text: string, schema: z.ZodType<Value>): Value {
  try {
    return schema.parse(JSON.parse(text));
  } catch (error) {
    const problem =
      "it is damaged, or from a later release; expected it as quoratectl init wrote it";
    throw new Failure("invalidInput", `Cannot use "${file}": ${problem}`, error);
  }
}
