import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { createServer } from "node:tls";
import { parse } from "yaml";
import { issue, save } from "../../../test/support/certificates.ts";
import { freePorts } from "../../../test/support/free-port.ts";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { roles } from "../src/init/cluster-file.ts";
import { unitOf } from "../src/init/systemd.ts";
import { needsRestart } from "../src/install/change.ts";
import { readGlobals } from "../src/program/global-flags.ts";
import { quoratectl } from "./host.ts";

const scratch = mkdtempSync(join(tmpdir(), "quorate-init-"));
after(() => rmSync(scratch, { recursive: true }));

const one = "hosts:\n  one: { address: 10.0.0.1, roles: [member] }\n";

/** A directory in which lists of hosts are written, and `init` is run on them. */
function workplace() {
  const directory = mkdtempSync(join(scratch, "case-"));
  const path = (name: string): string => join(directory, "cluster", name);
  const read = (name: string): string => readFileSync(path(name), "utf8");
  const run = (list: string, flags: readonly string[] = [], nowMillis = Date.now()) => {
    writeFileSync(join(directory, "cluster.yaml"), list);
    const words = ["init", join(directory, "cluster.yaml"), "-o", "json", ...flags];
    const environment = {
      PATH: process.env["PATH"] ?? "",
      QUORATECTL_PROFILE: path("admin/profile.yaml"),
    };
    return quoratectl(words, { nowMillis, environment });
  };
  /** @returns The folders that have changed. */
  const init = async (...given: Parameters<typeof run>): Promise<readonly string[]> => {
    const { code, stdout, stderr } = await run(...given);
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout).changed;
  };
  const certificate = (name: string): X509Certificate => new X509Certificate(read(name));
  return { directory, path, read, run, init, certificate };
}

test("only the owner can read the folder, and no host gets the key of an authority or of root", async () => {
  const { init, path, read, certificate } = workplace();
  await init(one);
  const names = readdirSync(path(""), { recursive: true, encoding: "utf8" });
  assert.deepEqual(
    names.filter((name) => statSync(path(name)).mode & 0o077),
    [],
  );
  const shipped = names.filter((name) => name.startsWith("hosts/one/member/")).map(read);
  for (const secret of ["authority/ca.key", "authority/peer-ca.key", "admin/tls.key"])
    assert.ok(!shipped.includes(read(secret)), secret);
  const peers = certificate("hosts/one/member/peer-ca.crt").publicKey;
  assert.ok(certificate("hosts/one/member/peer.crt").verify(peers));
  assert.ok(!certificate("admin/tls.crt").verify(peers), "a client could act as a member");
});

test("a later run changes only what the list changes, and replaces damaged or expired certificates", async () => {
  const { init, path, read, certificate } = workplace();
  await init(one);
  assert.deepEqual(await init(one), []);
  const two = `${one}  h1: { address: 10.0.0.4, roles: [agent] }\n`;
  assert.deepEqual(await init(two), ["tokens", "prometheus", "hosts/h1"]);
  writeFileSync(path("hosts/h1/agent/tls.key"), read("admin/tls.key"));
  assert.deepEqual(await init(two), ["hosts/h1"]);
  const moved = two.replace("10.0.0.1", "fd00::1");
  await init(moved);
  assert.ok(certificate("hosts/one/member/tls.crt").checkIP("fd00::1"));
  assert.deepEqual(parse(read("hosts/h1/agent/settings.yaml")).endpoints, [
    "https://[fd00::1]:2379",
  ]);
  const secrets = ["authority/ca.key", "admin/root-password", "prometheus/token", "tokens/traefik"];
  const before = secrets.map(read);
  const all = ["admin", "prometheus", "hosts/one", "hosts/h1"];
  assert.deepEqual(await init(moved, ["--renew"]), all);
  assert.deepEqual(await init(moved, [], Date.now() + 400 * 86_400_000), all);
  assert.deepEqual(secrets.map(read), before);
});

