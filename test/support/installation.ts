/** Installs Quorate as a user does, in a scratch folder, and uses it. Needs the npm registry. */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { startAgent } from "./agent-program.ts";
import { ChildProgram } from "./child-program.ts";
import { ClusterProcesses } from "./cluster-processes.ts";

/** One way to install. */
export interface Installation {
  readonly manager: "npm" | "pnpm";
  readonly scope: "local" | "global";
  /**
   * The sources with a git URL install the last commit, `release` what `npm run release` made, the
   * others what is built.
   */
  readonly source: "git URL" | "a packed git URL" | "release" | "one file";
  /** The version of npm to install with. @default the one in the path */
  readonly npm?: string;
}

const root = fileURLToPath(new URL("../../", import.meta.url));
const { bin, engines, version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
  readonly bin: Readonly<Record<string, string>>;
  readonly version: string;
  readonly engines: { readonly node: string };
};
const scratch = mkdtempSync(join(tmpdir(), "quorate-install-"));
after(() => rmSync(scratch, { recursive: true }));

/** Later versions of TypeScript always read `exports`. */
const tools = ["pnpm@10.34.9", "typescript@5.9.3", "@types/node@26.6.13"];
const toolModules = join(scratch, "tools/node_modules");
const quiet = ["--prefer-offline", "--no-audit", "--no-fund"];
let toolsInstalled: Promise<unknown> | undefined;
const sources = new Map<Installation["source"], Promise<readonly string[]>>();

/** Declares the test of one way to install. */
export function testInstallation(way: Installation): void {
  const { manager, scope, source, npm } = way;
  const name = npm === undefined ? manager : `npm ${npm}`;
  test(`${name}, ${scope}, from ${source}: what is installed works`, async () => {
    const folder = scratchFolder();
    const commands = await install(way, folder);
    // pnpm wraps commands in shell scripts.
    for (const command of manager === "npm" ? Object.keys(bin) : [])
      await assertRefusesOldNode(join(commands, command));
    await assertCommands(commands, folder);
    if (scope === "global") return;
    await assertImports(folder);
    assertOnlyBuiltFiles(join(folder, "node_modules/quorate"));
  });
}

/** Makes an empty folder, which is removed after the tests. */
export function scratchFolder(): string {
  return mkdtempSync(join(scratch, "project-"));
}

/** The path of a file that `npm run release` has made, with `VERSION` in place of the version. */
export function released(name: string): string {
  const path = join(root, ".cache/release", name.replace("VERSION", version));
  assert.ok(existsSync(path), `${path} does not exist: type npm run release`);
  return path;
}

/** The commands in a folder do their main jobs, with their data in another folder. */
export async function assertCommands(commands: string, folder: string): Promise<void> {
  for (const command of Object.keys(bin)) {
    const text = await run(join(commands, command), ["--version"], folder);
    assert.match(text, /\d+\.\d+\.\d+.*(commit|Git SHA:) [\da-f]{7}/s);
    assert.match(text, /Node v\d+\.\d+\.\d+/);
  }
  await using store = await ClusterProcesses.start(1, { command: [join(commands, "quorate")] });
  const endpoint = store.endpoints.join();
  const flags = [`--endpoints=${endpoint}`, "--command-timeout=2m", "--dial-timeout=2m"];
  const rules = ["rules", "apply", "-f", join(root, "examples/rules/connections.yaml")];
  await run(join(commands, "quoratectl"), [...flags, ...rules], folder);
  assert.match(await (await fetch(`http://${endpoint}/console/api/rules`)).text(), /"default"/);
  for (const file of ["", "main.js", "style.css"]) {
    const response = await fetch(`http://${endpoint}/console/${file}`);
    assert.equal(response.status, 200, `${file}: ${await response.text()}`);
  }
  await assertAggregates(commands, endpoint, folder);
  await assertDiscovers(commands, endpoint);
}

