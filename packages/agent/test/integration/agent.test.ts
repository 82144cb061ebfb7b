import assert from "node:assert/strict";
import { once } from "node:events";
import {
  mkdirSync,
  readFileSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect, op } from "@quorate/client";
import { freePorts } from "../../../server/src/testing/free-ports.ts";
import {
  type AgentProcess,
  agentProgram,
  startAgent,
  startAgentWith,
} from "../../../../test/support/agent-process.ts";
import { ChildProgram } from "../../../../test/support/child-program.ts";
import { until } from "../../../../test/support/deadline.ts";
import { startMemberInProcess } from "../../../../test/support/member-in-process.ts";

function directoryWith(context: TestContext, name: string, text: string): string {
  const directory = mkdtempSync(join(tmpdir(), "quorate services "));
  context.after(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, name), text);
  return directory;
}

async function untilText({ url }: AgentProcess, path: string, pattern: RegExp): Promise<string> {
  return await until(120_000, `${pattern} in ${path}`, async () => {
    const text = await (await fetch(url + path)).text();
    return pattern.test(text) ? text : undefined;
  });
}

test("services follow their files, and keep their state when the agent restarts", async (context) => {
  await using cluster = await startMemberInProcess();
  const [tcp = ""] = cluster.endpoints.map((endpoint) => endpoint.replace(/^http:../, ""));
  const web = { name: "web", port: 80, tags: ["blue"], check: { tcp, interval: "1s" } };
  const directory = directoryWith(
    context,
    "a.json",
    `\uFEFF${JSON.stringify({ services: [web, { name: "db", port: 5432 }] })}\r\n`,
  );
  const write = (text: string) => {
    writeFileSync(join(directory, ".new"), text);
    renameSync(join(directory, ".new"), join(directory, "a.json"));
  };
  {
    await using agent = await startAgent(cluster.endpoints, `--config-dir=${directory}`);
    await untilText(
      agent,
      "/sd?tag=blue",
      /^\[{"targets":\["127.0.0.1:80"\].*"__meta_quorate_health":"passing"/,
    );
    await fetch(`${agent.url}/v1/agent/service/maintenance/web?enable=true`, { method: "PUT" });
    await untilText(agent, "/sd?service=web", /^\[\]$/);

    write('{"services": [');
    await agent.child.errorOutput(/cannot apply the service files.*a\.json/);
    const metrics = await untilText(agent, "/metrics", /service_files_applied 0/);
    assert.match(metrics, /^quorate_agent_instances{service="db",state="passing"} 1$/m);
    agent.child.signal("SIGTERM");
    assert.equal((await agent.child.end()).code, 0);
  }

  write(JSON.stringify({ service: web }));
  await using agent = await startAgent(cluster.endpoints, `--config-dir=${directory}`);
  await untilText(agent, "/v1/catalog/services?filter=ServiceName!=consul", /^{"web":\["blue"\]}$/);
  await untilText(agent, "/sd?health=any", /"__meta_quorate_health":"maintenance"/);
});

test("an agent with a directory serves its host without the store, until it leaves", async (context) => {
  const flags = [`--data-dir=${directoryWith(context, "node-id", "")}`];
  const put = ({ url }: { url: string }, path: string, body = "") =>
    fetch(`${url}/v1/agent/${path}`, { method: "PUT", body });
  const [port] = await freePorts(1);
  const alone = [agentProgram, "--endpoints=127.0.0.1:1", "--advertise-address=127.0.0.1"];
  const addresses = [`--http-address=127.0.0.1:${port}`, "--dns-address=127.0.0.1:0"];
  {
    await using child = new ChildProgram(process.execPath, [...alone, ...addresses, ...flags]);
    const url = `http://127.0.0.1:${port}`;
    const registered = await until(120_000, "the agent", () =>
      put({ url }, "service/register", '{"Name":"web"}').catch(() => undefined),
    );
    assert.equal(registered.status, 200);
    child.signal("SIGKILL");
    await child.end();
  }
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: 60_000 });
  await using agent = await startAgent(cluster.endpoints, ...flags);
  await untilText(agent, "/v1/health/service/web?passing", /"web"/);

  assert.equal((await put(agent, "leave")).status, 200);
  assert.equal((await agent.child.end()).code, 0);
  const { kvs } = await client.range({ prefix: "/quorate/" });
  const left = kvs.map((kv) => kv.keyText()).filter((key) => !key.includes("/history/"));
  assert.deepEqual(left, []);
});

test("a reload puts back a service of a file, or says why it cannot", async (context) => {
  await using cluster = await startMemberInProcess();
  const directory = directoryWith(context, "a.json", '{"service":{"name":"web"}}');
  await using agent = await startAgent(cluster.endpoints, `--config-dir=${directory}`);
  const put = (path: string) => fetch(`${agent.url}/v1/agent/${path}`, { method: "PUT" });
  await untilText(agent, "/v1/agent/services", /"web"/);
  assert.equal((await put("service/deregister/web")).status, 200);

  assert.equal((await put("reload")).status, 200);
  assert.equal((await fetch(`${agent.url}/v1/agent/service/web`)).status, 200);

  if (process.platform !== "win32") {
    assert.equal((await put("service/deregister/web")).status, 200);
    agent.child.signal("SIGHUP");
    await untilText(agent, "/v1/agent/services", /"web"/);
  }

  writeFileSync(join(directory, "b.json"), "{");
  const refused = await put("reload");
  assert.equal(refused.status, 400);
  assert.match(await refused.text(), /b\.json/);
});

