/**
 * One node of Kubernetes with its control plane, in the namespaces that namespaces.sh has prepared.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { generateKeyPairSync, randomUUID } from "node:crypto";
import * as fs from "node:fs";
import { dirname } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { ChildProgram } from "../../support/child-program.ts";

/** The address of the API server, the cluster's DNS and the receivers of samples. */
export const nodeAddress = "10.9.0.1";
/** Has etcd, etcdctl and rclone. By default it only sleeps, as each pod's first container must. */
export const toolsImage = "localhost/tools:1";

const home = "/run/node";
const kubeconfig = `${home}/.kube/config`;
const podNetwork = "10.244.0.0/24";
/** Volumes are never reused, so that a lost one stays lost. */
const volumeCount = 140;

/** Runs a command that must succeed, and returns its output. */
export async function run(command: readonly string[], input = ""): Promise<string> {
  const [program = "", ...words] = command;
  const options = { input, timeoutMillis: 300_000 };
  const { code, stdout, stderr } = await ChildProgram.run(program, words, options);
  assert.ok(code === 0, `${command.join(" ")} ended with ${code}:\n${stdout}${stderr}`);
  return stdout;
}

/** Tries once a second until `attempt` succeeds. @throws Error with its last failure */
export async function eventually<T>(
  seconds: number,
  what: string,
  attempt: () => T | Promise<T>,
): Promise<T> {
  for (const end = Date.now() + seconds * 1_000; ; await pause(1_000)) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() > end) throw new Error(`Waited ${seconds} s in vain for ${what}: ${error}`);
    }
  }
}

/** Starts the node, which ends with its namespaces. @param images - Files in Docker's format. */
export async function startNode(images: readonly string[]): Promise<void> {
  assert.equal(
    process.env["HOME"],
    home,
    "Cannot start a node here: run npm run scenario -- kubelet",
  );
  await Promise.all([startControlPlane(), startRuntime(images)]);
  const kubelet = write("kubelet.json", {
    apiVersion: "kubelet.config.k8s.io/v1beta1",
    kind: "KubeletConfiguration",
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: "AlwaysAllow" },
    cgroupsPerQOS: false,
    enforceNodeAllocatable: [],
    failCgroupV1: false,
    failSwapOn: false,
    oomScoreAdj: 0,
    featureGates: { KubeletInUserNamespace: true },
    clusterDNS: [nodeAddress],
    clusterDomain: "cluster.local",
    resolvConf: "",
    volumePluginDir: `${home}/plugins`,
    containerRuntimeEndpoint: "unix:///run/containerd/containerd.sock",
  });
  start("kubelet", { kubeconfig, config: kubelet, "node-ip": nodeAddress });
  start("kube-proxy", {
    kubeconfig,
    "cluster-cidr": podNetwork,
    // These would change the host's settings.
    "conntrack-max-per-core": 0,
    "conntrack-tcp-timeout-established": 0,
    "conntrack-tcp-timeout-close-wait": 0,
    "oom-score-adj": 0,
  });
  const zone = `.:53 {\nerrors\nbind ${nodeAddress}\nkubernetes cluster.local {\nkubeconfig ${kubeconfig} node\n}\n}\n`;
  start("coredns", { conf: write("Corefile", zone) });
  await createVolumes();
  await eventually(120, "the node", () =>
    run(["kubectl", "wait", "--for=condition=Ready", "node/node"]),
  );
  setInterval(keepLogs, 1_000).unref();
}

async function startControlPlane(): Promise<void> {
  const token = randomUUID();
  const cluster = { server: `https://${nodeAddress}:6443`, "insecure-skip-tls-verify": true };
  write(".kube/config", {
    apiVersion: "v1",
    kind: "Config",
    "current-context": "node",
    clusters: [{ name: "node", cluster }],
    users: [{ name: "node", user: { token } }],
    contexts: [{ name: "node", context: { cluster: "node", user: "node" } }],
  });
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const key = write("accounts.key", privateKey.export({ type: "pkcs1", format: "pem" }).toString());
  start("etcd", { "data-dir": "/var/lib/etcd" });
  start("kube-apiserver", {
    "etcd-servers": "http://127.0.0.1:2379",
    "cert-dir": `${home}/certificates`,
    "advertise-address": nodeAddress,
    "service-cluster-ip-range": "10.96.0.0/16",
    "token-auth-file": write("tokens.csv", `${token},admin,1,system:masters\n`),
    "service-account-key-file": key,
    "service-account-signing-key-file": key,
    "service-account-issuer": cluster.server,
    "kubelet-preferred-address-types": "InternalIP",
  });
  await eventually(180, "the API server", () => run(["kubectl", "get", "--raw=/readyz"]));
  const alone = { kubeconfig, "leader-elect": false, "secure-port": 0 };
  start("kube-scheduler", alone);
  start("kube-controller-manager", {
    ...alone,
    "service-account-private-key-file": key,
    "root-ca-file": `${home}/certificates/apiserver.crt`,
    "flex-volume-plugin-dir": `${home}/plugins`,
    "node-monitor-grace-period": "5m",
    "pvclaimbinder-sync-period": "2s",
    // Otherwise a rolling update can pause for twice its minReadySeconds.
    "min-resync-period": "4s",
  });
}

