/**
 * The move from etcd, on real programs (N1 to N3, S4). A snapshot of an etcd with users,
 * certificates and live registrations is restored into three prepared directories. A member is
 * replaced, and backups run during writes and auto-compaction. Every member and every backup must
 * equal the model.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { createWriteStream } from "node:fs";
import { mkdir, mkdtemp, readdir, rm, symlink, writeFile } from "node:fs/promises";
import { request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { after, test } from "node:test";
import { PermissionType } from "@quorate/api";
import {
  connect,
  EtcdError,
  op,
  type Client,
  type ClientOptions,
  type KeyValue,
} from "@quorate/client";
import { Registry } from "@quorate/recipes";
import { buildEtcd } from "../../.scripts/etcd.ts";
import { issue, save, type Issued } from "../support/certificates.ts";
import { ChildProgram } from "../support/child-program.ts";
import { quorateCommand } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { MemberProcess } from "../support/member-process.ts";

const keyCount = 100_000;
const waitMillis = 120_000;
const secret = "only for those who sign in";

const scratch = await mkdtemp(join(tmpdir(), "quorate-moving-"));
const processes: MemberProcess[] = [];
const clients: Client[] = [];
after(async () => {
  for (const client of clients) client.close();
  await Promise.all(processes.map((each) => each.kill()));
  await rm(scratch, { recursive: true });
});

// Only the intermediate CAs are trusted, one for clients and one for peers.
const rootCa = issue("root CA", { isCa: true });
const clientCa = issue("client CA", { issuer: rootCa, isCa: true });
const peerCa = issue("peer CA", { issuer: rootCa, isCa: true });
const tlsOf = ({ cert, key }: Issued) => ({ ca: clientCa.cert, cert, key });
const asRoot = tlsOf(issue("root", { issuer: clientCa }));
const asStranger = tlsOf(issue("stranger", { issuer: clientCa }));
const tlsFlags = [...(await flagsOfTls("", clientCa)), ...(await flagsOfTls("peer-", peerCa))];

async function flagsOfTls(prefix: string, issuer: Issued): Promise<readonly string[]> {
  const files = save(scratch, issue(`${prefix}member`, { issuer, hosts: ["127.0.0.1"] }));
  const caFile = join(scratch, `${prefix}ca.crt`);
  await writeFile(caFile, issuer.cert);
  return [
    ...[`--${prefix}cert-file=${files.certFile}`, `--${prefix}key-file=${files.keyFile}`],
    ...[`--${prefix}trusted-ca-file=${caFile}`, `--${prefix}client-cert-auth`],
  ];
}

/** The addresses and the directory of a member. */
interface Place {
  readonly name: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly metricsPort: number;
  readonly dataDirectory: string;
}

async function placeOf(name: string): Promise<Place> {
  const [clientPort = 0, peerPort = 0, metricsPort = 0] = await freePorts(3);
  return { name, clientPort, peerPort, metricsPort, dataDirectory: join(scratch, name) };
}

const urlOf = (port: number): string => `https://127.0.0.1:${port}`;

/** The flags that a restore and the member share. */
function identityOf(place: Place, cluster: readonly Place[]): readonly string[] {
  return [
    ...[`--name=${place.name}`, `--data-dir=${place.dataDirectory}`],
    `--initial-advertise-peer-urls=${urlOf(place.peerPort)}`,
    `--initial-cluster=${cluster.map(({ name, peerPort }) => `${name}=${urlOf(peerPort)}`).join()}`,
  ];
}

async function start(
  program: readonly [string, ...string[]],
  place: Place,
  cluster: readonly Place[],
  flags: readonly string[] = [],
): Promise<MemberProcess> {
  const command = [
    ...([...program, ...identityOf(place, cluster), ...tlsFlags, ...flags] as const),
    `--listen-client-urls=${urlOf(place.clientPort)}`,
    `--advertise-client-urls=${urlOf(place.clientPort)}`,
    `--listen-peer-urls=${urlOf(place.peerPort)}`,
    `--listen-metrics-urls=http://127.0.0.1:${place.metricsPort}`,
    // The model needs the outcome of every write, so a busy machine must not cause an election.
    "--election-timeout=10000",
  ] as const;
  const setting = { ...place, host: "127.0.0.1", command, wrapper: [], environment: {} };
  const member = new MemberProcess(setting);
  processes.push(member);
  await member.start();
  return member;
}

async function restore(file: string, place: Place, cluster: readonly Place[]): Promise<void> {
  const args = ["snapshot", "restore", file, "--bump-revision=0", ...identityOf(place, cluster)];
  const options = { timeoutMillis: waitMillis };
  const { code, stderr } = await ChildProgram.run("node_modules/.bin/quoratectl", args, options);
  assert.equal(code, 0, stderr);
}