test("an empty file keeps what it declared, also across a restart", async (context) => {
  await using cluster = await startMemberInProcess();
  const directory = directoryWith(context, "a.json", '{"service":{"name":"a"}}');
  const write = (name: string, text: string) => writeFileSync(join(directory, name), text);
  {
    await using agent = await startAgent(cluster.endpoints, `--config-dir=${directory}`);
    await untilText(agent, "/v1/catalog/services?filter=ServiceName!=consul", /^{"a":\[\]}$/);
    write("a.json", "");
    write("b.json", '{"service":{"name":"b"}}');
    await untilText(
      agent,
      "/v1/catalog/services?filter=ServiceName!=consul",
      /^{"a":\[\],"b":\[\]}$/,
    );
    await agent.child.errorOutput(/a\.json: the file is empty/);
  }
  await using agent = await startAgent(cluster.endpoints, `--config-dir=${directory}`);
  await agent.child.errorOutput(/applied the service files/);
  write("b.json", '{"service":{"name":"c"}}');
  await untilText(
    agent,
    "/v1/catalog/services?filter=ServiceName!=consul",
    /^{"a":\[\],"c":\[\]}$/,
  );
  rmSync(join(directory, "a.json"));
  await untilText(agent, "/v1/catalog/services?filter=ServiceName!=consul", /^{"c":\[\]}$/);
});

test("a script runs from a file, and neither from the API nor from a row", async (context) => {
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: 60_000 });
  const args = [process.execPath, "-e", "console.log('from', 'file'); process.exitCode = 1"];
  const check = { args, interval: "1s", timeout: "2m" };
  const services = [
    { name: "web", check },
    { name: "proxy", check: { alias_service: "web" } },
  ];
  const directory = directoryWith(context, "a.json", JSON.stringify({ services }));
  const flags = [`--config-dir=${directory}`, "--enable-local-script-checks"];
  await using agent = await startAgent(cluster.endpoints, ...flags);
  await untilText(agent, "/v1/health/checks/web", /"warning".*from file.*"Type":"script"/);
  await untilText(agent, "/v1/health/checks/proxy", /"warning"/);

  const body = JSON.stringify({ name: "other", check });
  const refused = await fetch(`${agent.url}/v1/agent/service/register`, { method: "PUT", body });
  assert.equal(refused.status, 400);

  const row = (await client.get("/quorate/catalog/services/web/host/web"))?.text() ?? "";
  assert.match(row, /"probe":{"kind":"external","runs":{"kind":"script"}}/);
  const forged = row
    .replaceAll('web"', 'other"')
    .replaceAll(',"isFromFile":true', "")
    .replace('"script"', `"script","args":${JSON.stringify(args)}`);
  await client.put("/quorate/catalog/services/other/host/other", forged);
  await untilText(agent, "/v1/health/checks/other", /"critical".*No service file/);
});

test("validate judges files without a store", async (context) => {
  const directory = directoryWith(context, "a.json", '{"service":{"name":"a"},"server":true}');
  const run = (...words: string[]) =>
    ChildProgram.run(process.execPath, [agentProgram, "validate", ...words], {
      timeoutMillis: 120_000,
    });
  const valid = await run(`--config-dir=${directory}`);
  assert.equal(valid.code, 0);
  assert.match(valid.stdout, /server is ignored\nValid. Files: 1, services: 1, checks: 0/);
  writeFileSync(join(directory, "b.json"), "\n");
  const invalid = await run(directory);
  assert.equal(invalid.code, 1);
  assert.match(invalid.stderr, /b\.json: the file is empty/);
});

test("an agent starts without the service files that it cannot use, and keeps their services", async (context) => {
  await using cluster = await startMemberInProcess();
  const directory = directoryWith(context, "kept.json", '{"service":{"name":"kept"}}');
  const write = (name: string, text: string) => writeFileSync(join(directory, name), text);
  const services = "/v1/catalog/services?filter=ServiceName!=consul";
  {
    await using agent = await startAgent(cluster.endpoints, `--config-dir=${directory}`);
    await untilText(agent, services, /kept/);
  }
  write("kept.json", '{"service":');
  write("a.hcl", "service {");
  write("b.json", '{"services":[{"name":"b"},{"name":"b"}]}');
  write("c.json", '{"check":{"name":"c","args":["true"],"interval":"1s"}}');
  symlinkSync("missing", join(directory, "unreadable.json"));
  mkdirSync(join(directory, "folder.json"));
  write("good.json", '{"service":{"name":"good"}}');
  await using agent = await startAgent(cluster.endpoints, `--config-dir=${directory}`);
  const log = await agent.child.errorOutput(/cannot apply the service files.*\n/);
  for (const message of [
    /a\.hcl: line 1: expected a name/,
    /b\.json: the id \\"b\\" is used twice/,
    /c\.json: .*a script needs --enable-local-script-checks/,
    /unreadable\.json/,
  ])
    assert.match(log, message);
  assert.doesNotMatch(log, /folder\.json/);
  await untilText(agent, "/metrics", /service_files_applied 0/);
  write("later.json", '{"service":{"name":"later"}}');
  const text = await untilText(agent, services, /later/);
  assert.deepEqual(Object.keys(JSON.parse(text) as object).sort(), ["good", "kept", "later"]);
});

