/**
 * Finds out whether a client's certificate would pass as a member's. A member reads and writes all
 * keys, so that voids whatever keeps clients apart. It does no harm where every client may do
 * everything anyway, as in a cluster from kubeadm.
 */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import type { TextReader } from "../config/text-reader.ts";
import type { TlsSettings } from "./tls-settings.ts";
import { narrowingFlagsOf } from "./unprotected-urls.ts";

/**
 * Refuses one authority for both sides beside a setting that it would void.
 *
 * @returns Why this member must not have users; undefined if it may.
 */
export function checkSharedAuthority(
  reader: TextReader,
  clients: TlsSettings | undefined,
  peers: TlsSettings | undefined,
): string | undefined {
  if (clients?.trustedCaFile === undefined || peers?.trustedCaFile === undefined) return undefined;
  if (peers.allowedCommonNames.length > 0 || peers.allowedHosts.length > 0) return undefined;
  if (!isAlsoTrusted(clients.trustedCaFile, peers.trustedCaFile)) return undefined;
  const problem =
    "--peer-trusted-ca-file also accepts the certificates of clients, so any client could act as " +
    "a member and read all keys; list the common names of all members' certificates in " +
    `--peer-cert-allowed-cn${exampleOf(peers)}, or give the members an authority of their own`;
  const voided = [
    ...(reader.boolean("require-users") ? ["require-users"] : []),
    ...(reader.text("join-token-file") === "" ? ["join"] : []),
    ...narrowingFlagsOf("").filter((name) => name !== "client-crl-file" || !peers.crlFile),
  ].find((name) => reader.text(name) !== "");
  if (voided !== undefined) reader.refuse(voided, problem);
  return problem;
}

/** Whether an authority in the clients' file is one of the peers', or was signed by one. */
function isAlsoTrusted(clientsFile: string, peersFile: string): boolean {
  if (clientsFile === peersFile) return true;
  const trusted = certificatesIn(peersFile);
  return certificatesIn(clientsFile).some((own) =>
    trusted.some(({ publicKey }) => own.publicKey.equals(publicKey) || own.verify(publicKey)),
  );
}

function exampleOf({ certFile }: TlsSettings): string {
  const name = /^CN=(.+)$/m.exec(certificatesIn(certFile)[0]?.subject ?? "")?.[1];
  return name === undefined ? "" : ` (this one has ${JSON.stringify(name)})`;
}

/** The certificates of a file. What cannot be read is reported when the member loads the file. */
function certificatesIn(path: string): readonly X509Certificate[] {
  let text: string;
  try {
    text = readFileSync(path, "latin1");
  } catch {
    return [];
  }
  return text.split(/(?=-----BEGIN )/).flatMap((block) => {
    try {
      return [new X509Certificate(block)];
    } catch {
      return [];
    }
  });
}
