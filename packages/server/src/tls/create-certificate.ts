import { KeyObject, webcrypto } from "node:crypto";
import { isIP } from "node:net";

const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
/** A host whose clock is behind by up to this accepts the certificate. */
const backdateMillis = 3_600_000;

/** Makes a key, and a certificate that it signs for a server and client on these hosts, in PEM. */
export async function createCertificate(
  hosts: readonly string[],
  validMillis: number,
): Promise<{ readonly cert: string; readonly key: string }> {
  // The library is large, and needs the polyfill while it loads.
  await import("reflect-metadata");
  const x509 = await import("@peculiar/x509");
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    name: [{ O: ["Quorate"] }],
    keys,
    signingAlgorithm: algorithm,
    notBefore: new Date(Date.now() - backdateMillis),
    notAfter: new Date(Date.now() + validMillis),
    extensions: [
      new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
      new x509.SubjectAlternativeNameExtension(
        hosts.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value })),
      ),
    ],
  });
  const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" });
  return { cert: `${cert.toString("pem")}\n`, key: key.toString() };
}