test("an HTTPS check sends its secrets, which nobody can read, and trusts the CA of the environment", async (context) => {
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: 60_000 });
  const pem = (name: string) =>
    join(import.meta.dirname, `../../../grpc/test/testdata/${name}.pem`);
  const [cert, key] = ["server", "server-key"].map((name) => readFileSync(pem(name)));
  await using server = createServer({ cert, key }, ({ headers, url }, response) => {
    const isAllowed = headers.authorization === "hunter2" && url === "/?key=hunter2";
    response.writeHead(isAllowed ? 200 : 401).end(url);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const check = {
    http: `https://127.0.0.1:${(server.address() as AddressInfo).port}/?key=hunter2`,
    header: { Authorization: ["hunter2"] },
    interval: "1s",
  };
  const file = JSON.stringify({ service: { name: "web", check } });
  const directory = directoryWith(context, "web.json", file);
  const environment = { SSL_CERT_FILE: pem("ca") };
  await using agent = await startAgentWith(
    environment,
    cluster.endpoints,
    `--config-dir=${directory}`,
  );
  const checks = await untilText(agent, "/v1/health/checks/web", /"passing"/);
  assert.match(checks, /"Type":"http"/);
  const { kvs } = await client.getAll({ prefix: "/" });
  assert.doesNotMatch([checks, ...kvs.map((kv) => kv.text())].join(), /hunter2/);
});

test("an agent that has known users admits nobody new when they are gone, and says what to do", async (context) => {
  await using cluster = await startMemberInProcess();
  const auth = { user: "root", password: "secret" };
  await using root = connect({ endpoints: cluster.endpoints, auth, defaultDeadlineMillis: 60_000 });
  await root.auth.userAdd({ name: auth.user, password: auth.password });
  await root.auth.userGrantRole({ user: auth.user, role: "root" });
  await root.auth.authEnable({});
  const directory = directoryWith(context, "password", auth.password);
  const login = ["--user=root", `--password-file=${directory}/password`];
  await using agent = await startAgent(cluster.endpoints, ...login, `--data-dir=${directory}`);
  await root.auth.authDisable({});
  await untilText(agent, "/readyz", /no users.*quoratectl recover --accept/);
  await untilText(
    { ...agent, url: `http://${cluster.endpoint.replace("http://", "")}` },
    "/metrics",
    /refused_clients{.*program="agent",reason="store"/,
  );
  await untilText(agent, "/metrics", /store_conflict{kind="untrusted"} 1/);
  const request = { method: "PUT", body: '{"name":"bank"}' };
  assert.equal((await fetch(`${agent.url}/v1/agent/service/register`, request)).status, 403);
  await root.auth.authEnable({});
  await untilText(agent, "/metrics", /store_conflict{kind="untrusted"} 0/);
});

test("a URL in the registry gives the scheme and path of its scrape", async () => {
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: 60_000 });
  await client.put("/quorate/registry/web/a", '{"address":"https://127.0.0.1:8443/app/metrics"}');
  await using agent = await startAgent(cluster.endpoints);

  await untilText(agent, "/sd", /"__scheme__":"https","__metrics_path__":"\/app\/metrics"/);
});

test("the error for a missing token file names its flag", async () => {
  const flags = ["--advertise-address=127.0.0.1", "--default-token-file=/no/such/token"];
  const { code, stderr } = await ChildProgram.run(process.execPath, [agentProgram, ...flags]);
  assert.equal(code, 1);
  assert.match(stderr, /Cannot read --default-token-file: .*\/no\/such\/token/);
});

test("the metrics leave out no service of many", async () => {
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: 60_000 });
  for (let first = 0; first < 2_100; first += 100) {
    const keys = Array.from({ length: 100 }, (_, at) => `/quorate/registry/s${first + at}/a`);
    const transaction = client.txn().then(...keys.map((key) => op.put(key, '{"address":"h:1"}')));
    await transaction.commit();
  }
  await using agent = await startAgent(cluster.endpoints);
  const count = async (path: string, pattern: RegExp) =>
    (await untilText(agent, path, pattern)).match(pattern)?.length;
  assert.equal(await count("/metrics", /state="passing"} 1/g), 2_100);
  assert.equal(await count("/metrics", /^quorate_agent_protected/gm), 2_100);
  assert.equal(await count("/metrics/instances", /state="passing"} 1/g), 2_100);
  assert.equal(await count("/metrics/instances?service=s7", /state="passing"} 1/g), 1);
});
