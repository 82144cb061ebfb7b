import {
  type FileSystem,
  FileSystemError,
  parseFields,
  readText,
  replaceFile,
} from "@quorate/platform";

/**
 * A small JSON file in the data directory, with something that a restart needs while the store is
 * away.
 */
export class KeptFields {
  readonly #files: FileSystem;
  readonly #directory: string;
  readonly #path: string;
  #written: Promise<unknown> = Promise.resolve();

  constructor(files: FileSystem, directory: string, name: string) {
    this.#files = files;
    this.#directory = directory;
    this.#path = `${directory}/${name}.json`;
  }

  /** @returns No fields if the file is missing or unreadable. */
  async read(): Promise<Readonly<Record<string, unknown>>> {
    return parseFields((await readText(this.#files, this.#path).catch(onDiskError)) || "{}");
  }

  /** Replaces the file, after all earlier writes. @returns False if the disk has failed. */
  write(fields: object): Promise<boolean> {
    const written = this.#written.then(async () => {
      await this.#files.makeDirectory(this.#directory);
      await replaceFile(this.#files, this.#path, JSON.stringify(fields));
      return true;
    });
    return (this.#written = written.catch(onDiskError));
  }

  /** Waits for all writes so far. */
  async idle(): Promise<void> {
    await this.#written;
  }
}

function onDiskError(error: unknown): false {
  if (error instanceof FileSystemError) return false;
  throw error;
}
