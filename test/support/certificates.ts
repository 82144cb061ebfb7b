/** Certificates and revocation lists for tests, made without other programs. */
import { generateKeyPairSync, randomInt, sign, type KeyObject } from "node:crypto";
import { writeFileSync } from "node:fs";
import { isIPv4 } from "node:net";
import { join } from "node:path";
import { DerTag, encodeDer, encodeObjectId } from "./der.ts";

/** A certificate and its key. */
export interface Issued {
  /** The certificate in PEM. */
  readonly cert: string;
  readonly key: string;
  readonly der: Buffer;
  readonly name: string;
  readonly serial: number;
  readonly privateKey: KeyObject;
}

/** What a certificate says. */
export interface Profile {
  /** @default it signs itself */
  readonly issuer?: Issued;
  readonly isCa?: boolean;
  /** Names and IPv4 addresses. */
  readonly hosts?: readonly string[];
  /** @default any use */
  readonly usages?: readonly ("server" | "client")[];
  /** The certificate's validity, in days from now. @default [-1, 30] */
  readonly validDays?: readonly [from: number, to: number];
  /** @default random */
  readonly serial?: number;
}

/** Issues a certificate with a common name. */
export function issue(name: string, profile: Profile = {}): Issued {
  const { issuer, hosts, usages, validDays = [-1, 30], serial = randomInt(2 ** 40) } = profile;
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const isCa = profile.isCa === true ? [encodeDer(0x01, Buffer.of(0xff))] : [];
  const usageIds = { server: "1.3.6.1.5.5.7.3.1", client: "1.3.6.1.5.5.7.3.2" };
  const extensions = Object.entries({
    "2.5.29.19": isCa,
    "2.5.29.17": hosts?.map(alternativeName),
    "2.5.29.37": usages?.map((usage) => encodeObjectId(usageIds[usage])),
  }).flatMap(([id, parts]) =>
    parts ? [sequence(encodeObjectId(id), encodeDer(DerTag.octetString, sequence(...parts)))] : [],
  );
  const der = signed(issuer?.privateKey ?? privateKey, [
    encodeDer(0xa0, integer(2)),
    integer(serial),
    algorithm,
    distinguishedName(issuer?.name ?? name),
    sequence(...validDays.map(time)),
    distinguishedName(name),
    publicKey.export({ type: "spki", format: "der" }),
    encodeDer(0xa3, sequence(...extensions)),
  ]);
  const key = String(privateKey.export({ type: "pkcs8", format: "pem" }));
  return { cert: toPem("CERTIFICATE", der), key, der, name, serial, privateKey };
}

/** A revocation list in DER. It has been overdue since yesterday. */
export function revoke(issuer: Issued, serials: readonly number[]): Buffer {
  const revokedAt = time(-2);
  const entries = serials.map((serial) => sequence(integer(serial), revokedAt));
  return signed(issuer.privateKey, [
    ...[integer(1), algorithm, distinguishedName(issuer.name), time(-2), time(-1)],
    ...(entries.length === 0 ? [] : [sequence(Buffer.concat(entries))]),
  ]);
}

/** One block of PEM. */
export function toPem(label: string, der: Buffer): string {
  const lines = der.toString("base64").replace(/.{1,64}/g, "$&\n");
  return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
}

/** Writes `NAME.crt` and `NAME.key`, and returns their paths. */
export function save(
  folder: string,
  { name, cert, key }: Pick<Issued, "name" | "cert" | "key">,
): { readonly certFile: string; readonly keyFile: string } {
  const certFile = join(folder, `${name}.crt`);
  const keyFile = join(folder, `${name}.key`);
  writeFileSync(certFile, cert);
  writeFileSync(keyFile, key);
  return { certFile, keyFile };
}

const algorithm = sequence(encodeObjectId("1.2.840.10045.4.3.2"));

function signed(key: KeyObject, fields: readonly Buffer[]): Buffer {
  const body = sequence(...fields);
  const signature = encodeDer(DerTag.bitString, Buffer.of(0), sign("sha256", body, key));
  return sequence(body, algorithm, signature);
}

function sequence(...parts: readonly Buffer[]): Buffer {
  return encodeDer(DerTag.sequence, ...parts);
}

function integer(value: number): Buffer {
  const digits = value.toString(16);
  const even = digits.length % 2 === 0 ? digits : `0${digits}`;
  return encodeDer(DerTag.integer, Buffer.from(/^[0-7]/.test(even) ? even : `00${even}`, "hex"));
}

function distinguishedName(name: string): Buffer {
  const part = sequence(encodeObjectId("2.5.4.3"), encodeDer(DerTag.utf8String, Buffer.from(name)));
  return sequence(encodeDer(DerTag.set, part));
}

function time(days: number): Buffer {
  const digits = new Date(Date.now() + days * 86_400_000).toISOString().replace(/\D/g, "");
  return encodeDer(DerTag.utcTime, Buffer.from(`${digits.slice(2, 14)}Z`));
}

function alternativeName(host: string): Buffer {
  return isIPv4(host)
    ? encodeDer(0x87, Buffer.from(host.split(".").map(Number)))
    : encodeDer(0x82, Buffer.from(host));
}
