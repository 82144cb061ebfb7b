/** What is in deploy/ fits the programs that it is for. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { parse } from "yaml";
import {
  collectProcessMetrics,
  memberCatalogue,
  type MetricDefinition,
  MetricRegistry,
  renderMetrics,
} from "@quorate/telemetry";
import { agentCatalogue, instanceCatalogue } from "../../packages/agent/src/agent-catalogue.ts";
import { commandLine as agentLine } from "../../packages/agent/src/options.ts";
import { aggregatorCatalogue } from "../../packages/aggregator/src/aggregator-metrics.ts";
import { routerCatalogue } from "../../packages/aggregator/src/router-metrics.ts";
import { commandLine as aggregatorLine } from "../../packages/aggregator/src/options.ts";
import { findExpressions } from "../../packages/rule-tools/src/expressions/find-expressions.ts";
import { analyzeExpression } from "../../packages/rule-tools/src/expressions/uses.ts";
import { exporterCatalogue } from "../../packages/exporter/src/standalone/exporter-catalogue.ts";
import { commandLine } from "../../packages/exporter/src/standalone/exporter-options.ts";
import { loadOptions } from "../../packages/server/src/config/load.ts";
import { startAgent } from "../support/agent-program.ts";
import { until } from "../support/deadline.ts";
import { Prometheus } from "../support/prometheus.ts";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { freePorts } from "../support/free-port.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
const read = (path: string): string => readFileSync(join(root, path), "utf8");
const patient = { timeoutMillis: 120_000 };

async function assertFlags(flags: readonly string[]): Promise<void> {
  const loaded = await loadOptions(flags, {});
  assert.equal(loaded.kind, "run", JSON.stringify(loaded));
}

function assertProgram(command: string): void {
  const { bin } = JSON.parse(read("package.json")) as { readonly bin: object };
  assert.ok(command in bin, `${command} is none of the commands`);
}

/** @returns The arguments that the unit gives to its program. */
async function assertUnit(name: string): Promise<string> {
  const unit = read(`deploy/${name}`);
  for (const setting of [
    "Restart=always",
    "LimitNOFILE=65536",
    "User=quorate",
    "Type=notify",
    "NotifyAccess=all",
    "TimeoutStartSec=infinity",
  ]) {
    assert.ok(unit.split("\n").includes(setting), setting);
  }
  const scratch = mkdtempSync(join(tmpdir(), "quorate-deploy-"));
  after(() => rmSync(scratch, { recursive: true }));
  const path = join(scratch, name);
  writeFileSync(path, unit.replace(/(?<=^ExecStart=)/m, `${root}node_modules/.bin/`));
  const { code, stderr } = await ChildProgram.run("systemd-analyze", ["verify", path]);
  assert.equal(code, 0, stderr);
  assert.ok(!stderr.includes(name), stderr);
  const [, program = "", flags = ""] = /^ExecStart=(\S+) ?(.*)$/m.exec(unit) ?? [];
  assertProgram(program);
  return flags;
}

test("the systemd unit starts the server, restarts it, and passes systemd's own check", async () => {
  const flags = await assertUnit("quorate.service");
  assert.equal(flags, "--config-file /etc/quorate/quorate.yaml");
  await assertFlags(["--config-file", join(root, "deploy/quorate.yaml")]);
  assert.match(read("deploy/quorate.service"), /^RestartPreventExitStatus=0$/m);
  // A member that stands by must not hold up the boot.
  assert.match(read("deploy/quorate.service"), /^DefaultDependencies=no$/m);
});

/** @returns The variables that the unit of a program gives it, in place of flags. */
async function environmentOf(program: string): Promise<Readonly<Record<string, string>>> {
  assert.equal(await assertUnit(`quorate-${program}.service`), "");
  const unit = read(`deploy/quorate-${program}.service`).split("\n");
  // Otherwise multi-user.target waits for it, and so for the store.
  assert.ok(unit.includes("DefaultDependencies=no") && unit.includes("Conflicts=shutdown.target"));
  assert.ok(unit.includes(`EnvironmentFile=/etc/quorate/${program}.env`));
  return variablesIn(read(`deploy/${program}.env`));
}

