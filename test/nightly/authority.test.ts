/**
 * Replaces the authorities of a running cluster twice, with the commands that `init` prints: after
 * its folder is lost, and after it has leaked. A client writes all the time, and a sender after
 * each host.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, connectToStore } from "@quorate/client";
import { Hosts, waitMillis } from "../interop/documents/hosts.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";

const list = `hosts:
  one: { roles: [member, agent] }
  two: { roles: [member] }
  three: { roles: [member] }
  a1: { roles: [aggregator] }`;
const members = ["one", "two", "three"];
const all = [...members, "a1"];
const replace = "quoratectl init cluster.yaml --replace-authority";

const hosts = new Hosts();
const path = (name: string): string => join(hosts.directory, name);
const read = (name: string): string => readFileSync(path(name), "utf8");
const receiver = createServer((request, response) => {
  request.resume().on("end", () => response.writeHead(204).end());
});
const writes = { count: 0, failures: [] as string[], isOver: false };
let writing: Promise<void>;

async function succeed(script: string): Promise<string> {
  const { code, stdout, stderr } = await hosts.shell(script);
  assert.equal(code, 0, `${script}\n${stdout}${stderr}`);
  return stdout;
}

async function fail(script: string, complaint: RegExp): Promise<void> {
  const { code, stdout, stderr } = await hosts.shell(script);
  assert.notEqual(code, 0, `${script}\n${stdout}`);
  assert.match(stderr, complaint);
}

function installing(host: string, folder = "cluster"): string {
  return `scp -r ${folder}/hosts/${host} ${host}: && ssh ${host} sudo ${host}/install`;
}

function awaitReady(host: string): Promise<true> {
  const { client, aggregator } = hosts.portsOf(host);
  const own = `${host}/etc/quorate/${host === "a1" ? "aggregator" : "member"}`;
  const ask = `curl -sf --cacert ${own}/ca.crt --cert ${own}/tls.crt --key ${own}/tls.key \\
    https://127.0.0.1:${host === "a1" ? aggregator : client}/readyz`;
  return until(
    waitMillis,
    host,
    async () => (await hosts.shell(ask)).code === 0 || pause(200, undefined),
  );
}

/** The status with which the aggregator responds to a sample. */
function send(tokenFile = "sender/token"): Promise<string> {
  return succeed(`curl -s -o /dev/null -w '%{http_code}' --cacert sender/ca.crt \\
    -H "Authorization: Bearer $(cat ${tokenFile})" https://127.0.0.1:${hosts.portsOf("a1").aggregator}/api/v1/json/write \\
    -d '{"tags":{"__name__":"up"},"timestamp":"'$(date +%s)'","value":1}'`);
}

/**
 * Installs hosts one after the other, and waits for each restart as systemd does.
 * @returns The restarts.
 */
async function install(names: readonly string[]): Promise<readonly string[]> {
  const restarts: string[] = [];
  for (const host of names) {
    await succeed(installing(host));
    restarts.push(...(await hosts.startUnits("SIGTERM")));
    await awaitReady(host);
    assert.equal(await send(), "200", `after ${host}`);
  }
  return restarts;
}

function handOut(): void {
  cpSync(path("cluster/clients/shop"), path("shop"), { recursive: true });
  cpSync(path("cluster/prometheus"), path("sender"), { recursive: true });
}

function connectAs(folder: string, names = members, caFile = `${folder}/ca.crt`): Client {
  const endpoints = names.map((host) => `https://127.0.0.1:${hosts.portsOf(host).client}`);
  const certFile = path(`${folder}/tls.crt`);
  const keyFile = path(`${folder}/tls.key`);
  return connectToStore({ endpoints, caFile: path(caFile), certFile, keyFile });
}

/**
 * Writes through one lasting client, and through new connections, which show whom members trust
 * now.
 */
async function write(): Promise<void> {
  await using lasting = connectAs("shop");
  for (; !writes.isOver; writes.count += 1) {
    await using fresh = writes.count % 20 === 0 ? connectAs("shop") : undefined;
    await (fresh ?? lasting)
      .put("shop/count", String(writes.count), { deadlineMillis: waitMillis })
      .catch((error: unknown) => writes.failures.push(String(error)));
    await pause(10);
  }
}

/** Runs the last command that an output names. */
function followUp(output: string): Promise<string> {
  return succeed(output.match(/^ +quoratectl init .*/gm)?.at(-1) ?? assert.fail(output));
}