test("settings override the defaults, and the unit may write where they say", async () => {
  const { init, read, certificate } = workplace();
  await init(`
settings: { member: { backup-dir: /mnt/backups, log-level: warn, auto-compaction-retention: null } }
hosts:
  one: { address: one.example, roles: [member], settings: { member: { log-level: debug } } }`);
  const settings = parse(read("hosts/one/member/settings.yaml"));
  assert.equal(settings["log-level"], "debug");
  assert.equal(settings["listen-peer-urls"], "https://0.0.0.0:2380");
  assert.ok(certificate("hosts/one/member/peer.crt").checkIP("127.0.0.1"), "it may call itself");
  assert.ok(!("auto-compaction-retention" in settings));
  assert.deepEqual(read("hosts/one/member/unit.conf").match(/^ReadWritePaths=.*/gm), [
    "ReadWritePaths=/mnt/backups",
  ]);
});

test("Prometheus scrapes every role, by the names of the jobs that the alerts use", async () => {
  const { init, read } = workplace();
  await init(`
receiver: http://10.0.0.9/write
hosts:
  one: { address: 10.0.0.1, roles: [${roles.join()}] }
  off: { address: 10.0.0.2, roles: [agent], settings: { agent: { metrics-address: null } } }
  named: { address: named.example, roles: [agent] }
  six: { address: "fd00::1", roles: [agent], settings: { agent: { metrics-address: "[::]:9000" } } }`);
  const jobs: { job_name: string; static_configs: [{ targets: string[] }] }[] = parse(
    read("prometheus/prometheus.yaml"),
  ).scrape_configs;
  const targetsOf = (name: string): readonly string[] =>
    jobs.find(({ job_name }) => job_name === name)?.static_configs[0].targets ?? [];
  const alerts = readFileSync(join(import.meta.dirname, "../../../deploy/alerts.yaml"), "utf8");
  for (const job of [...roles.map(unitOf), ...(alerts.match(/(?<=\bjob=")[\w-]+/g) ?? [])])
    assert.match(targetsOf(job).join(), /^10\.0\.0\.1:/, job);
  assert.equal(read("prometheus/prometheus.yaml").match(/_file: agent-token/g)?.length, 4);
  const agents = ["10.0.0.1:8505", "named.example:8505", "[fd00::1]:9000"];
  assert.deepEqual(targetsOf("quorate-agent"), agents);
  assert.deepEqual(targetsOf("quorate-instances"), agents.slice(0, 2));
  assert.equal(parse(read("hosts/named/agent/settings.yaml"))["metrics-address"], "0.0.0.0:8505");
});

test("Prometheus writes to the routers' load balancer, or else to each router", async () => {
  const { init, read } = workplace();
  const urlsWith = async (names: string): Promise<readonly string[]> => {
    await init(`receiver: http://10.0.0.9/write
hosts:
  one: { address: 10.0.0.1, roles: [member, aggregator] }
  r1: { address: 10.0.0.2, roles: [router], names: [lb.example] }
  r2: { address: 10.0.0.3, roles: [router], names: [${names}] }`);
    return read("prometheus/prometheus.yaml").match(/(?<=url: https:..)[^/]+/g) ?? [];
  };
  assert.deepEqual(await urlsWith(""), ["10.0.0.2:7206", "10.0.0.3:7206"]);
  assert.deepEqual(await urlsWith("lb.example"), ["lb.example:7206"]);
});

test("the shipped and the generated job for services have the same labels and convention", async () => {
  const { init, read } = workplace();
  await init(one.replace("member", "member, agent"));
  const shipped = readFileSync(
    join(import.meta.dirname, "../../../deploy/prometheus.yaml"),
    "utf8",
  );
  const [ours, theirs] = [read("prometheus/prometheus.yaml"), shipped].map((text) => {
    const { job_name, relabel_configs } = parse(text).scrape_configs.at(-1);
    return { job_name, relabel_configs };
  });
  assert.deepEqual(ours, theirs);
});

test("a unit adds no state of the cluster to settings in which the operator has set or removed it", async () => {
  const { init, read } = workplace();
  await init(one);
  assert.match(read("hosts/one/member/unit.conf"), /^ExecStartPost=/m);
  for (const state of ["new", "null"]) {
    await init(`${one}settings: { member: { initial-cluster-state: ${state} } }`);
    assert.doesNotMatch(read("hosts/one/member/unit.conf"), /ExecStartPost/);
  }
});

test("a member on a loopback address may call itself from 127.0.0.1", async () => {
  const { init, certificate } = workplace();
  await init(one.replace("10.0.0.1", "127.0.0.2"));
  assert.ok(certificate("hosts/one/member/peer.crt").checkIP("127.0.0.1"));
});

test("a new authority is trusted at once, and signs from the next renewal on", async () => {
  const { directory, init, read, certificate } = workplace();
  await init(one);
  const formerCa = read("admin/ca.crt");
  const former = read("hosts/one/member/tls.crt");
  const root = issue("root-ca", { isCa: true });
  const own = issue("own", { isCa: true, issuer: root });
  save(directory, { ...own, cert: own.cert + root.cert });
  const list = `${one}authority: { cert: own.crt, key: own.key }`;
  await init(list);
  // The root is not trusted, or any of its certificates could name a user.
  assert.equal(
    read("hosts/one/member/ca.crt"),
    new X509Certificate(own.cert).toString() + formerCa,
  );
  assert.equal(read("hosts/one/member/tls.crt"), former);
  await init(list, ["--renew"]);
  const renewed = certificate("hosts/one/member/tls.crt");
  assert.ok(renewed.verify(new X509Certificate(own.cert).publicKey));
  assert.equal(renewed.validTo, new X509Certificate(own.cert).validTo);
});

test("an authority that has expired is replaced, by force since its members show nothing", async (context) => {
  const { init, run, read, certificate } = workplace();
  const member = createServer((socket) => socket.resume()).listen(0, "127.0.0.1");
  context.after(() => member.close());
  await once(member, "listening");
  const { port } = member.address() as AddressInfo;
  const list = `hosts: { one: { address: 127.0.0.1, roles: [member], ports: { client: ${port} } } }`;
  const present = (): void => {
    const [ca, cert, key] = ["ca.crt", "tls.crt", "tls.key"].map((name) =>
      read(`hosts/one/member/${name}`),
    );
    member.setSecureContext({ ca, cert, key });
  };
  await init(list, [], Date.now() - 11 * 365 * 86_400_000);
  present();
  const token = read("prometheus/token");
  assert.match((await run(list)).stderr, /it expired on .*--replace-authority/);
  await init(list, ["--replace-authority"]);
  assert.equal(read("prometheus/token"), token);
  assert.match(
    (await run(list, ["--replace-authority"])).stderr,
    /cannot tell .* has expired.*--force/,
  );
  await init(list, ["--replace-authority", "--force"]);
  present();
  await init(list, ["--replace-authority"]);
  assert.ok(certificate("admin/tls.crt").verify(certificate("authority/ca.crt").publicKey));
  assert.equal(read("hosts/one/member/peer-ca.crt"), read("authority/peer-ca.crt"));
  assert.notEqual(read("prometheus/token"), token);
  assert.equal(read("authority/sender-tokens"), read("prometheus/token"));
});

test("a lost folder's successor needs the former authority, and says that it has a new one", async () => {
  const lost = workplace();
  const { run, read } = workplace();
  assert.equal(JSON.parse((await lost.run(one)).stdout).isAuthorityNew, true);
  assert.equal(JSON.parse((await lost.run(one)).stdout).isAuthorityNew, false);
  const replace = (name: string) =>
    run(one, ["--replace-authority", "--former-ca", lost.path(name)]);
  assert.match((await run(one, ["--replace-authority"])).stderr, /expected --former-ca/);
  assert.match((await replace("admin/tls.crt")).stderr, /expected the ca\.crt of the cluster/);
  assert.equal(JSON.parse((await replace("admin/ca.crt")).stdout).step, "trust");
  assert.equal(read("admin/ca.crt"), read("authority/ca.crt") + lost.read("authority/ca.crt"));
});

test("a mistake is named with its line, and nothing is written", async () => {
  const { directory, path, run } = workplace();
  save(directory, issue("ca", { isCa: true }));
  save(directory, issue("old", { isCa: true, validDays: [-9, -2] }));
  save(directory, issue("leaf"));
  const cases: readonly (readonly [string, RegExp])[] = [
    ["", /:1: expected a map with hosts/],
    ["hosts: [", /cluster\.yaml:1: /],
    [one.replace("member", "server"), /:2: hosts\.one\.roles\.0: expected one of member, agent/],
    [one.replace("address", "adress"), /:2: hosts\.one: unknown key "adress": expected address/],
    [one.replace("10.0.0.1", "0.0.0.0"), /:2: hosts\.one\.address: expected an IP address/],
    [one.replace("one", "../one"), /expected a name of at most 53/],
    [one.replace("member", "agent"), /none has the role member/],
    [one.replace("member", "member, aggregator"), /receiver: expected the remote-write URL/],
    [one.replace("member", "member, router"), /expected an aggregator, too/],
    [`${one}  two: { address: 10.0.0.1, roles: [member] }`, /:3: hosts\.two: "one" has port 2379/],
    [
      `${one}  two: { address: localhost, roles: [agent] }`,
      /:3: hosts\.two\.address: localhost leads/,
    ],
    [`${one}clients: { shop: { write: [shop/*] } }`, /:3: .*no wildcard: .* such as "shop\/"/],
    [`${one}clients: { root: {} }`, /:3: clients\.root: /],
    [
      `${one}settings: { member: { backup-dir: /a b } }`,
      /expected an absolute path without spaces/,
    ],
    [`${one}authority: { cert: ca.crt }`, /expected either key or sign-command/],
    [`${one}authority: { cert: ca.crt, key: leaf.key }`, /the key belongs to another certificate/],
    [`${one}authority: { cert: leaf.crt, key: leaf.key }`, /expected a certificate with CA:TRUE/],
    [`${one}authority: { cert: old.crt, key: old.key }`, /it expired on/],
    [`${one}authority: { cert: ca.crt, sign-command: "echo sealed >&2; exit 1" }`, /\nsealed/],
    [`${one}authority: { cert: ca.crt, sign-command: cat leaf.crt }`, /it is for another key/],
  ];
  for (const [list, expected] of cases) {
    const { code, stderr } = await run(list);
    assert.match(stderr, expected, list);
    assert.deepEqual([code, existsSync(path(""))], [3, false], list);
  }
});

test("a folder whose authority is missing does not get a new one", async () => {
  const { init, path, run } = workplace();
  await init(one);
  rmSync(path("authority/ca.key"));
  assert.match((await run(one)).stderr, /its key is missing/);
  rmSync(path("authority"), { recursive: true });
  assert.match((await run(one)).stderr, /Put the folder authority back/);
});

test("--users records the cluster, trusts no other unless it is recovered, and names only a password that works", async () => {
  const { directory, init, run, path, read } = workplace();
  const [client, peer] = await freePorts(2);
  const list = `settings: { member: { bcrypt-cost: 4, backup-dir: null } }
hosts: { one: { address: 127.0.0.1, roles: [member], ports: { client: ${client}, peer: ${peer} } } }`;
  await init(list);
  const first = read("hosts/one/member/settings.yaml").replaceAll(
    "/etc/quorate",
    path("hosts/one"),
  );
  assert.doesNotMatch(first, /initial-cluster-state/);
  const start = (data: string) => {
    const file = join(directory, "settings.yaml");
    writeFileSync(file, first.replace("/var/lib/quorate", join(directory, data)));
    return startMemberInProcess([`--config-file=${file}`]);
  };
  const createUsers = () => run(list, ["--users", "--command-timeout=2m"]);
  const tryAsRoot = (...words: readonly string[]) =>
    quoratectl([...words, `--profile=${path("admin/profile.yaml")}`, "--command-timeout=2m"]);
  const asRoot = async (...words: readonly string[]): Promise<void> => {
    const { code, stderr } = await tryAsRoot(...words);
    assert.equal(code, 0, stderr);
    assert.doesNotMatch(stderr, /another one/);
  };
  const backup = join(directory, "early.db");
  {
    await using _member = await start("first");
    await asRoot("snapshot", "save", backup);
    assert.equal(JSON.parse((await createUsers()).stdout).isPasswordRight, true);
    writeFileSync(path("admin/root-password"), "another");
    assert.equal(JSON.parse((await createUsers()).stdout).isPasswordRight, false);
    await asRoot("get", "a");
  }
  assert.deepEqual(await init(list), [], "--users has brought the folder up to date");
  const [present, wanted] = [first, `${first}initial-cluster-state: existing\n`].map((text) => ({
    "settings.yaml": text,
  }));
  assert.equal(parse(read("hosts/one/member/settings.yaml"))["initial-cluster-state"], "existing");
  assert.ok(present && wanted && !needsRestart({ present, wanted }));
  {
    await using _member = await start("empty");
    assert.match((await createUsers()).stderr, /are now another one.*"quoratectl recover /);
    const before = readFileSync(backup);
    const refused = await tryAsRoot("snapshot", "save", backup);
    assert.match(refused.stderr, /^Cannot save a snapshot: .* are now another one/);
    assert.ok(readFileSync(backup).equals(before));
    assert.match((await tryAsRoot("doctor")).stderr, /^Warning: .* are now another one/);
  }
  const url = `https://127.0.0.1:${peer}`;
  await asRoot(
    ...[
      "snapshot",
      "restore",
      backup,
      `--data-dir=${join(directory, "recovered")}`,
      "--bump-revision=1000000000",
    ],
    ...["--name=one", `--initial-advertise-peer-urls=${url}`, `--initial-cluster=one=${url}`],
  );
  await using _member = await start("recovered");
  await asRoot("get", "a");
  assert.equal((await createUsers()).code, 0);
});

test("a command whose profile is lost names the loss, and the command that mends it", async () => {
  const { directory, init, path } = workplace();
  await init(one);
  const adviceWithout = async (name: string): Promise<string> => {
    rmSync(path(name), { recursive: true });
    const { code, stderr } = await quoratectl(["doctor", "--profile", path("admin/profile.yaml")]);
    assert.equal(code, 128);
    return stderr.replaceAll(`${directory}/`, "");
  };
  assert.match(await adviceWithout("admin"), /again:\n {2}quoratectl init cluster\.yaml\n$/);
  assert.match(
    await adviceWithout(""),
    /the folder "cluster"[^]*init cluster\.yaml --replace-authority --former-ca/,
  );
  await init(one);
  rmSync(join(directory, "cluster.yaml"));
  assert.match(await adviceWithout(""), /init FILE --out cluster --replace-authority/);
});

test("a profile's paths are relative to it, and variables override it", async () => {
  const { init, path } = workplace();
  await init(one);
  const environment = {
    QUORATECTL_PROFILE: path("admin/profile.yaml"),
    QUORATECTL_CACERT: "own.crt",
  };
  const { endpoints, cacert, key } = await readGlobals(new Map(), environment);
  assert.deepEqual(
    { endpoints, cacert, key },
    { endpoints: ["https://10.0.0.1:2379"], cacert: "own.crt", key: path("admin/tls.key") },
  );
});
