// The commands of package.json: `node .scripts/dev.mjs test packages/wal`. Any Node can read this
// file, so that one that is too old gets a sentence in place of a syntax error.
import { spawn, spawnSync } from "child_process";
import { statSync } from "fs";
import { fileURLToPath } from "url";
import { requireNode } from "./launch.js";

const root = fileURLToPath(new URL("../", import.meta.url));
const modules = "node_modules";
const compiler = `${modules}/typescript/bin/tsc`;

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

/** @type {Record<string, (given: string[]) => Promise<unknown>>} */
const commands = {
  start: async (given) => {
    await build();
    const { start } = await import("./start.mjs");
    process.exit(await start(given));
  },
  test: (given) => test(["logic", "smoke"], given),
  "test:integration": (given) => test(["integration"], given),
  "test:schedules": (given) => test(["schedules"], given),
  "test:work": (given) => test(["work"], given),
  "test:interop": (given) => test(["interop"], given),
  "test:changed": (given) => test("affected", given),
  "test:nightly": (given) => test(["nightly"], given),
  "test:release": (given) => test(["release"], given),
  "test:kubelet": (given) => program("test/kubelet/main.ts", given),
  demo: (given) =>
    given[0] === "metrics"
      ? program("examples/metrics.ts", given.slice(1))
      : program("examples/demo.ts", given),
  bench: async (given) => {
    const { buildEtcd } = await import("./etcd.mjs");
    const isAlone =
      /(^| )(--vs[= ]none|--help|--list|--group[= ]fleet|--group[= ](discovery|aggregator|replicas|console)( --quick)?$)/.test(
        given.join(" "),
      );
    const etcd = process.env["ETCD_BINARY"] ?? (isAlone ? undefined : await buildEtcd());
    if (etcd !== undefined) process.env["ETCD_BINARY"] = etcd;
    await program("test/bench/main.ts", given);
  },
  sim: (given) => program("test/simulation/main.ts", given),
  mutants: (given) => program("test/simulation/mutants/main.ts", given),
  soak: (given) => program("test/soak/main.ts", given),
  "bad-day": (given) => program("test/bad-day/main.ts", given),
  "ordinary-days": (given) => program("test/bad-day/ordinary/main.ts", given),
  "metric-days": (given) => program("test/agreement/main.ts", given),
  build: () => build(),
  release: async (given) => {
    await install();
    await (await import("./release/main.mjs")).release(given, build, fail);
  },
  // Runs before an install from a git URL: as `prepare` for npm, as `prepack` for pnpm.
  package: async () => {
    const { npm_config_global, npm_config_install_links, _PACOTE_NO_PREPARE_ } = process.env;
    // npm would link the package to its temporary clone, delete that, and report success.
    if (_PACOTE_NO_PREPARE_ && npm_config_global === "true" && npm_config_install_links !== "true")
      fail("Cannot install globally from a git URL: add --install-links to the npm command.");
    await build();
  },
  format: async () => {
    await install();
    await node([`${modules}/oxfmt/bin/oxfmt`]);
  },
  lint: async () => {
    await install();
    await node([`${modules}/oxfmt/bin/oxfmt`, "--check"]);
    await node([`${modules}/oxlint/bin/oxlint`]);
    await node([`${modules}/knip/bin/knip.js`, "--no-progress", "--no-config-hints"]);
  },
  types: async () => {
    await install();
    await node([compiler]);
    await node([compiler, "-p", "packages/console/src/page"]);
  },
};

requireNode();
endWithParent();
const [name = "", ...given] = process.argv.slice(2);
const command = commands[name];
if (command === undefined)
  fail(`Cannot run "${name}": expected ${Object.keys(commands).join(", ")}.`);
command(given).catch((error) => {
  fail(error instanceof Error && error.stack ? error.stack : String(error));
});

/**
 * Runs the tests of some tiers, or those that a change can affect.
 *
 * @param {import("./test/tiers.mjs").TierName[] | "affected"} tiers
 * @param {string[]} given - Parts of paths or a range of commits, and options.
 */
async function test(tiers, given) {
  const parts = given.filter((argument) => !argument.startsWith("-"));
  const options = given.filter((argument) => argument.startsWith("-"));
  if (tiers === "affected" && parts.length > 1)
    fail(`Cannot test "${parts.join(" ")}": expected one range of commits, such as main...HEAD.`);
  await install();
  const { chooseAffectedFiles, chooseFiles, runTests } = await import("./test/main.mjs");
  const { startsPrograms } = await import("./test/tiers.mjs");
  const paths =
    tiers === "affected" ? chooseAffectedFiles(parts[0], fail) : chooseFiles(tiers, parts, fail);
  if (options.includes("--list")) return console.log(paths.join("\n"));
  if (paths.length === 0) return;
  // Without root the script only says what is missing. A contributor's other tests run all the
  // same.
  const isInterop = (/** @type {string} */ path) => path.includes("/interop/");
  const hasPeers =
    !paths.some(isInterop) ||
    spawnSync("bash", [".scripts/install-interop.sh"], { cwd: root, stdio: "inherit" }).status ===
      0;
  if (!hasPeers && paths.every(isInterop)) process.exit(1);
  const chosen = hasPeers ? paths : paths.filter((path) => !isInterop(path));
  if (chosen.some(startsPrograms)) await build();
  if (!(await runTests(chosen, options, testEnvironment))) process.exitCode = 1;
  if (!hasPeers) console.error(`Not run: ${paths.length - chosen.length} affected interop files.`);
}

/**
 * @param {string} path - Of a program in TypeScript.
 * @param {string[]} given
 */
async function program(path, given) {
  await (path.startsWith("test/simulation/") ? install() : build());
  await node([path, ...given]);
}

/** Installs what the lock file names where that has changed, and makes dist. */
async function build() {
  await install();
  // In a process of its own, whose memory does not stay for as long as the programs.
  await node([".scripts/build.ts"]);
}

async function install() {
  const [lock, installed] = ["package-lock.json", `${modules}/.package-lock.json`].map((path) =>
    statSync(root + path, { throwIfNoEntry: false }),
  );
  if (lock && installed && installed.mtimeMs >= lock.mtimeMs) return;
  console.error("Installing the packages that package-lock.json names ...");
  const options = ["--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
  // A global install from a git URL passes its settings on.
  await run("npm", ["ci", "--global=false", "--install-links=false", "--include=dev", ...options]);
}

/** @param {string[]} given */
function node(given) {
  return run(process.execPath, given);
}

/**
 * Runs a program on this terminal. Where it fails, this process ends as it did.
 *
 * @param {string} command
 * @param {string[]} given
 * @returns {Promise<void>}
 */
function run(command, given) {
  return new Promise((resolve) => {
    const child = spawn(command, given, { cwd: root, stdio: "inherit" });
    /** @param {NodeJS.Signals} signal */
    const forward = (signal) => child.kill(signal);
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
function endWithParent() {
  if (process.env["npm_lifecycle_event"] === undefined) return;
  const parent = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(timer);
    process.kill(process.pid, "SIGTERM");
  }, 200).unref();
}

/**
 * @param {string} sentence
 * @returns {never}
 */
function fail(sentence) {
  console.error(sentence);
  process.exit(1);
}
