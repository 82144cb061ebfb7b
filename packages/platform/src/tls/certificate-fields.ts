import { DerReader, DerTag } from "./der.ts";

/** The fields of a certificate that Node reports only as text for display. */
export interface CertificateFields {
  /** The serial number, in hexadecimal. */
  readonly serial: string;
  /** The encoded name of the issuer. */
  readonly issuer: Buffer;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
}

const subjectAltName = "551d11";

/**
 * Reads a certificate in DER (RFC 5280, section 4.1). It does not verify anything.
 *
 * @throws CertificateError if it is malformed.
 */
export function readCertificateFields(der: Buffer): CertificateFields {
  const body = new DerReader(der).sequence().sequence();
  body.optional(0xa0); // The version.
  const serial = readSerial(body);
  body.sequence(); // The signature algorithm.
  const issuer = body.read(DerTag.sequence);
  const dnsNames: string[] = [];
  const ipAddresses: string[] = [];
  while (!body.isAtEnd) {
    const { tag, content } = body.next();
    const names = tag === 0xa3 ? findExtension(content, subjectAltName)?.sequence() : undefined;
    while (names?.isAtEnd === false) {
      const name = names.next();
      if (name.tag === 0x82) dnsNames.push(name.content.toString("latin1"));
      if (name.tag === 0x87 && name.content.length === 4) ipAddresses.push(name.content.join("."));
      if (name.tag === 0x87 && name.content.length === 16) {
        ipAddresses.push(name.content.toString("hex").replace(/.{4}(?!$)/g, "$&:"));
      }
    }
  }
  return { serial, issuer, dnsNames, ipAddresses };
}

/** Reads a serial number as hexadecimal digits without leading zeros. */
export function readSerial(reader: DerReader): string {
  const digits = reader.read(DerTag.integer).toString("hex");
  return digits.replace(/^0+/, "") || "0";
}

function findExtension(bytes: Buffer, id: string): DerReader | undefined {
  const extensions = new DerReader(bytes).sequence();
  while (!extensions.isAtEnd) {
    const extension = extensions.sequence();
    if (extension.read(DerTag.objectId).toString("hex") !== id) continue;
    extension.optional(0x01); // Whether it is critical.
    return new DerReader(extension.read(DerTag.octetString));
  }
  return undefined;
}
