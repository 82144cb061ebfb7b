/**
 * A cluster from 0.6.0's `init` is upgraded by the manual's steps. DNS, Prometheus and Traefik find
 * the services after each step, and in the end a caller without a token finds none.
 */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { buildRelease } from "../support/earlier-release.ts";
import { freePorts } from "../support/free-port.ts";
import { Prometheus } from "../support/prometheus.ts";

const traefikBinary = process.env["TRAEFIK_BINARY"] ?? "";
const skip = traefikBinary === "" && "TRAEFIK_BINARY names no program";
const thisRelease = join(import.meta.dirname, "../../node_modules/.bin");
const timeoutMillis = 120_000;

/** The host of a cluster from `init`, with a member and an agent. */
class Host implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), "quorate-tokens-"));
  readonly #running = new Map<string, ChildProgram>();
  readonly api: string;
  readonly metrics: string;
  dnsPort = 0;

  constructor([client, peer, http, metrics]: readonly number[]) {
    this.api = `127.0.0.1:${http}`;
    this.metrics = `127.0.0.1:${metrics}`;
    const agent = {
      "http-address": this.api,
      "metrics-address": this.metrics,
      "dns-address": "127.0.0.1:0",
    };
    const one = { address: "127.0.0.1", roles: ["member", "agent"], ports: { client, peer } };
    const list = { hosts: { one }, settings: { agent } };
    writeFileSync(join(this.directory, "cluster.yaml"), JSON.stringify(list));
    mkdirSync(join(this.directory, "services"));
  }

  path(name: string): string {
    return join(this.directory, "cluster", name);
  }

  read(name: string): string {
    return readFileSync(this.path(name), "utf8").trim();
  }

  async init(release: string, flags: readonly string[] = [], exitCode = 0): Promise<void> {
    const words = [`${release}/quoratectl`, "init", `${this.directory}/cluster.yaml`, ...flags];
    const { code, stderr } = await ChildProgram.run(
      process.execPath,
      [...words, "--command-timeout=2m"],
      { timeoutMillis },
    );
    assert.equal(code, exitCode, stderr);
  }

  /** Starts a program from its folder, in place of the one that runs. */
  async install(release: string, role: "member" | "agent"): Promise<void> {
    this.#running.get(role)?.signal("SIGTERM");
    await this.#running.get(role)?.end();
    const file = join(this.directory, `${role}.yaml`);
    const settings = this.read(`hosts/one/${role}/settings.yaml`)
      .replace("/etc/quorate/services", `${this.directory}/services`)
      .replaceAll("/etc/quorate", this.path("hosts/one"))
      .replaceAll("/var/lib", this.directory);
    writeFileSync(file, settings);
    const words = [
      `${release}/quorate${role === "agent" ? "-agent" : ""}`,
      `--config-file=${file}`,
    ];
    const program = new ChildProgram(process.execPath, words, { timeoutMillis });
    this.#running.set(role, program);
    const log = await program.errorOutput(/ready to serve client requests|"serving".*\n/);
    if (role === "agent") this.dnsPort = Number(/"dnsPort":(\d+)/.exec(log)?.[1]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#running.values().map((each) => each[Symbol.asyncDispose]()));
    rmSync(this.directory, { recursive: true });
  }
}

/** The jobs of `init` for agents, and the manual's job that discovers targets. */
function prometheusSettingsOf(host: Host, hasToken: boolean): object {
  const written = host.read("prometheus/prometheus.yaml");
  const file = host.path("prometheus/agent-token");
  const jobs: { job_name: string }[] = parse(
    written.replaceAll("agent-token", file),
  ).scrape_configs;
  const discovery = {
    refresh_interval: "1s",
    ...(hasToken && { authorization: { credentials_file: file } }),
  };
  return {
    global: { scrape_interval: "1s" },
    scrape_configs: [
      ...jobs.filter(({ job_name }) => /agent|instances/.test(job_name)),
      {
        job_name: "http",
        http_sd_configs: [{ ...discovery, url: `http://${host.api}/sd?health=any` }],
        relabel_configs: [{ source_labels: ["__meta_quorate_service"], target_label: "service" }],
      },
    ],
  };
}

