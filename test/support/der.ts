/** Writes DER, for the certificates and revocation lists of tests. */
import { DerTag } from "../../packages/platform/src/tls/der.ts";

export { DerTag };

/** Encodes an element whose content is the concatenation of `parts`. */
export function encodeDer(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const digits: number[] = [];
  for (let rest = content.length; rest > 0; rest >>>= 8) digits.unshift(rest & 0xff);
  const length = content.length < 0x80 ? [content.length] : [0x80 | digits.length, ...digits];
  return Buffer.concat([Buffer.of(tag, ...length), content]);
}

/** Encodes an object identifier such as `2.5.4.3`. */
export function encodeObjectId(id: string): Buffer {
  const [first = 0, second = 0, ...others] = id.split(".").map(Number);
  const bytes = [40 * first + second, ...others].flatMap((part) => {
    const digits = [part & 0x7f];
    for (let rest = part >>> 7; rest > 0; rest >>>= 7) digits.unshift(0x80 | (rest & 0x7f));
    return digits;
  });
  return encodeDer(DerTag.objectId, Buffer.from(bytes));
}
