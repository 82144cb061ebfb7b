/** Walks the road of deploy/manual/hosts.md with the commands of that page, on one cluster. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, describe, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { join as joinAs } from "@quorate/app";
import { connect } from "@quorate/client";
import { memberCatalogue } from "@quorate/telemetry";
import { uncompressSync } from "snappy";
import { parse } from "yaml";
import { agentCatalogue, instanceCatalogue } from "../../../packages/agent/src/agent-catalogue.ts";
import { aggregatorCatalogue } from "../../../packages/aggregator/src/aggregator-metrics.ts";
import { routerCatalogue } from "../../../packages/aggregator/src/router-metrics.ts";
import { ChildProgram } from "../../support/child-program.ts";
import { until } from "../../support/deadline.ts";
import { freePorts } from "../../support/free-port.ts";
import { inTurn } from "../../support/in-turn.ts";
import { Prometheus } from "../../support/prometheus.ts";
import { decodeSamples } from "../../support/traffic/write-request.ts";
import { root } from "../../support/documents.ts";
import { Hosts, waitMillis } from "./hosts.ts";

const page = readFileSync(join(root, "deploy/manual/hosts.md"), "utf8");
const blocks = new Map(
  [...page.matchAll(/^```\w+ road=([\w-]+)\n([^]*?)^```/gm)].map(([, name, text]) => [name, text]),
);
const notRun = new Set(blocks.keys());

const received = new Set<number | string>();
const [receiverPort] = await freePorts(1);
const receiver = createServer(async (request, response) => {
  const body = await buffer(request).catch(() => Buffer.of());
  if (body.length > 0)
    for (const { value } of decodeSamples(uncompressSync(body) as Buffer)) received.add(value);
  response.writeHead(request.method === "POST" ? 204 : 404).end();
});
await once(receiver.listen(receiverPort, "127.0.0.1").unref(), "listening");

const hosts = new Hosts();
after(() => hosts[Symbol.asyncDispose]());

const additions = {
  receiver: `http://127.0.0.1:${receiverPort}/api/v1/write`,
  // A busy machine must not cause elections.
  settings: { member: { "election-timeout": 3_000 }, aggregator: { lateness: "2s" } },
  clients: { shop: { read: ["config/"], write: ["shop/"] } },
};

function block(name: string): string {
  notRun.delete(name);
  return blocks.get(name) ?? assert.fail(`no block "${name}"`);
}

async function succeed(script: string): Promise<string> {
  const { code, stdout, stderr } = await hosts.shell(script);
  assert.equal(code, 0, `${script}\n${stdout}${stderr}`);
  return stdout;
}

/** Repeats commands until their output is right, since a cluster takes a while to follow. */
async function eventually(script: string, isRight: (output: string) => boolean): Promise<void> {
  let output = "";
  await until(waitMillis, script, async () => {
    const { stdout, stderr } = await hosts.shell(script);
    output = stdout + stderr;
    return isRight(output) || pause(1_000, undefined);
  }).catch(() => assert.fail(`${script}\n${output}`));
}

function doctorFindsNothing(): Promise<void> {
  // These two would be true of the machine that runs the test.
  const problem = /^(CRITICAL|WARNING|Not checked): (?!A disk is slow|A disk has little room)/m;
  // Without a sender, the doctor rightly finds that the results are old.
  const samples = ["a1", "a2"].map((host) => post(host, "a", 3, "$(cat cluster/prometheus/token)"));
  const script = `{\n${samples.join("")}} > /dev/null\n${block("doctor")}`;
  return eventually(script, (report) => /^Checked/m.test(report) && !problem.test(report));
}

/** The store refuses a call that is made with the certificate in a folder. */
async function assertDenied(folder: string, call: "get" | "put", key: string): Promise<void> {
  const read = (name: string): string =>
    readFileSync(join(hosts.directory, "cluster", folder, name), "utf8");
  await using client = connect({
    endpoints: [`https://127.0.0.1:${hosts.portsOf("one").client}`],
    tls: { ca: read("ca.crt"), cert: read("tls.crt"), key: read("tls.key") },
    defaultDeadlineMillis: waitMillis,
  });
  const made = call === "get" ? client.get(key) : client.put(key, "1");
  await assert.rejects(made, { code: "permission-denied" }, `${folder} may ${call} ${key}`);
}

