/**
 * Runs the operator's command on each new backup, one at a time and the newest first, until it has
 * succeeded. An empty file beside the backup says that it has not, so a restart loses no run:
 *
 * ```text
 * one-2026-12-21T03-00-00Z.db
 * one-2026-12-21T03-00-00Z.db.pending
 * ```
 */
import { resolve } from "node:path";
import {
  backoffMillis,
  type Counter,
  type FileSystem,
  type Gauge,
  type Logger,
  type Timer,
  type Timers,
} from "@quorate/platform";
import { runCommand } from "./run-command.ts";

/** What runs after each backup. */
export interface BackupCommandOptions {
  /** The command, as `/bin/sh -c` takes it. */
  readonly text: string;
  readonly timeoutMillis: number;
}

/** What is measured about the command. */
export interface BackupCommandMeter {
  readonly failures: Counter;
  /** 1 if its last run has failed, else 0. */
  readonly failing: Gauge;
}

interface Dependencies {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly fileSystem: FileSystem;
  readonly meter: BackupCommandMeter | undefined;
  /** Aborts when the member stops. */
  readonly signal: AbortSignal;
}

/** Follows the name of a backup on which the command has not succeeded yet. */
export const pendingSuffix = ".pending";

const retryBounds = { firstMillis: 60_000, lastMillis: 15 * 60_000 };

/** The backups that wait for the command. There are no more of them than are kept. */
export class BackupCommand {
  readonly #options: BackupCommandOptions;
  readonly #dependencies: Dependencies;
  /** Oldest first. */
  readonly #pending = new Set<string>();
  #current: string | undefined;
  #running: Promise<void> | undefined;
  #retry: Timer | undefined;
  #failuresInRow = 0;

  constructor(options: BackupCommandOptions, dependencies: Dependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** Adds backups, oldest first, whose `.pending` files exist. */
  add(paths: readonly string[]): void {
    for (const path of paths) this.#pending.add(path);
    this.#runNext();
  }

  /** Forgets a backup that is to be deleted. @returns false if it must stay: it is in use. */
  release(path: string): boolean {
    if (path === this.#current) return false;
    if (this.#pending.delete(path)) {
      const { logger } = this.#dependencies;
      logger.warn("deleting an old backup on which the backup command has not succeeded", { path });
    }
    return true;
  }

  /** Resolves when the command has ended. Call it after the signal has aborted. */
  async close(): Promise<void> {
    this.#retry?.cancel();
    await this.#running;
  }

  #runNext(): void {
    const { timers, signal } = this.#dependencies;
    const path = [...this.#pending].at(-1);
    if (path === undefined || this.#current !== undefined || signal.aborted) return;
    this.#retry?.cancel();
    this.#current = path;
    this.#running = this.#run(path).then((isDone) => {
      this.#current = undefined;
      this.#failuresInRow = isDone ? 0 : this.#failuresInRow + 1;
      if (isDone || [...this.#pending].at(-1) !== path) this.#runNext();
      else if (!signal.aborted) {
        const millis = backoffMillis(this.#failuresInRow - 1, retryBounds);
        this.#retry = timers.setTimer(millis, () => this.#runNext());
      }
    });
  }

  /** @returns Whether the backup needs no further run. */
  async #run(path: string): Promise<boolean> {
    const { timers, logger, fileSystem, meter, signal } = this.#dependencies;
    const { text, timeoutMillis } = this.#options;
    // A full path cannot be taken for an option, or for another host's file.
    const failure = await runCommand(text, resolve(path), { timeoutMillis, timers, signal });
    if (failure === undefined) {
      logger.info("the backup command has succeeded", { path });
      meter?.failing.set(0);
    } else if (signal.aborted) {
      logger.warn("the backup command was ended, and runs again after the next start", { path });
      return false;
    } else {
      logger.error("the backup command has failed", { path, ...failure });
      meter?.failures.add();
      meter?.failing.set(1);
      // Only a backup that somebody has deleted is given up.
      if ((await fileSystem.stat(path).catch(() => "unknown")) !== undefined) return false;
    }
    this.#pending.delete(path);
    await fileSystem.remove(path + pendingSuffix).catch((error: unknown) => {
      logger.warn("the backup command will run again after the next start", {
        error: String(error),
      });
    });
    return true;
  }
}