/** Compiles a program with TypeScript 5, which must find its types. */
export async function compile(file: string, module: string, folder: string): Promise<void> {
  await installTools();
  const flags = [
    "--strict",
    "--skipLibCheck",
    "--target",
    "es2022",
    "--module",
    module,
    "--types",
    "node",
  ];
  flags.push("--typeRoots", join(toolModules, "@types"));
  await run(join(toolModules, ".bin/tsc"), [...flags, file], folder);
}

function installTools(): Promise<unknown> {
  return (toolsInstalled ??= run(
    "npm",
    ["install", "--prefix=tools", ...quiet, ...tools],
    scratch,
  ));
}

/** @returns The command of that version of npm. */
async function installNpm(wanted: string): Promise<string> {
  await run("npm", ["install", `--prefix=npm-${wanted}`, ...quiet, `npm@${wanted}`], scratch);
  return join(scratch, `npm-${wanted}/node_modules/.bin/npm`);
}

/** @returns The folder with the commands. */
async function install(way: Installation, folder: string): Promise<string> {
  const { manager, scope, source } = way;
  await installTools();
  const packed = sources.get(source) ?? pack(source);
  sources.set(source, packed);
  const packages = await packed;
  const isGit = source === "git URL";
  writeFileSync(join(folder, "package.json"), "{}");
  const flags = scope === "global" ? ["--global"] : [];
  if (manager === "npm") {
    if (scope === "global") flags.push(`--prefix=${folder}`);
    const npm = way.npm === undefined ? "npm" : await installNpm(way.npm);
    const allowed = isGit ? ["--allow-git=all"] : [];
    await run(npm, ["install", ...quiet, ...allowed, ...flags, ...packages], folder);
    // A second install must not prune the packages inside the first.
    if (scope === "local") await run(npm, ["install", ...quiet, ...allowed], folder);
  } else {
    if (isGit) flags.push(`--allow-build=quorate@${packages.join()}`);
    flags.push("--prefer-offline", `--store-dir=${join(scratch, "store")}`);
    await run(join(toolModules, ".bin/pnpm"), ["add", ...flags, ...packages], folder);
  }
  return join(folder, scope === "global" ? "bin" : "node_modules/.bin");
}

async function pack(source: Installation["source"]): Promise<readonly string[]> {
  if (source === "git URL")
    return [`git+file://${root}#${(await run("git", ["rev-parse", "HEAD"], root)).trim()}`];
  if (source === "release") return [released("quorate-VERSION.tgz")];
  const files = mkdtempSync(join(scratch, "packed-"));
  if (source === "one file") await run("npm", ["run", "prepack"], root);
  const flags =
    source === "a packed git URL" ? ["--allow-git=all", ...(await pack("git URL"))] : [];
  const folder = source === "a packed git URL" ? files : root;
  await run("npm", ["pack", "--silent", ...flags, "--pack-destination", files], folder);
  return readdirSync(files).map((name) => join(files, name));
}

/** Runs a command in a folder, and returns its output. It must succeed. */
export async function run(
  command: string,
  args: readonly string[],
  folder: string,
): Promise<string> {
  // npm needs the certificates to reach its registry from behind some proxies.
  const { npm_config_cafile, PATH } = process.env;
  const home = join(folder, "bin");
  const given = ["-c", 'cd "$0" && exec "$@"', folder, command, ...args];
  const { code, stdout, stderr } = await ChildProgram.run("/bin/sh", given, {
    environment: {
      PNPM_HOME: home,
      PATH: `${PATH}:${home}`,
      ...(npm_config_cafile !== undefined && { npm_config_cafile }),
    },
    timeoutMillis: 800_000,
  });
  assert.equal(code, 0, `${command} ${args.join(" ")}: ${stdout}${stderr}`);
  return stdout;
}

