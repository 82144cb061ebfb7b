/**
 * Runs a child program that must not outlive this process.
 *
 * The child gets a process group of its own, so that a signal also reaches the processes that it
 * starts. A guard shell waits on a pipe from this process, and kills the group if the pipe closes
 * before a final line arrives. That covers even a SIGKILL of this process, except in the moment in
 * which the child starts.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { reasonOf } from "@quorate/operations";
import { codeOf, onAbort } from "@quorate/platform";
import type { Context } from "./context.ts";
import { Failure } from "./failure.ts";

/** Stops a child when `signal` aborts: SIGTERM at once, and SIGKILL after `graceMillis`. */
export interface Stop {
  readonly signal: AbortSignal;
  readonly graceMillis: number;
  /** Chooses the first signal; called when the child is to be stopped. @default SIGTERM */
  readonly signalName?: () => NodeJS.Signals;
}

/**
 * Runs a program in a process group of its own, and waits for it to exit. Ctrl-C sends it SIGTERM.
 *
 * @param onStart - Called with a function that sends a signal to the program alone, not to its
 *   group.
 * @returns The program's exit code, as a shell reports it.
 * @throws {@link Failure} if the program cannot be started.
 */
export async function runChild(
  { environment, signal }: Context,
  [program = "", ...words]: readonly string[],
  variables: Readonly<Record<string, string>>,
  stop?: Stop,
  onStart?: (send: (name: NodeJS.Signals) => void) => void,
): Promise<number> {
  const guard = spawn("/bin/sh", ["-c", 'read group && { read done || kill -9 "-$group"; }'], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  guard.stdin.on("error", () => undefined);
  const undo: Array<() => void> = [() => guard.stdin.end()];
  try {
    await once(guard, "spawn");
    const child = spawn(program, words, {
      stdio: "inherit",
      env: { ...environment, ...variables },
      detached: true,
    });
    if (child.pid !== undefined) guard.stdin.write(`${child.pid}\n`);
    child.once("spawn", () => onStart?.((name) => void child.kill(name)));
    let isKilled = false;
    const send = (name: NodeJS.Signals): void => {
      if (!isKilled) signalGroup(child.pid, name);
      isKilled ||= name === "SIGKILL";
    };
    const end = (): void => {
      send(stop?.signalName?.() ?? "SIGTERM");
      const timer = setTimeout(send, stop?.graceMillis, "SIGKILL");
      undo.push(() => clearTimeout(timer));
    };
    undo.push(
      onAbort(signal, () => send("SIGTERM")),
      onAbort(stop?.signal, end),
    );
    if (signal.aborted) send("SIGTERM");
    if (stop?.signal.aborted === true) end();
    // Ctrl-Z would stop this process alone, and leave the program unwatched.
    const ignore = (): void => undefined;
    process.on("SIGTSTP", ignore);
    undo.push(() => process.off("SIGTSTP", ignore));
    const code = await new Promise<number>((resolve, reject) => {
      child.once("error", reject);
      child.once("exit", (own, cause) =>
        resolve(own ?? 128 + (cause === null ? 0 : constants.signals[cause])),
      );
    });
    if (signal.aborted || stop?.signal.aborted === true) {
      // A shell exits at once on a signal, while its children may still be cleaning up. They get
      // the grace period too.
      const untilMillis = performance.now() + (stop?.graceMillis ?? 2000);
      while (!isKilled && signalGroup(child.pid, 0) && performance.now() < untilMillis)
        await delay(20);
      send("SIGKILL");
    }
    guard.stdin.write("\n");
    return code;
  } catch (error) {
    throw new Failure(
      codeOf(error) === "ENOENT" ? 127 : 126,
      `Cannot run "${program}": ${reasonOf(error)}`,
      error,
    );
  } finally {
    for (const each of undo) each();
  }
}

/** Sends a signal to a process group; returns whether the group has any process left. */
function signalGroup(id: number | undefined, name: NodeJS.Signals | 0): boolean {
  try {
    return id !== undefined && process.kill(-id, name);
  } catch {
    return false;
  }
}
