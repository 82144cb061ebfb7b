/** The certificate authorities of a cluster: its own, or one that the operator has. */
import { execFile } from "node:child_process";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { readBytes } from "@quorate/operations";
import { messageOf } from "@quorate/platform";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import {
  createAuthority,
  createCertificate,
  createRequest,
  type KeyPair,
  type Subject,
  usagesOf,
} from "./certificates.ts";
import type { GivenAuthority } from "./cluster-file.ts";
import type { Folder } from "./folder.ts";
import { certificatesIn } from "./replacement.ts";

const authorityLifetimeMillis = 10 * 365 * 86_400_000;
const signMillis = 120_000;

/** Issues certificates, and judges those that exist. */
export interface Authority {
  /**
   * The certificates to trust, in PEM: this authority's, and those of the ones that it replaced.
   */
  readonly trusted: string;
  readonly issue: (subject: Subject) => Promise<KeyPair>;
  /** Whether a certificate is trusted, valid, and right for a subject. */
  readonly accepts: (pair: KeyPair, subject: Subject) => boolean;
}

/** Which authority to open. */
export interface AuthorityOptions {
  /** The path of its files in the folder, without their endings. */
  readonly stem: string;
  /** The common name for a new authority. */
  readonly title: string;
  readonly given: GivenAuthority | undefined;
  /** How long the certificates that it issues last. */
  readonly lifetimeMillis: number;
}

/** An authority's certificate with any that follow it in its file, and its key or its command. */
interface Source {
  readonly file: string;
  readonly chain: string;
  readonly signer:
    | { readonly key: string }
    | { readonly command: string; readonly directory: string };
}

/**
 * Opens the operator's authority, or else the folder's own, which it creates if there is none.
 * Former authorities stay trusted, so that hosts can change over one at a time.
 */
export async function openAuthority(
  context: Context,
  folder: Folder,
  options: AuthorityOptions,
): Promise<Authority> {
  const nowMillis = context.now();
  const { file, chain, signer } = options.given
    ? await readGiven(options.given)
    : await readOwn(folder, options, nowMillis);
  const blaming = async <Result>(what: string, work: () => Result): Promise<Awaited<Result>> => {
    try {
      return await work();
    } catch (error) {
      throw new Failure("invalidInput", `Cannot ${what}: ${messageOf(error)}`, error);
    }
  };
  const own = await blaming(`use the authority "${file}"`, () => {
    return checkedAuthority(chain, "key" in signer ? signer.key : undefined, nowMillis);
  });
  const trustedFile = `${options.stem}-trusted.crt`;
  const former = await blaming(`read "${join(folder.path, trustedFile)}"`, async () => {
    return certificatesIn((await folder.read(trustedFile)) ?? "");
  });
  const trusted = [
    own,
    ...former.filter((each) => !each.raw.equals(own.raw) && Date.parse(each.validTo) > nowMillis),
  ];
  await folder.write(trustedFile, trusted.join(""));
  // With the intermediates, a certificate is also accepted by clients that know only the root.
  const intermediates = certificatesIn(chain).filter((each) => each.subject !== each.issuer);
  return {
    trusted: trusted.join(""),
    accepts: (pair, subject) => problemOf(pair, subject, trusted, nowMillis) === undefined,
    issue: (subject) =>
      blaming(`get a certificate for "${subject.commonName}" from "${file}"`, async () => {
        const pair =
          "key" in signer
            ? await createCertificate(
                subject,
                { cert: own.toString(), key: createPrivateKey(signer.key) },
                nowMillis,
                options.lifetimeMillis,
              )
            : await signByCommand(context, signer, subject);
        const problem = problemOf(pair, subject, [own], nowMillis);
        if (problem !== undefined) throw new Error(problem);
        return { ...pair, cert: [new X509Certificate(pair.cert), ...intermediates].join("") };
      }),
  };
}

async function readGiven({ certFile, signer }: GivenAuthority): Promise<Source> {
  const read = async (path: string): Promise<string> =>
    Buffer.from(await readBytes(path)).toString();
  return {
    file: certFile,
    chain: await read(certFile),
    signer: "keyFile" in signer ? { key: await read(signer.keyFile) } : signer,
  };
}