async function startRuntime(images: readonly string[]): Promise<void> {
  const ipam = { type: "host-local", subnet: podNetwork };
  const bridge = { type: "bridge", isDefaultGateway: true, hairpinMode: true, ipam };
  write("cni/pods.conflist", { cniVersion: "0.4.0", name: "pods", plugins: [bridge] });
  const config = `version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${toolsImage}"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "${home}/cni" }
`;
  start("containerd", { config: write("containerd.toml", config) });
  await eventually(60, "containerd", () => run(["ctr", "version"]));
  for (const image of [...images, await makeToolsImage(images[0] ?? "")])
    await run(["ctr", "--namespace=k8s.io", "images", "import", image]);
}

/** No registry can be reached, so {@link toolsImage} is made of another image. */
async function makeToolsImage(image: string): Promise<string> {
  const folder = "/var/lib/tools";
  fs.mkdirSync(`${folder}/usr/bin`, { recursive: true });
  await run(["tar", "-xf", image, "-C", folder]);
  await run(["sh", "-c", `cp -L $(which etcd etcdctl rclone) ${folder}/usr/bin`]);
  await run(["tar", "-cf", `${folder}/tools.tar`, "-C", folder, "usr"]);
  const read = (name: string) => JSON.parse(fs.readFileSync(`${folder}/${name}`, "utf8"));
  const [{ Config, Layers }] = read("manifest.json");
  const { history: _, rootfs, ...rest } = read(Config);
  const [digest] = (await run(["sha256sum", `${folder}/tools.tar`])).split(" ");
  const config = {
    ...rest,
    rootfs: { ...rootfs, diff_ids: [...rootfs.diff_ids, `sha256:${digest}`] },
    config: { Entrypoint: ["/bin/sleep", "infinity"], Env: ["PATH=/usr/bin:/bin"] },
  };
  const layers = [...Layers, "tools.tar"];
  const manifest = [{ Config: "tools.json", RepoTags: [toolsImage], Layers: layers }];
  fs.writeFileSync(`${folder}/tools.json`, JSON.stringify(config));
  fs.writeFileSync(`${folder}/manifest.json`, JSON.stringify(manifest));
  await run([
    "tar",
    "-cf",
    `${folder}.tar`,
    "-C",
    folder,
    "manifest.json",
    "tools.json",
    ...layers,
  ]);
  return `${folder}.tar`;
}

async function createVolumes(): Promise<void> {
  const anyNode = { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "Exists" }] };
  const items = Array.from({ length: volumeCount }, (_, number) => {
    const path = `/var/lib/volumes/${number}`;
    fs.mkdirSync(path, { recursive: true });
    const spec = {
      capacity: { storage: "20Gi" },
      accessModes: ["ReadWriteOnce"],
      local: { path },
      nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } },
    };
    return { apiVersion: "v1", kind: "PersistentVolume", metadata: { name: `v${number}` }, spec };
  });
  const list = { apiVersion: "v1", kind: "List", items };
  await run(["kubectl", "create", "--filename=-"], JSON.stringify(list));
}

/** The kubelet deletes the logs of a pod with it. A second link keeps them. */
function keepLogs(): void {
  for (const path of filesBelow("/var/log/pods")) {
    const kept = `/var/log/${path.split("/").slice(4).join("_")}`;
    if (!fs.existsSync(kept)) fs.link(path, kept, () => undefined);
  }
}

function filesBelow(folder: string): readonly string[] {
  try {
    const names = fs.readdirSync(folder, { recursive: true, encoding: "utf8" });
    return names.filter((name) => name.endsWith(".log")).map((name) => `${folder}/${name}`);
  } catch {
    // A pod's folder has just been deleted.
    return [];
  }
}

/** Starts a program that ends with the node. @param command - The words before its flags. */
export function start(
  program: string,
  flags: Readonly<Record<string, string | number | boolean>>,
  command: readonly string[] = [],
): void {
  const log = fs.openSync(`/var/log/${program}.log`, "w");
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const env = { PATH: process.env["PATH"], HOME: home };
  spawn(program, [...command, ...words], { env, cwd: home, stdio: ["ignore", log, log] }).unref();
}

/** Writes a file that ends with the node, and returns its path. */
export function write(name: string, content: string | object): string {
  const path = `${home}/${name}`;
  fs.mkdirSync(dirname(path), { recursive: true });
  const text = typeof content === "string" ? content : JSON.stringify(content);
  fs.writeFileSync(path, text, { mode: 0o600 });
  return path;
}
