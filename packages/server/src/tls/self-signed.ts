/**
 * A certificate that a member makes itself, for `--auto-tls` and `--peer-auto-tls`. It encrypts
 * connections, but proves to nobody who this member is.
 */
import {
  createPrivateKey,
  generateKeyPairSync,
  randomBytes,
  sign,
  X509Certificate,
} from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { dirname } from "node:path";
import { encodeDer, encodeObjectId } from "@quorate/platform";

/** What the certificate is for, and where it is kept. */
export interface SelfSigned {
  readonly certFile: string;
  readonly keyFile: string;
  /** Names and addresses of this member. */
  readonly hosts: readonly string[];
  readonly validMillis: number;
}

/** Makes the files unless they are there, for these hosts, and valid. */
export function makeSelfSigned({ certFile, keyFile, hosts, validMillis }: SelfSigned): void {
  if (isUsable(certFile, keyFile, hosts)) return;
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const now = Date.now();
  const name = sequence(set(sequence(encodeObjectId("2.5.4.10"), text("Quorate"))));
  const usages = sequence(encodeObjectId("1.3.6.1.5.5.7.3.1"), encodeObjectId("1.3.6.1.5.5.7.3.2"));
  const names = sequence(...hosts.map(subjectName));
  const extension = (id: string, value: Buffer): Buffer =>
    sequence(encodeObjectId(id), encodeDer(0x04, value));
  const content = sequence(
    // Version 3.
    encodeDer(0xa0, encodeDer(0x02, Buffer.of(2))),
    encodeDer(0x02, Buffer.concat([Buffer.of(1), randomBytes(15)])),
    ecdsaWithSha256,
    name,
    sequence(time(now - 3_600_000), time(now + validMillis)),
    name,
    publicKey.export({ type: "spki", format: "der" }),
    encodeDer(0xa3, sequence(extension("2.5.29.37", usages), extension("2.5.29.17", names))),
  );
  const signature = sign("sha256", content, privateKey);
  const certificate = sequence(
    content,
    ecdsaWithSha256,
    encodeDer(0x03, Buffer.concat([Buffer.of(0), signature])),
  );
  mkdirSync(dirname(certFile), { recursive: true, mode: 0o700 });
  writeFileSync(keyFile, privateKey.export({ type: "pkcs8", format: "pem" }), { mode: 0o600 });
  writeFileSync(certFile, new X509Certificate(certificate).toString(), { mode: 0o600 });
}

function isUsable(certFile: string, keyFile: string, hosts: readonly string[]): boolean {
  if (!existsSync(certFile) || !existsSync(keyFile)) return false;
  const certificate = new X509Certificate(readFileSync(certFile));
  const isFor = (host: string): boolean =>
    (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
  return (
    Date.parse(certificate.validTo) > Date.now() &&
    hosts.every(isFor) &&
    certificate.checkPrivateKey(createPrivateKey(readFileSync(keyFile)))
  );
}

function sequence(...parts: readonly Buffer[]): Buffer {
  return encodeDer(0x30, ...parts);
}

function set(part: Buffer): Buffer {
  return encodeDer(0x31, part);
}

function text(value: string): Buffer {
  return encodeDer(0x0c, Buffer.from(value));
}

function time(millis: number): Buffer {
  const digits = new Date(millis).toISOString().replace(/\D/g, "").slice(0, 14);
  return encodeDer(0x18, Buffer.from(`${digits}Z`));
}

/** An address or a name that the certificate is for. */
function subjectName(host: string): Buffer {
  if (isIP(host) === 0) return encodeDer(0x82, Buffer.from(host));
  return encodeDer(
    0x87,
    isIP(host) === 4 ? Buffer.from(host.split(".").map(Number)) : toIpv6(host),
  );
}

function toIpv6(address: string): Buffer {
  const [head = "", tail] = address.split("::");
  const groups = (part: string): readonly number[] =>
    part === "" ? [] : part.split(":").map((group) => Number.parseInt(group, 16));
  const before = groups(head);
  const after = groups(tail ?? "");
  const zeros = Array.from({ length: 8 - before.length - after.length }, () => 0);
  const bytes = Buffer.alloc(16);
  for (const [at, group] of [...before, ...zeros, ...after].entries())
    bytes.writeUInt16BE(group, 2 * at);
  return bytes;
}

const ecdsaWithSha256: Buffer = sequence(encodeObjectId("1.2.840.10045.4.3.2"));
