/** Holds the ports that `init` and the Helm chart open to the rows `stranger` of `table.txt`. */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { readdirSync, readFileSync } from "node:fs";
import * as http from "node:http";
import * as https from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { parseCluster } from "../../../packages/ctl/src/init/cluster-file.ts";
import { settingsOf } from "../../../packages/ctl/src/init/settings.ts";
import { until } from "../../support/deadline.ts";
import { type Port, schemes, ShippedCluster } from "./shipped-cluster.ts";
import { portRows, rows } from "./table.ts";

/** What is planted in the cluster, by its word in the table. */
const planted = {
  service: "planted-service",
  node: "planted-node",
  id: "planted-id",
  address: "192.0.2.77",
  tag: "planted-tag",
  metadata: "planted-metadata",
  "node-metadata": "planted-rack",
  key: "planted-key",
  value: "planted-value",
  metric: "planted_metric",
  label: "planted-label",
  "backup-command": "planted-command",
  "receiver-password": "planted-password",
};

/** Every port is asked for the pages of all programs. */
const paths = [
  ...new Set(rows.filter(({ method }) => method === "GET").map(({ path }) => path)),
].map((path) => path.replace(/\/web$/, `/${planted.service}`).replace(/\/n$/, `/${planted.node}`));

const cluster = await ShippedCluster.create();
after(() => cluster[Symbol.asyncDispose]());

/** Sends a request without a certificate. The status is 0 if there is no response. */
function ask(
  port: Port,
  path: string,
  options: http.RequestOptions = {},
  body?: object,
): Promise<{ readonly status: number; readonly text: string }> {
  const { request } = schemes[port] === "https" ? https : http;
  const ca = cluster.read("admin/ca.crt");
  const signal = AbortSignal.timeout(120_000);
  return new Promise((resolve, reject) => {
    request(cluster.urlOf(port) + path, { ...options, ca, signal }, (response) => {
      text(response).then(
        (all) => resolve({ status: response.statusCode ?? 0, text: all }),
        reject,
      );
    })
      .on("error", (error) => (signal.aborted ? reject(error) : resolve({ status: 0, text: "" })))
      .end(JSON.stringify(body));
  });
}

async function plant(): Promise<void> {
  const { service, id, address, tag, metadata, key, value, metric } = planted;
  const headers = { "x-consul-token": `root:${cluster.read("admin/root-password")}` };
  const bodies = {
    "agent/service/register": {
      Name: service,
      ID: id,
      Address: address,
      Tags: [tag, "metrics"],
      Meta: { password: metadata },
    },
    [`kv/${key}`]: { value },
  };
  for (const [path, body] of Object.entries(bodies)) {
    const response = await ask("agent-http", `/v1/${path}`, { method: "PUT", headers }, body);
    assert.equal(response.status, 200, response.text);
  }
  // The library registers so, with the address as the id.
  const row = JSON.stringify({ address: `${address}:80`, tags: [tag], metadata: { metadata } });
  await cluster.quoratectl(["put", `/quorate/registry/${service}/${address}:80`, row]);
  await cluster.quoratectl(["put", key, value]);
  const rules = JSON.stringify({
    rules: [{ match: metric, without: ["pod"], interval: "1s", type: "gauge" }],
  });
  await cluster.quoratectl(["rules", "apply", "-f", "-", "--propagation-delay=1s"], rules);
  await until(120_000, "a result of the planted sample", async () => {
    const headers = { authorization: `Bearer ${cluster.read("prometheus/token")}` };
    const tags = { __name__: metric, pod: "a", customer: planted.label };
    const sample = { tags, timestamp: String(Math.floor(Date.now() / 1_000)), value: 1 };
    await ask("router", "/api/v1/json/write", { method: "POST", headers }, sample);
    const results = await ask("aggregator", "/results", { headers });
    return results.text.includes(planted.label) || undefined;
  });
}

/** What a port gives to somebody without credentials, apart from what the requests have named. */
async function readEverything(port: Port): Promise<string> {
  if (port === "agent-dns") {
    const resolver = new Resolver();
    resolver.setServers([cluster.addressOf(port)]);
    const name = `${planted.service}.service.consul`;
    const queries = ["A", "SRV", "TXT", "ANY"].map((type) => resolver.resolve(name, type));
    queries.push(resolver.resolveTxt(`${planted.node}.node.consul`));
    const results = await Promise.allSettled(queries);
    return JSON.stringify(results.map((each) => each.status === "fulfilled" && each.value));
  }
  let all = "";
  for (const path of paths) {
    const response = await ask(port, path);
    all += response.text.replaceAll(/planted-\w+$/.exec(path)?.[0] ?? "\0", "");
  }
  return all;
}

