/**
 * Lives through the nights of deploy/manual/runbook.md with the commands of that page, on one
 * cluster.
 *
 * A host is the folder that `quoratectl init` has made for it, with TLS and users. The page's
 * addresses become free ports, and `systemctl` starts and stops the host's process, waiting for it
 * as `Type=notify` does. An application with a user of its own reads and writes throughout.
 */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, connect } from "@quorate/client";
import { RuleStore } from "@quorate/rule-store";
import { parseRules, planChanges } from "@quorate/rules";
import { ChildProgram, type ProgramEnd } from "../../support/child-program.ts";
import { quorateCommand } from "../../support/cluster-processes.ts";
import { until } from "../../support/deadline.ts";
import { freePorts } from "../../support/free-port.ts";
import { MemberProcess } from "../../support/member-process.ts";
import { Tmpfs, tmpfsMissing } from "../../support/tmpfs.ts";
import { root } from "../../support/documents.ts";
import { Ledger } from "./ledger.ts";

const waitMillis = 120_000;
const page = readFileSync(join(root, "deploy/manual/runbook.md"), "utf8");
const blocks = page.split(/^#+ /m).flatMap((section) =>
  [...section.matchAll(/^```sh runbook(?: on=(\w+))?\n([^]*?)\n```/gm)].map((match, index) => ({
    name: `${section.split("\n")[0]} ${index + 1}`,
    host: match[1] ?? "one",
    text: match[2] ?? "",
  })),
);
const notRun = new Set(blocks.map(({ name }) => name));

const directory = mkdtempSync(join(tmpdir(), "quorate-runbook-"));
const diskBytes = 2 ** 30;
const disk = tmpfsMissing === false ? new Tmpfs(diskBytes) : undefined;
const ports = await freePorts(6);
const hosts = ["one", "two", "three"].map(createHost);
const one = hostOf("one");
const two = hostOf("two");
const three = hostOf("three");
await writeFolders();
let ledger: Ledger;
const client = connectTo(one);

function tlsOf(folder: string) {
  const read = (name: string) => readFileSync(join(directory, "cluster", folder, name), "utf8");
  return { ca: read("ca.crt"), cert: read("tls.crt"), key: read("tls.key") };
}

function connectTo({ endpoint }: MemberProcess): Client {
  const endpoints = [`https://${endpoint}`];
  return connect({ endpoints, tls: tlsOf("admin"), defaultDeadlineMillis: waitMillis });
}

function settingsFileOf(name: string): string {
  return join(directory, "cluster/hosts", name, "member/settings.yaml");
}

function createHost(name: string, index: number): MemberProcess {
  const [clientPort = 0, peerPort = 0] = ports.slice(2 * index);
  return new MemberProcess({
    name,
    host: "127.0.0.1",
    clientPort,
    peerPort,
    dataDirectory: (name === "three" && disk?.path) || join(directory, name, "data"),
    command: [...quorateCommand, "--config-file", settingsFileOf(name)],
    wrapper: [],
    environment: {},
  });
}

async function writeFolders(): Promise<void> {
  const listed = hosts.map(({ name, host: address, clientPort, peerPort }) => {
    return [name, { address, roles: ["member"], ports: { client: clientPort, peer: peerPort } }];
  });
  // A busy machine must not cause elections, and no night waits for one.
  const member = { "quota-backend-bytes": "4MiB", "election-timeout": 5_000 };
  const list = join(directory, "cluster.json");
  writeFileSync(list, JSON.stringify({ hosts: Object.fromEntries(listed), settings: { member } }));
  const { code, stderr } = await ChildProgram.run(
    `${root}node_modules/.bin/quoratectl`,
    ["init", list],
    { timeoutMillis: waitMillis },
  );
  assert.equal(code, 0, stderr);
  for (const host of hosts) {
    const file = settingsFileOf(host.name);
    writeFileSync(file, localized(readFileSync(file, "utf8"), host));
  }
}

function hostOf(name: string): MemberProcess {
  return hosts.find((host) => host.name === name) ?? assert.fail(`no host ${name}`);
}

