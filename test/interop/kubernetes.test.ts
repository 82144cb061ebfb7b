/**
 * The pods of deploy/kubernetes work together, with secrets that an operator provides as the manual
 * says. The nightly suite has Helm and an API server, and tests the secrets that the chart makes.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { parse } from "yaml";
import { parseCluster } from "../../packages/ctl/src/init/cluster-file.ts";
import { settingsOf } from "../../packages/ctl/src/init/settings.ts";
import { issue, type Issued } from "../support/certificates.ts";
import { until } from "../support/deadline.ts";
import * as manifests from "../support/manifests.ts";
import * as checks from "../support/pod-checks.ts";
import { Pods } from "../support/pods.ts";

function secret(name: string, texts: Record<string, string>): manifests.Resource {
  const data = Object.entries(texts).map(([key, text]) => [key, btoa(text)] as const);
  return { kind: "Secret", metadata: { name: `quorate-${name}` }, data: Object.fromEntries(data) };
}

function certificate(name: string, issuer: Issued, user: string, ...services: readonly string[]) {
  const hosts = services.map((service) => `${service}.quorate.svc`);
  const { cert, key } = issue(user, { issuer, ...(hosts.length > 0 && { hosts }) });
  return secret(name, { "ca.crt": issuer.cert, "tls.crt": cert, "tls.key": key });
}

const resources = manifests.readManifests();
const ca = issue("ca", { isCa: true });
const peerCa = issue("peers", { isCa: true });
const pods = new Pods();
after(() => pods[Symbol.asyncDispose]());
const provided = [
  ...resources,
  certificate("member", ca, "member@kubernetes", "quorate", "*.quorate-members"),
  certificate("peer", peerCa, "member@kubernetes", "*.quorate-members"),
  certificate("root", ca, "root"),
  certificate("agent", ca, "agent@kubernetes", "quorate-agent"),
  certificate("aggregator", ca, "aggregator@kubernetes", "*.quorate-aggregator"),
  secret("passwords", { "root-password": "of-root", "sender-token": "of-senders" }),
  // The setup job makes these.
  ...["prometheus", "traefik"].map((name) => secret(`token-${name}`, { token: name.repeat(5) })),
];
await pods.apply(provided);
pods.start(checks.admin);
const received = await checks.startReceiver(pods);
const members = ["quorate-0", "quorate-1", "quorate-2"];

test("the manifests come from the chart as it is now, name this version, and have no secret", () => {
  for (const name of manifests.renderedFiles) {
    const text = readFileSync(join(manifests.manifestsDirectory, name), "utf8");
    assert.ok(text.startsWith(manifests.renderedHeading()), `${name} is stale: see test/README.md`);
  }
  const read = (path: string) =>
    parse(readFileSync(join(manifests.chartDirectory, path), "utf8")) as Record<string, string>;
  const chart = read("Chart.yaml");
  const { version } = read("../../package.json");
  assert.deepEqual([chart["version"], chart["appVersion"]], [version, version]);
  const backupJob = readFileSync(join(manifests.chartDirectory, "../backup-job.yaml"), "utf8");
  assert.equal(/REGISTRY\/quorate:(\S+)/.exec(backupJob)?.[1], version);
  assert.ok(resources.every(({ kind }) => kind !== "Secret"));
});

test("only the admin pod and the job for users have root's key or password", () => {
  const holders = resources.flatMap(({ spec }) => {
    const { volumes = [], containers = [] } = spec?.template?.spec ?? {};
    return /quorate-(root|ca)"|root-password/.test(JSON.stringify(volumes)) ? containers : [];
  });
  assert.deepEqual(holders.map(({ name }) => name).sort(), ["admin", "users"]);
});

test("each program has the settings that quoratectl init gives it, apart from names and paths", () => {
  const cluster = parseCluster(
    "list",
    `{ receiver: "${manifests.exampleReceiver}", hosts: { h: { address: h, roles: [member, agent, aggregator] } } }`,
  );
  const [host = assert.fail()] = cluster.hosts;
  const containers = resources.flatMap(({ spec }) => spec?.template?.spec.containers ?? []);
  for (const role of host.roles) {
    const { args = [] } = containers.find(({ name }) => name === role) ?? assert.fail(role);
    for (const [flag, value] of Object.entries(settingsOf(cluster, host, role))) {
      // An agent in a pod keeps nothing on a disk, and Prometheus reaches the port of its API.
      if (role === "agent" && (flag.endsWith("-dir") || flag === "metrics-address")) continue;
      const start = `--${flag}=${String(value).replace(/^h$|\/.*/, "")}`;
      assert.ok(
        args.some((each) => each.startsWith(start)),
        `${role} lacks ${start}`,
      );
    }
  }
});

test("without a store, agents and aggregators are alive; with it and its users, all serve", async () => {
  const early = pods.names.filter((name) => !members.includes(name));
  for (const name of early) pods.start(name);
  for (const name of early) {
    await pods.passes(name, "startupProbe");
    await pods.passes(name, "livenessProbe");
  }
  // The interval spares the test a day of waiting.
  for (const name of members)
    pods.start(name, name === "quorate-0" ? ["--backup-interval=1s"] : []);
  await checks.ready(pods, members);
  // The nightly suite runs the job that writes this record.
  const record = { metadata: { name: "quorate-state" }, data: { cluster: "existing" } };
  await pods.apply([...provided, { kind: "ConfigMap", ...record }]);
  await until(300_000, "the job", async () => (await pods.runJob()).code === 0 || undefined);
  await checks.ready(pods);
  await checks.succeeds(pods, "auth status", /Status: true/);
  await checks.succeeds(pods, "status --exit-code", /quorate-2/);
  const pair = /leader[^]*follower|follower[^]*leader/;
  await checks.succeeds(pods, "aggregator status", pair);
  await checks.checkDiscovery(pods);
  const replicas = [0, 1].map((index) => `quorate-aggregator-${index}.quorate-aggregator`);
  await checks.checkSamples(pods, replicas, received);
  await until(120_000, "a backup", async () =>
    readdirSync(pods.claim("quorate-0", "backups")).find((name) => name.endsWith(".db")),
  );
});

test("members whose pods are deleted return at other addresses, and are alive while alone", async () => {
  await checks.succeeds(pods, "put greeting hello");
  for (const name of members) await pods.delete(name);
  for (const name of members) {
    pods.start(name);
    await pods.passes(name, "livenessProbe");
  }
  await checks.ready(pods);
  await checks.succeeds(pods, "get greeting", /hello/);
  await checks.succeeds(pods, "services show web", /node-1/);
});

test("a member that has lost its volume replaces itself", async () => {
  await pods.delete("quorate-1");
  rmSync(pods.claim("quorate-1", "data"), { recursive: true });
  pods.start("quorate-1");
  await checks.ready(pods, ["quorate-1"]);
  const own = "--endpoints=https://quorate-1.quorate-members.quorate.svc:2379";
  await checks.succeeds(pods, `get greeting --consistency s ${own}`, /hello/);
});
