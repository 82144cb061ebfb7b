/** Plays seeds in several processes and ends with a short verdict. */
import { fork, type ChildProcess } from "node:child_process";
import { fileURLToPath } from "node:url";
import { Coverage, type CoverageJson } from "./coverage.ts";
import type { Focus } from "./plan/focus.ts";
import { describeEnd } from "./watchdog.ts";

/** Which seeds are played, and where. */
export interface SeedOptions {
  readonly first: bigint;
  /** Most seeds. */
  readonly seeds: number;
  /** Real seconds; seeds that are under way then are played to their end. */
  readonly seconds: number;
  readonly workers: number;
  /** The theme of all plans. @default one plan in five has one */
  readonly focus: Focus | undefined;
}

/** What a worker is told. */
export interface Order {
  readonly seed: string;
  readonly focus: Focus | undefined;
  /** Whether the seed is played twice: it must tell the same story (D2). */
  readonly isTwice: boolean;
}

/** What a worker tells of a seed. */
export interface Report {
  readonly coverage: CoverageJson;
  /** The end of the story, and what broke; undefined when every promise held. */
  readonly failure: string | undefined;
}

const workerUrl = new URL("worker.ts", import.meta.url);
/** One seed in so many is played twice, and not the first ones: short runs end soon. */
const twiceEvery = 100;

/** @returns The exit code: 1 when a promise was broken. */
export async function runSeeds(options: SeedOptions): Promise<number> {
  const { first, seeds, seconds, workers, focus } = options;
  const began = performance.now();
  const since = (): number => Math.round((performance.now() - began) / 1000);
  const coverage = Coverage.ofEverything();
  const failed: string[] = [];
  let begun = 0;
  let played = 0;
  const verdict = (): string => `${played} seeds, ${failed.length} failures in ${since()} s`;
  console.log(`seeds from ${first} in ${workers} processes`);
  const playInOrder = async (): Promise<void> => {
    let worker: ChildProcess | undefined;
    while (begun < seeds && since() < seconds) {
      const seed = BigInt.asUintN(64, first + BigInt(begun)).toString();
      begun += 1;
      if (worker?.connected !== true) worker = fork(fileURLToPath(workerUrl));
      const report = await play(worker, { seed, focus, isTwice: begun % twiceEvery === 20 });
      played += 1;
      if (typeof report === "string") worker = undefined;
      else coverage.addAll(report.coverage);
      const failure = typeof report === "string" ? report : report.failure;
      if (played % 50 === 0) console.log(verdict());
      if (failure === undefined) continue;
      const theme = focus === undefined ? "" : ` --focus ${focus}`;
      failed.push(`npm run sim -- --seed ${seed}${theme}`);
      console.log(`${failure}\nseed ${seed} FAILED; to repeat it: ${failed.at(-1)}`);
    }
    if (worker?.connected === true) worker.disconnect();
  };
  await Promise.all(Array.from({ length: workers }, () => playInOrder()));
  console.log(coverage.describeResults() + coverage.describeReached());
  for (const command of failed) console.log(`FAILED: ${command}`);
  console.log(verdict());
  return failed.length > 0 ? 1 : 0;
}

/** Has a worker play a seed. @returns Its report, or how it ended: another one goes on */
function play(worker: ChildProcess, order: Order): Promise<Report | string> {
  return new Promise((resolve) => {
    const finish = (report: Report | string): void => {
      worker.removeAllListeners();
      resolve(report);
    };
    worker.once("message", (report) => finish(toReport(report)));
    worker.once("exit", (code, signal) => finish(describeEnd(code, signal)));
    worker.send(order);
  });
}

/** What a worker sends is what it builds: both are this program. */
function toReport(message: unknown): Report {
  return message as Report;
}
