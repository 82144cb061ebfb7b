/**
 * Runs the code blocks of the Markdown files. The first line of a block says how:
 *
 * - `ts` is compiled and run, `sh` is run by bash in the repository; both must end with code 0.
 * - `sh serves` stays: it is ended once it listens on one of its addresses.
 * - `sh needs=etcdctl` is left to the interop suite, which has installed that program.
 * - `sh with-agent` has an agent on 127.0.0.1:8500 and 8600 while it runs.
 * - `sh with-aggregator` has the aggregator of `npm start` on 127.0.0.1:7206 while it runs.
 * - `sh tested-by=PATH` is run by the file at PATH, which must contain each of its lines.
 * - `sh runbook` is left to integration/runbook.test.ts; `on=NAME` names its host.
 * - `sh road=NAME` is left to interop/production.test.ts.
 * - `text output` is what the block before it prints; a line `...` stands for any lines.
 * - `json` and `yaml` are parsed.
 * - `text samples` is played by rule-reference.test.ts, and `text shown` is a diagram or a sample.
 * - `run-by=PATH` is read from its page and run by the file at PATH.
 * - `untested=why-not` gives the reason why nothing runs a block.
 *
 * A block that names 127.0.0.1:2379 or imports `join`, or runs quoratectl talks to a member started
 * for its README. The port of every other `127.0.0.1:PORT` becomes a free one, the same throughout
 * the README.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, describe, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { noopLogger } from "@quorate/platform";
import { loadOptions, startServer } from "@quorate/server";
import { parse as parseYaml } from "yaml";
import { aggregatorSettings } from "../../.scripts/start.ts";
import { startAgent } from "../support/agent-program.ts";
import { ChildProgram } from "../support/child-program.ts";
import { freePorts } from "../support/free-port.ts";
import { root } from "./documents.ts";

interface Block {
  readonly line: number;
  readonly language: string;
  /** Words after the language, such as `needs=etcdctl`. */
  readonly attributes: ReadonlyMap<string, string>;
  readonly text: string;
}

/**
 * Declares a test for each code block of a README.
 *
 * @param path - Relative to the repository.
 * @param isInterop - Takes the blocks that need other programs, else all others.
 */
export function testBlocks(path: string, markdown: string, isInterop: boolean): void {
  const blocks = parseBlocks(markdown).filter(
    ({ language, attributes }) =>
      !attributes.has("runbook") &&
      !attributes.has("road") &&
      // Data are parsed even if nothing runs them.
      !(["sh", "ts"].includes(language) && attributes.has("untested")),
  );
  const chosen = blocks.filter(({ attributes }) => attributes.has("needs") === isInterop);
  if (chosen.length === 0) return;
  describe(path, () => {
    const addresses = new Addresses();
    after(() => addresses.close());
    for (const block of chosen) {
      if (block.language === "ts") writeProgram(nameOf(path, block), block.text);
      test(`line ${block.line}: ${block.language}`, { timeout: 120_000 }, async () => {
        const output = await run(path, block, addresses);
        const next = blocks[blocks.indexOf(block) + 1];
        if (next?.attributes.has("output") !== true) return;
        assert.match(addresses.documented(output), toPattern(next.text));
      });
    }
  });
}

/** The first block of a language in a document, for a test that runs it in its own way. */
export function blockOf(path: string, language: string): string {
  const blocks = parseBlocks(readFileSync(join(root, path), "utf8"));
  const block = blocks.find((each) => each.language === language);
  return block?.text ?? assert.fail(`${path} has no block of ${language}`);
}

/** The first lines of the blocks that no test runs, and that do not say why. */
export function unexplainedBlocks(markdown: string): readonly number[] {
  const reasons = ["tested-by", "runbook", "road", "output", "samples", "shown"];
  const isExplained = ({ language, attributes }: Block): boolean => {
    const runBy = attributes.get("run-by");
    if (runBy !== undefined) return runBy !== "" && existsSync(join(root, runBy));
    if (attributes.get("untested") || reasons.some((name) => attributes.has(name))) return true;
    return ["ts", "sh", "json", "yaml"].includes(language);
  };
  return parseBlocks(markdown)
    .filter((block) => !isExplained(block))
    .map(({ line }) => line);
}