function variablesIn(text: string): Readonly<Record<string, string>> {
  const lines = text.matchAll(/^(\w+)=(.*)$/gm);
  return Object.fromEntries([...lines].map(([, name = "", value = ""]) => [name, value]));
}

test("the systemd unit of the aggregator does the same, with settings that it accepts", async () => {
  const parsed = aggregatorLine.parse([], await environmentOf("aggregator"));
  assert.ok(parsed.kind === "run", JSON.stringify(parsed));
  assert.deepEqual(parsed.warnings, []);
  assert.equal(parsed.options.dataDirectory, "/var/lib/quorate-aggregator");
});

test("the systemd unit of the agent does the same, with settings that it accepts", async () => {
  const parsed = agentLine.parse([], await environmentOf("agent"));
  assert.ok(parsed.kind === "run", JSON.stringify(parsed));
  assert.deepEqual(parsed.warnings, []);
  assert.equal(parsed.options.configDir, "/etc/quorate/services");
});

test("members, aggregators and agents tell systemd when they serve, with the system calls that their units allow", async (t) => {
  const wrapper = await limitedTo("quorate.service");
  await using cluster = await ClusterProcesses.create(2, { wrapper: () => wrapper });
  const own = (program: ChildProgram): ChildProgram => {
    t.after(() => program[Symbol.asyncDispose]());
    return program;
  };
  const first = cluster.member(0);
  const second = cluster.member(1);
  const listen = async (name: string) => {
    const path = join(cluster.directory, `${name}.socket`);
    const script = join(root, "test/interop/python/notify-socket.py");
    const socket = own(new ChildProgram("/usr/bin/python3", [script, path], patient));
    await socket.output(/listening/);
    return { socket, environment: { NOTIFY_SOCKET: path } };
  };
  const launch = async (name: string, url: string, flags: readonly string[]) => {
    const { socket, environment } = await listen(name);
    const [python, ...words] = await limitedTo(`quorate-${name}.service`);
    const main = join(root, `packages/${name}/bin/quorate-${name}.js`);
    words.push(process.execPath, main, `--endpoints=${first.endpoint}`, ...flags);
    const program = own(new ChildProgram(python, words, { ...patient, environment }));
    const stop = async (): Promise<void> => {
      program.signal("SIGTERM");
      const { code, stderr } = await program.end();
      assert.equal(code, 0, stderr);
      assert.doesNotMatch(stderr, /cannot notify/);
    };
    return { socket, url, stop };
  };
  const [aggregator, agent] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const member = await listen("member");
  first.launch({ environment: member.environment });
  const all = [
    await launch("aggregator", `http://${aggregator}`, [
      `--listen-url=http://${aggregator}`,
      "--remote-write-url=none",
      `--data-dir=${cluster.directory}/aggregator`,
    ]),
    await launch("agent", `http://${agent}`, [
      `--http-address=${agent}`,
      "--dns-address=127.0.0.1:0",
    ]),
    { socket: member.socket, url: `http://${first.endpoint}`, stop: () => first.stop() },
  ];

  // One of two members is no majority.
  for (const { socket } of all) await socket.output(/Waiting for/);
  for (const { socket } of all) assert.doesNotMatch(socket.stdout, /READY/);
  second.launch();
  await Promise.all(
    all.map(async ({ socket, url }) => {
      await socket.output(/READY=1/);
      const response = await fetch(`${url}/readyz`);
      assert.equal(response.status, 200, `${url}: ${await response.text()}`);
    }),
  );
  for (const { socket, stop } of all) {
    await stop();
    assert.match(
      await socket.output(/STOPPING.*\n/),
      /^listening\nSTATUS=Waiting for .+\nREADY=1 STATUS=Serving.*\nSTOPPING=1 STATUS=Stopping\n$/,
    );
  }
});

