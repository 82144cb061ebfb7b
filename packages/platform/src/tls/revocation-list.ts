import { CertificateError } from "./certificate-error.ts";
import { readSerial, type CertificateFields } from "./certificate-fields.ts";
import { DerReader, DerTag } from "./der.ts";
import { readPem } from "./pem.ts";

/**
 * The serial numbers in a file of certificate revocation lists (RFC 5280, section 5). As in etcd,
 * the file is trusted as it is: signatures and dates are not checked, and a CA needs no list.
 */
export class RevocationList {
  /** For each serial number, the encoded names of the CAs that revoked it. */
  readonly #issuers = new Map<string, Buffer[]>();

  /**
   * @param file - One list in DER, or any number in PEM.
   * @throws CertificateError unless it is complete and contains a list.
   */
  constructor(file: Buffer) {
    const isDer = file[0] === DerTag.sequence;
    const { blocks, isDamaged } = readPem(isDer ? Buffer.alloc(0) : file);
    if (isDamaged) throw new CertificateError("A PEM block is truncated or damaged");
    const lists = blocks.filter(({ label }) => label === "X509 CRL").map(({ bytes }) => bytes);
    if (!isDer && lists.length === 0) {
      throw new CertificateError("Expected a revocation list in DER or PEM");
    }
    for (const list of isDer ? [file] : lists) this.#add(new DerReader(list));
  }

  /**
   * Finds a revoked certificate in a chain. The first one is compared by its serial number alone,
   * as in etcd. A CA above it must also be listed by its own issuer: CAs that count from the same
   * number would otherwise revoke themselves.
   */
  findRevoked(chain: readonly CertificateFields[]): CertificateFields | undefined {
    return chain.find(({ serial, issuer }, depth) =>
      this.#issuers.get(serial)?.some((name) => depth === 0 || name.equals(issuer)),
    );
  }

  #add(lists: DerReader): void {
    do {
      const body = lists.sequence().sequence();
      body.optional(DerTag.integer); // The version.
      body.sequence(); // The signature algorithm.
      const issuer = body.read(DerTag.sequence);
      const skipTime = (): unknown =>
        body.optional(DerTag.utcTime) ?? body.optional(DerTag.generalizedTime);
      if (skipTime() === undefined) throw new CertificateError("Expected a revocation list");
      skipTime();
      const entries = new DerReader(body.optional(DerTag.sequence) ?? Buffer.alloc(0));
      while (!entries.isAtEnd) {
        const serial = readSerial(entries.sequence());
        const known = this.#issuers.get(serial);
        if (known === undefined) this.#issuers.set(serial, [issuer]);
        else known.push(issuer);
      }
      body.optional(0xa0); // Extensions.
      if (!body.isAtEnd) throw new CertificateError("Expected the end of a revocation list");
    } while (!lists.isAtEnd);
  }
}
