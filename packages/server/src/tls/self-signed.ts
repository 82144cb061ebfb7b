/**
 * A certificate that a member makes itself, for `--auto-tls` and `--peer-auto-tls`. It encrypts
 * connections, but proves to nobody who this member is.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { dirname } from "node:path";

/** What the certificate is for, and where it is kept. */
export interface SelfSigned {
  readonly certFile: string;
  readonly keyFile: string;
  /** Names and addresses of this member. */
  readonly hosts: readonly string[];
  readonly validMillis: number;
}

/** Makes the files unless they are there, for these hosts, and valid. */
export async function makeSelfSigned({
  certFile,
  keyFile,
  hosts,
  validMillis,
}: SelfSigned): Promise<void> {
  if (isUsable(certFile, keyFile, hosts)) return;
  const { createCertificate } = await import("./create-certificate.ts");
  const { cert, key } = await createCertificate(hosts, validMillis);
  mkdirSync(dirname(certFile), { recursive: true, mode: 0o700 });
  writeFileSync(keyFile, key, { mode: 0o600 });
  writeFileSync(certFile, cert, { mode: 0o600 });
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
