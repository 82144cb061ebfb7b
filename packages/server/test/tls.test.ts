import assert from "node:assert/strict";
import { once } from "node:events";
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { createServer } from "node:tls";
import { connect, type Client } from "@quorate/client";
import { Certificates, type Logger, noopLogger } from "@quorate/platform";
import { freePorts } from "../../../test/support/free-port.ts";
import { issue, save, type Issued } from "../../../test/support/certificates.ts";
import { loadOptions } from "../src/config/load.ts";
import { PeerSockets } from "../src/peer/peer-sockets.ts";
import { startServer, type RunningServer } from "../src/server.ts";
import { toOpenSslCiphers } from "../src/tls/cipher-suites.ts";

const scratch = mkdtempSync(join(tmpdir(), "quorate-tls-"));
after(() => rmSync(scratch, { recursive: true }));

/** A file of the certificates that the tests of `grpc` have. */
function file(name: string): string {
  return join(import.meta.dirname, "../../grpc/test/testdata", name);
}

async function start(args: readonly string[], logger: Logger = noopLogger): Promise<RunningServer> {
  const loaded = await loadOptions(args, {});
  assert.ok(loaded.kind === "run", JSON.stringify(loaded));
  return startServer(loaded.options, logger, { onFatal: assert.fail, onRemoved: () => undefined });
}

test("three members and their clients speak TLS, and refuse whom they do not know", async () => {
  const ports = await freePorts(6);
  const names = ["a", "b", "c"];
  const cluster = names.map((name, i) => `${name}=https://localhost:${ports[i]}`).join();
  const servers = await Promise.all(
    names.map((name, i) =>
      start([
        ...[`--name=${name}`, `--data-dir=${scratch}/${name}`, `--initial-cluster=${cluster}`],
        `--listen-peer-urls=https://localhost:${ports[i]}`,
        `--listen-client-urls=https://localhost:${ports[i + 3]}`,
        ...["", "peer-"].flatMap((side) => [
          `--${side}cert-file=${file("server.pem")}`,
          `--${side}key-file=${file("server-key.pem")}`,
          `--${side}trusted-ca-file=${file("ca.pem")}`,
        ]),
        `--peer-client-cert-file=${file("client.pem")}`,
        `--peer-client-key-file=${file("client-key.pem")}`,
        "--peer-cert-allowed-cn=alice,localhost",
      ]),
    ),
  );
  await Promise.all(servers.map(({ ready }) => ready));
  const endpoints = servers.flatMap(({ clientUrls }) => clientUrls);
  assert.ok(endpoints.every((url) => url.startsWith("https://")));
  const ca = readFileSync(file("ca.pem"));
  const own = { cert: readFileSync(file("client.pem")), key: readFileSync(file("client-key.pem")) };
  const client = connect({ endpoints, tls: { ca, ...own, serverName: "localhost" } });
  await client.put("a", "1");
  assert.equal((await client.get("a"))?.text(), "1");
  client.close();
  const stranger = connect({ endpoints, tls: { ca, serverName: "localhost" } });
  await assert.rejects(stranger.get("a", { deadlineMillis: 2_000 }));
  stranger.close();
  await Promise.all(servers.map((server) => server.close()));
});

test("renewed certificates are used, and the old ones stay while the new are damaged", async () => {
  const cert = join(scratch, "cert.pem");
  const key = join(scratch, "key.pem");
  const said: string[] = [];
  const note = (message: string): void => void said.push(message);
  const logged = async (message: string): Promise<void> => {
    while (!said.includes(message)) await new Promise((resolve) => setTimeout(resolve, 50));
  };
  copyFileSync(file("server.pem"), cert);
  copyFileSync(file("server-key.pem"), key);
  const server = await start(
    [
      ...[`--data-dir=${scratch}/renewed`, `--listen-peer-urls=unix://${scratch}/peer`],
      ...[
        "--listen-client-urls=https://127.0.0.1:0",
        "--advertise-client-urls=https://localhost:1",
      ],
      ...[`--cert-file=${cert}`, `--key-file=${key}`],
    ],
    { ...noopLogger, info: note, error: note },
  );
  await server.ready;
  const read = async (serverName: string): Promise<unknown> => {
    const ca = readFileSync(file("ca.pem"));
    const client = connect({ endpoints: server.clientUrls, tls: { ca, serverName } });
    return client.get("a", { deadlineMillis: 5_000 }).finally(() => client.close());
  };
  await read("localhost");
  copyFileSync(file("ca.pem"), cert);
  await logged("cannot load new certificates; the old ones stay in use");
  await read("localhost");
  copyFileSync(file("client.pem"), cert);
  copyFileSync(file("client-key.pem"), key);
  await logged("loaded new certificates");
  await assert.rejects(read("localhost"));
  await server.close();
});

