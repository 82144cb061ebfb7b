/** Protections that need real files or ports. Others are in `testdata/options/protection.txt`. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { get } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect } from "@quorate/client";
import { noopLogger } from "@quorate/platform";
import { issue, type Issued, save } from "../../../test/support/certificates.ts";
import { freePorts } from "../../../test/support/free-port.ts";
import { loadOptions } from "../src/config/load.ts";
import { settingsByOrigin } from "../src/config/settings-log.ts";
import { apiGuardsOf } from "../src/host-guard.ts";
import { type RunningServer, startServer } from "../src/server.ts";

const scratch = mkdtempSync(join(tmpdir(), "quorate-protection-"));
after(() => rmSync(scratch, { recursive: true }));

const company = issue("company", { isCa: true });
const branch = issue("branch", { isCa: true, issuer: company });
const other = issue("other", { isCa: true });
const own = save(scratch, issue("member", { issuer: company, hosts: ["127.0.0.1"] }));

/** The flags of a member whose sides trust these authorities, each side in a file of its own. */
function trusting(clients: readonly Issued[], peers: readonly Issued[]): readonly string[] {
  return Object.entries({ "": clients, "peer-": peers }).flatMap(([side, authorities]) => {
    const cert = authorities.map((each) => each.cert).join("");
    const { certFile } = save(scratch, { name: `${side}bundle`, cert, key: "" });
    return [
      ...[`--${side}cert-file=${own.certFile}`, `--${side}key-file=${own.keyFile}`],
      ...[`--${side}trusted-ca-file=${certFile}`, `--${side}client-cert-auth`],
      `--listen-${side || "client-"}urls=https://127.0.0.1:1`,
    ];
  });
}

async function load(flags: readonly string[]) {
  const loaded = await loadOptions(flags, {});
  assert.ok(loaded.kind === "run", JSON.stringify(loaded));
  return loaded;
}

async function start(flags: readonly string[]): Promise<RunningServer & AsyncDisposable> {
  const events = { onFatal: assert.fail, onRemoved: () => undefined };
  const server = await startServer((await load(flags)).options, noopLogger, events);
  await server.ready;
  return Object.assign(server, { [Symbol.asyncDispose]: () => server.close() });
}

const joining = "--join=https://127.0.0.1:1";
// prettier-ignore
const authorities = [
  ["one authority, with join", [company], [company], [joining], true],
  ["one authority, with require-users", [company], [company], ["--require-users"], true],
  ["one authority, and only some clients", [company], [company], ["--client-cert-allowed-cn=ann"], true],
  ["one authority, and revoked clients", [company], [company], ["--client-crl-file=x"], true],
  ["bundles that overlap", [other, company], [company], [joining], true],
  ["a clients' authority below that of the peers", [branch], [company], [joining], true],
  ["a peers' authority below that of the clients", [company], [branch], [joining], false],
  ["two authorities", [other], [company], [joining, "--require-users"], false],
  ["one authority, and the members' names", [company], [company], [joining, "--peer-cert-allowed-cn=member"], false],
  ["one authority, and clients that are all equal", [company], [company], [], false],
] as const;

for (const [name, clients, peers, flags, isRefused] of authorities) {
  test(`a member with ${name} ${isRefused ? "is refused" : "starts"}`, async () => {
    const loaded = await loadOptions([...trusting(clients, peers), ...flags], {});
    if (loaded.kind !== "invalid") assert.ok(!isRefused);
    else {
      assert.ok(isRefused, loaded.problems.join());
      assert.match(loaded.problems.join(), /in --peer-cert-allowed-cn \(this one has "member"\)/);
    }
  });
}

test("a member at which any client could pass as a member neither gets users nor starts with them", async () => {
  const [port, peerPort] = await freePorts(2);
  const flags = [
    ...trusting([company], [company]),
    `--data-dir=${scratch}/shared`,
    `--listen-client-urls=https://127.0.0.1:${port}`,
    `--listen-peer-urls=https://127.0.0.1:${peerPort}`,
  ];
  const enableUsers = async (...more: readonly string[]): Promise<void> => {
    await using server = await start([...flags, ...more]);
    const { cert, key } = issue("root", { issuer: company });
    const tls = { ca: company.cert, cert, key };
    await using root = connect({
      endpoints: server.clientUrls,
      tls,
      defaultDeadlineMillis: 60_000,
    });
    if (!server.member.state.auth.users.has("root")) {
      await root.auth.userAdd({ name: "root", options: { noPassword: true } });
      await root.auth.userGrantRole({ user: "root", role: "root" });
    }
    await root.auth.authEnable({});
  };
  await assert.rejects(enableUsers(), /cannot enable authentication.*--peer-cert-allowed-cn/);
  await enableUsers("--peer-cert-allowed-cn=member");
  await assert.rejects(start(flags), /Cannot serve a store with users.*--peer-cert-allowed-cn/);
});

test("on the loopback interface a member responds only to its own names, and v2 can be closed", async () => {
  const [port, metricsPort] = await freePorts(2);
  await using _ = await start([
    ...[`--data-dir=${scratch}/names`, `--listen-peer-urls=unix://${scratch}/peer`],
    `--listen-client-urls=http://127.0.0.1:${port}`,
    `--listen-metrics-urls=http://127.0.0.1:${metricsPort}`,
    ...["--advertise-client-urls=http://own.test:1", "--enable-v2=false"],
  ]);
  const statusOf = (url: string, host: string): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const options = { headers: { host }, agent: false };
      get(url, options, (response) => resolve(response.resume().statusCode)).on("error", reject);
    });
  for (const url of [`http://127.0.0.1:${port}/livez`, `http://127.0.0.1:${metricsPort}/livez`]) {
    for (const host of ["localhost", "127.0.0.1", "own.test"])
      assert.equal(await statusOf(url, host), 200, host);
    assert.equal(await statusOf(url, "other.test"), 421, url);
  }
  assert.equal(await statusOf(`http://127.0.0.1:${port}/v2/keys/`, "localhost"), 404);
});

test("on a network a member accepts a balancer's name, unless it has a list", async () => {
  const hostsOf = async (...flags: readonly string[]): Promise<readonly string[]> => {
    const { options } = await load(["--listen-client-urls=http://10.0.0.1:2379", ...flags]);
    return apiGuardsOf(options.member).clients.allowedHosts;
  };
  assert.deepEqual(await hostsOf(), ["*"]);
  assert.deepEqual(await hostsOf("--host-whitelist=balancer.test"), ["balancer.test"]);
});

test("the log of the settings hides the backup command", async () => {
  const { settings } = await load(["--backup-dir=/backups", "--backup-command=upload -p planted"]);
  assert.doesNotMatch(JSON.stringify(settingsByOrigin(settings)), /planted/);
});
