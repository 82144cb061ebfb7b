/**
 * The alert that tells a client why its certificate was refused.
 *
 * Node lets OpenSSL complete every handshake and judges the certificate afterwards. It has no call
 * that sends an alert, so a refused client would only see the connection close. But when Node
 * reports the handshake, the server's last messages have not left yet, and this record is sent in
 * their place. In TLS 1.2 it precedes ChangeCipherSpec and is not encrypted. In TLS 1.3 it is the
 * first record under the server's application traffic secret (RFC 8446, sections 5.2 and 7.3).
 */
import { createCipheriv, createHmac, type CipherGCM } from "node:crypto";

/** Descriptions of alerts (RFC 8446, section 6). */
export const Alert = {
  handshakeFailure: 40,
  badCertificate: 42,
  certificateRevoked: 44,
  certificateExpired: 45,
  unknownCa: 48,
  certificateRequired: 116,
} as const;

/** Why a certificate is refused. */
export interface TlsRefusal {
  readonly alert: (typeof Alert)[keyof typeof Alert];
  /** The reason for the log, such as "its certificate has expired". */
  readonly reason: string;
}

const fatal = 2;
const alertType = 21;
const applicationDataType = 23;
const tagBytes = 16;

/** The record of a fatal alert in TLS 1.2. */
export function plainAlert(alert: number): Buffer {
  const known = alert === Alert.certificateRequired ? Alert.handshakeFailure : alert;
  return Buffer.of(alertType, 3, 3, 0, 2, fatal, known);
}

/**
 * The record of a fatal alert in TLS 1.3; undefined for the CCM suites, which are off by default.
 */
export function encryptedAlert(alert: number, suite: string, secret: Buffer): Buffer | undefined {
  const hash = suite.endsWith("SHA384") ? "sha384" : "sha256";
  // HKDF-Expand-Label without a context. One block of output is enough for keys and nonces.
  const derive = (label: string, length: number): Buffer => {
    const name = Buffer.from(`tls13 ${label}`);
    const info = Buffer.concat([Buffer.of(0, length, name.length), name, Buffer.of(0, 1)]);
    return createHmac(hash, secret).update(info).digest().subarray(0, length);
  };
  const nonce = derive("iv", 12);
  const ciphers: Readonly<Record<string, () => CipherGCM>> = {
    TLS_AES_128_GCM_SHA256: () => createCipheriv("aes-128-gcm", derive("key", 16), nonce),
    TLS_AES_256_GCM_SHA384: () => createCipheriv("aes-256-gcm", derive("key", 32), nonce),
    TLS_CHACHA20_POLY1305_SHA256: () =>
      createCipheriv("chacha20-poly1305", derive("key", 32), nonce, { authTagLength: tagBytes }),
  };
  const cipher = ciphers[suite]?.();
  if (cipher === undefined) return undefined;
  const content = Buffer.of(fatal, alert, alertType);
  const header = Buffer.of(applicationDataType, 3, 3, 0, content.length + tagBytes);
  cipher.setAAD(header, { plaintextLength: content.length });
  return Buffer.concat([header, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
}