function clientOf(places: readonly Place[], options: Partial<ClientOptions> = {}): Client {
  const endpoints = places.map(({ clientPort }) => urlOf(clientPort));
  const patience = { defaultDeadlineMillis: waitMillis, readAttemptMillis: waitMillis };
  const client = connect({ endpoints, tls: asRoot, ...patience, ...options });
  clients.push(client);
  return client;
}

/** Every write that was acknowledged. */
class Model {
  readonly #writes: { revision: number; key: string; value: string | undefined; lease: bigint }[] =
    [];

  /** @param value - Undefined for a deletion. */
  note(revision: number, key: string, value: string | undefined, lease = 0n): void {
    this.#writes.push({ revision, key, value, lease });
  }

  firstValueOf(key: string): string | undefined {
    return this.#writes.find((write) => write.key === key)?.value;
  }

  leasesAfter(last: number): readonly bigint[] {
    return this.#writes.filter(({ revision }) => revision > last).map(({ lease }) => lease);
  }

  hashAt(last: number): string {
    const pairs = new Map<string, readonly [string, number, number, number, bigint]>();
    const writes = this.#writes.toSorted((one, other) => one.revision - other.revision);
    for (const { revision, key, value, lease } of writes.filter((one) => one.revision <= last)) {
      const [, created = revision, , version = 0] = pairs.get(key) ?? [];
      if (value === undefined) pairs.delete(key);
      else pairs.set(key, [value, created, revision, version + 1, lease]);
    }
    return hashOf([...pairs].map(([key, pair]) => [key, ...pair].join()));
  }
}

function hashOf(lines: readonly string[]): string {
  return `${lines.length} keys, ${createHash("sha256").update(lines.toSorted().join("\n")).digest("hex")}`;
}

/** Compares keys, leases and users of one member with the model. @returns Its revision. */
async function compare(place: Place, model: Model, leases: readonly bigint[]): Promise<number> {
  const client = clientOf([place]);
  const { kvs, revision } = await client.getAll({ prefix: "" });
  const lines = kvs.map((kv) =>
    [kv.keyText(), kv.text(), kv.createRevision, kv.modRevision, kv.version, kv.lease].join(),
  );
  assert.equal(hashOf(lines), model.hashAt(revision), `${place.name} at revision ${revision}`);
  const listed = await client.lease.list();
  // A backup may hold a new lease before the row that will use it.
  const unused = model.leasesAfter(revision);
  assert.deepEqual(
    new Set(listed.filter((id) => !unused.includes(id))),
    new Set(leases.filter((id) => !unused.includes(id))),
    place.name,
  );
  assert.deepEqual((await client.auth.userList({})).users, ["root", "web"], place.name);
  assert.ok((await client.auth.authStatus({})).enabled, place.name);
  client.close();
  return revision;
}

async function fill(client: Client, model: Model): Promise<void> {
  for (let first = 0; first < keyCount; first += 100) {
    const keys = Array.from({ length: 100 }, (_, at) => `keys/${first + at}`);
    const puts = keys.map((key) => op.put(key, `value of ${key}`));
    const { revision } = await client
      .txn()
      .then(...puts)
      .commit();
    for (const key of keys) model.note(revision, key, `value of ${key}`);
  }
  model.note((await client.put("secret", secret)).revision, "secret", secret);
  for (const name of ["root", "web"]) {
    await client.auth.userAdd({ name, password: `${name} password` });
    await client.auth.roleAdd({ name });
    await client.auth.userGrantRole({ user: name, role: name });
  }
  const key = Buffer.from("keys/");
  const rangeEnd = Buffer.from("keys0");
  const perm = { permType: PermissionType.READWRITE, key, rangeEnd };
  await client.auth.roleGrantPermission({ name: "web", perm });
  await client.auth.authEnable({});
}

/**
 * Overwrites and deletes the restored keys, oldest first, until the returned function is called.
 */
function keepWriting(client: Client, model: Model): () => Promise<void> {
  let next = 0;
  const stop = new AbortController();
  const writers = Array.from({ length: 4 }, async () => {
    while (!stop.signal.aborted) {
      const count = next++;
      const key = `keys/${count % keyCount}`;
      if (count % 2 === 0)
        model.note((await client.put(key, `${count}`)).revision, key, `${count}`);
      else if (count < keyCount) model.note((await client.delete(key)).revision, key, undefined);
    }
  });
  const ended = Promise.all(writers);
  ended.catch(() => stop.abort());
  return async () => {
    stop.abort();
    await ended;
  };
}

/** Repeats a change of members while the cluster refuses it, as it does right after a start. */
function insist<Result>(what: string, change: () => Promise<Result>): Promise<Result> {
  return until(waitMillis, what, () =>
    change().catch((error: unknown) => {
      if (error instanceof EtcdError && /unhealthy|not-enough/.test(error.code)) return undefined;
      throw error;
    }),
  );
}

