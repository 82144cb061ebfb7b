import { join } from "node:path";
import type { TextReader } from "../config/text-reader.ts";
import type { SelfSigned } from "./self-signed.ts";
import { toOpenSslCiphers } from "./cipher-suites.ts";
import { checkProtection, type Side, type UrlsByFlag } from "./unprotected-urls.ts";

/** Certificates and rules for the connections of clients, or for those between members. */
export interface TlsSettings {
  /** Certificate and key of this member, in PEM. */
  readonly certFile: string;
  readonly keyFile: string;
  /** Certificate and key for connections that this member opens; those above if none are given. */
  readonly clientCertFile: string;
  readonly clientKeyFile: string;
  /** Make certificate and key unless they are there. @default they are given */
  readonly selfSigned?: SelfSigned | undefined;
  /** Who signs the certificates of the other side; undefined: those that Node trusts. */
  readonly trustedCaFile: string | undefined;
  readonly crlFile: string | undefined;
  readonly isCertificateRequired: boolean;
  /** One of these must be the common name of the other side's certificate; none: any. */
  readonly allowedCommonNames: readonly string[];
  /** The certificate of the other side must be valid for one of these; none: any. */
  readonly allowedHosts: readonly string[];
  /** Whether a peer's certificate must be valid for the address it calls from. @default true */
  readonly isAddressChecked?: boolean;
  readonly minVersion: "TLSv1.2" | "TLSv1.3";
  readonly maxVersion: "TLSv1.2" | "TLSv1.3";
  /** The ciphers, as OpenSSL names them; undefined leaves the choice to Node. */
  readonly ciphers: string | undefined;
}

/**
 * Reads the flags of one side.
 *
 * @param side - How its flags begin.
 * @param urls - By the names of their flags: those with `https` need a certificate.
 * @returns Undefined if there is no certificate.
 */
export function readTls(reader: TextReader, side: Side, urls: UrlsByFlag): TlsSettings | undefined {
  const selfSigned = readSelfSigned(reader, side, urls);
  const certFile = selfSigned?.certFile ?? reader.text(`${side}cert-file`);
  const keyFile = selfSigned?.keyFile ?? reader.text(`${side}key-file`);
  const isCertificateRequired = reader.boolean(`${side}client-cert-auth`);
  const trustedCaFile = reader.text(`${side}trusted-ca-file`);
  const isComplete = certFile !== "" && keyFile !== "";
  if (!isComplete) {
    if (certFile !== "") reader.refuse(`${side}cert-file`, `expected --${side}key-file as well`);
    if (keyFile !== "") reader.refuse(`${side}key-file`, `expected --${side}cert-file as well`);
    for (const [name, list] of Object.entries(urls)) {
      if (!list.some((url) => url.startsWith("https:"))) continue;
      reader.refuse(name, `https needs --${side}cert-file and --${side}key-file`);
    }
  }
  checkProtection(reader, side, urls);
  const whose = side || "client-";
  const versions = ["tls1.2", "tls1.3"] as const;
  const minVersion = reader.choice("tls-min-version", versions);
  const maxVersion = reader.choice("tls-max-version", ["", ...versions]) || "tls1.3";
  if (minVersion > maxVersion) {
    reader.refuse("tls-max-version", "expected no lower version than --tls-min-version");
  }
  const suites = reader.list("cipher-suites");
  const ciphers = toOpenSslCiphers(suites);
  if (ciphers === undefined) {
    reader.refuse("cipher-suites", "expected names such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256");
  }
  if (!isComplete) return undefined;
  return {
    selfSigned,
    certFile,
    keyFile,
    clientCertFile: reader.text(`${side}client-cert-file`) || certFile,
    clientKeyFile: reader.text(`${side}client-key-file`) || keyFile,
    trustedCaFile: trustedCaFile || undefined,
    crlFile: reader.text(`${whose}crl-file`) || undefined,
    // As in etcd: who names an authority for clients wants their certificates.
    isCertificateRequired: isCertificateRequired || trustedCaFile !== "",
    allowedCommonNames: reader.list(`${whose}cert-allowed-cn`),
    allowedHosts: reader.list(`${whose}cert-allowed-hostname`),
    ...(side === "peer-" && {
      isAddressChecked: !reader.boolean("peer-skip-client-san-verification"),
    }),
    minVersion: toNodeVersion(minVersion),
    maxVersion: toNodeVersion(maxVersion),
    ciphers: suites.length === 0 ? undefined : ciphers,
  };
}

/**
 * Reads `--auto-tls`, which applies only if there are URLs with `https` and no certificate is
 * given.
 */
function readSelfSigned(reader: TextReader, side: Side, urls: UrlsByFlag): SelfSigned | undefined {
  const isWanted = reader.boolean(`${side}auto-tls`) && reader.text(`${side}cert-file`) === "";
  const years = reader.integer("self-signed-cert-validity", 0) || 1;
  const secure = Object.values(urls)
    .flat()
    .filter((url) => url.startsWith("https:") && URL.canParse(url));
  if (!isWanted || secure.length === 0) return undefined;
  const folder = join(reader.text("data-dir"), "fixtures", side === "" ? "client" : "peer");
  const hosts = secure.map((url) => new URL(url).hostname.replace(/^\[|\]$/g, ""));
  return {
    certFile: join(folder, "cert.pem"),
    keyFile: join(folder, "key.pem"),
    hosts: [...new Set([...hosts, "localhost"])],
    validMillis: years * 365 * 24 * 3_600_000,
  };
}

function toNodeVersion(version: "tls1.2" | "tls1.3"): "TLSv1.2" | "TLSv1.3" {
  return version === "tls1.2" ? "TLSv1.2" : "TLSv1.3";
}