/** Whether the responses tell root's password from a wrong one. */
async function treatmentOfPasswords(port: Port): Promise<string> {
  if (port === "agent-dns") return "ignored";
  if ((await ask(port, "/metrics")).status === 0) return "unreachable";
  const statusesWith = async (path: string, password: string): Promise<string> => {
    const login = `root:${password}`;
    const responses = await Promise.all([
      ask(port, path, { auth: login }),
      ask(port, path, { headers: { "x-consul-token": login } }),
      ask(port, `${path}${path.includes("?") ? "&" : "?"}token=${encodeURIComponent(login)}`),
    ]);
    return responses.map(({ status }) => status).join();
  };
  const right = cluster.read("admin/root-password");
  // The status of a health check may change between two requests.
  for (const path of paths.filter((each) => !/^\/(health|ready|livez)/.test(each)))
    if ((await statusesWith(path, right)) !== (await statusesWith(path, "wrong"))) return "judged";
  return "ignored";
}

await cluster.start({
  node: planted.node,
  nodeMetadata: planted["node-metadata"],
  backupCommand: `true ${planted["backup-command"]}`,
  receiverPassword: planted["receiver-password"],
});
await plant();

const asPrometheus = {
  headers: { authorization: `Bearer ${cluster.read("prometheus/agent-token")}` },
};

// It also shows that the agent has what the strangers below must not read.
test("the tokens of init find services on an agent's ports, and change nothing", async () => {
  const pages = [
    ["agent-metrics", "/metrics"],
    ["agent-metrics", "/metrics/instances"],
    ["agent-metrics", "/sd"],
    ["agent-http", "/metrics"],
    ["agent-http", "/sd"],
    ["agent-http", "/v1/catalog/services"],
  ] as const;
  for (const [port, path] of pages)
    await until(120_000, `the service in ${path} of ${port}`, async () => {
      return (await ask(port, path, asPrometheus)).text.includes(planted.service) || undefined;
    });
  // Prometheus' consul_sd_configs begin with this request.
  assert.equal((await ask("agent-http", "/v1/agent/self", asPrometheus)).status, 200);
  const stranger = { headers: { authorization: "Bearer unknown" } };
  const own = await ask("agent-metrics", "/metrics", stranger);
  assert.match(own.text, /^quorate_agent_catalog_whole /m);
  assert.doesNotMatch(own.text, /planted/);
  for (const path of ["/metrics/instances", "/sd"])
    assert.equal((await ask("agent-metrics", path, stranger)).status, 403, path);
  const targets = await ask("agent-metrics", "/sd", asPrometheus);
  assert.doesNotMatch(targets.text, /planted-(tag|metadata|rack)/);
  assert.equal((await ask("agent-metrics", `/sd?tag=${planted.tag}`, asPrometheus)).status, 400);
  const put = { method: "PUT", headers: { "x-consul-token": cluster.read("tokens/traefik") } };
  assert.equal(
    (await ask("agent-http", "/v1/agent/service/register", put, { Name: "a" })).status,
    403,
  );
  assert.equal((await ask("agent-http", `/v1/kv/${planted.key}`, asPrometheus)).status, 403);
});

test("each port that init or the chart opens has a row", () => {
  const list = parseCluster(
    "list",
    "{ receiver: http://r/write, hosts: { h: { address: h, roles: [member, agent, aggregator, router] } } }",
  );
  const ofInit = list.hosts.flatMap((host) =>
    host.roles.map((role) => JSON.stringify(settingsOf(list, host, role))),
  );
  const templates = join(import.meta.dirname, "../../../deploy/helm/templates");
  const ofChart = readdirSync(templates).map((name) => readFileSync(join(templates, name), "utf8"));
  const opened = [...ofInit, ...ofChart]
    .join()
    .match(/(?<=0\.0\.0\.0:|listenAddress }}:|"containerPort" )\d+/g);
  const listed = portRows.filter(({ port }) => port !== "exporter").map(({ number }) => number);
  assert.deepEqual(new Set(opened), new Set(listed));
  assert.deepEqual(
    portRows.map(({ port }) => port),
    Object.keys(schemes),
  );
});

for (const { port, passwords, reads } of portRows) {
  test(`${port}: passwords are ${passwords}, and strangers read ${reads.join(", ") || "nothing planted"}`, async () => {
    // What may be read can take a moment to arrive. What may not be read arrives with it.
    const found = await until(120_000, `${reads.join(", ")} on ${port}`, async () => {
      const all = await readEverything(port as Port);
      const words = Object.entries(planted).flatMap(([word, it]) => (all.includes(it) ? word : []));
      return reads.every((word) => words.includes(word)) ? words : undefined;
    });
    assert.deepEqual(found, reads);
    assert.equal(await treatmentOfPasswords(port as Port), passwords);
  });
}
