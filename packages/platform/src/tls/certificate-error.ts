/** A certificate, key or revocation list that cannot be used. */
export class CertificateError extends Error {
  override readonly name = "CertificateError";
  readonly code = "certificate";
}
