/** What the doctor learns from real agents and aggregators, and what its bundle leaves out. */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, connect, op, prefixEnd, toBytes } from "@quorate/client";
import { diagnose } from "@quorate/operations";
import { startTestCluster, type TestCluster } from "@quorate/server";
import { quoratectl } from "../../packages/ctl/test/host.ts";
import { agentProgram, startAgent } from "../support/agent-process.ts";
import { issue, save } from "../support/certificates.ts";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";

const aggregatorProgram = join(import.meta.dirname, "../../node_modules/.bin/quorate-aggregator");
const timeoutMillis = 240_000;

function start(program: string, { endpoints }: TestCluster, ...flags: readonly string[]) {
  const words = [program, `--endpoints=${endpoints.join()}`, ...flags];
  return new ChildProgram(process.execPath, words, { timeoutMillis });
}

function file({ directory }: TestCluster, name: string, text: string): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

/** Waits until the findings, each as `code: details` on a line, match all patterns. */
async function untilFound(client: Client, ...patterns: readonly RegExp[]): Promise<void> {
  let text = "";
  await until(timeoutMillis, "the findings", async () => {
    const { findings } = await diagnose(client, { timeoutMillis });
    text = findings.map(({ code, details }) => `${code}: ${details.join(" ")}\n`).join("");
    return patterns.every((pattern) => pattern.test(text)) || (await pause(250, undefined));
  }).catch(() => assert.fail(`Expected ${patterns.join(" and ")} in\n${text}`));
}

test("the doctor names programs that the store refuses, and what an agent reports", async () => {
  await using cluster = await startTestCluster({ flags: ["--bcrypt-cost=4"] });
  const auth = { user: "root", password: "right" };
  await using root = connect({ endpoints: cluster.endpoints, auth, defaultDeadlineMillis: 60_000 });
  for (const name of ["root", "agent", "aggregator"]) {
    await root.auth.userAdd({ name, password: "right" });
    await root.auth.roleAdd({ name });
    await root.auth.userGrantRole({ user: name, role: name });
  }
  const grant = async (...parts: readonly string[]): Promise<void> => {
    for (const key of parts.map((part) => toBytes(`/quorate/${part}/`))) {
      const perm = { permType: 2, key, rangeEnd: prefixEnd(key) };
      await root.auth.roleGrantPermission({ name: "agent", perm });
    }
  };
  await grant("acl", "history", "registry", "catalog");
  await root.auth.authEnable({});
  const services = join(cluster.directory, "services");
  mkdirSync(services);
  file(cluster, "services/web.json", '{"service":{"name":"web"}}');
  const { certFile, keyFile } = save(cluster.directory, issue("h1", { validDays: [-1, 2] }));

  await using aggregator = start(
    ...[aggregatorProgram, cluster, "--id=a1", "--listen-url=http://127.0.0.1:0"],
    ...[`--data-dir=${cluster.directory}/a1`, "--remote-write-url=none", "--user=aggregator"],
    `--password-file=${file(cluster, "right", "right")}`,
  );
  await using agent = start(
    ...[agentProgram, cluster, "--node=h1", "--advertise-address=127.0.0.1", "--node-ttl=5m"],
    ...["--http-address=127.0.0.1:0", "--dns-address=127.0.0.1:0", `--config-dir=${services}`],
    ...[`--tls-cert-file=${certFile}`, `--tls-key-file=${keyFile}`, "--user=agent"],
    `--password-file=${file(cluster, "password", "wrong")}`,
  );
  await untilFound(
    root,
    /^program-cannot-sign-in: agent "h1" at 127.0.0.1$/m,
    /^program-lacks-permissions: aggregator "a1" at 127.0.0.1$/m,
  );
  aggregator.signal("SIGKILL");

  file(cluster, "password", "right");
  await untilFound(
    root,
    /^agent-lacks-permissions: "h1" at 127.0.0.1: it needs readwrite on .quorate.consul.sessions.$/m,
    /^certificate-expiring: agent "h1": --tls-cert-file, at /m,
    /^(?![^]*cannot-sign-in)/,
  );

  await grant("consul/sessions");
  const [, port] = /"dnsPort":(\d+)/.exec(await agent.errorOutput(/"serving".*\n/)) ?? [];
  await agent.errorOutput(/applied the service files/);
  const resolver = new Resolver({ timeout: 30_000 });
  resolver.setServers([`127.0.0.1:${port}`]);
  await assert.rejects(resolver.resolve4("web.service.consul"), { code: "EREFUSED" });
  file(cluster, "services/web.json", '{"service":{"name":"web","healthcheck":{}}}');
  await untilFound(
    root,
    /^dns-refuses: "h1"/m,
    /^service-files-invalid: "h1"/m,
    /^(?![^]*agent-lacks-permissions)/,
  );
});