function localized(text: string, host: MemberProcess): string {
  return text
    .replaceAll(/10\.0\.0\.(\d):(2379|2380)/g, (_all, number: string, port: string) => {
      return `127.0.0.1:${ports[2 * (Number(number) - 1) + Number(port) - 2379]}`;
    })
    .replaceAll("/etc/quorate", join(directory, "cluster/hosts", host.name))
    .replaceAll("/var/lib/quorate-backups", join(directory, host.name, "backups"))
    .replaceAll("/var/lib/quorate", host.dataDirectory);
}

let exported = "";

function shell(line: string, host: MemberProcess): Promise<ProgramEnd> {
  const script = `cd ${directory}\n${exported}\n${localized(line, host)}`;
  return ChildProgram.run("bash", ["--norc", "-euo", "pipefail", "-c", script], {
    environment: {
      PATH: `${root}node_modules/.bin:${process.env["PATH"]}`,
      QUORATECTL_COMMAND_TIMEOUT: "1m",
    },
    timeoutMillis: 2 * waitMillis,
  });
}

/** The lines of a block, with the values of this night in place of the page's examples. */
function linesOf(name: string, values: Readonly<Record<string, string>> = {}) {
  const block = blocks.find((each) => each.name === name) ?? assert.fail(`no block "${name}"`);
  notRun.delete(name);
  const fill = (text: string): string =>
    text.replaceAll(/\d+/g, (number) => values[number] ?? number);
  return { host: hostOf(fill(block.host)), lines: fill(block.text).split(/(?<!\\)\n/) };
}

/** Runs a block, which must succeed. @returns What each of its lines printed. */
async function follow(...block: Parameters<typeof linesOf>): Promise<readonly string[]> {
  const { host, lines } = linesOf(...block);
  const outputs: string[] = [];
  for (const line of lines) {
    const [, verb] = /^systemctl (start|stop|restart) quorate\b/.exec(line) ?? [];
    if (verb === "stop" || verb === "restart") await host.stop();
    if (verb === "start" || verb === "restart") await host.start();
    outputs.push(verb === undefined ? await succeed(line, host) : "");
  }
  return outputs;
}

/** Repeats a line where the page says so, and where a busy machine has caused an election. */
function succeed(line: string, host: MemberProcess = one): Promise<string> {
  return until(waitMillis, line, async () => {
    const { code, stdout, stderr } = await shell(line, host);
    if (code === 0) return stdout;
    assert.match(
      stderr,
      /unhealthy cluster|in sync|no leader|leader changed/,
      `${line}\n${stderr}`,
    );
    await pause(1_000);
    return undefined;
  });
}

let doctorLine = "";

/** Asks `doctor` until it says this, since a cluster takes a while to notice a change. */
async function doctorUntil(isRight: (report: string) => boolean, line = doctorLine, host = one) {
  let report = "";
  await until(waitMillis, "doctor", async () => {
    const { stdout, stderr } = await shell(line, host);
    report = stdout + stderr;
    return isRight(report) || undefined;
  }).catch(() => assert.fail(report));
  return report;
}

/** `doctor` says what the page quotes. */
function doctorSays(words: string, line?: string, host?: MemberProcess): Promise<string> {
  assert.ok(page.includes(`\`${words}\``), `the page does not quote ${words}`);
  const withoutIds = (report: string): string => report.replaceAll(/ \([\da-f]+\)/g, "");
  return doctorUntil((report) => withoutIds(report).includes(words), line, host);
}

async function findsNothing(): Promise<void> {
  // These two would be true of the machine that runs the test.
  const finding = /^(CRITICAL|WARNING|NOTICE): (?!A disk is slow|A disk has little room)/m;
  await doctorUntil(
    (report) =>
      /^Checked/m.test(report) && !finding.test(report) && !/^Not checked: /m.test(report),
  );
}

async function applyRules(store: RuleStore, rules: readonly object[]): Promise<void> {
  const [document = {}] = parseRules(JSON.stringify({ rules }));
  const options = { author: "ann", cutoverNanos: 1n };
  await store.change("default", (present) => planChanges(present, document), options);
}

before(async () => {
  [exported = "", doctorLine = ""] = linesOf("Runbook 1").lines.map((line) => localized(line, one));
  await Promise.all(hosts.map((host) => host.start()));
  await succeed("quoratectl init cluster.json --users");
  await succeed("quoratectl move-leader one");
  await client.put("kept", "through all nights");
  await succeed("quoratectl app add shop --write shop/ --write config/ --cluster cluster.json");
  const endpoints = hosts.map(({ endpoint }) => `https://${endpoint}`);
  ledger = new Ledger(connect({ endpoints, tls: tlsOf("clients/shop") }), waitMillis);
  await findsNothing();
});

