/** Script checks, with the exit codes of Nagios. */
import { type ChildProcess, spawn } from "node:child_process";
import { messageOf, onAbort } from "@quorate/platform";
import { isOwnTrouble } from "./own-trouble.ts";
import { maxOutputBytes, type ProbeResult } from "./probe-result.ts";

/** How long output is waited for after the script has ended: a daemon may hold the pipes. */
const drainMillis = 200;

/**
 * Runs a command without a shell: exit code 0 is passing, 1 a warning, and all else critical. When
 * it ends or the signal aborts, its whole process group is killed. It never rejects.
 */
export function runScript(
  [command = "", ...args]: readonly string[],
  env: NodeJS.ProcessEnv,
  deadline: AbortSignal,
): Promise<ProbeResult> {
  return new Promise<ProbeResult>((resolve, reject) => {
    deadline.throwIfAborted();
    const child = spawn(command, args, {
      env,
      stdio: ["ignore", "pipe", "pipe"],
      detached: process.platform !== "win32",
      windowsHide: true,
    });
    child.on("error", reject);
    if (child.pid === undefined) return;
    let output = Buffer.alloc(0);
    let timer: NodeJS.Timeout | undefined;
    const end = (note: string): void => {
      ignoreDeadline();
      clearTimeout(timer);
      child.stdout.destroy();
      child.stderr.destroy();
      const status =
        child.exitCode === 0 ? "passing" : child.exitCode === 1 ? "warning" : "critical";
      resolve({ status, output: note + output.toString() });
    };
    const ignoreDeadline = onAbort(deadline, () => {
      killGroup(child);
      end("Timed out running the script\n");
    });
    for (const pipe of [child.stdout, child.stderr])
      pipe
        .on("error", () => undefined)
        .on("data", (chunk: Buffer) => {
          if (output.length < maxOutputBytes)
            output = Buffer.concat([output, chunk]).subarray(0, maxOutputBytes);
        });
    child.on("exit", (_code, signal) => {
      ignoreDeadline();
      killGroup(child);
      const finish = (): void => end(signal === null ? "" : `The script got ${signal}\n`);
      timer = setTimeout(finish, drainMillis);
      child.on("close", finish);
    });
  }).catch((error: unknown) => ({
    status: "critical",
    output: `Cannot run the script: ${messageOf(error)}`,
    ...(isOwnTrouble(error) && { isOwnTrouble: true }),
  }));
}

function killGroup(child: ChildProcess): void {
  try {
    if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
  } catch {
    // The group is empty, or this is Windows, which has none.
    child.kill("SIGKILL");
  }
}