function parseBlocks(markdown: string): readonly Block[] {
  const fenced = /^```(\w+)([^\n]*)\n([^]*?)^```$/gm;
  return [...markdown.matchAll(fenced)].map((match) => {
    const [, language = "", words = "", content = ""] = match;
    return {
      line: markdown.slice(0, match.index).split("\n").length,
      language,
      attributes: new Map(
        words
          .trim()
          .split(/\s+/)
          .map((word): [string, string] => {
            const [name = "", value = ""] = word.split("=");
            return [name, value];
          }),
      ),
      text: content,
    };
  });
}

/** `npx` spends two seconds of processor time to find the commands that are in the path here. */
const npxFunction = 'npx() { "$@"; }\n';

/** @returns What the block printed. */
async function run(path: string, block: Block, addresses: Addresses): Promise<string> {
  const testedBy = block.attributes.get("tested-by");
  if (testedBy !== undefined) {
    const program = await readFile(join(root, testedBy), "utf8");
    for (const line of block.text.trim().split("\n")) {
      assert.ok(program.includes(line), `${testedBy} does not run "${line}"`);
    }
    return "";
  }
  switch (block.language) {
    case "ts": {
      const text = await addresses.actual(block.text);
      const settings = /import .*\bjoin\b.*"quorate-client"/.test(text) && {
        QUORATE_APP_ENDPOINTS: await addresses.actual("127.0.0.1:2379"),
        QUORATE_APP_ADDRESS: "127.0.0.1",
      };
      const preamble = `Object.assign(process.env, ${JSON.stringify(settings)});\n`;
      return await runTypeScript(nameOf(path, block), preamble + text);
    }
    case "sh": {
      await using agent = block.attributes.has("with-agent")
        ? await startAgent([`--endpoints=${await addresses.actual("127.0.0.1:2379")}`])
        : undefined;
      await using _aggregator = block.attributes.has("with-aggregator")
        ? await startAggregator(addresses)
        : undefined;
      const script = agent
        ? block.text
            .replaceAll("http://127.0.0.1:8500", agent.url)
            .replaceAll(/\b8600\b/g, String(agent.dnsPort))
        : await addresses.actual(block.text);
      const settings = /\bquoratectl\b/.test(script) ? await ctlSettings(addresses) : "";
      const isServer = block.attributes.has("serves");
      const given = ["-euo", "pipefail", "-c", npxFunction + settings + script];
      return await runProgram("bash", given, isServer ? script : "");
    }
    case "json":
      JSON.parse(block.text);
      return "";
    case "yaml":
      parseYaml(block.text);
      return "";
    default:
      return "";
  }
}

/** Starts an aggregator as `npm start` does, on the member of the README. */
async function startAggregator(addresses: Addresses): Promise<AsyncDisposable> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-readme-"));
  const settings = aggregatorSettings(await addresses.actual("127.0.0.1:2379"), directory);
  const child = new ChildProgram(
    join(root, "packages/aggregator/bin/quorate-aggregator.js"),
    [`--listen-url=http://${await addresses.actual("127.0.0.1:7206")}`],
    { timeoutMillis: 600_000, environment: settings },
  );
  await child.errorOutput(/"serving".*\n/);
  return {
    [Symbol.asyncDispose]: async () => {
      await child[Symbol.asyncDispose]();
      await rm(directory, { recursive: true });
    },
  };
}

/** Sends quoratectl to the member of the README, and lets it wait where the machine is busy. */
async function ctlSettings(addresses: Addresses): Promise<string> {
  const endpoint = await addresses.actual("127.0.0.1:2379");
  return `export QUORATECTL_ENDPOINTS=${endpoint} QUORATECTL_COMMAND_TIMEOUT=2m\n`;
}

const programs = join(root, ".cache/readme", String(process.pid));
process.once("exit", () => rmSync(programs, { recursive: true, force: true }));

function nameOf(path: string, { line }: Block): string {
  return `${path}-${line}`.replace(/[^\w]+/g, "-");
}

/**
 * Writes a TypeScript block to a file. All are written before any runs, so that one compilation
 * checks them.
 */
function writeProgram(name: string, program: string): void {
  mkdirSync(programs, { recursive: true });
  writeFileSync(join(programs, `${name}.ts`), `${program}\nexport {};\n`);
}

let checked: Promise<unknown> | undefined;

