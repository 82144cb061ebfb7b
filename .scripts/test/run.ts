// Gives test files to Node's runner, in a few processes at a time, and adds up what they report.
import { spawn, spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { root, startsPrograms, tierOf } from "./tiers.ts";

/** A package with more files is divided, so that the cores end at about the same time. */
const sharedFilesMax = 32;
/**
 * Settings of V8 for tests of logic. Their code runs too briefly to repay costly compilation, and
 * the other cores are busy with other tests.
 */
const thriftyV8 = [
  "--single-threaded-gc",
  "--min-semi-space-size=16",
  "--max-inlined-bytecode-size-cumulative=200",
];
/** Arguments with which the files of a process are run one after the other. */
const sharing = [
  "--test",
  "--test-isolation=none",
  `--import=${import.meta.resolve("./preload.ts")}`,
];

interface Settings {
  /** Options for Node. */
  readonly options: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** A process that prints nothing for so long hangs. */
  readonly hangSeconds: number;
  readonly isVerbose: boolean;
}

interface Result {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  /** What tells of the failures. */
  readonly report: string;
}

/**
 * Runs test files, and returns whether all have passed.
 *
 * @param given - `--verbose`, and options of Node's test runner.
 */
export async function runTests(
  paths: readonly string[],
  given: readonly string[],
  environment: NodeJS.ProcessEnv,
): Promise<boolean> {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit(1));
  // Nightly tests measure time and print their figures, so each gets two cores.
  const isNightly = paths.some((path) => tierOf(path) === "nightly");
  const isMeasuring = isNightly || environment["QUORATE_FUZZ_SECONDS"] !== undefined;
  const {
    QUORATE_FUZZ_SEED = String(randomInt(1, 2 ** 31)),
    QUORATE_CASES = isNightly ? "all" : numberOfCommit(),
  } = environment;
  const options = given.filter((option) => option !== "--verbose");
  const settings = {
    env: { ...environment, QUORATE_FUZZ_SEED, QUORATE_CASES },
    // One nightly test watches pods for 15 minutes.
    hangSeconds: isNightly ? 1_200 : 900,
    isVerbose: given.includes("--verbose") || paths.length === 1 || isNightly,
  };
  const queue = (isMeasuring ? paths.map((path) => [path]) : groupsOf(paths)).values();
  const total = { passed: 0, failed: 0, skipped: 0 };
  const reports: string[] = [];
  const work = async (): Promise<void> => {
    for (const group of queue) {
      const [first = ""] = group;
      const tuning = tierOf(first) === "logic" && !isMeasuring ? thriftyV8 : [];
      const beginMillis = performance.now();
      const result = await runGroup(group, { ...settings, options: [...tuning, ...options] });
      const seconds = ((performance.now() - beginMillis) / 1_000).toFixed(1);
      const name = group.length === 1 ? first : `${ownerOf(first)}, ${group.length} files`;
      console.log(`${result.failed === 0 ? "✔" : "✖"} ${name} (${seconds} s)`);
      for (const key of ["passed", "failed", "skipped"] as const) total[key] += result[key];
      if (result.failed === 0) continue;
      const blamed = group.filter((path) => result.report.includes(path));
      const seeds = `QUORATE_FUZZ_SEED=${QUORATE_FUZZ_SEED} QUORATE_CASES=${QUORATE_CASES}`;
      const command = `${seeds} npm test -- ${(blamed.length > 0 ? blamed : group).join(" ")}`;
      reports.push(`\n${"─".repeat(80)}\n${name}\n\n${result.report}\n\nTo repeat it: ${command}`);
    }
  };
  // One more than cores, because some tests wait while others compute.
  const cores = availableParallelism();
  const length = isNightly ? Math.ceil(cores / 2) : Math.min(cores + 1, 8);
  await Promise.all(Array.from({ length }, work));
  for (const report of reports) console.log(report);
  console.log(`\n${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`);
  return total.failed === 0;
}

