/** Helm and a real API server, with a member as its etcd, judge deploy/helm and deploy/kubernetes. */
import assert from "node:assert/strict";
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { connect } from "@quorate/client";
import { ChildProgram, type ProgramEnd } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import * as manifests from "../support/manifests.ts";
import * as checks from "../support/pod-checks.ts";
import { Pods } from "../support/pods.ts";

const binaries = process.env["KUBERNETES_BINARIES"] ?? "";
const skip =
  binaries === "" && "KUBERNETES_BINARIES names no folder with kube-apiserver, kubectl and helm";
const { chartDirectory: chart, manifestsDirectory, exampleReceiver } = manifests;

/** The configuration of kubectl and Helm. It is never the user's own, so they reach none of the user's clusters. */
let kubeconfig = "/dev/null";

function run(program: "helm" | "kubectl", ...words: readonly string[]): Promise<ProgramEnd> {
  return ChildProgram.run(join(binaries, program), ["--namespace=quorate", ...words], {
    environment: { KUBECONFIG: kubeconfig, KUBECACHEDIR: join(kubeconfig, "../cache") },
    timeoutMillis: 120_000,
  });
}

/** Runs a program that must succeed without a warning, and returns its output. */
async function output(...command: Parameters<typeof run>): Promise<string> {
  const { code, stdout, stderr } = await run(...command);
  assert.deepEqual({ code, stderr }, { code: 0, stderr: "" }, stdout);
  return stdout;
}

describe("the chart", { skip }, () => {
  test("passes helm lint", async () => {
    for (const values of ["receiver=", "receiver=none,router.replicas=2", "security.enabled=false"])
      await output("helm", "lint", "--strict", chart, `--set=${values}`);
  });

  test("renders the plain manifests", async () => {
    const values = `--set=receiver=${exampleReceiver},security.createSecrets=false`;
    for (const name of manifests.renderedFiles) {
      const only = `--show-only=templates/${name}`;
      const rendered = await output("helm", "template", "quorate", chart, values, only);
      const expected = `${manifests.renderedHeading()}${rendered.trimEnd()}\n`;
      const path = join(manifestsDirectory, name);
      if (process.env["REWRITE"] === "1") writeFileSync(path, expected);
      assert.equal(readFileSync(path, "utf8"), expected);
    }
  });

  test("turns settings into flags", async () => {
    const settings = {
      member: { "quota-backend-bytes": 2 ** 32, cors: ["a", "b"], "backup-dir": "" },
      agent: { "node-meta": ["a=1", "b=2"] },
    };
    const values = Object.entries(settings).map(
      ([role, each]) => `--set-json=${role}.settings=${JSON.stringify(each)}`,
    );
    const rendered = await output("helm", "template", "quorate", chart, ...values);
    for (const flag of [
      "quota-backend-bytes=4294967296",
      "cors=a,b",
      "node-meta=a=1",
      "node-meta=b=2",
    ])
      assert.ok(rendered.includes(`"--${flag}"`), flag);
    assert.doesNotMatch(rendered, /--backup-dir/);
  });

  test("rejects values that would not work", async () => {
    for (const [values, complaint] of [
      ["member.replica=5", /additional propert.*replica/i],
      ["receiver=storage:9090", /receiver/],
      ["router.replicas=2", /set receiver, too/],
      ["agent.settings.prefix=/a/", /made for the default prefix/],
      ["member.settings.config-file=/a", /would ignore all/],
      ["clients.shop.write={shop/*}", /no wildcard/],
      ["clients.root.read={a}", /are taken/],
    ] as const) {
      const { code, stderr } = await run("helm", "template", "quorate", chart, `--set=${values}`);
      assert.equal(code, 1, values);
      assert.match(stderr, complaint);
    }
  });
});

