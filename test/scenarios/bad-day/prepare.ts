/** Installs and builds what a day needs, or says what is missing. */
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { buildRelease } from "../../support/earlier-release.ts";
import type { Plan } from "./plan.ts";

const root = join(import.meta.dirname, "../../..");
export const cache = join(root, ".cache/bad-day");
/** The program of the `go` folder. */
export const goProgram = join(cache, "bin/bad-day");
export const etcdctl = join(cache, "bin/etcdctl");
/** Consul's own program, for `consul lock`. */
export const consulProgram = process.env["CONSUL_BINARY"] ?? join(cache, "consul/bin/consul");
/** The directory of this checkout's commands. */
export const currentRelease = join(root, "node_modules/.bin");

export const unshareArguments = [
  "--net",
  "--mount",
  "--pid",
  "--mount-proc",
  "--fork",
  "--kill-child",
];

/** Debian's package for each command. */
const packages = {
  ip: "iproute2",
  ss: "iproute2",
  unshare: "util-linux",
  faketime: "faketime",
  curl: "curl",
  dig: "dnsutils",
  prometheus: "prometheus",
};

/** @throws Error that says what is missing, and how to get it */
export async function prepare({ beginsWithRelease, hosts, witnesses = {} }: Plan): Promise<void> {
  prepareMachine(Object.values(witnesses).flatMap((each) => each.packages ?? []));
  for (const witness of Object.values(witnesses)) witness.install?.();
  if (hosts.clients.length > 0) installConsul();
  await buildGo([".", "tool"]);
  if (beginsWithRelease === undefined) return;
  console.log(`Building the release ${beginsWithRelease}, likewise ...`);
  await buildRelease(beginsWithRelease);
}

/** Installs the rig's packages and some more, and checks that namespaces and Go are there. */
export function prepareMachine(morePackages: readonly string[]): void {
  if (process.platform !== "linux" || process.getuid?.() !== 0) {
    throw new Error("Cannot make namespaces: run it as root on Linux (sudo --preserve-env=PATH)");
  }
  installPackages(morePackages);
  const probe = [...unshareArguments, "ip", "tuntap", "add", "probe", "mode", "tun"];
  const { status, stderr } = spawnSync("unshare", probe, { encoding: "utf8" });
  if (status !== 0) {
    throw new Error(`Cannot make namespaces with a TUN device: ${stderr.trim()}`);
  }
  if (!isInstalled("go")) {
    throw new Error("Cannot build the witnesses: Go is missing; see https://go.dev/doc/install");
  }
}

/** Builds packages of the `go` folder. */
export async function buildGo(targets: readonly string[]): Promise<void> {
  console.log("Building etcd's clients, which takes minutes the first time ...");
  await promisify(execFile)("go", ["build", "-buildvcs=false", "-o", `${cache}/bin/`, ...targets], {
    cwd: join(import.meta.dirname, "go"),
    env: { ...process.env, CGO_ENABLED: "0" },
  });
}

function installPackages(ofWitnesses: readonly string[]): void {
  const missing = Object.entries(packages).flatMap(([command, name]) => {
    return isInstalled(command) ? [] : name;
  });
  missing.push(...ofWitnesses.filter((name) => !hasPackage(name)));
  if (missing.length === 0) return;
  const names = [...new Set(missing)];
  if (!isInstalled("apt-get")) {
    throw new Error(`Cannot play a bad day: install the packages ${names.join(", ")} first`);
  }
  console.log(`Installing ${names.join(", ")} ...`);
  execFileSync("apt-get", ["update", "-qq"]);
  execFileSync("apt-get", ["install", "--yes", "-qq", "--no-install-recommends", ...names]);
}

/** Debian has no package of it. */
function installConsul(): void {
  if (existsSync(consulProgram)) return;
  const installer = ["micromamba", "conda"].find(isInstalled);
  if (installer === undefined || process.env["CONSUL_BINARY"] !== undefined) {
    throw new Error("Cannot find Consul: set CONSUL_BINARY to its path, or install micromamba");
  }
  console.log("Installing Consul from conda-forge ...");
  const source = ["--override-channels", "--channel", "conda-forge", "consul=1.7.3"];
  execFileSync(installer, ["create", "--yes", "--prefix", join(cache, "consul"), ...source]);
}

function hasPackage(name: string): boolean {
  const query = ["--show", "--showformat=${db:Status-Status}", name];
  return spawnSync("dpkg-query", query, { encoding: "utf8" }).stdout === "installed";
}

function isInstalled(command: string): boolean {
  return spawnSync("sh", ["-c", `command -v ${command}`]).status === 0;
}
