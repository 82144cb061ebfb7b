/** Reads and validates the files of one side of a TLS connection. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { createSecureContext, type SecureContextOptions } from "node:tls";
import { systemReason } from "../node/system-reason.ts";
import { messageOf } from "../untyped.ts";
import { CertificateError } from "./certificate-error.ts";
import { readPem } from "./pem.ts";
import { RevocationList } from "./revocation-list.ts";

/** Paths of PEM files; the revocation list may also be in DER. */
export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
  /** The certificate for outgoing connections. @default certFile */
  readonly clientCertFile?: string | undefined;
  /** The key for outgoing connections. @default keyFile */
  readonly clientKeyFile?: string | undefined;
  /** The CAs of the other side, roots or intermediates. @default those of Node */
  readonly trustedCaFile?: string | undefined;
  /** @default nothing is revoked */
  readonly crlFile?: string | undefined;
}

/** What a certificate is used for. */
export type CertificateUse = "server" | "client" | "ca";

/** The content of {@link CertificateFiles}. */
export interface LoadedCertificates {
  readonly server: SecureContextOptions;
  readonly client: SecureContextOptions;
  readonly revoked: RevocationList | undefined;
  /** When the first certificate of each file expires, in milliseconds since 1970. */
  readonly expiries: ReadonlyMap<CertificateUse, number>;
  /** Why some connections will fail with these files, although OpenSSL takes them. */
  readonly flaws: readonly string[];
}

interface Validity {
  readonly fromMillis: number;
  readonly toMillis: number;
}

/** Options of `node:tls` that trust every certificate in `ca`, whether or not it is a root. */
export function trustOptions(ca: Buffer | string | undefined): SecureContextOptions {
  return ca === undefined ? {} : { ca, allowPartialTrustChain: true };
}

/** @throws CertificateError for a file that cannot be used at all. */
export function loadCertificates(
  files: CertificateFiles,
  protocol: SecureContextOptions,
  nowMillis: number,
): LoadedCertificates {
  const { certFile, keyFile, trustedCaFile, crlFile } = files;
  const flaws = new Set<string>();
  const expiries = new Map<CertificateUse, number>();
  const read = (use: CertificateUse, path: string): Buffer => {
    const file = readFile(path);
    const { validities, isDamaged } = readValidities(path, file);
    if (isDamaged) flaws.add(`"${path}" contains a truncated or damaged certificate`);
    // A bundle may well contain CAs that have expired, and a chain may contain spare ones.
    const needed = use === "ca" ? validities : validities.slice(0, 1);
    const reasons = needed.map((validity) => whyInvalid(validity, nowMillis));
    if (!reasons.includes(undefined)) flaws.add(`The certificate in "${path}" ${reasons[0]}`);
    const valid = validities.filter(({ toMillis }) => toMillis >= nowMillis);
    const counted = reasons.includes(undefined) ? valid : needed;
    expiries.set(use, Math.min(...counted.map(({ toMillis }) => toMillis)));
    return file;
  };
  const trust = trustOptions(trustedCaFile === undefined ? undefined : read("ca", trustedCaFile));
  const pair = (use: CertificateUse, cert: string, key: string): SecureContextOptions => {
    const options = { ...protocol, ...trust, cert: read(use, cert), key: readFile(key) };
    checkPair(options, cert, key);
    return options;
  };
  const server = pair("server", certFile, keyFile);
  const { clientCertFile = certFile, clientKeyFile = keyFile } = files;
  const isSame = clientCertFile === certFile && clientKeyFile === keyFile;
  const client = isSame ? server : pair("client", clientCertFile, clientKeyFile);
  const revoked = crlFile === undefined ? undefined : readRevocationList(crlFile);
  return { server, client, revoked, expiries, flaws: [...flaws] };
}

function readValidities(
  path: string,
  file: Buffer,
): { readonly validities: readonly Validity[]; readonly isDamaged: boolean } {
  const { blocks, isDamaged } = readPem(file);
  const certificates = blocks.filter(({ label }) => label.endsWith("CERTIFICATE"));
  const validities = certificates.flatMap(({ bytes }) => {
    try {
      const { validFrom, validTo } = new X509Certificate(bytes);
      return [{ fromMillis: Date.parse(validFrom), toMillis: Date.parse(validTo) }];
    } catch {
      return [];
    }
  });
  if (validities.length === 0) {
    throw new CertificateError(`Cannot use "${path}": expected a complete certificate in PEM`);
  }
  return { validities, isDamaged: isDamaged || validities.length < certificates.length };
}

function whyInvalid({ fromMillis, toMillis }: Validity, nowMillis: number): string | undefined {
  if (nowMillis > toMillis) return `expired at ${new Date(toMillis).toISOString()}`;
  if (nowMillis < fromMillis) return `is not valid before ${new Date(fromMillis).toISOString()}`;
  return undefined;
}

function checkPair(
  options: SecureContextOptions & { readonly cert: Buffer; readonly key: Buffer },
  certFile: string,
  keyFile: string,
): void {
  try {
    createSecureContext(options);
    // OpenSSL compares the two only if they are of the same type.
    if (!new X509Certificate(options.cert).checkPrivateKey(createPrivateKey(options.key))) {
      throw new Error("the key is of another type");
    }
  } catch (error) {
    const reason = messageOf(error);
    throw new CertificateError(
      `Cannot use certificate "${certFile}" with key "${keyFile}": ${reason}; expected PEM files ` +
        "that belong together",
    );
  }
}

function readRevocationList(path: string): RevocationList {
  const file = readFile(path);
  try {
    return new RevocationList(file);
  } catch (error) {
    if (!(error instanceof CertificateError)) throw error;
    throw new CertificateError(`Cannot use revocation list "${path}": ${error.message}`);
  }
}

function readFile(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : String(error);
    throw new CertificateError(`Cannot read "${path}": ${systemReason(code)}`);
  }
}