/** Files that start no programs share a process, which loads their package only once. */
function groupsOf(paths: readonly string[]): string[][] {
  const groups = Map.groupBy(paths, (path) =>
    startsPrograms(path) ? path : `${tierOf(path)} ${ownerOf(path)}`,
  );
  const parts = [...groups.values()].flatMap((group) => {
    const count = Math.ceil(group.length / sharedFilesMax);
    const edge = (part: number): number => Math.round((part * group.length) / count);
    return Array.from({ length: count }, (_, part) => group.slice(edge(part), edge(part + 1)));
  });
  // What takes longest begins: tests of the whole system, then large groups.
  const weight = (group: string[]): number =>
    group[0]?.startsWith("packages/") ? group.length : 1_000;
  return parts.toSorted((one, other) => weight(other) - weight(one));
}

/** The package, or the folder of `test`, that a file is in. */
function ownerOf(path: string): string {
  return path.split("/", 2).join("/");
}

/** Runs files in one process. */
export async function runGroup(paths: readonly string[], settings: Settings): Promise<Result> {
  const { options, env, hangSeconds, isVerbose } = settings;
  const words = [...(paths.some(startsPrograms) ? [] : sharing), "--test-reporter=spec"];
  const child = spawn(process.execPath, [...words, ...options, ...paths], {
    cwd: root,
    env,
    stdio: ["ignore", "pipe", "pipe"],
  });
  const stop = (): void => void child.kill();
  process.on("exit", stop);
  let trouble: string | undefined;
  const hang = setTimeout(() => {
    trouble = `has hung for ${hangSeconds} s: a test waits, or has left something open`;
    // SIGTERM lets it end its programs, but does not reach one that is stuck in a loop.
    stop();
    setTimeout(() => child.kill("SIGKILL"), 10_000).unref();
  }, hangSeconds * 1_000);
  let output = "";
  for (const pipe of [child.stdout, child.stderr]) {
    pipe.setEncoding("utf8").on("data", (text: string) => {
      output += text;
      // A program's log may go on while its test hangs.
      if (/^ *[✔✖﹣▶] /m.test(text)) hang.refresh();
      if (isVerbose) process.stdout.write(text);
    });
  }
  const closed = once(child, "close");
  const [code, signal] = await once(child, "exit");
  clearTimeout(hang);
  process.off("exit", stop);
  // A program that the tests have left behind may hold the pipes open.
  await Promise.race([closed, delay(10_000, undefined, { ref: false })]);
  for (const pipe of [child.stdout, child.stderr]) pipe.destroy();

  const count = (name: string): number =>
    Number(output.match(new RegExp(`(?<=^ℹ ${name} )\\d+$`, "gm"))?.at(-1) ?? 0);
  const lines = output.split("\n").filter((line) => !/^ *[✔﹣▶] |^ℹ \w+ [\d.]+$/.test(line));
  const listAt = lines.lastIndexOf("✖ failing tests:");
  // Node lists a hook that has failed, but does not count it, and may even end with code 0.
  const failed = count("fail") + count("cancelled") || (listAt === -1 ? 0 : 1);
  if (!output.includes("ℹ duration_ms ") || (code !== 0 && failed === 0))
    trouble ??= `has ended with ${signal ?? `code ${code}`}`;
  const shown = lines.slice(Math.max(0, (listAt === -1 ? lines.length : listAt) - 60));
  return {
    passed: count("pass"),
    failed: failed + (trouble === undefined ? 0 : 1),
    skipped: count("skipped"),
    report: [...shown, trouble === undefined ? "" : `The process ${trouble}.`].join("\n").trim(),
  };
}

/** A number from the hash, since a shallow clone cannot count commits. 0 outside a repository. */
function numberOfCommit(): string {
  const { stdout } = spawnSync("git", ["rev-parse", "HEAD"], { cwd: root, encoding: "utf8" });
  return String(parseInt(stdout?.slice(0, 6), 16) || 0);
}