function checkPrograms(): Promise<unknown> {
  const config = { extends: "../../../tsconfig.json", include: ["*.ts"], exclude: [] };
  // An example may show a name that it does not use.
  const compilerOptions = { rootDir: "../../..", noUnusedLocals: false, incremental: false };
  writeFileSync(join(programs, "tsconfig.json"), JSON.stringify({ ...config, compilerOptions }));
  return runProgram(process.execPath, ["node_modules/typescript/bin/tsc", "-p", programs]);
}

async function runTypeScript(name: string, program: string): Promise<string> {
  await (checked ??= checkPrograms());
  const path = join(programs, `${name}.mts`);
  await writeFile(path, program);
  return await runProgram(process.execPath, [path]);
}

/**
 * @param served - Text with an address. The program stays, and is ended once it listens there.
 * @returns What it wrote to standard output.
 */
async function runProgram(
  command: string,
  programArguments: readonly string[],
  served = "",
): Promise<string> {
  const child = spawn(command, programArguments, {
    cwd: root,
    env: { ...process.env, PATH: `${root}node_modules/.bin:${process.env["PATH"]}` },
    stdio: ["ignore", "pipe", "pipe"],
    // Its own process group, so that what bash has started ends with it.
    detached: true,
  });
  const exit = once(child, "exit");
  const stdout = text(child.stdout);
  const stderr = text(child.stderr);
  const stop = (): void => {
    if (child.pid !== undefined && child.exitCode === null) process.kill(-child.pid, "SIGTERM");
  };
  process.once("exit", stop);
  const addresses = served.match(/127\.0\.0\.1:\d+/g) ?? [];
  const isServing = addresses.length > 0;
  while (isServing && child.exitCode === null && !(await listens(addresses.at(-1))))
    await delay(50);
  if (isServing) stop();
  const [code] = (await exit) as [number | null];
  process.off("exit", stop);
  const output = await stdout;
  assert.ok(isServing ? code !== 1 : code === 0, `ended with ${code}:\n${output}${await stderr}`);
  return output;
}

async function listens(address = ""): Promise<boolean> {
  const [host = "", port] = address.split(":");
  const socket = connect(Number(port), host);
  return await new Promise((resolve) => {
    socket.once("connect", () => resolve(true)).once("error", () => resolve(false));
  }).then((isOpen) => {
    socket.destroy();
    return isOpen === true;
  });
}

function toPattern(expected: string): RegExp {
  const lines = expected.trim().split("\n");
  const patterns = lines.map((line) =>
    line === "..." ? "[^]*" : line.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"),
  );
  return new RegExp(`^${patterns.join("\\n")}\\s*$`);
}

/** What stands in place of the addresses that a README shows. */
class Addresses {
  readonly #actual = new Map<string, string>();
  readonly #closers: Array<() => Promise<void>> = [];

  async actual(shown: string): Promise<string> {
    let result = shown;
    for (const address of new Set(shown.match(/127\.0\.0\.1:[1-9]\d+/g))) {
      const actual = this.#actual.get(address) ?? (await this.#open(address));
      this.#actual.set(address, actual);
      const [port, actualPort] = [address, actual].map((text) => text.split(":")[1] ?? "");
      result = result.replaceAll(new RegExp(`\\b${port}\\b`, "g"), actualPort ?? "");
    }
    return result;
  }

  documented(output: string): string {
    return [...this.#actual].reduce(
      (result, [shown, actual]) => result.replaceAll(actual, shown),
      output,
    );
  }

  async close(): Promise<void> {
    for (const close of this.#closers) await close();
  }

  async #open(address: string): Promise<string> {
    const [port, peerPort] = await freePorts(2);
    const actual = `127.0.0.1:${port}`;
    if (address !== "127.0.0.1:2379") return actual;
    const directory = await mkdtemp(join(tmpdir(), "quorate-readme-"));
    const loaded = await loadOptions(
      [
        `--data-dir=${directory}`,
        `--listen-client-urls=http://${actual}`,
        `--advertise-client-urls=http://${actual}`,
        `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
        `--initial-advertise-peer-urls=http://127.0.0.1:${peerPort}`,
      ],
      {},
    );
    assert.ok(loaded.kind === "run");
    const server = await startServer(loaded.options, noopLogger, {
      onFatal: (error: unknown) => assert.fail(String(error)),
      onRemoved: () => undefined,
    });
    await server.ready;
    this.#closers.push(async () => {
      await server.close();
      await rm(directory, { recursive: true });
    });
    return actual;
  }
}
