/**
 * Helm and a real API server, with a member as its etcd, judge deploy/helm and deploy/kubernetes.
 */
import assert from "node:assert/strict";
import { randomUUID, X509Certificate } from "node:crypto";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { connect } from "@quorate/client";
import { parse, parseAllDocuments } from "yaml";
import { goneEntranceMillis } from "../../packages/aggregator/src/model/times.ts";
import { binaries, startApiServer, writeKubeconfig } from "../support/api-server.ts";
import { ChildProgram, type ProgramEnd } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import * as manifests from "../support/manifests.ts";
import * as checks from "../support/pod-checks.ts";
import { Pods } from "../support/pods.ts";
import { checkAggregatorAlone } from "./kubernetes-alone.ts";

const skip =
  binaries === "" && "KUBERNETES_BINARIES names no folder with kube-apiserver, kubectl and helm";
const { chartDirectory: chart, manifestsDirectory, exampleReceiver } = manifests;

/**
 * The configuration of kubectl and Helm. It is never the user's own, so they reach none of the
 * user's clusters.
 */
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

/** Values that turn on all that the chart has. */
const everything =
  "receiver=none,router.replicas=2,clients.shop.write={shop/},security.certManager=true," +
  "networkPolicy.enabled=true,monitoring.podMonitor=true,member.podLabels.team=a,userId=none";
const alerts = join(chart, "../alerts.yaml");

/** Renders the chart as Argo CD does. */
function render(...words: readonly string[]): Promise<string> {
  return output(
    "helm",
    "template",
    "quorate",
    chart,
    "--set=security.createSecrets=false",
    ...words,
  );
}

let parent: string | undefined;
const parentChart = (): string =>
  (parent ??= manifests.writeParentChart(mkdtempSync(join(tmpdir(), "quorate-chart-"))));
after(() => parent && rmSync(parent, { recursive: true }));

function resourcesIn(text: string, kind: string): readonly manifests.Resource[] {
  const all = parseAllDocuments(text).map((each) => each.toJS() as manifests.Resource | null);
  return all.flatMap((each) => (each?.kind === kind ? [each] : []));
}

