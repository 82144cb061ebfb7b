/** Makes keys, certificates and signing requests, all in PEM. New keys are ECDSA on P-256. */
import { KeyObject, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import type * as X509 from "@peculiar/x509";

/** Whom a certificate names. */
export interface Subject {
  /** The store takes it for the name of the user. */
  readonly commonName: string;
  /** The addresses and names that it serves. Without any, the certificate is only for a client. */
  readonly hosts: readonly string[];
}

/** A certificate and its private key. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

const newKey = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
/** Certificates are valid from a day ago, so that a host whose clock is behind accepts them. */
const backdateMillis = 86_400_000;

/** The algorithms with which an authority's key signs, by its curve or else its type. */
const algorithms: Readonly<Record<string, { name: string; namedCurve?: string; hash?: string }>> = {
  prime256v1: newKey,
  secp384r1: { name: "ECDSA", namedCurve: "P-384", hash: "SHA-384" },
  secp521r1: { name: "ECDSA", namedCurve: "P-521", hash: "SHA-512" },
  rsa: { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" },
  ed25519: { name: "Ed25519" },
};

/** Makes a self-signed authority that can sign no further authorities. */
export async function createAuthority(
  commonName: string,
  nowMillis: number,
  lifetimeMillis: number,
): Promise<KeyPair> {
  const x509 = await loadLibrary();
  const { keys, key } = await createKeys();
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    name: [{ CN: [commonName] }],
    keys,
    signingAlgorithm: newKey,
    notBefore: new Date(nowMillis - backdateMillis),
    notAfter: new Date(nowMillis + lifetimeMillis),
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(
        x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign,
        true,
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { cert: `${cert.toString("pem")}\n`, key };
}

/** Makes a key, and a certificate for it that ends no later than that of its issuer. */
export async function createCertificate(
  subject: Subject,
  issuer: { readonly cert: string; readonly key: KeyObject },
  nowMillis: number,
  lifetimeMillis: number,
): Promise<KeyPair> {
  const type = issuer.key.asymmetricKeyDetails?.namedCurve ?? issuer.key.asymmetricKeyType ?? "";
  const algorithm = algorithms[type];
  if (algorithm === undefined)
    throw new RangeError(`its key is ${type}, expected RSA, Ed25519, or ECDSA on a NIST curve`);
  const der = issuer.key.export({ type: "pkcs8", format: "der" });
  const x509 = await loadLibrary();
  const authority = new x509.X509Certificate(issuer.cert);
  const keyId = authority.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const { keys, key } = await createKeys();
  const cert = await x509.X509CertificateGenerator.create({
    subject: [{ CN: [subject.commonName] }],
    issuer: authority.subjectName,
    publicKey: keys.publicKey,
    signingKey: await webcrypto.subtle.importKey("pkcs8", der, algorithm, false, ["sign"]),
    signingAlgorithm: algorithm,
    notBefore: new Date(nowMillis - backdateMillis),
    notAfter: new Date(Math.min(nowMillis + lifetimeMillis, authority.notAfter.getTime())),
    extensions: [
      ...(await extensionsOf(subject)),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      ...(keyId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(keyId)]),
    ],
  });
  return { cert: `${cert.toString("pem")}\n`, key };
}

/** Makes a key, and a PKCS #10 request for its certificate. */
export async function createRequest(
  subject: Subject,
): Promise<{ readonly request: string; readonly key: string }> {
  const { keys, key } = await createKeys();
  const x509 = await loadLibrary();
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: [{ CN: [subject.commonName] }],
    keys,
    signingAlgorithm: newKey,
    extensions: await extensionsOf(subject),
  });
  return { request: `${request.toString("pem")}\n`, key };
}

/**
 * The object ids of the extended key usages that a subject needs. Every server is a client, too.
 */
export function usagesOf({ hosts }: Subject): string[] {
  const [serverAuth, clientAuth] = ["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"];
  return hosts.length === 0 ? [clientAuth] : [serverAuth, clientAuth];
}

/** The library needs the polyfill while it loads, and a bundle keeps no order of static imports. */
async function loadLibrary(): Promise<typeof X509> {
  await import("reflect-metadata");
  return await import("@peculiar/x509");
}

async function extensionsOf(subject: Subject): Promise<X509.Extension[]> {
  const x509 = await loadLibrary();
  const names = subject.hosts.map((value) => {
    return { type: isIP(value) === 0 ? ("dns" as const) : ("ip" as const), value };
  });
  return [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
    new x509.ExtendedKeyUsageExtension(usagesOf(subject)),
    ...(names.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(names)]),
  ];
}

async function createKeys(): Promise<{ keys: webcrypto.CryptoKeyPair; key: string }> {
  const keys = await webcrypto.subtle.generateKey(newKey, true, ["sign", "verify"]);
  const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" });
  return { keys, key: key.toString() };
}