type Tls = Partial<typeof asRoot> | undefined;

/** The body of the response; empty if the connection is refused. */
function ask(port: number, tls: Tls, path: string, body?: object, token = ""): Promise<string> {
  const options = {
    ...{ host: "127.0.0.1", port, path, method: body === undefined ? "GET" : "POST", ...tls },
    ...{ headers: token === "" ? {} : { authorization: token }, agent: false },
    // Node's own client needs the whole chain.
    ca: [rootCa.cert, clientCa.cert, peerCa.cert],
    signal: AbortSignal.timeout(10_000),
  };
  return new Promise((resolve) => {
    let text = "";
    const request = (tls === undefined ? httpRequest : httpsRequest)(options, (response) => {
      response.on("data", (chunk) => (text += String(chunk))).on("error", () => undefined);
    });
    request.on("error", () => undefined).on("close", () => resolve(text));
    request.end(body === undefined ? undefined : JSON.stringify(body));
  });
}

async function checkClosed({ name, clientPort, peerPort, metricsPort }: Place): Promise<void> {
  const range = { key: btoa("secret") };
  const signIn = { name: "root", password: "root password" };
  const signedIn = await ask(clientPort, asStranger, "/v3/auth/authenticate", signIn);
  const token = /"token":"([^"]+)"/.exec(signedIn)?.[1];
  const allowed = await ask(clientPort, asStranger, "/v3/kv/range", range, token);
  assert.ok(allowed.includes(btoa(secret)), `${name} does not serve root: ${allowed}`);
  const ca = clientCa.cert + peerCa.cert;
  const probe = async (port: number, tls: Tls): Promise<void> => {
    const what = `${name}, port ${port}, ${tls === undefined ? "plain" : Object.keys(tls).join()}`;
    assert.doesNotMatch(await ask(port, tls, "/v3/kv/range", range), /"kvs"/, what);
    assert.doesNotMatch(await ask(port, tls, "/v3/maintenance/snapshot", {}), /"blob"/, what);
    assert.doesNotMatch(await ask(port, tls, "/v2/keys/?recursive=true"), /"node"/, what);
    assert.doesNotMatch(await ask(port, tls, "/sd"), /"targets"/, what);
    const endpoints = `127.0.0.1:${port}`;
    const client = connect({ endpoints, defaultDeadlineMillis: 3_000, ...(tls && { tls }) });
    clients.push(client);
    await assert.rejects(client.get("secret"), EtcdError, what);
    await assert.rejects(client.snapshot().next(), EtcdError, what);
    client.close();
  };
  await Promise.all(
    [clientPort, peerPort, metricsPort].flatMap((port) =>
      [undefined, { ca }, { ...asStranger, ca }].map((tls) => probe(port, tls)),
    ),
  );
}

const backupDirectory = join(scratch, "backups");
const serviceFlags = [
  ...[`--backup-dir=${backupDirectory}`, "--backup-interval=20s", "--backup-count=1000"],
  ...["--auto-compaction-mode=periodic", "--auto-compaction-retention=1s"],
];

async function backupsOf(prefix = ""): Promise<readonly string[]> {
  const names = (await readdir(backupDirectory)).filter((name) => !name.startsWith("."));
  return names.filter((name) => name.startsWith(prefix) && name.endsWith(".db")).sort();
}

/** Waits until auto-compaction has passed the present revision. */
async function untilCompacted(client: Client): Promise<void> {
  const { revision } = await client.getAll({ prefix: "secret" });
  await until(waitMillis, "a compaction", () =>
    client.get("secret", { revision }).then(
      () => undefined,
      (error: unknown) => (error instanceof EtcdError && error.code === "compacted") || undefined,
    ),
  );
}

/** Kills and removes a follower, and adds a member on an empty directory. */
async function replace(
  lost: MemberProcess,
  rest: readonly Place[],
): Promise<[Place, MemberProcess]> {
  const { cluster } = clientOf(rest);
  const { members } = await cluster.memberList({});
  await lost.kill();
  const id = members.find(({ name }) => name === lost.name)?.id ?? 0n;
  await insist("the removal", () => cluster.memberRemove({ id }));
  const place = await placeOf("new");
  await insist("the addition", () => cluster.memberAdd({ peerUrls: [urlOf(place.peerPort)] }));
  const flags = [...serviceFlags, "--initial-cluster-state=existing"];
  return [place, await start(quorateCommand, place, [...rest, place], flags)];
}