afterEach(() => Promise.all([findsNothing(), ledger.check()]));

after(async () => {
  await ledger?.stop();
  client.close();
  await Promise.all(hosts.map((host) => host.kill()));
  disk?.[Symbol.dispose]();
  rmSync(directory, { recursive: true });
});

async function assertAllVoteAndHaveTheData(): Promise<void> {
  const { members } = await client.cluster.memberList({ linearizable: true });
  const voters = members.flatMap(({ name, isLearner }) => (isLearner ? [] : name));
  assert.deepEqual(voters.sort(), ["one", "three", "two"]);
  for (const host of hosts) {
    await using own = connectTo(host);
    assert.equal((await own.get("kept"))?.text(), "through all nights");
  }
}

test("a member is dead", async () => {
  await two.kill();
  await doctorSays('Member "two" is down');
  await follow("A member is dead 1");
});

test("a member is replaced", async () => {
  // The unit has Restart=always.
  const systemd = setInterval(() => two.isRunning || two.launch(), 2_000);
  await follow("A member is dead 2").finally(() => clearInterval(systemd));
  await assertAllVoteAndHaveTheData();
});

test("a removed member is added again", async () => {
  await succeed("quoratectl member remove two");
  await two.ended();
  await follow("Adding a member again 1");
  await assertAllVoteAndHaveTheData();
});