/**
 * A command that posts a sample to an aggregator, and prints the status. One script uses one
 * timestamp.
 */
function post(host: string, pod: string, value: number, token: string): string {
  const tags = JSON.stringify({ __name__: "connections_open", pod });
  return `curl -s -o /dev/null -w '%{http_code} ' --cacert cluster/prometheus/ca.crt \\
    -H "Authorization: Bearer ${token}" https://127.0.0.1:${hosts.portsOf(host).aggregator}/api/v1/json/write \\
    -d '{"tags":${tags},"timestamp":"'\${now:=$(date +%s)}'","value":${value}}' || true\n`;
}

/** What `init` has written for Prometheus, with absolute paths. */
function prometheusSettings(refreshInterval = "15s") {
  const folder = join(hosts.directory, "cluster/prometheus");
  const written = readFileSync(join(folder, "prometheus.yaml"), "utf8");
  return parse(
    written.replaceAll("_file: ", `_file: ${folder}/`).replaceAll("15s", refreshInterval),
  );
}

test("from a list of hosts to a cluster with TLS and users", async () => {
  await hosts.saveList(block("list"), additions);
  await succeed(block("install"));
  assert.equal((await hosts.startUnits()).length, 8);
  assert.match(await succeed(block("users")), /New users: root, agent@one/);
  await succeed("promtool check config cluster/prometheus/prometheus.yaml");
});

test("one installation leaves each host with the files of the final folder", async () => {
  assert.match(await succeed("quoratectl init cluster.yaml"), /^Nothing has changed/);
  const marks = "cat {one,two,three}/etc/quorate/member/settings.yaml | grep -c 'state: existing'";
  await eventually(marks, (count) => count === "3\n");
  for (const host of ["one", "a1"])
    await succeed(`scp -r cluster/hosts/${host} ${host}:
      for role in ${host}/${host}/*/; do diff -r $role ${host}/etc/quorate/$(basename $role); done`);
  assert.equal(await succeed("find */etc/quorate/*/ -type f -perm /o=rwx"), "");
});

test("a service is found by DNS", () => {
  return eventually(block("service"), (output) => /^127\.0\.0\.1$/m.test(output));
});

test("a service is registered with a new token", async () => {
  await succeed(block("token"));
  await eventually("quoratectl services list", (output) => /^cache /m.test(output));
});

test("a rule is in force, for senders with the token", async () => {
  // Both replicas must get the same samples, or the doctor rightly finds that they differ.
  for (const host of ["a1", "a2"]) {
    const url = `https://127.0.0.1:${hosts.portsOf(host).aggregator}/readyz`;
    const ask = `curl -s -o /dev/null -w '%{http_code}' --cacert cluster/prometheus/ca.crt ${url}`;
    await eventually(ask, (status) => status === "200");
  }
  await succeed(block("rule").replace("10s", "2s"));
  const token = "$(cat cluster/prometheus/token)";
  const samples = ["a1", "a2"].map((host) => post(host, "a", 3, token) + post(host, "b", 4, token));
  await eventually(
    samples.join(""),
    (statuses) => statuses === "200 ".repeat(4) && received.has(7),
  );
  assert.equal(await succeed(post("a1", "c", 5, "guessed")), "401 ");
});