/** A program in TypeScript finds the types and runs, as CommonJS and as an ES module. */
async function assertImports(folder: string): Promise<void> {
  const program = `
    import { connect, Election } from "quorate/client";
    import { startTestCluster } from "quorate/server/testing";
    void startTestCluster().then(async (cluster) => {
      const client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: 120_000 });
      await client.put("name", new Election(client, "jobs").name);
      console.log((await client.get("name"))?.text());
      // @ts-expect-error: If the declarations led nowhere, the types would be any.
      const mistake = () => client.put(1, "");
      client.close();
      await cluster.close();
    });`;
  mkdirSync(join(folder, "src"));
  for (const [module, file] of Object.entries({ commonjs: "src/a.ts", nodenext: "src/b.mts" })) {
    writeFileSync(join(folder, file), program);
    await compile(file, module, folder);
    assert.equal(await run(process.execPath, [file.replace(/ts$/, "js")], folder), "jobs\n");
  }
}

/** The package has no sources or maps, and only the types of its libraries. */
function assertOnlyBuiltFiles(folder: string): void {
  const others = globSync("**/*.*", {
    cwd: folder,
    exclude: ["node_modules", "dist/**/*.{js,cjs}"],
  });
  assert.deepEqual(others.sort(), [
    "README.md",
    "dist/client.d.ts",
    "dist/console/icon.svg",
    "dist/console/index.html",
    "dist/console/style.css",
    "dist/server-testing.d.ts",
    "package.json",
  ]);
  assert.match(readFileSync(join(folder, "dist/LICENSE"), "utf8"), /This package includes yaml/);
}

/** Commands read the version of Node from `process.versions`. */
async function assertRefusesOldNode(path: string): Promise<void> {
  const versions = 'Object.defineProperty(process, "versions", { value: { node: "18.20.8" } });';
  const preload = `--import=data:text/javascript,${encodeURIComponent(versions)}`;
  const { code, stderr } = await ChildProgram.run(process.execPath, [preload, path], { input: "" });
  assert.equal(code, 1);
  const needed = `Quorate needs Node ${engines.node} (see https://nodejs.org).`;
  assert.equal(stderr, `Cannot run on Node 18.20.8: ${needed}\n`);
}

/** The aggregator accepts a sample. */
async function assertAggregates(commands: string, endpoint: string, folder: string): Promise<void> {
  await using aggregator = new ChildProgram(
    join(commands, "quorate-aggregator"),
    [
      `--endpoints=${endpoint}`,
      "--listen-url=http://127.0.0.1:0",
      "--remote-write-url=http://127.0.0.1:1/api/v1/write",
      `--data-dir=${join(folder, "aggregator")}`,
    ],
    { timeoutMillis: 120_000 },
  );
  const [, url = ""] = /"url":"([^"]+)"/.exec(await aggregator.errorOutput(/"serving".*\n/)) ?? [];
  const sample = { tags: { __name__: "jobs" }, timestamp: Date.now() / 1_000, value: 1 };
  const options = { method: "POST", body: JSON.stringify(sample) };
  const response = await fetch(`${url}/api/v1/json/write`, options);
  assert.equal(response.status, 200, await response.text());
  const status: unknown = await (await fetch(`${url}/status`)).json();
  assert.equal(Reflect.get(Object(status), "samples"), 1);
}

/** The agent registers a service, and finds it by a filter and by DNS: each needs a library. */
async function assertDiscovers(commands: string, endpoint: string): Promise<void> {
  await using agent = await startAgent(
    [`--endpoints=${endpoint}`],
    join(commands, "quorate-agent"),
  );
  const body = JSON.stringify({ Name: "web", Address: "127.0.0.2" });
  await fetch(`${agent.url}/v1/agent/service/register`, { method: "PUT", body });
  const found = await fetch(`${agent.url}/v1/catalog/services?filter=ServiceName matches "w.b"`);
  assert.deepEqual(await found.json(), { web: [] });
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${agent.dnsPort}`]);
  assert.deepEqual(await resolver.resolve4("web.service.consul"), ["127.0.0.2"]);
}
