/** Whoever registers an instance, all readers agree on it. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { connect } from "@quorate/client";
import { Registry } from "@quorate/recipes";
import { Catalog, readService } from "@quorate/registry";
import { atStore } from "../../packages/ctl/test/at-store.ts";
import { startAgent } from "../support/agent-process.ts";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { startMemberInProcess } from "../support/member-in-process.ts";

const packages = join(import.meta.dirname, "../../packages");

function start(program: string, words: string): ChildProgram {
  return new ChildProgram(process.execPath, [join(packages, program), ...words.split(" ")], {
    timeoutMillis: 300_000,
  });
}

/** The health of each target of an `/sd`, by its port. */
async function targetsAt(url: string): Promise<Record<string, string>> {
  const response = await fetch(url);
  const groups = (response.ok ? await response.json() : []) as {
    targets: [string];
    labels: Record<string, string>;
  }[];
  return Object.fromEntries(
    groups.map(({ targets, labels }) => [
      portOf(targets[0]),
      labels["__meta_quorate_health"] ?? "",
    ]),
  );
}

const portOf = (address: string): string => address.split(":")[1] ?? "";

test("run, services, Registry, the exporter and the agent show the same instances", async (t) => {
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints, defaultDeadlineMillis: 60_000 });
  const endpoints = `--endpoints=${cluster.endpoints.join()}`;
  const { ok, run } = atStore(() => cluster.endpoints.join());
  const registry = new Registry(client);
  using catalog = new Catalog(client);
  await catalog.start();
  await using exporter = start(
    "exporter/bin/quorate-exporter.js",
    `${endpoints} --listen-address=127.0.0.1:0`,
  );
  const exporterPort = /"port":(\d+)/.exec(await exporter.errorOutput(/"port":\d+.*\n/))?.[1];
  let agentUrl = "";

  /** `Registry` and the exporter know no health, and list exactly the passing instances. */
  const agree = async (health: Record<string, string>): Promise<void> => {
    const passing = Object.keys(health).filter((port) => health[port] === "passing");
    const expected = { shown: health, agent: health, registry: passing, exporter: passing };
    let seen = {};
    await until(120_000, "the readers to agree", async () => {
      const { stdout } = await run("services show web -o json");
      const rows = JSON.parse(stdout || "[]") as { address: string; status: string }[];
      const { instances, foreign } = await registry.resolve("web");
      assert.deepEqual(foreign, []);
      seen = {
        shown: Object.fromEntries(rows.map(({ address, status }) => [portOf(address), status])),
        agent: agentUrl ? await targetsAt(`${agentUrl}/sd?health=any`) : health,
        registry: instances.map(({ address }) => portOf(address)).sort((a, b) => +a - +b),
        exporter: Object.keys(await targetsAt(`http://127.0.0.1:${exporterPort}/sd`)),
      };
      return isDeepStrictEqual(seen, expected) || undefined;
    }).catch(() => assert.deepEqual(seen, expected));
  };

  let status = 200;
  const server = createServer((_, response) => response.writeHead(status).end("disk full"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  await using program = start(
    "ctl/bin/quoratectl.js",
    `run web ${endpoints} --id=p --address=127.0.0.1:${port} --http=/ --interval=50ms --timeout=1m --ttl=3s -- sleep 600`,
  );
  await ok("services register web --id e --address 127.0.0.2:1");
  await using _own = await registry.register({ service: "web", id: "r", address: "127.0.0.3:2" });
  await agree({ 1: "passing", 2: "passing", [port]: "passing" });

  status = 500;
  await ok("services maintenance on e --reason upgrade");
  await agree({ 1: "maintenance", 2: "passing", [port]: "critical" });
  assert.match(await ok("services show web"), /^p .* critical .* 500 .*disk full$/m);
  await until(120_000, "a service that is read alone to be the same", async () => {
    const alone = await readService(client, "web");
    return isDeepStrictEqual(alone, catalog.service("web")) || undefined;
  });
  await ok("services maintenance off e");
  await agree({ 1: "passing", 2: "passing", [port]: "critical" });
  await ok("services deregister e");
  await agree({ 2: "passing", [port]: "critical" });

  await using agent = await startAgent(cluster.endpoints);
  agentUrl = agent.url;
  const body = JSON.stringify({ Name: "web", Port: 3 });
  await fetch(`${agent.url}/v1/agent/service/register`, { method: "PUT", body });
  await agree({ 2: "passing", 3: "passing", [port]: "critical" });
  status = 200;
  await agree({ 2: "passing", 3: "passing", [port]: "passing" });
  await ok("services maintenance on p --reason upgrade");
  await program.errorOutput(/is in maintenance/);
  await agree({ 2: "passing", 3: "passing", [port]: "maintenance" });
  await ok("services maintenance off p");
  await agree({ 2: "passing", 3: "passing", [port]: "passing" });
  status = 500;
  await agree({ 2: "passing", 3: "passing", [port]: "critical" });
  program.signal("SIGKILL");
  await agree({ 2: "passing", 3: "passing" });
  await agent.child.errorOutput(/a check has changed.*"id":"p".*disk full/);
  await until(120_000, "the program's history", async () => {
    const history = await ok("services show web --history --id p");
    return /removed\n.*critical .*disk full\n[^]*maintenance +upgrade/.test(history) || undefined;
  });
});