async function readOwn(
  folder: Folder,
  { stem, title }: AuthorityOptions,
  nowMillis: number,
): Promise<Source> {
  const file = join(folder.path, `${stem}.crt`);
  const chain = await folder.read(`${stem}.crt`);
  const key = await folder.read(`${stem}.key`);
  if (chain !== undefined && key !== undefined) return { file, chain, signer: { key } };
  if (chain !== undefined || key !== undefined) {
    throw new Failure(
      "invalidInput",
      `Cannot use the authority "${file}": its ${key === undefined ? "key" : "certificate"} is missing. ` +
        "Put it back, or replace the authority with --replace-authority.",
    );
  }
  // The time keeps the name apart from that of an authority which this one replaces.
  const name = `${title} ${new Date(nowMillis).toISOString()}`;
  const made = await createAuthority(name, nowMillis, authorityLifetimeMillis);
  await folder.write(`${stem}.key`, made.key);
  await folder.write(`${stem}.crt`, made.cert);
  return { file, chain: made.cert, signer: { key: made.key } };
}

/** The first certificate of a chain. @throws Error if it cannot sign with this key now. */
function checkedAuthority(
  chain: string,
  key: string | undefined,
  nowMillis: number,
): X509Certificate {
  const [own] = certificatesIn(chain);
  if (own === undefined) throw new Error("expected a certificate in PEM");
  if (!own.ca) throw new Error("expected a certificate with CA:TRUE that may sign certificates");
  if (Date.parse(own.validTo) <= nowMillis)
    throw new Error(`it expired on ${own.validTo}; see --replace-authority`);
  if (key === undefined) return own;
  if (!key.includes("PRIVATE KEY") || key.includes("ENCRYPTED"))
    throw new Error("expected a key in PEM without a passphrase, or else a sign-command");
  if (!own.checkPrivateKey(createPrivateKey(key)))
    throw new Error("the key belongs to another certificate than the first of this file");
  return own;
}

async function signByCommand(
  { environment, signal }: Context,
  { command, directory }: { readonly command: string; readonly directory: string },
  subject: Subject,
): Promise<KeyPair> {
  const { request, key } = await createRequest(subject);
  const options = { cwd: directory, env: environment, signal, timeout: signMillis };
  const running = promisify(execFile)("/bin/sh", ["-c", command], options);
  // A command that fails before it has read the request is reported by its exit code.
  running.child.stdin?.on("error", () => undefined).end(request);
  const [cert] = certificatesIn((await running).stdout);
  if (cert === undefined) throw new Error("sign-command printed no certificate in PEM");
  return { cert: cert.toString(), key };
}

function problemOf(
  pair: KeyPair,
  subject: Subject,
  issuers: readonly X509Certificate[],
  nowMillis: number,
): string | undefined {
  let cert: X509Certificate;
  try {
    cert = new X509Certificate(pair.cert);
    if (!cert.checkPrivateKey(createPrivateKey(pair.key))) return "it is for another key";
  } catch (error) {
    return messageOf(error);
  }
  if (!issuers.some((issuer) => cert.checkIssued(issuer) && cert.verify(issuer.publicKey)))
    return "another authority has signed it";
  if (Date.parse(cert.validTo) <= nowMillis) return `it expired on ${cert.validTo}`;
  if (!cert.subject.split("\n").includes(`CN=${subject.commonName}`))
    return "expected the common name of the request";
  const uncovered = subject.hosts.find((host) => {
    if (isIP(host) !== 0) return cert.checkIP(host) === undefined;
    return cert.checkHost(host.replace("*", "any"), { subject: "never" }) === undefined;
  });
  if (uncovered !== undefined)
    return `it is not valid for ${uncovered}, expected the alternative names of the request`;
  // A certificate without extended key usages may be used for anything.
  if (usagesOf(subject).some((usage) => cert.keyUsage?.includes(usage) === false))
    return "expected the extended key usages of the request";
  return undefined;
}