test("the unit runs one aggregator with one file, with the system calls that it allows", async () => {
  const scratch = mkdtempSync(join(tmpdir(), "quorate-deploy-"));
  after(() => rmSync(scratch, { recursive: true }));
  const [port] = await freePorts(1);
  const settings = read("deploy/aggregator-alone.env")
    .replaceAll(/\/etc\/quorate|\/var\/lib\/quorate-aggregator/g, scratch)
    .replace(/(?<=LISTEN_URL=).*/, `http://127.0.0.1:${port}`)
    .replace(/(?<=REMOTE_WRITE_URL=).*/, "none");
  const rules = join(scratch, "rules.yaml");
  writeFileSync(rules, "rules: []");
  const path = join(scratch, "notify.socket");
  const script = join(root, "test/interop/python/notify-socket.py");
  await using socket = new ChildProgram("/usr/bin/python3", [script, path], patient);
  await socket.output(/listening/);
  const [python, ...words] = await limitedTo("quorate-aggregator.service");
  words.push(process.execPath, join(root, "packages/aggregator/bin/quorate-aggregator.js"));
  const environment = { ...variablesIn(settings), NOTIFY_SOCKET: path };
  await using program = new ChildProgram(python, words, { ...patient, environment });
  await socket.output(/READY=1/);
  writeFileSync(rules, read("examples/rules/without-pods.yaml"));
  await program.errorOutput(/Applied the rules file.*"changes":\["/);
  program.signal("SIGTERM");
  const { code, stderr } = await program.end();
  assert.equal(code, 0, stderr);
});

/** Begins a command whose program ends at any other system call. */
async function limitedTo(unit: string): Promise<readonly [string, ...string[]]> {
  const [, filter = ""] = /^SystemCallFilter=(.*)$/m.exec(read(`deploy/${unit}`)) ?? [];
  const calls = await systemCalls(filter.split(" "));
  return ["/usr/bin/python3", join(root, "test/interop/python/system-calls.py"), calls.join(",")];
}

/** The calls in sets such as `@system-service`, as this machine's systemd has them. */
async function systemCalls(wanted: readonly string[]): Promise<readonly string[]> {
  const { stdout } = await ChildProgram.run("systemd-analyze", ["syscall-filter"]);
  const sets = new Map(
    stdout.split(/\n(?=@)/).map((text) => {
      const [name = "", ...lines] = text.split("\n").map((line) => line.trim());
      return [name, lines.filter((line) => /^[@\w]/.test(line))];
    }),
  );
  const expand = (name: string): readonly string[] => sets.get(name)?.flatMap(expand) ?? [name];
  return wanted.flatMap(expand);
}

test("the Dockerfile copies what exists, and runs programs with flags they accept", async () => {
  const text = read("deploy/Dockerfile")
    .replace(/^#.*\n/gm, "")
    .replace(/\\\n/g, " ");
  const all = text.split("\n").map((line) => /^([A-Z]+)\s+(.*)$/.exec(line.trim()) ?? []);
  for (const [, name, rest = ""] of all) {
    if (name !== "COPY" || rest.startsWith("--from")) continue;
    for (const source of rest.split(/\s+/).slice(0, -1)) {
      assert.ok(existsSync(join(root, source)), `${source} does not exist`);
    }
  }
  const last = new Map(all.map(([, name = "", rest = ""]) => [name, rest]));
  const listOf = (name: string): readonly string[] => {
    const value = last.get(name) ?? "";
    return JSON.parse(value.slice(value.indexOf("["))) as readonly string[];
  };
  assert.equal(last.get("USER"), "node");
  assert.equal(last.get("STOPSIGNAL"), "SIGTERM");
  const [node, script = "", program = ""] = listOf("ENTRYPOINT");
  assert.deepEqual([node, script], ["node", "/opt/quorate/deploy/entrypoint.mjs"]);
  assertProgram(program.replace("/usr/local/bin/", ""));
  assert.ok(existsSync(listOf("HEALTHCHECK")[1]?.replace("/opt/quorate/", root) ?? ""));
  await assertFlags(listOf("CMD"));
});

test("the image compacts after an hour, unless the user has a setting of their own", async () => {
  const hours = (count: number) => ({ mode: "periodic", retentionMillis: count * 3_600_000 });
  const file = join(root, "deploy/quorate.yaml");
  const cases: [flags: string[], variables: Record<string, string>, expected: object][] = [
    [["--name=auto-compaction-mode"], {}, hours(1)],
    [[], { ETCD_AUTO_COMPACTION_RETENTION: "", QUORATE_CONFIG_FILE: "" }, hours(1)],
    [["--auto-compaction-retention=2h"], {}, hours(2)],
    [["-auto-compaction-retention", "0"], {}, { mode: "off" }],
    [[], { ETCD_AUTO_COMPACTION_RETENTION: "3" }, hours(3)],
    [[], { QUORATE_AUTO_COMPACTION_RETENTION: "4h" }, hours(4)],
    [["--auto-compaction-mode=revision"], {}, { mode: "off" }],
    [["--config-file", file], {}, hours(1)],
    [[], { ETCD_CONFIG_FILE: file }, hours(1)],
  ];
  // In place of a member, a program prints what it was started with.
  const print = "JSON.stringify([process.argv.slice(1), process.env])";
  const command = [join(root, "deploy/entrypoint.mjs"), process.execPath, "--print", print, "--"];
  for (const [flags, environment, expected] of cases) {
    const end = await ChildProgram.run(process.execPath, [...command, ...flags], { environment });
    const loaded = await loadOptions(...(JSON.parse(end.stdout) as Parameters<typeof loadOptions>));
    assert.ok(loaded.kind === "run", JSON.stringify(loaded));
    assert.deepEqual(
      [loaded.options.member.autoCompaction, loaded.warnings, end.stderr],
      [expected, [], ""],
      JSON.stringify([flags, environment]),
    );
  }
});

test("healthcheck.mjs ends with 0 when the member is healthy, else with 1 and why", async () => {
  let status = 200;
  const server = createServer((_request, response) => response.writeHead(status).end("{}"));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", () => resolve()));
  const address = server.address();
  assert.ok(address !== null && typeof address === "object");
  const check = async () => {
    const args = [join(root, "deploy/healthcheck.mjs"), `http://127.0.0.1:${address.port}/health`];
    return await ChildProgram.run(process.execPath, args);
  };
  assert.equal((await check()).code, 0);
  status = 503;
  assert.match((await check()).stderr, /answers 503/);
  server.close();
  const { code, stderr } = await check();
  assert.equal(code, 1);
  assert.match(stderr, /does not answer: .*ECONNREFUSED/);
});

interface ComposeService {
  readonly build?: unknown;
  readonly image?: string;
  readonly restart?: string;
  readonly logging?: { readonly options?: Readonly<Record<string, string>> };
  readonly hostname?: string;
  readonly command?: readonly string[];
  readonly entrypoint?: readonly string[];
  readonly volumes?: readonly string[];
}

test("compose.yaml builds its image once, returns after a reboot, and limits its logs", () => {
  const { services } = parse(read("deploy/compose.yaml"), { merge: true }) as {
    readonly services: Readonly<Record<string, ComposeService>>;
  };
  const ours = Object.values(services).filter(({ image }) => image === "quorate");
  assert.equal(ours.filter(({ build }) => build !== undefined).length, 1);
  for (const [name, { restart, logging }] of Object.entries(services)) {
    assert.equal(restart, "unless-stopped", name);
    assert.ok(logging?.options?.["max-size"], name);
  }
});

test("compose.yaml gives all programs flags that fit together", async () => {
  const compose = parse(read("deploy/compose.yaml"), { merge: true }) as {
    readonly services: Readonly<Record<string, ComposeService>>;
    readonly volumes: Readonly<Record<string, null>>;
  };
  const names = ["one", "two", "three"];
  for (const name of names) {
    const { hostname, command = [], entrypoint, volumes = [] } = compose.services[name] ?? {};
    await assertFlags(command);
    // The image's entry point turns compaction on.
    assert.deepEqual([hostname, entrypoint], [name, undefined]);
    for (const flag of [`--name=${name}`, `--advertise-client-urls=http://${name}:2379`]) {
      assert.ok(command.includes(flag), flag);
    }
    const valueOf = (flag: string) => {
      return command.find((each) => each.startsWith(flag))?.slice(flag.length) ?? "";
    };
    assert.ok(volumes.includes(`${name}-backups:${valueOf("--backup-dir=")}`), name);
    const members = valueOf("--initial-cluster=").split(",");
    assert.equal(members.length, names.length);
    assert.ok(members.includes(`${name}=${valueOf("--initial-advertise-peer-urls=")}`));
  }
  const { exporter } = compose.services;
  const parsed = commandLine.parse(exporter?.command ?? [], {});
  assert.ok(parsed.kind === "run", JSON.stringify(parsed));
  assert.deepEqual(
    parsed.options.endpoints,
    names.map((name) => `${name}:2379`),
  );
  assertProgram(exporter?.entrypoint?.[0] ?? "");
  const agent = agentLine.parse(compose.services["agent"]?.command ?? [], {});
  assert.ok(agent.kind === "run", JSON.stringify(agent));
  assert.deepEqual(agent.options.endpoints, parsed.options.endpoints);
  assertProgram(compose.services["agent"]?.entrypoint?.[0] ?? "");
  for (const name of ["a1", "a2"]) {
    const { command = [], entrypoint, hostname } = compose.services[name] ?? {};
    const aggregator = aggregatorLine.parse(command, {});
    assert.ok(aggregator.kind === "run", JSON.stringify(aggregator));
    const { id, advertiseUrl, endpoints } = aggregator.options;
    assert.deepEqual([id, hostname, advertiseUrl], [name, name, `http://${name}:7206`]);
    assert.deepEqual(endpoints, parsed.options.endpoints);
    const { passesOriginals, receivers } = aggregator.options;
    const receiver = compose.services[new URL(receivers[0]?.url ?? "").hostname];
    assert.ok(passesOriginals && receiver?.volumes?.[0]?.startsWith("./storage.yaml:"), name);
    assertProgram(entrypoint?.[0] ?? "");
  }
  for (const volume of Object.values(compose.services).flatMap(({ volumes = [] }) => volumes)) {
    const source = volume.split(":")[0] ?? "";
    const isThere = source in compose.volumes || existsSync(join(root, "deploy", source));
    assert.ok(isThere, `${source} is neither a volume nor a file`);
  }
});

describe("prometheus.yaml", () => {
  test("passes promtool check config", async () => {
    const path = join(root, "deploy/prometheus.yaml");
    const { code, stderr } = await ChildProgram.run("promtool", ["check", "config", path]);
    assert.equal(code, 0, stderr);
  });

  test("gives targets and the series of instances labels that join, also at one address", async () => {
    await using cluster = await ClusterProcesses.start(1);
    await using agent = await startAgent([`--endpoints=${cluster.endpoints.join()}`]);
    const { host, port } = new URL(agent.url);
    const put = (path: string, body = {}) =>
      fetch(`${agent.url}/v1/agent/service/${path}`, { method: "PUT", body: JSON.stringify(body) });
    const web = { Name: "web", Address: "127.0.0.1", Port: Number(port), Tags: ["metrics"] };
    await put("register", { ...web, ID: "a", Meta: { "a-b": 'x"\n' } });
    await put("register", { ...web, ID: "b", Check: { TTL: "1h" } });
    await put("register", { ...web, ID: "c", Check: { TTL: "1h" } });
    await put("maintenance/c?enable=true");
    const { scrape_configs: jobs } = parse(
      read("deploy/prometheus.yaml").replaceAll("agent:8500", host),
    ) as { scrape_configs: { job_name: string }[] };
    await using prometheus = await Prometheus.start({
      global: { scrape_interval: "1s" },
      scrape_configs: [
        ...jobs.filter(({ job_name }) => ["quorate-instances", "registered"].includes(job_name)),
        // Without relabelling, the address is the instance.
        { job_name: "plain", http_sd_configs: [{ url: `${agent.url}/sd` }] },
        {
          job_name: "plain-instances",
          metrics_path: "/metrics/instances",
          honor_labels: true,
          static_configs: [{ targets: [`localhost:${port}`] }],
        },
      ],
    });
    const joined = 'up{job="registered"} * on (service, node, instance) group_left';
    const ours = 'job="quorate-instances"';
    for (const [query, expected] of [
      [
        `sum by (instance, state) (${joined} (state) (quorate_instance_state{${ours}} == 1))`,
        'instance="a",state="passing" instance="b",state="critical" instance="c",state="maintenance"',
      ],
      [
        `sum by (metadata_a_b) (${joined} (metadata_a_b) quorate_instance_info{${ours}, id="a"})`,
        'metadata_a_b="x"\n"',
      ],
      [
        'sum by (id) (quorate_instance_info{job="plain-instances"} and on (instance) up{job="plain"})',
        'id="a" id="b" id="c"',
      ],
    ] as const) {
      await until(120_000, `${expected} from ${query}`, async () => {
        const now = { firstMillis: Date.now(), lastMillis: Date.now() + 500, stepMillis: 1_000 };
        const found = [...(await prometheus.evaluate(query, now)).keys()].sort().join(" ");
        return found === expected || undefined;
      });
    }
  });
});

test("alerts.yaml passes promtool's check, and its alerts fire when they should", async () => {
  for (const words of [
    ["check", "rules", join(root, "deploy/alerts.yaml")],
    ["test", "rules", join(root, "deploy/alerts.test.yaml")],
  ]) {
    const { code, stdout, stderr } = await ChildProgram.run("promtool", words);
    assert.equal(code, 0, stdout + stderr);
  }
});

const catalogues: Readonly<Record<string, MetricDefinition>> = {
  ...memberCatalogue,
  ...aggregatorCatalogue,
  ...routerCatalogue,
  ...agentCatalogue,
  ...instanceCatalogue,
  ...exporterCatalogue,
};

test("promtool finds fault with no metric of any program, except those that etcd has named", async () => {
  const registry = new MetricRegistry();
  collectProcessMetrics(registry);
  let input = await renderMetrics(registry, "text-0.0.4");
  // A page lacks the metrics with labels that nothing has written yet.
  for (const [name, { type, help, labels = {} }] of Object.entries(catalogues)) {
    const pairs = Object.keys(labels).map((label) => `${label}="a"`);
    input += `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
    input += `${name}${type === "histogram" ? "_count" : ""}{${pairs.join()}} 0\n`;
  }
  const { stderr } = spawnSync("promtool", ["check", "metrics"], { input, encoding: "utf8" });
  assert.match(stderr, /^etcd_/m);
  assert.equal(stderr.replaceAll(/^etcd_.*\n/gm, ""), "");
});

for (const file of ["alerts.yaml", "dashboard.json"]) {
  test(`${file} asks for metrics and labels that exist`, () => {
    const definitions = new Map<string, MetricDefinition>([
      ["up", { type: "gauge", help: "" }],
      ...Object.entries(catalogues),
    ]);
    const expressions = findExpressions(file, read(`deploy/${file}`));
    assert.ok(expressions.length > 10);
    for (const { place, text } of expressions) {
      // With a value for each variable, all conditions are listed.
      const analysis = analyzeExpression(text.replaceAll(/"\$\w+"/g, '"a"'));
      assert.ok("uses" in analysis, `${place} is not PromQL: ${text}`);
      const joined = /\bon \((.*?)\)/.exec(text)?.[1]?.split(", ") ?? [];
      for (const { matchers, labels: needed } of analysis.uses) {
        const neededLabels = needed.kind === "only" ? needed.names : joined;
        const name = matchers.find(({ label }) => label === "__name__")?.value ?? "";
        const definition = definitions.get(name.replace(/_bucket$/, ""));
        assert.ok(definition !== undefined, `${place}: there is no metric ${name}`);
        const labels = [
          "__name__",
          "job",
          "instance",
          "le",
          ...Object.keys(definition.labels ?? {}),
        ];
        const named = [...matchers.map(({ label }) => label), ...neededLabels];
        const missing = named.filter((label) => !labels.includes(label));
        assert.deepEqual(missing, [], `${place}: ${name} has no such labels`);
      }
    }
  });
}
