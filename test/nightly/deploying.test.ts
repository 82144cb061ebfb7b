/**
 * Three instances are replaced one by one, by the manual's steps and with default settings, while
 * users send requests. Each is a POST, which nobody sends a second time.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join as joinPath } from "node:path";
import { describe, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { join } from "@quorate/app";
import { parse } from "yaml";
import { type AgentProgram, startAgent } from "../support/agent-program.ts";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { freePorts, unboundPort } from "../support/free-port.ts";
import { blockOf } from "../support/manual.ts";
import { type MemberInProcess, startMemberInProcess } from "../support/member-in-process.ts";

interface Site {
  readonly member: MemberInProcess;
  readonly agent: AgentProgram;
}

/** How users reach the service. */
interface Front extends AsyncDisposable {
  readonly fetch: (init: RequestInit) => Promise<Response>;
}

interface Traffic {
  readonly count: number;
  readonly pauseMillis: number;
}

const traefikBinary = process.env["TRAEFIK_BINARY"] ?? "";
const withoutTraefik = traefikBinary === "" && "TRAEFIK_BINARY names no program";
const timeoutMillis = 120_000;
const tags = ["traefik.enable=true", "traefik.http.routers.cart.rule=PathPrefix(`/`)"];

/** Each program needs a second before it listens, and responds with its port. */
const nodeProgram = `
import { createServer } from "node:http";
import { join } from "quorate-client";
const port = process.argv[1];
const server = createServer((request, response) =>
  request.resume().on("end", () => setTimeout(() => response.end(port), 20)));
setTimeout(() => server.listen(port, "127.0.0.1"), 1000);
const app = await join({ service: "cart", server, tags: ${JSON.stringify(tags)} });
process.once("SIGTERM", () => app.close().then(() => process.exit()));`;

/** A server that does not handle SIGTERM, and so dies at once. */
const pythonProgram = `
import http.server, sys, time
port = sys.argv[1]
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def log_message(self, *_): pass
    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        time.sleep(0.02)
        self.send_response(200)
        self.send_header("content-length", len(port))
        self.end_headers()
        self.wfile.write(port.encode())
class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 512
time.sleep(1)
Server(("127.0.0.1", int(port)), Handler).serve_forever()`;

function startJoined({ member }: Site, port: number): ChildProgram {
  const words = ["--input-type=module", "--eval", nodeProgram, `${port}`];
  const environment = { QUORATE_APP_ENDPOINTS: member.endpoint };
  // Kubernetes would kill it after this time.
  return new ChildProgram(process.execPath, words, { environment, timeoutMillis: 30_000 });
}

function startUnderRun({ member }: Site, port: number): ChildProgram {
  const main = joinPath(import.meta.dirname, "../../packages/ctl/bin/quoratectl.js");
  const flags = [`--endpoints=${member.endpoint}`, `--address=127.0.0.1:${port}`];
  const words = ["run", "cart", ...flags, `--tag=${tags.join()}`, "--"];
  const command = ["python3", "-c", pythonProgram, `${port}`];
  return new ChildProgram(main, [...words, ...command], { timeoutMillis: 30_000 });
}

function proxyAt(address: string, program: ChildProgram): Front {
  return {
    fetch: (init) => fetch(`http://${address}/`, init),
    [Symbol.asyncDispose]: () => program[Symbol.asyncDispose](),
  };
}

async function startTraefik({ member, agent }: Site, isPolling = false): Promise<Front> {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const recipe = blockOf("finding.md", "consulCatalog:");
  const settings = parse(recipe.replace("127.0.0.1:8500", new URL(agent.url).host));
  if (isPolling) delete settings.providers.consulCatalog.watch;
  const file = joinPath(member.directory, "traefik.yaml");
  const global = { checkNewVersion: false, sendAnonymousUsage: false };
  writeFileSync(file, JSON.stringify({ ...settings, global, entryPoints: { web: { address } } }));
  return proxyAt(address, new ChildProgram(traefikBinary, [`--configFile=${file}`]));
}