test("with an intermediate CA, a refused client and the log learn why, and expiry is a metric", async (t) => {
  const root = issue("root", { isCa: true });
  const issuer = issue("branch", { issuer: root, isCa: true, validDays: [-1, 90] });
  const own = save(scratch, issue("member", { issuer, hosts: ["127.0.0.1"] }));
  const [port, metricsPort] = await freePorts(2);
  const said: string[] = [];
  const server = await start(
    [
      ...[`--data-dir=${scratch}/branch`, `--listen-peer-urls=unix://${scratch}/branch-peer`],
      `--listen-client-urls=https://127.0.0.1:${port}`,
      `--listen-metrics-urls=http://127.0.0.1:${metricsPort}`,
      ...[`--cert-file=${own.certFile}`, `--key-file=${own.keyFile}`],
      `--trusted-ca-file=${save(scratch, issuer).certFile}`,
    ],
    { ...noopLogger, warn: (message, fields) => void said.push(message + JSON.stringify(fields)) },
  );
  t.after(() => server.close());
  await server.ready;
  const open = ({ cert, key }: Issued, serverName = "127.0.0.1"): Client => {
    const tls = { ca: issuer.cert, cert, key, serverName };
    const client = connect({ endpoints: server.clientUrls, tls });
    t.after(() => client.close());
    return client;
  };
  await open(issue("ann", { issuer })).get("a", { deadlineMillis: 60_000 });
  for (const [client, reason] of [
    [open(issue("bob", { issuer: root })), /not from a CA that it trusts/],
    [open(issue("ann", { issuer }), "member"), /valid for 127.0.0.1, not for member/],
  ] as const) {
    // A call tries until its deadline, which may come before the first handshake has ended.
    const endMillis = Date.now() + 60_000;
    let outcome = "";
    while (!reason.test(outcome) && Date.now() < endMillis) {
      outcome = await client.get("a", { deadlineMillis: 300 }).then(() => assert.fail(), String);
    }
    assert.match(outcome, reason);
  }
  assert.match(said.join(), /refused a TLS connection.*127\.0\.0\.1:\d+.*bob.*not from a trusted/);
  const metrics = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text();
  const days = [...metrics.matchAll(/^quorate_certificate_expiry\w+\{(.*)\} (.*)$/gm)].map(
    ([, labels, seconds]) => [labels, Math.round((Number(seconds) - Date.now() / 1_000) / 86_400)],
  );
  assert.deepEqual(days, [
    ['listener="client",usage="ca"', 90],
    ['listener="client",usage="server"', 30],
  ]);
});

test("a member sends the name of the peer that it dials, and checks the allowed names", async (t) => {
  const issuer = issue("peers", { isCa: true });
  const own = issue("peer", { issuer, hosts: ["localhost"] });
  const names: string[] = [];
  const server = createServer({
    ...{ cert: own.cert, key: own.key },
    SNICallback: (name, done) => {
      names.push(name);
      done(null);
    },
  });
  const [port] = await freePorts(1);
  await once(server.listen(port, "localhost"), "listening");
  t.after(() => server.close());
  const dial = async (allowed: string): Promise<void> => {
    const files = { ...save(scratch, own), trustedCaFile: save(scratch, issuer).certFile };
    const options = { ...files, allowedCommonNames: [allowed] };
    const sockets = new PeerSockets(new Certificates(options, noopLogger));
    const socket = sockets.connect(`https://localhost:${port}`);
    sockets.close();
    await once(socket, "secureConnect").finally(() => socket.destroy());
  };
  await dial("peer");
  assert.deepEqual(names, ["localhost"]);
  await assert.rejects(dial("other"), /common name "peer" of its certificate is not allowed/);
});

test("a certificate that cannot be used is named before anything starts", async () => {
  const files = [`--cert-file=${file("server.pem")}`, `--key-file=${file("client-key.pem")}`];
  const place = [`--data-dir=${scratch}/none`, "--listen-client-urls=https://127.0.0.1:1"];
  await assert.rejects(start([...place, ...files]), /belong together/);
  const missing = [`--cert-file=${file("server.pem")}`, "--key-file=/none"];
  await assert.rejects(start([...place, ...missing]), /Cannot read "\/none"/);
});

test("Go's names of cipher suites are translated", () => {
  assert.equal(
    toOpenSslCiphers([
      "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
      "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
      "TLS_RSA_WITH_AES_128_GCM_SHA256",
      "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
      "TLS_AES_128_GCM_SHA256",
    ]),
    "ECDHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-SHA:AES128-GCM-SHA256:" +
      "ECDHE-RSA-CHACHA20-POLY1305:TLS_AES_128_GCM_SHA256",
  );
  assert.equal(toOpenSslCiphers(["TLS_NONE"]), undefined);
});

test("a member makes its own certificates, and uses them again", async () => {
  const [port, peerPort] = await freePorts(2);
  const read = async (): Promise<Buffer> => {
    const server = await start([
      ...[`--data-dir=${scratch}/own`, "--auto-tls", "--peer-auto-tls"],
      `--listen-peer-urls=https://127.0.0.1:${peerPort}`,
      `--listen-client-urls=https://127.0.0.1:${port},https://[::1]:${port}`,
    ]);
    await server.ready;
    const ca = readFileSync(`${scratch}/own/fixtures/client/cert.pem`);
    for (const endpoint of server.clientUrls) {
      const client = connect({ endpoints: endpoint, tls: { ca } });
      await client.put("a", "1");
      client.close();
    }
    await server.close();
    return ca;
  };
  assert.ok((await read()).equals(await read()));
});
