// The commands of package.json: `node .scripts/dev.js test packages/wal`.
import { spawn } from "node:child_process";
import { readdirSync, statSync } from "node:fs";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../", import.meta.url));
const modules = "node_modules";
const compiler = `${modules}/typescript/bin/tsc`;
/** Where Node keeps the sources without their types, and compiled. Child processes inherit it. */
const compileCache = { NODE_COMPILE_CACHE: `${root}.cache/compiled` };

/** The parts of `npm run check`, with the arguments for Node of each step. */
const checks: Record<string, string[][]> = {
  format: [[`${modules}/oxfmt/bin/oxfmt`, "--check"]],
  types: [[compiler], [compiler, "-p", "packages/console/src/page"]],
  lint: [[`${modules}/oxlint/bin/oxlint`]],
  unused: [[`${modules}/knip/bin/knip.js`, "--no-progress", "--no-config-hints"]],
};

/**
 * Environment for tests. More certificates cost each of their many processes a tenth of a second,
 * and only npm connects to anything beyond this machine.
 */
const { NODE_EXTRA_CA_CERTS: certificates, ...testEnvironment } = process.env;
if (certificates !== undefined) testEnvironment["npm_config_cafile"] ??= certificates;
// These would lead the programs that tests start to the user's own store or data.
for (const name of Object.keys(testEnvironment)) {
  const isSetting = /^(ETCD_(?!BINARY$)|ETCDCTL_|QUORATECTL_|QUORATE_(AGENT|AGGREGATOR|EXPORTER)_)/;
  if (isSetting.test(name) || /^QUORATE_\w+_(DIR|FILE|URLS)$/.test(name))
    delete testEnvironment[name];
}

const commands: Record<string, (given: string[]) => Promise<unknown>> = {
  start: async (given) => {
    await build();
    const { start } = await import("./start.ts");
    process.exit(await start(given));
  },
  test,
  demo: (given) =>
    given[0] === "metrics"
      ? program("examples/metrics.ts", given.slice(1))
      : program("examples/demo.ts", given),
  bench: async (given) => {
    const { buildEtcd } = await import("./etcd.ts");
    const isAlone =
      /(^| )(--vs[= ]none|--help|--list|--group[= ]fleet|--group[= ](discovery|aggregator|replicas|console)( --quick)?$)/.test(
        given.join(" "),
      );
    const etcd = process.env["ETCD_BINARY"] ?? (isAlone ? undefined : await buildEtcd());
    if (etcd !== undefined) process.env["ETCD_BINARY"] = etcd;
    await program("test/bench/main.ts", given);
  },
  sim: (given) =>
    given[0] === "mutants"
      ? program("test/simulation/mutants/main.ts", given.slice(1))
      : program("test/simulation/main.ts", given),
  scenario: ([name = "", ...given]) => {
    const names = readdirSync(`${root}test/scenarios`);
    if (!names.includes(name)) fail(`Cannot play "${name}": expected ${names.join(", ")}.`);
    return program(`test/scenarios/${name}/main.ts`, given);
  },
  build: () => build(),
  release: async (given) => {
    await install();
    await (await import("./release/main.ts")).release(given, build, fail);
  },
  // Runs before an install from a git URL: as `prepare` for npm, as `prepack` for pnpm.
  package: async () => {
    const { npm_config_global, npm_config_install_links, _PACOTE_NO_PREPARE_ } = process.env;
    // npm would link the package to its temporary clone, delete that, and report success.
    if (_PACOTE_NO_PREPARE_ && npm_config_global === "true" && npm_config_install_links !== "true")
      fail("Cannot install globally from a git URL: add --install-links to the npm command.");
    await install();
    await node([".scripts/build.ts", "--types"]);
  },
  format: async () => {
    await install();
    await node([`${modules}/oxfmt/bin/oxfmt`]);
  },
  check: async (given) => {
    const names = given.length > 0 ? given : Object.keys(checks);
    const steps = names.flatMap((name) => choose(checks, name, "check"));
    await install();
    for (const step of steps) await node(step);
  },
};