/** Starts an API server that listens on loopback, and has no node, webhook or other server to call. */
function startApiServer(store: ClusterProcesses, port: number, token: string): ChildProgram {
  const [key, tokens] = [join(store.directory, "key.pem"), join(store.directory, "tokens.csv")];
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  writeFileSync(key, privateKey.export({ type: "pkcs1", format: "pem" }));
  writeFileSync(tokens, `${token},admin,1,system:masters\n`);
  return new ChildProgram(
    join(binaries, "kube-apiserver"),
    [
      `--etcd-servers=http://${store.member(0).endpoint}`,
      "--bind-address=127.0.0.1",
      "--advertise-address=127.0.0.1",
      "--endpoint-reconciler-type=none",
      `--secure-port=${port}`,
      `--cert-dir=${store.directory}`,
      `--token-auth-file=${tokens}`,
      "--authorization-mode=RBAC",
      "--service-cluster-ip-range=10.96.0.0/24",
      "--service-account-issuer=https://127.0.0.1",
      `--service-account-key-file=${key}`,
      `--service-account-signing-key-file=${key}`,
    ],
    { timeoutMillis: 120_000 },
  );
}

function writeKubeconfig(directory: string, port: number, token: string): void {
  const cluster = {
    server: `https://127.0.0.1:${port}`,
    "certificate-authority": join(directory, "apiserver.crt"),
  };
  const config = {
    "current-context": "test",
    contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
    clusters: [{ name: "test", cluster }],
    users: [{ name: "test", user: { token } }],
  };
  kubeconfig = join(directory, "kubeconfig");
  writeFileSync(kubeconfig, JSON.stringify(config), { mode: 0o600 });
}

async function stored(kinds: string): Promise<readonly manifests.Resource[]> {
  const list = await output("kubectl", "get", kinds, "--selector=owner!=helm", "--output=json");
  return (JSON.parse(list) as { items: manifests.Resource[] }).items;
}

/** Runs a command, and lists the secrets that it has added or changed. */
async function secretsChangedBy(...command: Parameters<typeof run>): Promise<readonly string[]> {
  const before = new Set((await stored("secrets")).map(({ data }) => JSON.stringify(data)));
  await output(...command);
  return (await stored("secrets"))
    .filter(({ data }) => !before.has(JSON.stringify(data)))
    .map(({ metadata }) => metadata.name.replace("quorate-", ""));
}

const workloads = "statefulsets,daemonsets,jobs,services,configmaps,secrets";
const upgrade = ["upgrade", "quorate", chart, "--reuse-values"];
const values = `--set=receiver=${exampleReceiver},router.replicas=2,clients.shop.write={shop/}`;
let store: ClusterProcesses;
let server: ChildProgram;

describe("an API server", { skip }, () => {
  before(async () => {
    store = await ClusterProcesses.start(1);
    const [port = 0] = await freePorts(1);
    const token = randomUUID();
    server = startApiServer(store, port, token);
    await server.errorOutput(/Serving securely/);
    writeKubeconfig(store.directory, port, token);
    await until(120_000, "the API server", async () => {
      return (await run("kubectl", "get", "--raw=/readyz")).code === 0 || undefined;
    });
  });
  after(async () => {
    await server[Symbol.asyncDispose]();
    await store[Symbol.asyncDispose]();
  });

  test("accepts the plain manifests, strictly and at the restricted level", checkPlainManifests);
  test(
    "accepts the chart, keeps its secrets over upgrades and a new installation, and renews what is due",
    checkSecrets,
  );

  test("rejects an upgrade that would stop the store", async () => {
    for (const [change, complaint] of [
      ["member.replicas=1", /1 of 3 members are no majority/],
      ["security.enabled=false", /could no longer reach each other/],
    ] as const) {
      const words = ["upgrade", "quorate", chart, `--set=${change}`];
      assert.match((await run("helm", ...words)).stderr, complaint);
    }
  });

  test("stores pods that serve with the chart's secrets, and grow to five members", checkPods);
  test("records the cluster once a member was ready, for good and without a restart", checkRecord);
});