// Each Prometheus takes five seconds to find its targets, so the two wait together.
describe("the configuration for Prometheus", { concurrency: true }, () => {
  test("Prometheus scrapes all programs, and has a job for each metric that an alert reads", async () => {
    const { scrape_configs } = prometheusSettings();
    await using prometheus = await Prometheus.start({
      global: { scrape_interval: "3s" },
      scrape_configs: scrape_configs.slice(0, -1),
    });
    const ask = `curl -s ${prometheus.url}/api/v1`;
    // Two of the eight programs are also scraped for the instances.
    await eventually(`${ask}/targets`, (all) => all.match(/"health":"up"/g)?.length === 10);
    await eventually(`${ask}/query?query=quorate_instance_state`, (all) => all.includes('"web"'));
    // Many series appear only in trouble, so the catalogues say what a job can give.
    const catalogues: Readonly<Record<string, object>> = {
      quorate: memberCatalogue,
      "quorate-aggregator": aggregatorCatalogue,
      "quorate-router": routerCatalogue,
      "quorate-agent": agentCatalogue,
      "quorate-instances": instanceCatalogue,
    };
    const known = scrape_configs.flatMap(({ job_name }: { job_name: string }) =>
      Object.keys(catalogues[job_name] ?? {}),
    );
    const alerts = readFileSync(join(root, "deploy/alerts.yaml"), "utf8");
    const { groups } = parse(alerts) as { groups: { rules: { expr: string }[] }[] };
    const missing = groups
      .flatMap(({ rules }) =>
        rules.flatMap(({ expr }) => expr.match(/\b(quorate|etcd)_\w+/g) ?? []),
      )
      .filter((name) => !known.includes(name.replace(/_bucket$/, "")));
    assert.deepEqual(missing, []);
    const agent = scrape_configs.at(-2).static_configs[0].targets[0];
    const statuses = { "v1/agent/self": "404", "v1/catalog/services": "404", sd: "403" };
    for (const [path, status] of Object.entries(statuses))
      assert.equal(
        await succeed(`curl -s -o /dev/null -w '%{http_code}' ${agent}/${path}`),
        status,
      );
  });

  test("Prometheus scrapes the services with the tag metrics, and no others", async () => {
    const [shop, joined, run, apart, database, dead] = await freePorts(6);
    const requests = new Set<string>();
    await using stack = new AsyncDisposableStack();
    for (const [name, port] of Object.entries({ shop, joined, run, apart, database })) {
      const server = createServer(({ url, headers }, response) => {
        requests.add(`${name} ${url} ${headers.authorization ?? "without credentials"}`);
        response.writeHead(200, { "content-type": "text/plain", connection: "close" });
        response.end("orders_total 1\n");
      });
      await once(stack.use(server).listen(port, "127.0.0.1"), "listening");
    }
    const others = [
      { name: "database", port: database },
      { name: "apart", port: database, tags: ["metrics"], meta: { metrics_port: `${apart}` } },
      { name: "dead", port: dead, tags: ["metrics"], check: { ttl: "1h" } },
    ];
    await succeed(`${block("scraped").replace("8080", `${shop}`)}
    echo '${JSON.stringify({ services: others })}' > two/etc/quorate/services/others.json`);
    const profile = join(hosts.directory, "cluster/admin/profile.yaml");
    const instance = { service: "joined", address: "127.0.0.1", tags: ["metrics"], ttlSeconds: 60 };
    const app = await joinAs({ ...instance, port: joined ?? 0, profile });
    stack.defer(() => app.close());
    const program = new ChildProgram(`${root}node_modules/.bin/quoratectl`, [
      ...[`--profile=${profile}`, "run", "run", `--address=127.0.0.1:${run}`, "--ttl=1m"],
      // `cat` ends with its input, which the test's process holds.
      ...["--tag=metrics", "--drain=0s", "--", "cat"],
    ]);
    stack.use(program);

    await using prometheus = await Prometheus.start({
      global: { scrape_interval: "1s" },
      scrape_configs: [prometheusSettings("1s").scrape_configs.at(-1)],
    });
    const query = `curl -s ${prometheus.url}/api/v1/query -d 'query=sum by (service) (up)'`;
    await eventually(query, (all) => {
      const ups = [...all.matchAll(/"service":"(\w+)"},"value":\[[\d.]+,"(\d)"/g)];
      const found = ups.map(([, service, up]) => `${service}=${up}`).sort();
      return found.join() === "apart=1,dead=0,joined=1,run=1,shop=1";
    });
    assert.deepEqual([...requests].sort(), [
      "apart /metrics without credentials",
      "joined /metrics without credentials",
      "run /metrics without credentials",
      "shop /internal/metrics without credentials",
    ]);
    await succeed("rm two/etc/quorate/services/others.json");
    program.signal("SIGTERM");
    await program.end();
  });
});

