import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test, type TestContext } from "node:test";
import { connect, type ConnectionOptions } from "node:tls";
import {
  caseFiles,
  certificateCases,
  presenting,
} from "../../../test/support/certificate-cases.ts";
import { issue, revoke, save, toPem } from "../../../test/support/certificates.ts";
import {
  Certificates,
  type Logger,
  noopLogger,
  RefusalLog,
  TlsAcceptor,
  trustOptions,
} from "../src/index.ts";
import { readCertificateFields } from "../src/tls/certificate-fields.ts";
import { checkCaller, isValidFor } from "../src/tls/identity.ts";
import { RevocationList } from "../src/tls/revocation-list.ts";

const scratch = mkdtempSync(join(tmpdir(), "quorate-tls-"));
after(() => rmSync(scratch, { recursive: true }));

function recorder(lines: string[]): Logger {
  const note = (message: string, fields?: object): number =>
    lines.push(`${message} ${Object.values(fields ?? {}).join(" ")}`);
  return { ...noopLogger, info: note, warn: note, error: note };
}

/** A server with the files of the cases. `call` returns "hello" or the client's error. */
async function serve(context: TestContext, own = caseFiles.server) {
  const folder = mkdtempSync(join(scratch, "server-"));
  const files = { trustedCaFile: join(folder, "ca"), crlFile: join(folder, "crl") };
  const restore = () => {
    writeFileSync(files.trustedCaFile, caseFiles.ca);
    writeFileSync(files.crlFile, caseFiles.crl);
    return { ...files, ...save(folder, own) };
  };
  const log: string[] = [];
  const paths = restore();
  const certificates = new Certificates({ ...paths, isCertificateRequired: true }, recorder(log));
  const acceptor = new TlsAcceptor(certificates.server, {
    check: (certificate) => certificates.check(certificate),
    onAccepted: (socket) => socket.end("hello"),
    onRefused: ({ remoteAddress }, reason) => log.push(`${remoteAddress}: ${reason}`),
  });
  certificates.onChange((options) => acceptor.setSecureContext(options));
  await once(acceptor.server.listen(0, "127.0.0.1"), "listening");
  context.after(() => {
    certificates.close();
    acceptor.server.close();
  });
  const address = acceptor.server.address();
  assert.ok(typeof address === "object" && address !== null);
  const call = async (options: ConnectionOptions): Promise<string> => {
    const trust = trustOptions(caseFiles.issuer.cert);
    const socket = connect({ host: "127.0.0.1", port: address.port, ...trust, ...options });
    return socket.toArray().then(String, String);
  };
  return { call, log, certificates, folder, paths, restore };
}

const user = presenting([issue("user", { issuer: caseFiles.issuer })]);

for (const protocol of [
  { maxVersion: "TLSv1.2" },
  { ciphers: "TLS_AES_128_GCM_SHA256" },
  { ciphers: "TLS_AES_256_GCM_SHA384" },
  { ciphers: "TLS_CHACHA20_POLY1305_SHA256" },
] as const) {
  test(`both sides learn why a certificate is refused: ${Object.values(protocol).join()}`, async (context) => {
    const { call, log } = await serve(context);
    for (const { title, chain, refusal } of certificateCases) {
      log.length = 0;
      const outcome = await call({ ...presenting(chain), ...protocol });
      assert.match(outcome, refusal?.[0] ?? /^hello$/, `${title}: ${outcome}`);
      assert.match(log.join(), refusal?.[1] ?? /^$/, `${title}: ${log.join()}`);
      if (refusal !== undefined) assert.match(log.join(), /^127\.0\.0\.1: /, title);
    }
  });
}

test("Certificates keeps the old files after a bad renewal, and says so once", async (context) => {
  const { call, log, certificates, folder, paths, restore } = await serve(context);
  const { issuer, ca, crl } = caseFiles;
  const renew = (validDays: readonly [number, number]) => () =>
    save(folder, issue("server", { issuer, validDays }));
  const write = (path: string, content: string | Buffer) => () => writeFileSync(path, content);
  const oldCa = issue("old", { isCa: true, validDays: [-9, -1] }).cert;
  const blockFolder = (): void => {
    rmSync(folder, { recursive: true });
    writeFileSync(folder, "");
  };
  const expiries = [...certificates.expiries];
  for (const [harm, reason] of [
    [write(paths.trustedCaFile, ""), /expected a complete certificate/],
    [write(paths.trustedCaFile, ca.slice(0, 300)), /expected a complete certificate/],
    [write(paths.trustedCaFile, ca.slice(0, -100)), /truncated or damaged/],
    [write(paths.trustedCaFile, oldCa), /expired at/],
    [write(paths.crlFile, ""), /Expected a revocation list/],
    [write(paths.crlFile, crl.subarray(0, -9)), /truncated/],
    [write(paths.keyFile, issuer.key), /belong together/],
    [renew([-9, -1]), /expired at/],
    [renew([1, 9]), /not valid before/],
    [blockFolder, /Cannot read/],
  ] as const) {
    log.length = 0;
    harm();
    certificates.reload();
    certificates.reload();
    assert.equal(log.length, 1, `${reason}: ${log.join()}`);
    assert.match(log.join(), reason);
    assert.ok(certificates.hasReloadFailed);
    assert.deepEqual([...certificates.expiries], expiries);
    assert.equal(await call(user), "hello", String(reason));
    rmSync(folder, { recursive: true });
    mkdirSync(folder);
    restore();
    certificates.reload();
    assert.ok(!certificates.hasReloadFailed, log.join());
  }
});

