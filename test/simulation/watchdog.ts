/**
 * Ends a process whose run takes no more steps (D12). A run that takes too many ends by itself.
 *
 * The scheduler lets the event loop turn every few thousand steps. Another thread counts the
 * processor time since the last turn, so neither a busy machine nor a stopped process looks like an
 * endless loop.
 */
import { Worker } from "node:worker_threads";

const stuckSignal = "SIGVTALRM";

const watcher = `
const { turns, limitMillis } = require("node:worker_threads").workerData;
for (let since = process.cpuUsage(); ; ) {
  const seen = Atomics.load(turns, 0);
  Atomics.wait(turns, 0, seen, limitMillis / 100);
  if (Atomics.load(turns, 0) !== seen) since = process.cpuUsage();
  const { user, system } = process.cpuUsage(since);
  if (user + system > 1000 * limitMillis) process.kill(process.pid, "${stuckSignal}");
}`;

/** Watches this process from now on. @param limitMillis - The most processor time of one turn. */
export function startWatchdog(limitMillis: number = 120_000): void {
  const turns = new Int32Array(new SharedArrayBuffer(4));
  setInterval(() => Atomics.add(turns, 0, 1), limitMillis / 100).unref();
  new Worker(watcher, { eval: true, execArgv: [], workerData: { turns, limitMillis } }).unref();
}

/**
 * Waits for a run. If that waits for what can never come, the process ends, although its parent is
 * connected.
 */
export async function orExit<Result>(run: Promise<Result>): Promise<Result> {
  process.channel?.unref();
  return await run.finally(() => process.channel?.ref());
}

/** Whether a process was ended by its watchdog. */
export function wasStuck(signal: string | null): boolean {
  return signal === stuckSignal;
}

/** The failure of a run whose process has ended. */
export function describeEnd(code: number | null, signal: string | null): string {
  return wasStuck(signal)
    ? "D12: it uses the processor, but its steps do not go on"
    : `D12: its process ended with ${signal ?? `code ${code}`}`;
}
