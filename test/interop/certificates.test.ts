/** A member and etcd get the same files, and must accept the same certificates. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect } from "node:tls";
import { FrameKind } from "@quorate/member";
import { encodeFrame } from "../../packages/server/src/peer/frame.ts";
import { caseFiles, certificateCases, presenting } from "../support/certificate-cases.ts";
import { issue, save, type Issued } from "../support/certificates.ts";
import { ClusterProcesses, quorateCommand } from "../support/cluster-processes.ts";
import { etcdBinary, etcdMissing } from "../support/etcd-process.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-certificates-"));
after(() => rmSync(folder, { recursive: true }));
const { certFile, keyFile } = save(folder, caseFiles.server);
writeFileSync(join(folder, "ca"), caseFiles.ca);
writeFileSync(join(folder, "crl"), caseFiles.crl);

/** Whether anything comes back. On a member's peer port, that is its refusal of the request. */
async function isServed(port: number, chain: readonly Issued[], request: Buffer): Promise<boolean> {
  // Given a CA, OpenSSL would add it to the chain that it presents.
  const trust = { rejectUnauthorized: false };
  const socket = connect({ host: "127.0.0.1", port, ...trust, ...presenting(chain) });
  socket.write(request);
  const outcomes = [once(socket, "data").then(() => true), once(socket, "close").then(() => false)];
  return Promise.race(outcomes)
    .catch(() => false)
    .finally(() => socket.destroy());
}

const http = Buffer.from("GET /version HTTP/1.0\r\n\r\n");
const ping = Buffer.concat([...encodeFrame(FrameKind.ping, [])]);
const peer = (name: string, hosts?: readonly string[]): Issued =>
  issue(name, { issuer: caseFiles.issuer, ...(hosts && { hosts }) });

for (const [name, command, peerRequest, skip] of [
  ["etcd", [etcdBinary], http, etcdMissing],
  ["a member", quorateCommand, ping, false],
] as const) {
  test(`${name} accepts the right certificates of clients and peers`, { skip }, async () => {
    const flags = ["", "peer-"].flatMap((side) => [
      ...[`--${side}cert-file=${certFile}`, `--${side}key-file=${keyFile}`],
      ...[`--${side}trusted-ca-file=${folder}/ca`, `--${side}client-cert-auth`],
      `--${side || "client-"}crl-file=${folder}/crl`,
    ]);
    await using cluster = await ClusterProcesses.start(1, {
      command,
      flags: [...flags, "--peer-cert-allowed-cn=member"],
      clientScheme: "https",
      peerScheme: "https",
    });
    const { clientPort, peerPort } = cluster.member(0);
    for (const { title, chain, refusal } of certificateCases) {
      assert.equal(await isServed(clientPort, chain, http), refusal === undefined, title);
    }
    for (const [title, certificate, isAccepted] of [
      ["for its address", peer("member", ["127.0.0.1"]), true],
      ["for a name of its address", peer("member", ["192.0.2.1", "localhost"]), true],
      ["for no host", peer("member"), true],
      ["for another address", peer("member", ["192.0.2.1"]), false],
      ["with another common name", peer("user", ["127.0.0.1"]), false],
    ] as const) {
      assert.equal(await isServed(peerPort, [certificate], peerRequest), isAccepted, title);
    }
    // The flag has no such name in etcd 3.4.
    if (name === "etcd") return;
    await cluster.member(0).kill();
    await cluster.member(0).start({ flags: ["--peer-skip-client-san-verification"] });
    assert.ok(await isServed(peerPort, [peer("member", ["192.0.2.1"])], peerRequest));
  });
}
