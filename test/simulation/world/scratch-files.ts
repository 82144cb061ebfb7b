import type { FileHandle, OpenMode, Timers } from "@quorate/platform";
import { SimFileSystem } from "@quorate/platform/sim";

/**
 * Where a process writes a snapshot before it sends it. Each write takes a millisecond, so that the
 * member goes on working between two slices.
 */
export class ScratchFiles extends SimFileSystem {
  readonly #timers: Timers;

  constructor(timers: Timers) {
    super();
    this.#timers = timers;
  }

  override async open(path: string, mode: OpenMode): Promise<FileHandle> {
    const file = await super.open(path, mode);
    file.write = async (bytes, position) => {
      await new Promise<void>((resolve) => this.#timers.setTimer(1, resolve));
      file.writeSync([bytes], position);
    };
    return file;
  }
}