describe("the chart", { skip }, () => {
  test("passes helm lint", async () => {
    for (const values of [
      "receiver=",
      "receiver=none,router.replicas=2",
      "security.enabled=false",
      everything,
      "receiver=none,alone.rulesConfigMap=mine",
    ]) {
      const { code, stdout, stderr } = await run(
        "helm",
        "lint",
        "--strict",
        chart,
        `--set=${values}`,
      );
      // The linter sees no cluster. It notes the chart's refusal to make secrets, and goes on.
      const others = stderr.replace(/^level=INFO .*would replace them each time.*\n/, "");
      assert.deepEqual({ code, others }, { code: 0, others: "" }, stdout);
    }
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

  test("takes a router that is not ready out of its service before windows stop waiting for it", async () => {
    const sets = resourcesIn(await render("--set=receiver=none,router.replicas=2"), "StatefulSet");
    const routers = sets.find(({ metadata }) => metadata.name === "quorate-router");
    const { periodSeconds = 10, failureThreshold = 3 } =
      routers?.spec?.template?.spec.containers[0]?.readinessProbe ?? {};
    assert.ok(1_000 * periodSeconds * failureThreshold < goneEntranceMillis);
  });

  test("renders no more than one aggregator needs, whoever makes its secrets", async () => {
    const alone = "--set=receiver=none,alone.rulesConfigMap=mine,security.createSecrets=true";
    const open = await render(alone, "--set=security.enabled=false,monitoring.podMonitor=true");
    const kinds = open.match(/(?<=^kind: ).*/gm)?.sort();
    assert.deepEqual(kinds, ["PodDisruptionBudget", "PodMonitor", "Service", "StatefulSet"]);
    assert.match(open, /configMap: \{ name: "mine"/);
    const managed = await render(alone, "--set=security.certManager=true");
    assert.deepEqual(
      resourcesIn(managed, "Certificate").map(({ metadata }) => metadata.name),
      ["quorate-ca", "quorate-aggregator", "quorate-prometheus"],
    );
    assert.match(managed, /setup.mjs","quorate","","quorate-passwords\/sender-token"\]/);
  });

  test("turns settings into flags", async () => {
    const settings = {
      member: { "quota-backend-bytes": 2 ** 32, cors: ["a", "b"], "backup-dir": "" },
      agent: { "node-meta": ["a=1", "b=2"] },
    };
    const values = Object.entries(settings).map(
      ([role, each]) => `--set-json=${role}.settings=${JSON.stringify(each)}`,
    );
    const rendered = await render(...values);
    for (const flag of [
      "quota-backend-bytes=4294967296",
      "cors=a,b",
      "node-meta=a=1",
      "node-meta=b=2",
    ])
      assert.ok(rendered.includes(`"--${flag}"`), flag);
    assert.doesNotMatch(rendered, /--backup-dir/);
  });

  test("passes the usual fields of a pod through", async () => {
    const container = {
      envFrom: [{ secretRef: { name: "proxy" } }],
      env: [{ name: "NODE_EXTRA_CA_CERTS", value: "/ca/ca.crt" }],
      volumeMounts: [{ name: "ca", mountPath: "/ca" }],
    };
    const lists = {
      volumes: [{ name: "ca", configMap: { name: "ca" } }],
      initContainers: [{ name: "first" }],
    };
    const values = {
      ...container,
      ...lists,
      serviceAccountName: "writer",
      extraContainers: [{ name: "side" }],
    };
    const rendered = await render(
      "--set=receiver=none",
      `--set-json=aggregator=${JSON.stringify(values)}`,
      "-s=templates/aggregators.yaml",
    );
    const { spec } = Object(resourcesIn(rendered, "StatefulSet")[0]).spec.template;
    assert.deepEqual([spec.serviceAccountName, spec.containers[1]], ["writer", { name: "side" }]);
    for (const [holder, fields] of [
      [spec.containers[0], container],
      [spec, lists],
    ])
      for (const [name, list] of Object.entries(fields))
        assert.deepEqual(holder[name].slice(-1), list, name);
  });

  test("renders the same text twice, with a certificate for everybody and the shipped alerts", async () => {
    const words = [
      `--set=${everything},security.createSecrets=true`,
      `--set-file=monitoring.alerts=${alerts}`,
    ];
    const text = await render(...words);
    assert.equal(await render(...words), text);
    assert.deepEqual(
      resourcesIn(text, "Certificate")
        .map(({ metadata }) => metadata.name.replace("quorate-", ""))
        .join(" "),
      "ca peer-ca agent aggregator client-shop member peer prometheus root router",
    );
    assert.deepEqual(
      resourcesIn(text, "PrometheusRule")[0]?.spec,
      parse(readFileSync(alerts, "utf8")),
    );
    assert.match(text, /credentials: \{ name: quorate-token-prometheus, key: token/);
    assert.doesNotMatch(text, /runAsUser|runAsGroup|fsGroup:|^kind: Secret/m);
  });

  test("as a dependency, has names of its own, and obeys enabled and global", async () => {
    const values = `etcd.${everything.replaceAll(",", ",etcd.")}`;
    const embed = (more: string) =>
      output("helm", "template", "cart", parentChart(), `--set=${values},${more}`);
    const global =
      "imageRegistry=mirror:5000,global.imagePullSecrets={key},global.storageClass=fast";
    const text = await embed(`etcd.image.repository=other.example/team/quorate,global.${global}`);
    assert.doesNotMatch(text, /cart(?!-etcd)/);
    for (const line of ['image: "mirror:5000/team/quorate:', '- name: "key"', 'ClassName: "fast"'])
      assert.ok(text.includes(line), line);
    for (const [more, name] of [
      ["etcd.nameOverride=kv", "cart-kv"],
      ["etcd.nameOverride=art", "cart"],
      ["etcd.fullnameOverride=kv", "kv"],
    ] as const)
      assert.equal(await embed(more), await embed(`etcd.fullnameOverride=${name}`));
    const sidecar = "etcd.member.backupSidecar.image=a/b:1,etcd.member.backupSidecar.command=copy";
    assert.match(await embed(`${sidecar},global.${global}`), /image: "mirror:5000\/a\/b:1"/);
    assert.doesNotMatch(await embed("etcd.enabled=false"), /etcd/);
  });

  test("as a dependency, accepts the parent's values unless they contradict its own", async () => {
    const embed = (more: string) =>
      run("helm", "template", "cart", parentChart(), `--set=etcd.security.enabled=false,${more}`);
    assert.equal((await embed("etcd.prefix=/a,etcd.service.port=1,etcd.replicaCount=3")).code, 0);
    assert.match((await embed("etcd.networkpolicy.enabled=true")).stderr, /expected networkPolicy/);
    for (const plain of ["etcd.auth=true,etcd.persistence=false", "etcd.auth.rbac=false"])
      assert.equal((await embed(plain)).code, 0, plain);
    assert.match((await embed("etcd.replicaCount=5")).stderr, /the same in member.replicas/);
    assert.match((await embed("etcd.member.replica=5")).stderr, /additional propert.*replica/i);
  });

  test("renders the same text twice without security, and lets the job make the join token", async () => {
    const words = ["--set=security.enabled=false,security.createSecrets=true"];
    const text = await render(...words);
    assert.equal(await render(...words), text);
    assert.match(text, /"quorate-passwords\/join-token"/);
  });

  test("gives root the password that the values name, whoever makes the other secrets", async () => {
    const secretOf = (text: string) =>
      /name: (\S+), items: \[\{ key: root-password/.exec(text)?.[1];
    assert.equal(secretOf(await render("--set=security.existingSecret=mine")), "mine");
    const text = await render("--set=security.rootPassword=chosen");
    const [secret] = resourcesIn(text, "Secret");
    assert.deepEqual(secret?.data, { "root-password": btoa("chosen") });
    assert.equal(secretOf(text), secret?.metadata.name);
  });

  test("rejects values that would not work", async () => {
    for (const [values, complaint] of [
      ["member.replica=5", /additional propert.*replica/i],
      ["recevier=none", /recevier: the chart has no such value/],
      ["security.rootPassword=a,security.existingSecret=b", /remove one of them/],
      ["receiver=storage:9090", /receiver/],
      ["alone.rulesConfigMap=mine", /needs a place for its results/],
      ["receiver=none,alone.rules=rules.yaml", /expected the text of a rule file/],
      ["receiver=none,alone.rules=a,alone.rulesConfigMap=b", /takes the place of alone.rules/],
      ["receiver=none,alone.rulesConfigMap=mine,router.replicas=2", /this needs members/],
      ["router.replicas=2", /set receiver, too/],
      ["agent.settings.prefix=/a/", /made for the default prefix/],
      ["member.settings.config-file=/a", /would ignore all/],
      ["clients.shop.write={shop/*}", /no wildcard/],
      ["clients.root.read={a}", /are taken/],
      ["monitoring.alerts=deploy/alerts.yaml", /found no groups/],
      ["enabled=false", /condition: quorate.enabled/],
      ["fullnameOverride=Shop_Store", /becomes the name of services/],
      ["security.enabled=false,security.rootPassword=a", /no passwords without/],
      ["security.clientAuth=password,clients.shop.read={a}", /they get certificates/],
      ["security.certificateDays=90", /only cert-manager renews/],
      ["agent.tokens={Traefik}", /tokens/],
      ["agent.tokens={traefik},monitoring.podMonitor=true", /add prometheus/],
      ["member.backupSidecar.image=a", /command/],
      ["security.createSecrets=true", /would replace them each time/],
      ["member.podAnnotations.scrape=true", /podAnnotations/],
    ] as const) {
      const { code, stderr } = await run(
        "helm",
        "template",
        "quorate",
        chart,
        `--set=security.createSecrets=false,${values}`,
      );
      assert.equal(code, 1, values);
      assert.match(stderr, complaint);
    }
    const { stderr } = await run(
      "helm",
      "template",
      "no",
      chart,
      "--set=security.certManager=true",
    );
    assert.match(stderr, /does not read the release's name "no" as text/);
  });
});

/**
 * Starts an API server that listens on loopback, and has no node, webhook or other server to call.
 */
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

const workloads = "statefulsets,daemonsets,deployments,jobs,services,configmaps,secrets";
const upgrade = ["upgrade", "quorate", chart, "--reuse-values"];
const values = `--set=receiver=${exampleReceiver},router.replicas=2,clients.shop.write={shop/}`;
let store: ClusterProcesses;
let server: ChildProgram;
let serverPort = 0;

describe("an API server", { skip }, () => {
  before(async () => {
    store = await ClusterProcesses.start(1);
    [serverPort = 0] = await freePorts(1);
    const token = randomUUID();
    server = startApiServer(store, serverPort, token);
    await server.errorOutput(/Serving securely/);
    kubeconfig = writeKubeconfig(store.directory, serverPort, token);
    await until(120_000, "the API server", async () => {
      return (await run("kubectl", "get", "--raw=/readyz")).code === 0 || undefined;
    });
  });
  after(async () => {
    await server[Symbol.asyncDispose]();
    await store[Symbol.asyncDispose]();
  });

  test("accepts the plain manifests, strictly and at the restricted level", checkPlainManifests);
  test("runs one aggregator alone, whose totals outlast a change of its rules", checkAlone);
  test(
    "accepts the chart, keeps its secrets over upgrades and a new installation, and makes no certificate that ends",
    checkSecrets,
  );

  test("keeps root's password while existingSecret names a secret that is not there", async () => {
    for (const name of ["missing", ""]) {
      const change = `--set=security.existingSecret=${name}`;
      assert.deepEqual(await secretsChangedBy("helm", ...upgrade, change), []);
    }
  });

  test("rejects an upgrade that would stop the store", async () => {
    for (const [change, complaint] of [
      ["member.replicas=1", /1 of 3 members are no majority/],
      ["security.enabled=false", /could no longer reach each other/],
      ["receiver=none,alone.rulesConfigMap=mine", /would remove the release's members/],
      ["security.rootPassword=other", /root has another password/],
    ] as const) {
      const words = ["upgrade", "quorate", chart, `--set=${change}`];
      assert.match((await run("helm", ...words)).stderr, complaint);
    }
  });

  test("shrinks to one member by its own advice, and grows again", async () => {
    const resize = (count: number) => [...upgrade, `--set=member.replicas=${count}`];
    const { stderr } = await run("helm", ...resize(1));
    await followAdvice(stderr);
    for (const count of [1, 3]) {
      await output("helm", ...resize(count));
      assert.equal(await field("statefulset/quorate", ".spec.replicas"), String(count));
    }
  });

  test("keeps the names of a dependency of 0.4.0, and takes over no other chart's pods", async () => {
    const embed = (verb: string, release: string, more: string) =>
      run("helm", verb, release, parentChart(), `--set=etcd.agent.enabled=false,${more}`);
    const names = () =>
      output(
        "kubectl",
        "get",
        "statefulsets,services,secrets",
        "--selector=owner!=helm",
        "--output=name",
      );
    // That release named everything as this override does.
    assert.equal((await embed("install", "shop", "etcd.fullnameOverride=shop")).code, 0);
    const before = await names();
    assert.equal((await embed("upgrade", "shop", "etcd.enabled=true")).code, 0);
    assert.equal(await names(), before);
    // The manual's way to grow a volume, or to shrink, deletes the set for a moment.
    await output("kubectl", "delete", "statefulset/shop");
    assert.equal((await embed("upgrade", "shop", "etcd.enabled=true")).code, 0);
    assert.equal(await names(), before);
    const patch =
      '[{"op":"replace","path":"/spec/template/spec/containers/0/name","value":"etcd"}]';
    await output("kubectl", "patch", "statefulset/shop", "--type=json", `--patch=${patch}`);
    const { stderr } = await embed("upgrade", "shop", "etcd.fullnameOverride=shop");
    assert.match(stderr, /belongs to another chart.*first save a snapshot/);
    await output("helm", "uninstall", "shop");
    await output("kubectl", "delete", "secrets", "shop-ca", "shop-peer-ca", "shop-passwords");
  });

  test("records the cluster once a member is ready, for good", checkRecord);
  test(
    "stores pods that serve with the chart's secrets, recover, and grow to five members",
    checkPods,
  );

  test("accepts an upgrade with another size of volume, and says what remains to do", async () => {
    const notes = await output("helm", ...upgrade, "--set=member.storage=16Gi");
    assert.match(notes, /"data" of quorate are still made with 8Gi, not 16Gi/);
  });

  test("keeps the certificates when it stops making them", async () => {
    const own = [...upgrade, "--set=security.createSecrets=false"];
    const { stderr } = await run("helm", ...own);
    const [, names = ""] =
      /annotate secret quorate-\{(.+)\} helm/.exec(stderr) ?? assert.fail(stderr);
    const secrets = names.split(",").map((name) => `quorate-${name}`);
    await output("kubectl", "annotate", "secret", ...secrets, "helm.sh/resource-policy=keep");
    const { length } = await stored("secrets");
    await output("helm", ...own);
    assert.equal((await stored("secrets")).length, length);
  });

  test("with the policy, rejects a rollback to a minority of the members", async () => {
    await output("helm", ...upgrade, "--set=admissionPolicy=always");
    await output("helm", ...upgrade, "--set=member.replicas=11");
    await until(60_000, "the policy", async () => {
      const patch = ["statefulset/quorate", '--patch={"spec":{"replicas":5}}', "--dry-run=server"];
      return (await run("kubectl", "patch", ...patch)).code === 1 || undefined;
    });
    assert.match((await run("helm", "rollback", "quorate")).stderr, /are no majority/);
    assert.equal(await field("statefulset/quorate", ".spec.replicas"), "11");
  });

  test(
    "accepts the rendered chart again and again, but not what would stop the store",
    checkRendered,
  );
});

/** Runs the command with which a refusal ends. */
async function followAdvice(refusal: string): Promise<void> {
  const [, advice = ""] = /: kubectl (.+)/.exec(refusal) ?? assert.fail(refusal);
  await output("kubectl", ...advice.split(" "), "--wait=false");
  // No garbage collector runs, which would release the pods and then do this.
  await output(
    "kubectl",
    "patch",
    "statefulset/quorate",
    '--patch={"metadata":{"finalizers":null}}',
  );
}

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
  assert.equal((await run("kubectl", "delete", ...files)).code, 0);
}

async function checkAlone(): Promise<void> {
  const file = join(store.directory, "rules.yaml");
  const release = async (rules: string): Promise<readonly manifests.Resource[]> => {
    writeFileSync(file, rules);
    const given = [`--set=receiver=${exampleReceiver}`, `--set-file=alone.rules=${file}`];
    await output("helm", "upgrade", "quorate", chart, "--install", "--create-namespace", ...given);
    return await stored(workloads);
  };
  await checkAggregatorAlone(release);
  assert.equal(await field("statefulset/quorate-aggregator", ".metadata.generation"), "1");
  await output("helm", "uninstall", "quorate");
  await output("kubectl", "delete", "secrets", "quorate-ca", "quorate-passwords");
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
  // The members found their cluster before there is a record of it.
  const resources = await stored(workloads);
  await pods.apply(resources.filter(({ metadata }) => metadata.name !== "quorate-state"));
  for (const name of pods.names) pods.start(name);
  await pods.apply(resources);
  await serve([checks.admin]);
  await checks.succeeds(pods, "user get shop --detail", /shop\//);
  await checkNewAuthorities(pods);
  // The other programs keep running, and so have to connect with their new certificates.
  await checkLossOfAllVolumes(pods);

  await output("helm", ...upgrade, "--set=member.replicas=5");
  await pods.apply(await stored(workloads));
  await serve([checks.admin, "quorate-3", "quorate-4"]);
  await checks.succeeds(pods, "status --exit-code", /5 of 5 voters/);
  const { stdout } = await pods.quoratectl(checks.admin, "doctor --output json");
  const { findings } = JSON.parse(stdout) as { findings: { code: string; severity: string }[] };
  // All pods share the disk of this machine.
  assert.deepEqual(
    findings.filter(({ code, severity }) => severity !== "notice" && code !== "disk-slow"),
    [],
  );
  await checkEndOfRights(pods);
}

/** A client and a token lose their rights with their lines in the values. */
async function checkEndOfRights(pods: Pods): Promise<void> {
  const rest = `--set=receiver=${exampleReceiver},router.replicas=2,member.replicas=5`;
  await output("helm", "upgrade", "quorate", chart, `${rest},agent.tokens={prometheus}`);
  await pods.apply(await stored(workloads));
  const { code, stderr } = await pods.runJob();
  assert.equal(code, 0, stderr);
  await checks.succeeds(pods, "user list", /^(?![^]*shop)/);
  const listWith = (name: string) =>
    checks.listServices(pods, pods.secret(`quorate-token-${name}`, "token"));
  await until(60_000, "the end of the token", async () => {
    return (await listWith("traefik")).includes("ACL not found") || undefined;
  });
  assert.match(await listWith("prometheus"), /"web"/);
}

/** The manual's steps replace all certificates, and the members use them without a restart. */
async function checkNewAuthorities(pods: Pods): Promise<void> {
  const former = pods.secret("quorate-root", "ca.crt");
  await output("kubectl", "delete", "secrets", "quorate-ca", "quorate-peer-ca");
  await output("helm", ...upgrade);
  await pods.apply(await stored(workloads));
  assert.notEqual(pods.secret("quorate-root", "ca.crt"), former);
  pods.updateFiles();
  await checks.succeeds(pods, "status --exit-code", /3 of 3 voters/);
}

/** Members that have lost everything found no cluster, and the admin pod restores a backup. */
async function checkLossOfAllVolumes(pods: Pods): Promise<void> {
  const members = ["quorate-0", "quorate-1", "quorate-2"];
  await checks.succeeds(pods, "snapshot save /tmp/backup.db");
  await Promise.all(members.map((name) => pods.delete(name)));
  for (const name of members) {
    for (const claim of ["data", "backups"]) rmSync(pods.claim(name, claim), { recursive: true });
    pods.start(name);
  }
  await until(120_000, "the members' refusal", async () => {
    const url = "http://quorate-0.quorate-members.quorate.svc:2381/readyz";
    const response = await pods.request(url).catch(() => undefined);
    return response?.text.includes("--initial-cluster-state=existing") === true || undefined;
  });
  await checks.succeeds(pods, "recover --backup /tmp/backup.db --yes");
  await checks.succeeds(pods, "user get shop --detail", /shop\//);
}

function field(resource: string, path: string): Promise<string> {
  return output("kubectl", "get", resource, "--ignore-not-found", `--output=jsonpath={${path}}`);
}

/** Starts the program of a setup job, with no more rights than its account has. */
async function startSetup(jobs: readonly manifests.Resource[]): Promise<ChildProgram> {
  const job = jobs.find(({ metadata }) => metadata.name.includes("-setup-"));
  const [, , ...words] = job?.spec?.template?.spec.containers[0].command ?? assert.fail("no job");
  const script = join(store.directory, "setup.mjs");
  writeFileSync(script, await field("configmap/quorate-setup", String.raw`.data.setup\.mjs`));
  writeFileSync(
    join(store.directory, "token"),
    (await output("kubectl", "create", "token", "quorate-setup")).trim(),
  );
  const environment = {
    KUBERNETES_SERVICE_HOST: "127.0.0.1",
    KUBERNETES_SERVICE_PORT: String(serverPort),
    NODE_EXTRA_CA_CERTS: join(store.directory, "apiserver.crt"),
  };
  return new ChildProgram(process.execPath, [script, ...words], {
    environment,
    timeoutMillis: 120_000,
  });
}

async function setReady(readyReplicas: number): Promise<void> {
  const patch = JSON.stringify({ status: { replicas: 3, readyReplicas } });
  await output(
    "kubectl",
    "patch",
    "statefulset/quorate",
    "--subresource=status",
    `--patch=${patch}`,
  );
}

async function checkRecord(): Promise<void> {
  const state = (): Promise<string> => field("configmap/quorate-state", ".data.cluster");
  await using setup = await startSetup(await stored("jobs"));
  await output("helm", ...upgrade);
  assert.equal(await state(), "");
  await setReady(1);
  const { code, stderr } = await setup.end();
  assert.equal(code, 0, stderr);
  await output("helm", "uninstall", "quorate");
  await output("helm", "install", "quorate", chart, values);
  assert.equal(await state(), "existing");
}

async function checkRendered(): Promise<void> {
  const file = join(store.directory, "rendered.yaml");
  const apply = ["apply", `--filename=${file}`, "--validate=strict", "--warnings-as-errors"];
  await output("helm", "uninstall", "quorate");
  await output("kubectl", "delete", "secrets", "--all");

  // The manual's command for secrets adds those that are missing, and keeps the others.
  const secrets = [
    "--set=security.createSecrets=true",
    "--dry-run=server",
    "--take-ownership",
    "--show-only=templates/secrets.yaml",
  ];
  writeFileSync(file, await render(...secrets));
  await output("kubectl", ...apply);
  writeFileSync(file, await render(...secrets, values));
  assert.deepEqual(await secretsChangedBy("kubectl", ...apply), [
    "aggregator",
    "client-shop",
    "router",
  ]);

  for (const change of ["image.tag=a", "image.tag=a", "image.tag=b,networkPolicy.enabled=true"]) {
    writeFileSync(file, await render(values, `--set=${change}`));
    await output("kubectl", ...apply);
  }
  for (const [change, complaint] of [
    ["member.replicas=1", /are no majority/],
    ["security.enabled=false", /could no longer reach each other/],
  ] as const) {
    writeFileSync(file, await render(`--set=${change}`, "--show-only=templates/members.yaml"));
    await until(60_000, "the policy", async () => {
      return (
        complaint.test((await run("kubectl", ...apply, "--dry-run=server")).stderr) || undefined
      );
    });
  }

  // With cert-manager, the job makes the passwords, and only once.
  const text = await render(
    "--set=security.createSecrets=true,security.certManager=true",
    "--show-only=templates/setup.yaml",
  );
  writeFileSync(file, text);
  await output("kubectl", ...apply);
  await output("kubectl", "delete", "secret/quorate-passwords");
  await setReady(1);
  for (const isFirst of [true, false]) {
    await using setup = await startSetup(resourcesIn(text, "Job"));
    const { code, stdout, stderr } = await setup.end();
    assert.deepEqual([code, stdout.includes("Secret")], [0, isFirst], stderr);
  }
  assert.match(atob(await field("secret/quorate-passwords", ".data.root-password")), /^\w{40}$/);

  // It adds the token for senders to a password from the values.
  await output("kubectl", "delete", "secret/quorate-passwords");
  const given =
    "--set=security.createSecrets=true,security.certManager=true,security.rootPassword=mine";
  writeFileSync(file, await render(given, "--show-only=templates/secrets.yaml"));
  await output("kubectl", ...apply);
  await using setup = await startSetup(resourcesIn(text, "Job"));
  await setup.end();
  const data = JSON.parse(await field("secret/quorate-passwords", ".data"));
  assert.deepEqual([atob(data["root-password"]), atob(data["sender-token"]).length], ["mine", 40]);
}

async function checkSecrets(): Promise<void> {
  const install = ["install", "quorate", chart, values];
  await output("helm", ...install);
  assert.deepEqual(await secretsChangedBy("helm", ...upgrade), []);
  for (const { metadata, data } of await stored("secrets")) {
    if (data?.["tls.crt"] === undefined) continue;
    const { validToDate } = new X509Certificate(atob(data["tls.crt"]));
    assert.ok(validToDate.getFullYear() - new Date().getFullYear() >= 99, metadata.name);
  }
  const named = ["agent", "aggregator", "member", "peer", "router"];
  assert.deepEqual(await secretsChangedBy("helm", ...upgrade, "--set=clusterDomain=other"), named);
  await output("helm", "uninstall", "quorate");
  const issued = [...named, "client-shop", "prometheus", "root"].sort();
  assert.deepEqual(await secretsChangedBy("helm", ...install), issued);
}