/** Walks the road from the output of its first step, and tries to skip ahead on the way. */
async function walk(first: string, former: string): Promise<void> {
  assert.match(first, /Made a new certificate authority[^]*Step 1 of 3/);
  assert.deepEqual(await install(["one", "two", "a1"]), []);
  await fail(replace, /"three" does not trust this folder's authority/);
  assert.doesNotMatch(
    await succeed(`cp -r cluster ${former}-1; quoratectl init cluster.yaml`),
    /Step 2/,
  );
  assert.deepEqual(await install(["three"]), []);
  const asRoot = `${/^ +export (.*)/m.exec(first)?.[1]} quoratectl user list`;
  // Members read their certificates every two seconds.
  await until(waitMillis, "root", async () => (await hosts.shell(asRoot)).code === 0 || undefined);

  const second = await followUp(first);
  handOut();
  assert.deepEqual(await install(["one", "two", "a1"]), []);
  await fail(`${replace} --force`, /"three" has a certificate of another authority/);
  assert.deepEqual(await install(["three"]), []);

  const third = await followUp(second);
  assert.equal((await install(all)).length, 5);
  handOut();
  assert.match(await followUp(third), /root has a new password[^]*admin\/root-password/);
  await fail(installing("two", `${former}-1`), /from before a change of the authority/);
  await checkNothingOldWorks(former);
  assert.deepEqual(writes.failures, []);
}

async function checkNothingOldWorks(former: string): Promise<void> {
  for (const host of members) {
    await using old = connectAs(`${former}/admin`, [host], "cluster/admin/ca.crt");
    await assert.rejects(old.get("shop/count"), /not from a CA that it trusts/);
    for (const name of ["ca", "peer-ca"])
      assert.equal(
        read(`${host}/etc/quorate/member/${name}.crt`),
        read(`cluster/authority/${name}.crt`),
      );
    const copies = readdirSync(path(`${host}/etc/quorate/replaced`), {
      recursive: true,
      encoding: "utf8",
    });
    const keys = copies.filter((name) => name.endsWith("member/peer.key"));
    const key = read(`${former}/hosts/${host}/member/peer.key`);
    assert.ok(keys.some((name) => read(`${host}/etc/quorate/replaced/${name}`) === key));
  }
  assert.equal(await send(`${former}/prometheus/token`), "401");
  const asRoot = (folder: string): string =>
    `quoratectl --profile cluster/admin/profile.yaml --user root --password-file ${folder}/admin/root-password`;
  await fail(`${asRoot(former)} user list`, /authentication failed|password/);
  await succeed(`${asRoot("cluster")} status --exit-code`);
  // The agent has reached the store with its new certificate.
  const name = `web-${former}`;
  await succeed(
    `echo '{"service": {"name": "${name}", "port": 1}}' >one/etc/quorate/services/${name}.json`,
  );
  await until(waitMillis, name, async () => {
    const { code } = await hosts.shell(`${asRoot("cluster")} services show ${name} | grep one`);
    return code === 0 || pause(500, undefined);
  });
}

before(async () => {
  const [port] = await freePorts(1);
  await once(receiver.listen(port, "127.0.0.1").unref(), "listening");
  await hosts.saveList(list, {
    receiver: `http://127.0.0.1:${port}/api/v1/write`,
    // A busy machine must not cause elections.
    settings: { member: { "election-timeout": 3_000 } },
    clients: { shop: { write: ["shop/"] } },
  });
  await succeed(
    ["quoratectl init cluster.yaml", ...all.map((host) => installing(host))].join("\n"),
  );
  await hosts.startUnits();
  await succeed("quoratectl init cluster.yaml --users");
  await Promise.all(all.map(awaitReady));
  handOut();
  writing = write();
});

after(async () => {
  writes.isOver = true;
  await writing;
  await hosts[Symbol.asyncDispose]();
});

test("a cluster whose folder is lost gets a new one, without an outage", async (context) => {
  renameSync(path("cluster"), path("lost"));
  const anew = await succeed("quoratectl init cluster.yaml");
  assert.match(anew, /Made a new certificate authority[^]*--former-ca ca\.crt/);
  await fail(installing("two"), /this host is two of[^]*--replace-authority --former-ca/);
  // Even a host that has forgotten its cluster, and whose member seems stopped, keeps its keys.
  await succeed("mv two/etc/quorate/host two/quorate.active .");
  await fail(`${installing("two")} --force`, /would shut each other out/);
  await succeed("mv host two/etc/quorate && mv quorate.active two");
  assert.equal(read("two/etc/quorate/member/tls.key"), read("lost/hosts/two/member/tls.key"));
  rmSync(path("cluster"), { recursive: true });
  const { stderr } = await hosts.shell("quoratectl doctor --profile cluster/admin/profile.yaml");
  await walk(await followUp(stderr.replace("ssh HOST", "ssh one")), "lost");
  context.diagnostic(`${writes.count} writes`);
});

test("an authority that has leaked is replaced, without an outage", async (context) => {
  cpSync(path("cluster"), path("leaked"), { recursive: true });
  await walk(await succeed(replace), "leaked");
  context.diagnostic(`${writes.count} writes`);
});