test("each user may do what its program needs, and no more", async () => {
  await succeed("quoratectl --profile cluster/clients/shop/profile.yaml put shop/a 1");
  await assertDenied("clients/shop", "put", "config/a");
  await assertDenied("hosts/one/agent", "get", "/quorate/consul/kv/a");
  await assertDenied("hosts/one/agent", "put", "/quorate/acl/a");
  await assertDenied("hosts/a1/aggregator", "put", "_kv/a");
  await assertDenied("prometheus", "get", "shop/a");
});

test("a member whose disk is wiped returns by itself", async () => {
  const list = "quoratectl member list";
  const former = /^(\w+), started, two,/m.exec(await succeed(list))?.[1] ?? assert.fail("no two");
  await hosts.restart("two quorate", () => {
    rmSync(join(hosts.directory, "two/var/lib/quorate"), { recursive: true });
  });
  await eventually(list, (now) => /started, two,.*false$/m.test(now) && !now.includes(former));
  await doctorFindsNothing();
});

test("a host is added, and a client loses a permission", async () => {
  const clients = { shop: { read: ["shop/"] } };
  await hosts.saveList(block("list") + block("new-host"), { ...additions, clients });
  assert.match(await succeed(block("add")), /New users: agent@web1\./);
  assert.deepEqual(await hosts.startUnits(), ["web1 quorate-agent"]);
  const dig = "ssh web1 dig @127.0.0.1 -p 8600 +short web.service.consul";
  await eventually(dig, (output) => output === "127.0.0.1\n");
  await assertDenied("clients/shop", "put", "shop/a");
  await assertDenied("clients/shop", "get", "config/a");
});

test("a new list of members restarts nothing, and an agent follows it", async () => {
  const [gone] = await freePorts(1);
  await succeed(
    `sed -i '/^  - https:/s/:[0-9]*$/:${gone}/' {one/etc/quorate/member,web1/etc/quorate/agent}/settings.yaml`,
  );
  await (await hosts.restart("web1 quorate-agent")).errorOutput(/\n/);
  await succeed(`ssh one sudo one/install && ssh web1 sudo web1/install
    echo '{"service": {"name": "db", "port": 1}}' >web1/etc/quorate/services/db.json`);
  assert.deepEqual(await hosts.startUnits(), []);
  const dig = "ssh two dig @127.0.0.1 -p 8600 +short db.service.consul";
  await eventually(dig, (output) => output === "127.0.0.1\n");
});

test("a mistyped setting stops no program", async () => {
  for (const [host, role] of Object.entries({ one: "member", web1: "agent", a1: "aggregator" })) {
    const { code, stderr } = await hosts.shell(
      `echo 'log-levl: warn' >>${host}/${host}/${role}/settings.yaml && ssh ${host} ${host}/install`,
    );
    assert.equal(code, 1);
    assert.match(stderr, /log-levl.*log-level[^]*nothing was changed/);
  }
  assert.deepEqual(await hosts.startUnits(), []);
});

test("a member that the majority needs is not restarted", async () => {
  await hosts.restart("two quorate", async () => {
    await eventually("quoratectl put elected 1 && quoratectl status", (output) => {
      return output.includes("2 of 3 voters work");
    });
    const script = `echo 'log-level: warn' >>three/three/member/settings.yaml && ssh three three/install`;
    await assert.rejects(succeed(script), /would stop the cluster/);
    // An interrupted run leaves this copy, and a restart that is due.
    const copy = join(hosts.directory, "three/etc/quorate/member.before");
    const resumed = `scp -r cluster/hosts/three three: && mkdir ${copy} && ssh three three/install`;
    await assert.rejects(succeed(resumed), /would stop the cluster/);
    rmSync(copy, { recursive: true });
  });
  assert.deepEqual(await hosts.startUnits(), []);
});

