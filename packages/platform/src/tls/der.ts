/**
 * DER (ITU-T X.690), the encoding of certificates and revocation lists. An element is a tag, a
 * length and its content, which may consist of further elements. The reader handles one level at a
 * time, so the input does not decide how deep it goes.
 */
import { CertificateError } from "./certificate-error.ts";

/** One element. Its content is a view of the input. */
export interface DerElement {
  readonly tag: number;
  readonly content: Buffer;
}

/** The universal tags that X.509 uses. */
export const DerTag = {
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectId: 0x06,
  utf8String: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
} as const;

/** Reads consecutive elements. All methods throw {@link CertificateError} for malformed input. */
export class DerReader {
  readonly #bytes: Buffer;
  #offset = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#offset === this.#bytes.length;
  }

  /** Reads the next element. */
  next(): DerElement {
    const bytes = this.#bytes;
    const tag = bytes[this.#offset];
    const first = bytes[this.#offset + 1];
    if (tag === undefined || first === undefined) throw malformed("an element is missing");
    if ((tag & 0x1f) === 0x1f) throw malformed("a tag is longer than one byte");
    const lengthBytes = first < 0x80 ? 0 : first & 0x7f;
    if (first === 0x80 || lengthBytes > 4) throw malformed("a length is indefinite or too large");
    const begin = this.#offset + 2 + lengthBytes;
    if (begin > bytes.length) throw malformed("a length is truncated");
    const length = lengthBytes === 0 ? first : bytes.readUIntBE(this.#offset + 2, lengthBytes);
    if (begin + length > bytes.length) throw malformed("an element is truncated");
    this.#offset = begin + length;
    return { tag, content: bytes.subarray(begin, this.#offset) };
  }

  /** Reads the content of the next element if it has this tag. */
  optional(tag: number): Buffer | undefined {
    return this.#bytes[this.#offset] === tag ? this.next().content : undefined;
  }

  /** Reads the content of the next element, which must have this tag. */
  read(tag: number): Buffer {
    const element = this.next();
    if (element.tag === tag) return element.content;
    throw malformed(`found tag 0x${element.tag.toString(16)}, expected 0x${tag.toString(16)}`);
  }

  /** Reads a sequence, and returns a reader of its elements. */
  sequence(): DerReader {
    return new DerReader(this.read(DerTag.sequence));
  }
}

function malformed(reason: string): CertificateError {
  return new CertificateError(`Malformed DER: ${reason}`);
}
