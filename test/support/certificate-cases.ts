/** Certificates and whether a server accepts them from a client. Interop tests ask etcd as well. */
import { issue, revoke, type Issued } from "./certificates.ts";

/** A client's certificate, and what a server does with it. */
export interface CertificateCase {
  readonly title: string;
  /** The certificate, then the CAs that the client sends along; empty for none. */
  readonly chain: readonly Issued[];
  /** The alert that the client gets, and the reason in the server's log. @default it is accepted */
  readonly refusal?: readonly [alert: RegExp, reason: RegExp];
}

const root = issue("root", { isCa: true });
const branch = issue("branch", { issuer: root, isCa: true, serial: 0x1000 });
const sibling = issue("sibling", { issuer: root, isCa: true });
const twig = issue("twig", { issuer: branch, isCa: true });
const revokedTwig = issue("revoked twig", { issuer: branch, isCa: true });
const expiredCa = issue("expired CA", { issuer: root, isCa: true, validDays: [-9, -1] });
const serverCa = issue("server CA", { issuer: root, isCa: true, usages: ["server"] });
const other = issue("other", { isCa: true });
const pinned = issue("pinned", { issuer: sibling });
const user = issue("user", { issuer: branch, usages: ["client"] });
const revoked = issue("revoked", { issuer: branch, serial: branch.serial });
const highBit = issue("high bit", { issuer: branch, serial: 0x80ff });

/** The server's files. The list is overdue, and only one of the CAs has one. */
export const caseFiles = {
  issuer: branch,
  server: issue("server", { issuer: branch, hosts: ["127.0.0.1", "localhost"] }),
  ca: [branch, expiredCa, serverCa, other, pinned].map(({ cert }) => cert).join(""),
  crl: revoke(branch, [revoked.serial, highBit.serial, revokedTwig.serial]),
};

const unknown = [/unknown ca/, /is not from a trusted CA/] as const;
const expired = [/certificate expired/, /has expired/] as const;
const isRevoked = [/certificate revoked/, /serial [0-9a-f]+ is revoked/] as const;
const misused = [/bad certificate/, /not valid for client authentication/] as const;
const below = (issuer: Issued): Issued => issue("user", { issuer });

export const certificateCases: readonly CertificateCase[] = [
  { title: "of a trusted intermediate CA", chain: [user] },
  { title: "of a CA below the trusted one", chain: [below(twig), twig] },
  { title: "of a CA without a revocation list", chain: [below(other)] },
  { title: "that is itself in the CA file", chain: [pinned] },
  { title: "for another host", chain: [issue("far", { issuer: branch, hosts: ["192.0.2.1"] })] },
  { title: "that is missing", chain: [], refusal: [/required|handshake failure/, /no certif/] },
  { title: "without its intermediate CA", chain: [below(twig)], refusal: unknown },
  { title: "of a sibling CA", chain: [below(sibling), sibling, root], refusal: unknown },
  { title: "that signs itself", chain: [issue("user")], refusal: unknown },
  { title: "signed by a client", chain: [below(user), user], refusal: [/alert/, /certificate/] },
  {
    title: "of an impostor with the CA's name",
    chain: [below(issue("branch", { isCa: true }))],
    refusal: [/alert/, /certificate/],
  },
  {
    title: "that has expired",
    chain: [issue("user", { issuer: branch, validDays: [-9, -1] })],
    refusal: expired,
  },
  {
    title: "that is not valid yet",
    chain: [issue("user", { issuer: branch, validDays: [1, 9] })],
    refusal: [/certificate expired/, /not valid yet/],
  },
  { title: "of a trusted CA that has expired", chain: [below(expiredCa)], refusal: expired },
  {
    title: "for servers only",
    chain: [issue("user", { issuer: branch, usages: ["server"] })],
    refusal: misused,
  },
  { title: "of a trusted CA for servers only", chain: [below(serverCa)], refusal: misused },
  { title: "that is revoked", chain: [revoked], refusal: isRevoked },
  { title: "that is revoked, with a padded serial", chain: [highBit], refusal: isRevoked },
  { title: "of a revoked CA", chain: [below(revokedTwig), revokedTwig], refusal: isRevoked },
];

/** The options of `node:tls` with which a client presents a chain. */
export function presenting(chain: readonly Issued[]): { cert?: string; key?: string } {
  const [own] = chain;
  return own === undefined ? {} : { cert: chain.map(({ cert }) => cert).join(""), key: own.key };
}
