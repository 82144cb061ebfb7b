/**
 * `npm run scenario -- kubelet`: builds the images, and runs chart.test.ts in namespaces of its own. So no
 * packet can leave, and the kernel removes all processes, mounts and devices at its end.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { buildRelease } from "../../support/earlier-release.ts";
import { nodeAddress } from "./node.ts";

const root = join(import.meta.dirname, "../../..");
const logs = join(root, ".cache/kubelet");
const { KUBERNETES_BINARIES = "", QUORATE_IMAGE } = process.env;
const binaries = resolve(KUBERNETES_BINARIES);

const lacks = [
  ...["kube-apiserver", "kubelet", "kubectl", "helm", "etcd", "coredns", "rclone", "weed"].map(
    (name) => join(binaries, name),
  ),
  ...["bin/containerd", "sbin/runc", "lib/cni/bridge", "sbin/iptables"].map((at) => `/usr/${at}`),
].filter((path) => !existsSync(path));
if (process.getuid?.() !== 0) lacks.push("the rights of root");
if (lacks.length > 0) {
  console.error(`Cannot start a node without ${lacks.join(", ")}: see test/README.md`);
  process.exit(2);
}

const earlier = join(await buildRelease("d54901d7"), "../..");
const environment = {
  PATH: `${binaries}:/usr/sbin:/usr/bin:/sbin:/bin`,
  EARLIER_CHART: join(earlier, "deploy/helm"),
  EARLIER_IMAGE: findImage(earlier) ?? buildImage(earlier),
  QUORATE_IMAGE: QUORATE_IMAGE === undefined ? buildImage(root) : resolve(QUORATE_IMAGE),
};
rmSync(logs, { recursive: true, force: true });
mkdirSync(logs);
const namespaces = ["--net", "--mount", "--pid", "--uts", "--ipc", "--mount-proc"];
const { status } = spawnSync(
  "setpriv",
  [
    // The node ends with this process, however that ends.
    ...["--pdeathsig=KILL", "unshare", ...namespaces, "--fork", "--kill-child"],
    ...[join(import.meta.dirname, "namespaces.sh"), logs, nodeAddress],
    ...[process.execPath, "--test-reporter=spec", ...process.argv.slice(2)],
    join(import.meta.dirname, "chart.test.ts"),
  ],
  { env: environment, stdio: ["ignore", "inherit", "inherit"] },
);
if (status !== 0) console.error(`The logs of the node and of all pods are in ${logs}`);
process.exitCode = status ?? 1;

function buildImage(clone: string): string | undefined {
  execFileSync("npm", ["run", "release", "--", "image"], { cwd: clone, stdio: "inherit" });
  return findImage(clone);
}

function findImage(clone: string): string | undefined {
  const folder = join(clone, ".cache/release");
  // The checksums are written last.
  const names = existsSync(join(folder, "SHA256SUMS")) ? readdirSync(folder) : [];
  return names.map((name) => join(folder, name)).find((path) => path.endsWith(".image.tar"));
}