async function startHaproxy({ member, agent }: Site): Promise<Front> {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const recipe = blockOf("finding.md", "server-template");
  const file = joinPath(member.directory, "haproxy.cfg");
  writeFileSync(file, recipe.replace(":8080", address).replace(":8600", `:${agent.dnsPort}`));
  return proxyAt(address, new ChildProgram("haproxy", ["-db", "-f", file]));
}

async function startCaller({ member }: Site): Promise<Front> {
  const app = await join({ endpoints: member.endpoints });
  return {
    fetch: (init) => app.fetch("http://cart/", init),
    [Symbol.asyncDispose]: () => app.close(),
  };
}

/** @returns The body of a good response, else what went wrong. */
async function order(front: Front): Promise<string> {
  try {
    const signal = AbortSignal.timeout(30_000);
    const response = await front.fetch({ method: "POST", body: "order", signal });
    const body = await response.text();
    return response.ok ? body : `status ${response.status}`;
  } catch (error) {
    return `${String(error)} (${String(Object(error).cause)})`;
  }
}

/** @returns How many requests were sent, and how long each old instance took to stop. */
async function deploy(
  startInstance: (site: Site, port: number) => ChildProgram,
  startFront: (site: Site) => Promise<Front>,
  { count, pauseMillis }: Traffic,
): Promise<string> {
  await using member = await startMemberInProcess();
  await using agent = await startAgent([`--endpoints=${member.endpoint}`]);
  await using programs = new AsyncDisposableStack();
  const site = { member, agent };
  const start = async (): Promise<{ port: string; program: ChildProgram }> => {
    const port = await unboundPort();
    const program = programs.use(startInstance(site, port));
    await until(timeoutMillis, "an instance to pass", async () => {
      const passing = await (await fetch(`${agent.url}/v1/health/service/cart?passing`)).text();
      return passing.includes(`"Port":${port}`) || undefined;
    });
    return { port: `${port}`, program };
  };
  const instances = [await start(), await start(), await start()];
  await using front = await startFront(site);
  await until(
    timeoutMillis,
    "the front",
    async () => /^\d+$/.test(await order(front)) || undefined,
  );

  const orders: Promise<string>[] = [];
  const users = setInterval(() => orders.push(order(front)), pauseMillis);
  programs.defer(() => clearInterval(users));
  await pause(Math.max(5_000, 3 * pauseMillis));
  const stopSeconds: string[] = [];
  for (const { program } of instances.slice()) {
    instances.push(await start());
    const beginMillis = performance.now();
    program.signal("SIGTERM");
    const { code, stderr } = await program.end();
    assert.ok(code === 0 || code === 143, stderr);
    stopSeconds.push(((performance.now() - beginMillis) / 1_000).toFixed(1));
  }
  const total = Math.max(count, orders.length + 10);
  await until(timeoutMillis, "all requests", async () => orders.length >= total || undefined);
  clearInterval(users);
  const outcomes = await Promise.all(orders);
  const ports = new Set(instances.map(({ port }) => port));
  assert.deepEqual(
    outcomes.filter((outcome) => !ports.has(outcome)),
    [],
  );
  assert.deepEqual(new Set(outcomes), ports, "every instance has had requests");
  return `${outcomes.length} requests; the stops took ${stopSeconds.join(", ")} s`;
}

const steady = { count: 5_000, pauseMillis: 10 };
const rare = { count: 30, pauseMillis: 3_000 };
const startPollingTraefik = (site: Site): Promise<Front> => startTraefik(site, true);
const plays = [
  ["behind Traefik", startTraefik, steady, withoutTraefik],
  ["behind HAProxy", startHaproxy, steady, false],
  ["through app.fetch", startCaller, steady, false],
  ["with few requests, behind a Traefik that polls", startPollingTraefik, rare, withoutTraefik],
] as const;

for (const [kind, startInstance] of Object.entries({ join: startJoined, run: startUnderRun }))
  describe(`a deploy of instances with ${kind} fails no request`, { concurrency: true }, () => {
    for (const [name, startFront, traffic, skip] of plays)
      test(name, { skip }, async (t) =>
        t.diagnostic(await deploy(startInstance, startFront, traffic)),
      );
  });