test("a bundle has versions, settings, status, metrics and findings, but no secret or value", async () => {
  await using cluster = await startTestCluster({ flags: ["--host-whitelist=*,planted.example"] });
  await using client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: 60_000 });
  const run = (...words: readonly string[]) =>
    quoratectl([...words, `--endpoints=${cluster.endpoints.join()}`, "--command-timeout=2m"]);
  await using agent = await startAgent(
    cluster.endpoints,
    "--node-meta=PLANTED=PLANTED-meta",
    `--default-token-file=${file(cluster, "token", "PLANTED-default-token")}`,
  );
  const put = (path: string, body: unknown) =>
    fetch(`${agent.url}/v1/${path}`, { method: "PUT", body: JSON.stringify(body) });
  await put("kv/password", "PLANTED-consul-value");
  await put("agent/service/register", { Name: "web", Check: { TTL: "1h" } });
  await put("agent/check/update/service:web", { Status: "critical", Output: "PLANTED-output" });
  await client.put("/quorate/catalog/nodes/PLANTED-row", "PLANTED-invalid");
  const keys = Array.from({ length: 100 }, (_, at) => op.put(`PLANTED-key/${at}`, "PLANTED-value"));
  await client
    .txn()
    .then(...keys)
    .commit();
  await client.delete({ prefix: "PLANTED-key/" });
  const rules = join(import.meta.dirname, "../../examples/rules/connections.yaml");
  await run("rules", "apply", "-f", rules, "--reason=PLANTED-reason");
  const [port = 0] = await freePorts(1);
  await using aggregator = start(
    ...[aggregatorProgram, cluster, "--id=a1", `--listen-url=http://127.0.0.1:${port}`],
    ...[`--data-dir=${cluster.directory}/a1`, "--prefix=other/"],
    "--remote-write-url=http://PLANTED:PLANTED@127.0.0.1:1/PLANTED/write?token=PLANTED",
    `--sender-token-file=${file(cluster, "senders", "PLANTED-sender-token")}`,
  );
  await aggregator.errorOutput(/"serving"/);
  await untilFound(client, /^service-down: .*PLANTED-output/m);

  const path = join(cluster.directory, "bundle.json");
  const text = await until(timeoutMillis, "the agent's report", async () => {
    const { stdout } = await run("doctor", "--prefix=other", "--bundle", path);
    for (const shown of ["output", "row", "key", "reason"])
      assert.ok(stdout.includes(`PLANTED-${shown}`), `${shown} in ${stdout}`);
    const written = readFileSync(path, "utf8");
    return written.includes("hasDataDirectory") ? written : undefined;
  });
  assert.deepEqual(text.match(/.*planted.*/gi), null);
  const { findings, members, agents, aggregators } = JSON.parse(text);
  const codes = findings.map(({ code }: { code: string }) => code);
  for (const code of ["service-down", "mass-deletion", "catalog-invalid", "rules-changed"])
    assert.ok(codes.includes(code), `${code} in ${codes}`);
  const [{ status, metrics }] = aggregators;
  assert.deepEqual(
    [members[0].settings.electionTimeoutMillis > 0, agents[0].settings.nodeTtlMillis],
    [true, 300_000],
  );
  assert.equal(status.program.settings.prefix, "other/");
  for (const { version } of [members[0].status, agents[0], status.program])
    assert.match(version, /^\d+\.\d+\.\d+ /);
  assert.ok(members[0].metrics.includes("etcd_server_has_leader 1"));
  assert.match(metrics.join("\n"), /^quorate_aggregator_samples_total\S* 0$/m);
});
