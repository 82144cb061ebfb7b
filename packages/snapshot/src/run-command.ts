import { spawn } from "node:child_process";
import { Socket } from "node:net";
import { onAbort, type Timer, type Timers } from "@quorate/platform";

/** Why a command did not succeed. */
export interface CommandFailure {
  /** What went wrong, worded like "it exited with status 1". */
  readonly problem: string;
  /** The end of what it wrote to standard output and standard error. */
  readonly output: string;
}

/** How long a command may run. */
export interface CommandLimits {
  readonly timeoutMillis: number;
  readonly timers: Timers;
  readonly signal: AbortSignal;
}

const maxOutputBytes = 4096;
/** Time between SIGTERM and SIGKILL, and for the output to end after the shell has. */
const graceMillis = 2_000;
/** Without NOTIFY_SOCKET, what the command starts cannot report to systemd as the member. */
const preamble = 'export BACKUP_FILE="$1"; unset NOTIFY_SOCKET; ';
/**
 * Ends the command if the member is killed: the member holds the other end of descriptor 3, and
 * writes a line to it once the shell has exited.
 */
const lifeline = "( (read -r _ <&3 || kill -KILL 0) >/dev/null 2>&1 & ); exec 3<&-; ";
/** A command that only names a program. */
const programPattern = /^[\w./+-]+$/;

/**
 * Runs a shell command on a file. The path is never part of the command's text, so no character in
 * it is special: it is `$1` and `$BACKUP_FILE`, and the argument of a command that only names a
 * program. At the deadline, when the signal aborts, or when this process dies, the shell and all
 * that it started are ended.
 *
 * @returns Undefined if it exited with status 0 in time. Never rejects.
 */
export function runCommand(
  command: string,
  path: string,
  limits: CommandLimits,
): Promise<CommandFailure | undefined> {
  return run(command, path, limits).catch((error: unknown) => ({
    problem: `it cannot be started: ${String(error)}`,
    output: "",
  }));
}

function run(
  command: string,
  path: string,
  { timeoutMillis, timers, signal }: CommandLimits,
): Promise<CommandFailure | undefined> {
  return new Promise((resolve, reject) => {
    const script = programPattern.test(command) ? `${command} "$1"` : command;
    // A process group of its own, so that one signal reaches a whole pipeline.
    const child = spawn("/bin/sh", ["-c", lifeline + preamble + script, "backup-command", path], {
      detached: true,
      stdio: ["ignore", "pipe", "pipe", "pipe"],
    });
    child.on("error", reject);
    const { pid } = child;
    if (pid === undefined) return;
    const pipes = child.stdio.filter((each) => each instanceof Socket);
    let output = Buffer.alloc(0);
    let problem: string | undefined;
    let grace: Timer | undefined;
    for (const pipe of pipes) {
      // The lifeline cannot be written to if a signal has ended its reader.
      pipe.on("error", () => undefined);
      pipe.on("data", (chunk: Buffer) => {
        output = Buffer.concat([output, chunk]).subarray(-maxOutputBytes);
      });
    }
    const finish = (): void => {
      child.off("close", finish).off("exit", onExit).unref();
      for (const timer of [deadline, grace]) timer?.cancel();
      stopWaiting();
      for (const pipe of pipes) pipe.destroy();
      if (problem !== undefined) signalGroup(pid, "SIGKILL");
      resolve(problem === undefined ? undefined : { problem, output: output.toString().trim() });
    };
    const stop = (why: string): void => {
      if (grace !== undefined) return;
      problem = why;
      signalGroup(pid, "SIGTERM");
      grace = timers.setTimer(graceMillis, finish);
    };
    const onExit = (status: number | null, by: string | null): void => {
      pipes.at(-1)?.end("\n");
      if (status !== 0)
        problem ??= by === null ? `it exited with status ${status}` : `it got ${by}`;
      // A process that it left in the background may keep the output open.
      grace ??= timers.setTimer(graceMillis, finish);
    };
    const late = `it did not end within ${timeoutMillis / 1000} s`;
    const deadline = timers.setTimer(timeoutMillis, () => stop(late));
    const stopWaiting = onAbort(signal, () => stop("the member is stopping"));
    child.on("exit", onExit).on("close", finish);
  });
}

function signalGroup(leader: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-leader, signal);
  } catch {
    // All of them have ended already.
  }
}
