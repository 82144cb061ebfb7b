// What a run of tests prints: its progress, then each failure, the slowest files, and the counts.
import { withSourcePlaces } from "./bundle-tests.mjs";
import { tierOf, tiers } from "./tiers.mjs";

/** @typedef {import("./run-files.mjs").Result} Result */

/** More failures of one file are only named: they usually have the cause of the first. */
const shownFailuresMax = 5;

export class Report {
  /** @readonly */ #results;
  /** @readonly */ #isVerbose;
  /** @readonly */ #timer;
  /** @readonly */ #begunMillis = performance.now();
  /** @readonly */ #isTerminal = process.stdout.isTTY;

  /**
   * @param {readonly Result[]} results
   * @param {boolean} isVerbose - Whether to print every test, and the tests' own output.
   */
  constructor(results, isVerbose) {
    this.#results = results;
    this.#isVerbose = isVerbose;
    this.#timer = setInterval(() => this.#showProgress(), this.#isTerminal ? 500 : 20_000);
  }

  /**
   * @param {Result} result
   * @param {import("./events.mjs").Event} event
   */
  add({ path }, event) {
    if (event.kind === "failed") this.#print(`✖ ${path}: ${event.name}`);
    else if (!this.#isVerbose || event.kind === "end") return;
    else if (event.kind === "note") this.#print(`  ${event.text}`);
    else if (event.kind === "skipped") this.#print(`- ${event.name}`);
    else this.#print(`✔ ${event.name} (${Math.round(event.millis)} ms)`);
  }

  /**
   * Prints the summary, and returns whether all tests have passed.
   *
   * @param {string} variables - Those that repeat the same inputs, as a shell takes them.
   */
  end(variables) {
    clearInterval(this.#timer);
    for (const { path, failures, output } of this.#results) {
      if (failures.length === 0) continue;
      this.#print(`\n${"─".repeat(80)}\n${path}`);
      for (const [at, { name, error }] of failures.entries())
        this.#print(`\n✖ ${name}${at < shownFailuresMax ? `\n${indented(error)}` : ""}`);
      if (output.length > 0) this.#print(`\nIts last output:\n${indented(output.join("\n"))}`);
      const { command } = tiers[tierOf(path) ?? "logic"];
      this.#print(`\nTo repeat it: ${variables} ${command} -- ${path}`);
    }
    const slowest = this.#results.toSorted((one, other) => other.seconds - one.seconds);
    this.#print("\n  clock  processor  the slowest files");
    for (const { path, seconds, processorSeconds } of slowest.slice(
      0,
      this.#isVerbose ? Infinity : 10,
    ))
      this.#print(
        `${format(seconds).padStart(7)} ${format(processorSeconds).padStart(10)}  ${path}`,
      );
    const used = format(this.#sum(({ processorSeconds }) => processorSeconds));
    const files = `${this.#results.length} ${this.#results.length === 1 ? "file" : "files"}`;
    this.#print(`\n${files} in ${this.#elapsed()}, with ${used} of processor time`);
    this.#print(`${this.#counts()}, ${this.#sum(({ skipped }) => skipped)} skipped`);
    return this.#results.every(({ failures }) => failures.length === 0);
  }

  #showProgress() {
    const ended = this.#results.filter(({ state }) => state === "ended").length;
    const running = this.#results.filter(({ state }) => state === "running");
    const names = running.map(({ path }) => path.replaceAll(/^packages\/|test\/|\.test\.ts$/g, ""));
    const line = `${this.#elapsed()}: ${ended} of ${this.#results.length} files, ${this.#counts()}; running ${names.join(", ")}`;
    if (this.#isTerminal)
      process.stdout.write(`\r\u001b[K${line.slice(0, process.stdout.columns - 1)}`);
    else console.log(line);
  }

  /** @param {string} text */
  #print(text) {
    console.log(this.#isTerminal ? `\r\u001b[K${text}` : text);
  }

  #counts() {
    const failed = this.#sum(({ failures }) => failures.length);
    return `${this.#sum(({ passed }) => passed)} passed, ${failed} failed`;
  }

  #elapsed() {
    return format((performance.now() - this.#begunMillis) / 1_000);
  }

  /** @param {(result: Result) => number} of */
  #sum(of) {
    return this.#results.reduce((sum, result) => sum + of(result), 0);
  }
}

/** @param {number} seconds */
function format(seconds) {
  return `${seconds.toFixed(seconds < 10 ? 1 : 0)} s`;
}

/** @param {string} text */
function indented(text) {
  // The frames of Node's runner say nothing about the test.
  const lines = withSourcePlaces(text).replaceAll(
    /\n +at .*\(?node:(internal\/(test_runner|per_context)|async_hooks).*?(?=( \{)?$)/gm,
    "",
  );
  return lines.replaceAll(/^(?=.)/gm, "    ");
}