test("a member is not restarted if nobody says whether the majority needs it", async () => {
  const [gone] = await freePorts(1);
  const script = `sed -i '/"url"/s/:[0-9]*"/:${gone}"/' three/three/host.json
    echo 'log-level: warn' >>three/three/member/settings.yaml && ssh three three/install`;
  await assert.rejects(succeed(script), /cannot tell whether the majority needs this member/);
  assert.deepEqual(await hosts.startUnits(), []);
});

test("a host refuses the folder of another", async () => {
  const script = `sed -i 's/"name": "two"/"name": "six"/' two/two/host.json && ssh two two/install`;
  assert.match((await hosts.shell(script)).stderr, /^Cannot install six .*: this host is two of/);
});

test("certificates are renewed without a restart", async () => {
  const key = await succeed("cat one/etc/quorate/member/tls.key");
  await succeed(block("renew"));
  assert.equal(await succeed("cat one/etc/quorate/replaced/*/member/tls.key"), key);
  assert.deepEqual(await hosts.startUnits(), []);
  const ports = {
    "one/member": hosts.portsOf("one").client,
    "a2/aggregator": hosts.portsOf("a2").aggregator,
  };
  for (const [folder, port] of Object.entries(ports)) {
    const file = join(hosts.directory, "cluster/hosts", folder, "tls.crt");
    const renewed = new X509Certificate(readFileSync(file)).toString();
    const client = "-cert cluster/admin/tls.crt -key cluster/admin/tls.key";
    await eventually(`openssl s_client -connect 127.0.0.1:${port} ${client}`, (output) => {
      return output.includes(renewed);
    });
  }
  await doctorFindsNothing();
});

test("members that lose their data and backups wait for a recovery", async () => {
  const lose = async ([host, ...rest]: readonly string[]): Promise<void> => {
    const member = await hosts.restart(`${host} quorate`, async () => {
      await succeed(`rm -rf ${host}/var/lib/quorate ${host}/var/lib/quorate-backups`);
      if (rest.length > 0) await lose(rest);
    });
    if (host === "one") await member.errorOutput(/cluster-state=existing, so no new cluster/);
  };
  await lose(["one", "two", "three"]);
});

test("an authority of OpenSSL signs with its key, or through the manual's command", async () => {
  const command = /^ *(sign-command: .*)/m.exec(page)?.[1] ?? assert.fail("no sign-command");
  for (const [type, signer] of inTurn([
    ["rsa:2048", "key: ca.key"],
    ["ed25519", "key: ca.key"],
    ["rsa:2048", command],
  ])) {
    await succeed(`cd "$(mktemp -d -p .)"
      openssl req -x509 -newkey ${type} -nodes -subj '/C=DE/O=Example/CN=Example CA' -keyout ca.key -out ca.crt
      printf '%s\\n' 'hosts: { one: { address: one.example, roles: [member] } }' \\
        'authority:' '  cert: ca.crt' '  ${signer}' > own.yaml
      quoratectl init own.yaml
      openssl verify -CAfile ca.crt -purpose sslserver -verify_hostname one.example own/hosts/one/member/tls.crt
      openssl verify -CAfile ca.crt -purpose sslclient own/admin/tls.crt`);
  }
});

test("the list for discovery alone needs no receiver, and gives no aggregator", async () => {
  const folders = await succeed(`cd "$(mktemp -d -p .)"
    echo '${block("discovery")}' > cluster.yaml
    quoratectl init cluster.yaml > /dev/null
    cd cluster/hosts && echo one/*/ web1/*/`);
  assert.equal(folders, "one/agent/ one/member/ web1/agent/\n");
});

test("every block of the road was run", () => assert.deepEqual([...notRun], []));