test("the majority is dead", async () => {
  await succeed("quoratectl move-leader two");
  // The page allows the loss of what has not reached the survivor.
  const safe = ledger.acknowledged;
  await client.get("kept");
  await Promise.all([two.kill(), three.kill()]);
  // It waits so long for a read. If a busy machine needs longer, it is asked again.
  const impatient = `${doctorLine} --command-timeout 2s`;
  assert.match(await doctorSays("The cluster has no quorum", impatient), /\$ quoratectl recover$/m);
  const own = "--cert /etc/quorate/member/tls.crt --key /etc/quorate/member/tls.key";
  assert.match((await shell(`quoratectl recover --yes ${own}`, one)).stderr, /root's certificate/);
  // The survivor may not have noticed yet that its leader is gone.
  await doctorUntil((plan) => plan.includes('Continue with "one"'), "quoratectl recover --dry-run");
  ledger.excuseSince(safe);
  await follow("The majority is dead 1");
  await Promise.all([two.start(), three.start()]);
  await findsNothing();
  await assertAllVoteAndHaveTheData();
});

test("all data are lost, and a backup is restored", async () => {
  const safe = ledger.acknowledged;
  await succeed("quoratectl snapshot save backup.db");
  await client.put("kept", "until the restore");
  await Promise.all(hosts.map((host) => host.kill()));
  for (const host of hosts) await succeed("find /var/lib/quorate/ -mindepth 1 -delete", host);
  for (const host of hosts) host.launch();
  await doctorSays("No member serves", `${doctorLine} --command-timeout 2s`);
  ledger.excuseSince(safe);
  await follow("Restoring a backup 1");
  await findsNothing();
  await assertAllVoteAndHaveTheData();
});

const large = "x".repeat(2 ** 18);
const keys = Array.from({ length: 200 }, (_, index) => `config/${index}`);

async function fillQuota(): Promise<void> {
  await assert.rejects(async () => {
    for (let count = 0; count < 1_000; count += 1) await client.put("busy", large);
  }, /space exceeded/);
}

test("the database is at its quota", async () => {
  await fillQuota();
  await doctorSays("The database has reached its quota");
  await follow("The disk is full 1");
  await client.put("busy", large);
});

test("keys are deleted by mistake at the quota: the page, the doctor and the commands give one way", async () => {
  await Promise.all(keys.map((key) => client.put(key, `of ${key}`)));
  await fillQuota();
  const { revision } = await client.delete({ prefix: "config/" });
  const values = { 41: `${revision - 1}`, 42: `${revision}`, 57: `${revision}` };
  const way = linesOf("The disk is full 2", values).lines.map((line) => line.replace(" --yes", ""));
  const texts = [await doctorSays("The database has reached its quota")];
  for (const name of ["Data were deleted by mistake 1", "The disk is full 1"])
    texts.push((await shell(linesOf(name, values).lines[0] ?? "", one)).stderr);
  for (const text of texts)
    assert.deepEqual(text.match(/(?<=\$ ).*/g)?.slice(0, way.length), way, text);
  const meant = await shell(`quoratectl doctor --meant ${revision}`, one);
  assert.ok(meant.stderr.includes(`"${way[1]}"`), meant.stderr);
  assert.match(meant.stderr, /defrag.*alarm disarm/, "a compaction alone leaves the alarm");
  await follow("The disk is full 2", values);
  assert.equal((await client.range({ prefix: "config/" })).count, keys.length);
  const { stdout } = await shell(doctorLine, one);
  assert.doesNotMatch(stdout, /One request deleted/, "the restore has settled the deletion");
});

test("the disk is full", { skip: tmpfsMissing }, async () => {
  // The member may delete a segment of its log just then, which makes room again.
  for (let round = 0; round < 3 && three.isRunning; round += 1) {
    const { blocks: all, bfree, bsize } = statfsSync(three.dataDirectory);
    disk?.resize((all - bfree) * bsize);
    await client.put("busy", "x".repeat(2 ** 20));
    await Promise.race([three.ended(), pause(10_000, undefined, { ref: false })]);
  }
  assert.equal((await three.ended()).code, 1);
  assert.match(three.log.join("\n"), /ENOSPC|no space/i);
  const { lines, host } = linesOf("The disk is full 3");
  await doctorSays("A disk is full", lines.join("\n"), host);
  disk?.resize(diskBytes);
  await follow("The disk is full 4");
  await assertAllVoteAndHaveTheData();
});

test("data were deleted by mistake", async () => {
  await Promise.all(keys.map((key) => client.put(key, `of ${key}`)));
  await succeed("quoratectl del config/ --prefix");
  await client.put("config/7", "written since");
  const report = await doctorSays('One request deleted 200 keys with the prefix "config/"');
  const revision = Number(/in revision (\d+)/.exec(report)?.[1]);
  const contested = keys.slice(100);
  ledger.writeNext(contested);
  await follow("Data were deleted by mistake 1", { "41": String(revision - 1) });
  assert.equal((await client.range({ prefix: "config/" })).count, keys.length);
  const others = keys.slice(0, 100);
  assert.deepEqual(
    await Promise.all(others.map(async (key) => (await client.get(key))?.text())),
    others.map((key) => (key === "config/7" ? "written since" : `of ${key}`)),
  );
});

test("a rule is bad", async () => {
  const store = new RuleStore(client);
  await store.createNamespace("default", { author: "ann", cutoverNanos: 1n });
  await applyRules(store, [{ name: "too wide", match: '{__name__=~"http_.+"}', outputs: [] }]);
  assert.match(await doctorSays('The rules of "default" were changed'), /added "too wide"/);
  const [explained = "", history = ""] = await follow("A rule is bad 1");
  assert.match(explained, /dropped\n.*too wide/);
  assert.match(history, /ann.*too wide/);
  const [explain] = linesOf("A rule is bad 1").lines;
  assert.doesNotMatch(await succeed(`${explain} --in 2m`), /dropped|too wide/);
});

test("a store is accepted", async () => {
  assert.ok(page.includes("`quoratectl recover --accept`"));
  await succeed("quoratectl recover --accept --yes");
});

const isNightly = (process.env["QUORATE_CASES"] ?? "all") === "all";
test("the store starts over", { skip: !isNightly && "only with QUORATE_CASES=all" }, async () => {
  for (const line of ["recover --empty --yes", "init cluster.yaml --users --anew"]) {
    assert.ok(page.includes(`\`quoratectl ${line}\``));
    await succeed(`quoratectl ${line.replace(".yaml", ".json")}`);
  }
  ledger.excuseSince(0);
  await succeed("quoratectl app add shop --write shop/ --write config/ --cluster cluster.json");
  assert.equal(await client.get("kept"), undefined);
});

test("every block of the page was run", { skip: tmpfsMissing }, () => {
  assert.deepEqual([...notRun], []);
  assert.equal(page.match(/^```\w/gm)?.length, blocks.length);
});