async function startTraefik(host: Host, token: string) {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const file = join(host.directory, "traefik.yaml");
  const endpoint = { address: host.api, token };
  const settings = {
    global: { checkNewVersion: false, sendAnonymousUsage: false },
    entryPoints: { web: { address } },
    providers: { consulCatalog: { endpoint, exposedByDefault: false, watch: true } },
  };
  writeFileSync(file, JSON.stringify(settings));
  const program = new ChildProgram(traefikBinary, [`--configFile=${file}`]);
  return {
    /** The status of a request for a service; 0 if Traefik does not listen. */
    statusOf: (service: string): Promise<number> =>
      fetch(`http://${address}/${service}`).then(
        async (response) => (await response.text(), response.status),
        () => 0,
      ),
    [Symbol.asyncDispose]: () => program[Symbol.asyncDispose](),
  };
}

test("Prometheus, Traefik and DNS find services throughout an upgrade", { skip }, async () => {
  const earlier = await buildRelease("d54901d7");
  const [port, ...ports] = await freePorts(5);
  await using server = createServer((_, response) => response.end()).listen(port, "127.0.0.1");
  await once(server, "listening");
  await using host = new Host(ports);
  await host.init(earlier);
  await host.install(earlier, "member");
  await host.init(earlier, ["--users"]);
  await host.install(earlier, "agent");
  await using prometheus = await Prometheus.start(prometheusSettingsOf(host, false));
  await using traefikWithoutToken = await startTraefik(host, "");
  let traefik = traefikWithoutToken;

  /** Registers a new service after a step, so that nobody passes with what it knew before. */
  const assertFound = async (service: string): Promise<void> => {
    const rule = `traefik.http.routers.${service}.rule=Path(\`/${service}\`)`;
    const definition = { Name: service, Port: port, Tags: ["traefik.enable=true", rule] };
    const headers = { "x-consul-token": `root:${host.read("admin/root-password")}` };
    const request = { method: "PUT", headers, body: JSON.stringify(definition) };
    const wait = (what: string, ask: () => Promise<boolean>) =>
      until(timeoutMillis, `${service}: ${what}`, async () => (await ask()) || undefined);
    const url = `http://${host.api}/v1/agent/service/register`;
    await wait("its registration", async () => (await fetch(url, request)).ok);
    await wait("Traefik", async () => (await traefik.statusOf(service)) === 200);
    for (const [metric, job] of [
      ["up", "http"],
      ["quorate_agent_instances", "quorate-agent"],
      ["quorate_instance_state", "quorate-instances"],
    ]) {
      const selector = `${metric}{job="${job}",service="${service}"}`;
      await wait(selector, async () => (await prometheus.samples(selector)).size > 0);
    }
    const resolver = new Resolver();
    resolver.setServers([`127.0.0.1:${host.dnsPort}`]);
    assert.deepEqual(await resolver.resolve4(`${service}.service.consul`), ["127.0.0.1"]);
  };
  await assertFound("first");

  // Between the steps, Traefik must not lose the route that it has.
  const statuses = new Set<number>();
  let isOver = false;
  const watching = until(30 * timeoutMillis, "the end", async () => {
    statuses.add(await traefik.statusOf("first"));
    return isOver || undefined;
  });
  await using stack = new AsyncDisposableStack();
  stack.defer(() => void (isOver = true));

  await host.init(thisRelease);
  await host.init(thisRelease, ["--users", "--keep-anonymous"]);
  await assertFound("new-tokens");
  await host.init(thisRelease, ["--users"], 1);
  await assertFound("too-early");
  await host.install(thisRelease, "member");
  await host.install(thisRelease, "agent");
  await assertFound("new-programs");
  await prometheus.reload(prometheusSettingsOf(host, true));
  const successor = stack.use(await startTraefik(host, host.read("tokens/traefik")));
  await until(timeoutMillis, "the second Traefik", async () => {
    return (await successor.statusOf("first")) === 200 || undefined;
  });
  traefik = successor;
  await assertFound("with-tokens");
  await host.init(thisRelease, ["--users"]);
  await assertFound("closed");
  isOver = true;
  await watching;
  assert.deepEqual([...statuses], [200]);

  const pages = [
    ...["v1/catalog/services", "v1/health/state/any", "sd", "metrics"].map(
      (path) => `${host.api}/${path}`,
    ),
    ...["metrics", "metrics/instances"].map((path) => `${host.metrics}/${path}`),
  ];
  for (const page of pages)
    assert.doesNotMatch(await (await fetch(`http://${page}`)).text(), /with-tokens/, page);
  assert.equal(await traefikWithoutToken.statusOf("closed"), 404);
});