test("Certificates takes a certificate as soon as it becomes valid", async (context) => {
  const { certificates, folder } = await serve(context);
  save(folder, issue("server", { issuer: caseFiles.issuer, validDays: [1, 90] }));
  certificates.reload();
  const nowMillis = Date.now();
  context.mock.method(Date, "now", () => nowMillis + 2 * 86_400_000);
  certificates.reload();
  const days = ((certificates.expiries.get("server") ?? 0) - nowMillis) / 86_400_000;
  assert.equal(Math.round(days), 90);
});

test("an expired certificate starts with a warning, and holds back no revocation", async (context) => {
  const { issuer } = caseFiles;
  const own = issue("server", { issuer, validDays: [-9, -1] });
  const { call, log, certificates, paths } = await serve(context, own);
  assert.match(log.join(), /TLS connections may fail.*expired at/);
  const leaver = issue("leaver", { issuer });
  const options = { ...presenting([leaver]), rejectUnauthorized: false };
  assert.equal(await call(options), "hello");
  writeFileSync(paths.crlFile, revoke(issuer, [leaver.serial]));
  certificates.reload();
  assert.match(await call(options), /revoked/);
});

test("RevocationList reads several lists in PEM, with a BOM, CRLF and comments", () => {
  const { issuer } = caseFiles;
  const lists = [[7], [], [9]].map((serials) => toPem("X509 CRL", revoke(issuer, serials)));
  const list = new RevocationList(
    Buffer.from(`\uFEFF${lists.join("# next\n")}`.replaceAll("\n", "\r\n")),
  );
  const found = [7, 8, 9].map((serial) =>
    list.findRevoked([readCertificateFields(issue("user", { issuer, serial }).der)]),
  );
  assert.deepEqual(
    found.map((each) => each?.serial),
    ["7", undefined, "9"],
  );
  assert.throws(() => new RevocationList(issuer.der), { code: "certificate" });
});

test("isValidFor matches names as Go does", () => {
  const hosts = ["Db.example", "*.pods", "web*.example", "10.0.0.1"];
  const names = readCertificateFields(issue("common.example", { hosts }).der);
  for (const host of ["db.example", "DB.example.", "a.pods", "10.0.0.1", "[::ffff:10.0.0.1]"]) {
    assert.ok(isValidFor(names, host), host);
  }
  for (const host of ["common.example", "web1.example", "a.b.pods", "pods", "10.0.0.2", ""]) {
    assert.ok(!isValidFor(names, host), host);
  }
});

test("checkCaller accepts an address that is listed, or that DNS links to a listed name", async () => {
  const resolver = {
    namesOf: async (address: string) => (address === "10.0.0.3" ? ["c.x.pods."] : ["z.example"]),
    addressesOf: async (name: string) => (name === "b" ? ["10.0.0.2"] : assert.fail("not found")),
  };
  const names = { dnsNames: ["gone", "b", "*.pods"], ipAddresses: ["10.0.0.1"] };
  for (const address of ["10.0.0.1", "::ffff:10.0.0.1", "10.0.0.2", "::ffff:10.0.0.3"]) {
    assert.equal(await checkCaller(names, address, resolver), undefined, address);
  }
  assert.equal(
    await checkCaller(names, "10.0.0.4", resolver),
    "its certificate is valid for gone, b, *.pods, 10.0.0.1, not for 10.0.0.4",
  );
  assert.equal(await checkCaller({ dnsNames: [], ipAddresses: [] }, "::1", resolver), undefined);
});

test("RefusalLog writes each host and reason once a minute, and 20 lines at most", () => {
  const lines: string[] = [];
  let nowMillis = 0;
  const clock = { monotonicMillis: () => nowMillis };
  const log = new RefusalLog({ clock, logger: recorder(lines) });
  for (let port = 1; port <= 5; port++) log.add(`10.0.0.1:${port}`, "expired");
  assert.deepEqual(lines, ["refused a TLS connection 10.0.0.1:1 expired"]);
  for (let host = 1; host <= 100; host++) log.add(`10.0.1.${host}:1`, "expired");
  assert.equal(lines.length, 20);
  nowMillis = 60_000;
  log.add("10.0.0.1:9", "expired");
  assert.equal(lines.at(-1), "refused a TLS connection 10.0.0.1:9 expired 81");
});