async function checkPlainManifests(): Promise<void> {
  const apply = (folder: string) =>
    ["kubectl", "apply", "-k", folder, "--validate=strict", "--warnings-as-errors"] as const;
  for (const outcome of ["created", "unchanged|configured"]) {
    const stdout = await output(...apply(manifestsDirectory));
    assert.match(stdout, new RegExp(`^statefulset.apps/quorate (${outcome})$`, "m"));
  }
  await using client = connect({ endpoints: store.endpoints });
  assert.ok(await client.get("/registry/daemonsets/quorate/quorate-agent"));

  // Both checks are in force.
  const copy = join(store.directory, "manifests");
  for (const [right, wrong, complaint] of [
    ["readOnlyRootFilesystem", "readOnlyRootFileSystem", /unknown field/],
    ["runAsNonRoot: true", "runAsNonRoot: false", /violate PodSecurity "restricted/],
  ] as const) {
    cpSync(manifestsDirectory, copy, { recursive: true });
    const path = join(copy, "members.yaml");
    writeFileSync(path, readFileSync(path, "utf8").replace(right, wrong));
    const { code, stderr } = await run(...apply(copy));
    assert.equal(code, 1);
    assert.match(stderr, complaint);
  }
  // The namespace stays, with its level of pod security.
  const files = manifests.renderedFiles.map((name) => `--filename=${manifestsDirectory}/${name}`);
  await output("kubectl", "delete", ...files);
}

async function checkPods(): Promise<void> {
  await using pods = new Pods();
  const received = await checks.startReceiver(pods);
  const serve = async (started: readonly string[]): Promise<void> => {
    for (const name of started) pods.start(name);
    const { code, stderr } = await pods.runJob();
    assert.equal(code, 0, stderr);
    await checks.ready(pods);
    await checks.checkDiscovery(pods);
    await checks.checkSamples(pods, ["quorate-router"], received);
  };
  await pods.apply(await stored(workloads));
  await serve(pods.names);
  await checks.succeeds(pods, "quorate-0", "user get shop --detail", /shop\//);

  await output("helm", ...upgrade, "--set=member.replicas=5");
  await pods.apply(await stored(workloads));
  await serve(["quorate-3", "quorate-4"]);
  await checks.succeeds(pods, "quorate-4", "status --exit-code", /5 of 5 voters/);
  const { stdout } = await pods.quoratectl("quorate-0", "doctor --output json");
  const { findings } = JSON.parse(stdout) as { findings: { code: string; severity: string }[] };
  // All pods share the disk of this machine.
  assert.deepEqual(
    findings.filter(({ code, severity }) => severity !== "notice" && code !== "disk-slow"),
    [],
  );
}

async function checkRecord(): Promise<void> {
  const field = (resource: string, path: string): Promise<string> =>
    output("kubectl", "get", resource, `--output=jsonpath={${path}}`);
  const state = (): Promise<string> => field("configmap/quorate-state", ".data.cluster");
  await output("helm", ...upgrade);
  assert.equal(await state(), "new");
  const pods = await field("statefulset/quorate", ".spec.template");
  const ready = '--patch={"status": {"replicas": 3, "readyReplicas": 1}}';
  await output("kubectl", "patch", "statefulset/quorate", "--subresource=status", ready);
  await output("helm", ...upgrade);
  assert.equal(await state(), "existing");
  assert.equal(await field("statefulset/quorate", ".spec.template"), pods);
  await output("helm", "uninstall", "quorate");
  const notes = await output("helm", "install", "quorate", chart, values);
  assert.match(notes, /helm upgrade quorate deploy\/helm -n quorate --reuse-values/);
  assert.equal(await state(), "existing");
}

async function checkSecrets(): Promise<void> {
  const install = ["install", "quorate", chart, values];
  await output("helm", ...install);
  assert.deepEqual(await secretsChangedBy("helm", ...upgrade), []);
  const due = ["annotate", "--overwrite", "secret/quorate-agent", "quorate/renew-after=1"];
  await output("kubectl", ...due, "--field-manager=helm");
  assert.deepEqual(await secretsChangedBy("helm", ...upgrade, "--force-conflicts"), ["agent"]);
  const named = ["agent", "aggregator", "member", "peer", "router"];
  assert.deepEqual(await secretsChangedBy("helm", ...upgrade, "--set=clusterDomain=other"), named);
  await output("helm", "uninstall", "quorate");
  const issued = [...named, "client-shop", "prometheus", "root"].sort();
  assert.deepEqual(await secretsChangedBy("helm", ...install), issued);
}
