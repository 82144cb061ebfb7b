import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";

/** A cgroup with a limit on memory, and without swap. It needs Linux and root. */
export class MemoryCap implements Disposable {
  /** Put before a command, it runs that in the cgroup. */
  readonly wrapper: readonly string[];
  readonly #folder: string;

  constructor(bytes: number) {
    const own = /^\d+:memory:(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
    // In version 2, a cgroup that has processes cannot limit its children.
    const folder = mkdtempSync(
      `/sys/fs/cgroup${own === undefined ? "" : `/memory${own}`}/quorate-`,
    );
    this.#folder = folder;
    writeFileSync(`${folder}/memory.${own === undefined ? "max" : "limit_in_bytes"}`, `${bytes}`);
    const swap = `${folder}/memory.${own === undefined ? "swap.max" : "swappiness"}`;
    if (existsSync(swap)) writeFileSync(swap, "0");
    this.wrapper = ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', folder];
  }

  /** Removes the cgroup, whose processes must have ended. */
  [Symbol.dispose](): void {
    rmdirSync(this.#folder);
  }
}