/** Fills an etcd that serves at the first of the places, saves its snapshot and stops it. */
async function runEtcd(places: readonly [Place, ...Place[]], model: Model, file: string) {
  const binary = process.env["ETCD_BINARY"] ?? (await buildEtcd());
  assert.ok(binary !== undefined, "there is no etcd 3.7.1: install Go, or set ETCD_BINARY");
  const place = { ...places[0], dataDirectory: join(scratch, "etcd") };
  const etcd = await start([binary], place, [place]);
  const client = clientOf([place]);
  await fill(client, model);
  const registry = new Registry(clientOf(places));
  const registrations = await Promise.all(
    Array.from({ length: 20 }, (_, at) =>
      registry.register(
        { service: "web", id: `web-${at}`, address: `127.0.0.1:${8_000 + at}` },
        { ttlSeconds: 600 },
      ),
    ),
  );
  const rows = (await client.getAll({ prefix: "" })).kvs.filter(({ lease }) => lease !== 0n);
  assert.equal(rows.length, registrations.length);
  for (const row of rows) noteRegistration(model, row, row.text());
  const leases = rows.map(({ lease }) => lease);
  await compare(place, model, leases);
  await pipeline(client.snapshot(), createWriteStream(file));
  await etcd.kill();
  return { registry, registrations, leases };
}

/** A registration writes its row together with the witness of its service. */
function noteRegistration(model: Model, row: KeyValue, value: string | undefined): void {
  const id = row.keyText().split("/").at(-1);
  const { address, metadata, tags } = Object(row.json());
  const witness = JSON.stringify({ id, unavailable: { address, metadata, tags } });
  model.note(row.modRevision, row.keyText(), value, row.lease);
  model.note(row.modRevision, "/quorate/registry/web/", witness);
}

/**
 * A client gives up its leases when its cluster is replaced, so each registration moves to a new
 * one.
 */
async function noteNewLeases(client: Client, model: Model, leases: bigint[]): Promise<void> {
  const prefix = "/quorate/registry/";
  const rows = await until(waitMillis, "new leases", async () => {
    const kvs = (await client.getAll({ prefix })).kvs.filter(({ lease }) => lease !== 0n);
    return kvs.some(({ lease }) => leases.includes(lease)) ? undefined : kvs;
  });
  for (const row of rows) {
    noteRegistration(model, row, model.firstValueOf(row.keyText()));
    leases.push(row.lease);
  }
}

test("a cluster that is restored from etcd loses nothing and lets nobody in", async (context) => {
  const model = new Model();
  const first = [await placeOf("empty"), await placeOf("link"), await placeOf("volume")] as const;
  const file = join(scratch, "etcd.db");
  const { registry, registrations, leases } = await runEtcd(first, model, file);

  for (const name of ["empty", "disk", "volume/lost+found"])
    await mkdir(join(scratch, name), { recursive: true });
  await symlink(join(scratch, "disk"), join(scratch, "link"));
  for (const place of first) await restore(file, place, first);
  const members = await Promise.all(
    first.map((one) => start(quorateCommand, one, first, serviceFlags)),
  );
  await noteNewLeases(clientOf(first), model, leases);

  const { leader } = await clientOf(first).maintenance.status({});
  const listed = (await clientOf(first).cluster.memberList({ linearizable: true })).members;
  const lost = members.find(({ name }) => name !== listed.find(({ id }) => id === leader)?.name);
  assert.ok(lost !== undefined);
  const rest = first.filter(({ name }) => name !== lost.name);
  const asWeb = { tls: asStranger, auth: { user: "web", password: "web password" } };
  const stopWriting = keepWriting(clientOf(rest, asWeb), model);
  const [added, newcomer] = await replace(lost, rest);
  await untilCompacted(clientOf([added]));
  const saved = (await backupsOf("new-")).length;
  await until(waitMillis, "more backups", async () => (await backupsOf("new-"))[saved + 1]);
  await stopWriting();
  const backups = await backupsOf();

  for (const place of [...rest, added]) {
    await compare(place, model, leases);
    await assert.rejects(clientOf([place], asWeb).get("secret"), { code: "permission-denied" });
    await checkClosed(place);
  }
  assert.equal((await registry.resolve("web")).instances.length, registrations.length);
  await Promise.all(registrations.map((registration) => registration.close()));
  assert.deepEqual((await registry.resolve("web")).instances, []);
  await Promise.all([...members, newcomer].map((member) => member.kill()));

  const revisions = new Set<number>();
  for (const name of backups) {
    const place = await placeOf(`from-${name}`);
    await restore(join(backupDirectory, name), place, [place]);
    const member = await start(quorateCommand, place, [place]);
    revisions.add(await compare(place, model, leases));
    await member.kill();
    await rm(place.dataDirectory, { recursive: true });
  }
  assert.ok(revisions.size > 2, "no backups were saved during writes");
  context.diagnostic(`${backups.length} backups, at revisions ${[...revisions].join(", ")}`);
});
