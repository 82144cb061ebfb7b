export { crc32c } from "node:zlib";

// Node has this function, but @types/node does not declare it.
declare module "node:zlib" {
  /**
   * Continues a CRC-32C checksum (RFC 3720, appendix B.4).
   *
   * @param crc - The result for the bytes before; 0 or a salt at the beginning. Unsigned 32 bits.
   */
  function crc32c(bytes: Uint8Array, crc?: number): number;
}