endWithParent();
const [name = "", ...given] = process.argv.slice(2);
await choose(commands, name, "run")(given);

function choose<Choice>(choices: Record<string, Choice>, name: string, verb: string): Choice {
  return (
    choices[name] ?? fail(`Cannot ${verb} "${name}": expected ${Object.keys(choices).join(", ")}.`)
  );
}

/** @param given - Tiers, parts of paths, and options. */
async function test(given: string[]): Promise<void> {
  const { chooseFiles, startsPrograms, tierOf } = await import("./test/tiers.ts");
  const { runTests } = await import("./test/run.ts");
  const words = given.filter((argument) => !argument.startsWith("-"));
  const options = given.filter((argument) => argument.startsWith("-"));
  const paths = chooseFiles(words, fail);
  if (options.includes("--list")) return console.log(paths.join("\n"));
  await install();
  // Without root the script only says what is missing.
  if (paths.some((path) => tierOf(path) === "interop"))
    await run("bash", [".scripts/install-interop.sh"]);
  if (paths.some(startsPrograms)) await build();
  if (!(await runTests(paths, options, { ...compileCache, ...testEnvironment })))
    process.exitCode = 1;
}

/** @param path - Of a program in TypeScript. */
async function program(path: string, given: string[]): Promise<void> {
  await (path.startsWith("test/simulation/") ? install() : build());
  await run(process.execPath, [path, ...given], { ...compileCache, ...process.env });
}

/** Installs what the lock file names where that has changed, and makes dist. */
async function build(): Promise<void> {
  await install();
  // In a process of its own, whose memory does not stay for as long as the programs.
  await node([".scripts/build.ts"]);
}

async function install(): Promise<void> {
  const [lock, installed] = ["package-lock.json", `${modules}/.package-lock.json`].map((path) =>
    statSync(root + path, { throwIfNoEntry: false }),
  );
  if (lock && installed && installed.mtimeMs >= lock.mtimeMs) return;
  console.error("Installing the packages that package-lock.json names ...");
  const options = ["--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
  // A global install from a git URL passes its settings on.
  await run("npm", ["ci", "--global=false", "--install-links=false", "--include=dev", ...options]);
}

function node(given: string[]): Promise<void> {
  return run(process.execPath, given);
}

/** Runs a program on this terminal. Where it fails, this process ends as it did. */
function run(command: string, given: string[], env = process.env): Promise<void> {
  return new Promise((resolve) => {
    const child = spawn(command, given, { cwd: root, env, stdio: "inherit" });
    const forward = (signal: NodeJS.Signals): boolean => child.kill(signal);
    // A terminal sends its interrupt to the child as well: it ends both.
    const signals = process.stdin.isTTY ? ["SIGTERM", "SIGHUP"] : ["SIGTERM", "SIGHUP", "SIGINT"];
    for (const signal of signals) process.on(signal, forward);
    if (process.stdin.isTTY) process.on("SIGINT", () => undefined);
    child.on("error", (error) => fail(`Cannot run ${command}: ${error.message}`));
    child.on("close", (code, signal) => {
      for (const name of signals) process.off(name, forward);
      if (code === 0) resolve();
      else process.exit(code === null ? 128 + (signal === "SIGINT" ? 2 : 15) : code);
    });
  });
}

/**
 * npm passes a signal on to the shell that runs this file, and dash ends without passing it
 * further. So package.json has the shell replace itself for `start`. This covers the other
 * commands, and an npm that is killed.
 */
function endWithParent(): void {
  if (process.env["npm_lifecycle_event"] === undefined) return;
  const parent = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(timer);
    process.kill(process.pid, "SIGTERM");
  }, 200).unref();
}

function fail(sentence: string): never {
  console.error(sentence);
  process.exit(1);
}
