import assert from "node:assert/strict";
import * as fc from "fast-check";
import { issue, revoke, toPem } from "../../../test/support/certificates.ts";
import { encodeDer } from "../../../test/support/der.ts";
import { damage, fuzz, fuzzBytes, fuzzDamage } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { CertificateError } from "../src/tls/certificate-error.ts";
import { readCertificateFields } from "../src/tls/certificate-fields.ts";
import { DerReader, DerTag } from "../src/tls/der.ts";
import { isValidFor } from "../src/tls/identity.ts";
import { readPem } from "../src/tls/pem.ts";
import { RevocationList } from "../src/tls/revocation-list.ts";

const ca = issue("ca", { isCa: true });
const leaf = issue("leaf", { issuer: ca, serial: 9, hosts: ["a.example", "*.b", "10.0.0.1"] });
const crl = revoke(ca, [7, 8, 9]);
const pemCrl = Buffer.from(toPem("X509 CRL", crl));
const isRefusal = (error: unknown): boolean => error instanceof CertificateError;

/** Passes the bytes to every reader. Each may refuse them. */
function readAll(bytes: Buffer): void {
  readPem(bytes);
  for (const read of [
    () => isValidFor(readCertificateFields(bytes), "10.0.0.2"),
    () => isValidFor(readCertificateFields(bytes), "c.b"),
    () => new RevocationList(bytes),
  ]) {
    try {
      read();
    } catch (error) {
      if (!isRefusal(error)) throw error;
    }
  }
}

const files = fc.constantFrom(leaf.der, crl, pemCrl, Buffer.from(leaf.cert + ca.cert));
const damaged = fc
  .tuple(files, fc.array(fuzzDamage, { minLength: 1, maxLength: 3 }))
  .map(([file, damages]) => damages.reduce<Buffer>(damage, file));

fuzz(
  "certificates and revocation lists are read or cleanly refused",
  { inputs: fc.oneof(damaged, fuzzBytes()), runs: 3_000 },
  (bytes) => readAll(Buffer.from(bytes)),
);

fuzz(
  "a truncated revocation list is never taken for a shorter one",
  { inputs: fc.tuple(fc.constantFrom(crl, pemCrl.subarray(0, -1)), fc.nat()), runs: 500 },
  ([file, at]) =>
    assert.throws(() => new RevocationList(file.subarray(0, at % file.length)), CertificateError),
);

fuzz("DerReader reads what encodeDer wrote", { inputs: fc.nat(70_000), runs: 200 }, (length) => {
  const content = Buffer.alloc(length, 0x30);
  const reader = new DerReader(encodeDer(DerTag.octetString, content));
  assert.ok(reader.read(DerTag.octetString).equals(content) && reader.isAtEnd);
});

const begin = "-----BEGIN X509 CRL-----\n";
const text = (part: string, size: number): Buffer => Buffer.alloc(size, part);
const many = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index));

growsLinearly("DER and PEM are read in linear time", {
  shapes: {
    "many serial numbers": (size) => revoke(ca, many(size / 32, Number)),
    "one serial number many times": (size) =>
      revoke(
        ca,
        many(size / 32, () => 7),
      ),
    "many names": (size) => issue("a", { hosts: many(size / 32, (at) => `h${at}.b`) }).der,
    "many addresses": (size) => issue("a", { hosts: many(size / 128, () => "10.0.0.1") }).der,
    "deep nesting": (size) => {
      const bytes = text("\u0030\u0004\0\0\0\0", size);
      for (let at = 0; at + 6 <= size; at += 6) {
        bytes[at + 1] = 0x84;
        bytes.writeUInt32BE(size - at - 6, at + 2);
      }
      return bytes;
    },
    "one long line": (size) => Buffer.from(`${begin}${"A".repeat(size)}\n-----END X509 CRL-----`),
    "many blocks that never end": (size) => text(begin, size),
    "many empty lines": (size) => Buffer.from(begin + "\n".repeat(size)),
    "many spaces": (size) => Buffer.from(`${begin}A${" ".repeat(size)}A`),
  },
  read: readAll,
  isRefusal,
});
