import { statSync } from "node:fs";
import type {
  ConnectionOptions,
  DetailedPeerCertificate,
  SecureContextOptions,
  TlsOptions,
} from "node:tls";
import { isDeepStrictEqual } from "node:util";
import type { Logger } from "../logger.ts";
import { Reloadable } from "../reloadable.ts";
import { Alert, type TlsRefusal } from "./alert.ts";
import { CertificateError } from "./certificate-error.ts";
import { readCertificateFields, type CertificateFields } from "./certificate-fields.ts";
import {
  loadCertificates,
  type CertificateFiles,
  type CertificateUse,
  type LoadedCertificates,
} from "./certificate-files.ts";
import { checkServerIdentity, commonName, isValidFor } from "./identity.ts";

/** Files, and the rules for the other side of a connection. */
export interface CertificatesOptions extends CertificateFiles {
  /** Whether clients must present a certificate. @default false */
  readonly isCertificateRequired?: boolean;
  /** Whether servers' certificates are verified. @default true */
  readonly isServerVerified?: boolean;
  /** The other side's certificate must have one of these common names. @default any */
  readonly allowedCommonNames?: readonly string[];
  /** The other side's certificate must be valid for one of these hosts. @default any */
  readonly allowedHosts?: readonly string[];
  /** @default those of Node */
  readonly protocol?: Pick<SecureContextOptions, "minVersion" | "maxVersion" | "ciphers">;
}

/** How often the files are checked for a change. */
const checkMillis = 2_000;

/**
 * The certificates of a listener, reloaded when their files change. New ones apply to all further
 * connections. If they cannot be used, the old ones stay, and the log says why.
 */
export class Certificates {
  readonly #options: CertificatesOptions;
  readonly #logger: Logger;
  readonly #onChange: ((options: TlsOptions) => void)[] = [];
  readonly #timer: NodeJS.Timeout;
  readonly #files: Reloadable<LoadedCertificates>;
  /** The state of the files when they were last loaded. */
  #seen: string;

  /** @throws CertificateError for files that cannot be used. */
  constructor(options: CertificatesOptions, logger: Logger) {
    this.#options = options;
    this.#logger = logger;
    this.#seen = this.#look();
    this.#files = new Reloadable(
      (last) => this.#load(last),
      (error) =>
        logger.error("cannot load new certificates; the old ones stay in use", {
          file: options.certFile,
          error,
        }),
    );
    for (const flaw of this.#files.value.flaws) {
      logger.warn("TLS connections may fail", { error: flaw });
    }
    this.#timer = setInterval(() => this.reload(), checkMillis).unref();
  }

  /** Options for accepting connections. {@link Certificates.check} must be applied as well. */
  get server(): TlsOptions {
    return this.#serverOptionsOf(this.#files.value);
  }

  /** Options for opening connections. */
  get client(): ConnectionOptions {
    if (this.#options.isServerVerified === false) {
      return { ...this.#files.value.client, rejectUnauthorized: false };
    }
    return {
      ...this.#files.value.client,
      checkServerIdentity: (host, certificate) => {
        const refusal = this.check(certificate);
        return refusal === undefined
          ? checkServerIdentity(host, certificate)
          : new CertificateError(refusal.reason);
      },
    };
  }

  /** When the certificates in use expire, in milliseconds since 1970. */
  get expiries(): ReadonlyMap<CertificateUse, number> {
    return this.#files.value.expiries;
  }

  /** Whether the files have changed and cannot be used. */
  get hasReloadFailed(): boolean {
    return this.#files.hasFailed;
  }

  /** Calls back with new options for accepting connections. */
  onChange(listener: (options: TlsOptions) => void): void {
    this.#onChange.push(listener);
  }

  /**
   * Applies the revocation list and the allowed names to a certificate that TLS has verified.
   *
   * @param certificate - With its issuers; empty if the other side presented none.
   */
  check(certificate: Partial<DetailedPeerCertificate>): TlsRefusal | undefined {
    const { allowedCommonNames = [], allowedHosts = [] } = this.#options;
    const name = commonName(certificate) ?? "";
    if (allowedCommonNames.length > 0 && !allowedCommonNames.includes(name)) {
      const reason = `the common name ${JSON.stringify(name)} of its certificate is not allowed`;
      return { alert: Alert.badCertificate, reason };
    }
    const { revoked } = this.#files.value;
    if (allowedHosts.length === 0 && revoked === undefined) return undefined;
    const chain = readChain(certificate);
    if (chain instanceof Error) return { alert: Alert.badCertificate, reason: chain.message };
    const [own] = chain;
    if (allowedHosts.length > 0 && !allowedHosts.some((host) => own && isValidFor(own, host))) {
      const reason = "its certificate is not valid for any allowed host name";
      return { alert: Alert.badCertificate, reason };
    }
    const serial = revoked?.findRevoked(chain)?.serial;
    if (serial === undefined) return undefined;
    return { alert: Alert.certificateRevoked, reason: `certificate serial ${serial} is revoked` };
  }

  /**
   * Loads the files if they have changed. It runs every two seconds by itself, and never throws.
   */
  reload(): void {
    const seen = this.#look();
    // After a failure, unchanged files are tried again: a certificate may have become valid.
    if (seen === this.#seen && !this.#files.hasFailed) return;
    this.#files.reload();
    if (this.#files.hasFailed) return;
    this.#seen = seen;
    this.#logger.info("loaded new certificates", { file: this.#options.certFile });
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #load(last: LoadedCertificates | undefined): LoadedCertificates {
    const loaded = loadCertificates(this.#options, this.#options.protocol ?? {}, Date.now());
    if (last === undefined) return loaded;
    const flaw = loaded.flaws.find((each) => !last.flaws.includes(each));
    // An old certificate that has expired must not hold back a new revocation list.
    if (flaw !== undefined && !isSameCertificates(loaded, last)) throw new CertificateError(flaw);
    // A listener that cannot use the certificates fails the reload, too.
    for (const listener of this.#onChange) listener(this.#serverOptionsOf(loaded));
    return loaded;
  }

  #serverOptionsOf({ server }: LoadedCertificates): TlsOptions {
    const { isCertificateRequired: isRequired = false } = this.#options;
    return { ...server, requestCert: isRequired, rejectUnauthorized: isRequired };
  }

  #look(): string {
    const { certFile, keyFile, clientCertFile, clientKeyFile, trustedCaFile, crlFile } =
      this.#options;
    return [certFile, keyFile, clientCertFile, clientKeyFile, trustedCaFile, crlFile]
      .filter((file) => file !== undefined)
      .map((file) => {
        try {
          const { ino, size, mtimeMs, ctimeMs } = statSync(file);
          return `${ino} ${size} ${mtimeMs} ${ctimeMs}`;
        } catch {
          return "unreadable";
        }
      })
      .join();
  }
}

function isSameCertificates(a: LoadedCertificates, b: LoadedCertificates): boolean {
  return isDeepStrictEqual([a.server, a.client], [b.server, b.client]);
}

/** A certificate and its issuers. In Node's form, a root is its own issuer. */
function readChain(certificate: Partial<DetailedPeerCertificate>): CertificateFields[] | Error {
  const chain = new Set([certificate]);
  for (const { issuerCertificate } of chain) if (issuerCertificate) chain.add(issuerCertificate);
  try {
    return [...chain].flatMap(({ raw }) => (raw === undefined ? [] : [readCertificateFields(raw)]));
  } catch (error) {
    // OpenSSL also accepts some encodings that are not DER.
    if (error instanceof CertificateError) return error;
    throw error;
  }
}
