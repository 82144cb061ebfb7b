/** AWS' credentials and signatures, by AWS' own libraries. */
import { createHash, createHmac, type Hash } from "node:crypto";
import {
  fromIni,
  fromNodeProviderChain,
  fromTemporaryCredentials,
} from "@aws-sdk/credential-providers";
import { codeOf, onAbort } from "@quorate/platform";
import { SignatureV4 } from "@smithy/signature-v4";
import { connectionReason } from "./failure.ts";
import { agentFor, isProxyError } from "./proxy.ts";
import type { Credential, Reach, SigV4 } from "./reach.ts";

/** Keys without an end are looked up again after this time, because their file may change. */
const lifeOfStaticKeysMillis = 60_000;

/** Gets keys from AWS' usual sources. @throws Error without secrets. */
export async function obtainKeys(
  { region, profile, roleArn, externalId }: SigV4,
  reach: Reach,
  limit: AbortSignal,
): Promise<Credential> {
  // STS is behind the proxy too. The metadata of an instance or a container never is.
  const httpsAgent = agentFor("https:", reach, {});
  onAbort(limit, () => httpsAgent.destroy());
  const clientConfig = { region, requestHandler: { httpsAgent } };
  const options = { clientConfig, ignoreCache: true };
  // The chain would go on to another identity if the profile is missing.
  const own =
    profile === undefined ? fromNodeProviderChain(options) : fromIni({ ...options, profile });
  const params = { RoleArn: roleArn, ...(externalId !== undefined && { ExternalId: externalId }) };
  const provider =
    roleArn === undefined
      ? own
      : fromTemporaryCredentials({ masterCredentials: own, clientConfig, params });
  const credentials = await provider().catch((error: unknown) => {
    throw new Error(`there are no credentials for AWS: ${problemOf(error, profile)}`);
  });
  const { secretAccessKey, sessionToken, expiration } = credentials;
  const signer = new SignatureV4({ service: "aps", region, credentials, sha256: Sha256 });
  return {
    lifeMillis: expiration ? expiration.getTime() - Date.now() : lifeOfStaticKeysMillis,
    secrets: sessionToken ? [secretAccessKey, sessionToken] : [secretAccessKey],
    headersFor: async ({ method, url, headers, body }, nowMillis) => {
      const { protocol, hostname, host, pathname: path, searchParams } = url;
      const query = Object.fromEntries(
        [...searchParams.keys()].map((name) => [name, searchParams.getAll(name)]),
      );
      const request = {
        method,
        protocol,
        hostname,
        path,
        query,
        body,
        headers: Object.fromEntries(
          Object.entries({ host, ...headers }).map(([name, value]) => [name, String(value)]),
        ),
      };
      return (await signer.sign(request, { signingDate: new Date(nowMillis) })).headers;
    },
  };
}

/**
 * The libraries' messages may quote a signed request, or what a program for credentials has
 * printed.
 */
function problemOf(error: unknown, profile: string | undefined): string {
  const name = error instanceof Error ? error.name : "Error";
  if (name !== "CredentialsProviderError") {
    return isProxyError(error)
      ? error.message
      : `asking for them ends with ${connectionReason(codeOf(error) ?? name)}`;
  }
  return profile === undefined
    ? "expected them in the variables, the shared files, or a role of the pod, task or instance"
    : `the profile "${profile}" gives none, expected it in the shared files`;
}

/** Node's SHA-256 in the shape that the signer asks for. */
class Sha256 {
  readonly #hash: Pick<Hash, "digest"> & { update: (data: string | Uint8Array) => unknown };

  constructor(key?: unknown) {
    const isKeyed = typeof key === "string" || key instanceof Uint8Array;
    this.#hash = isKeyed ? createHmac("sha256", key) : createHash("sha256");
  }

  update(data: string | Uint8Array): void {
    this.#hash.update(data);
  }

  digest(): Promise<Uint8Array> {
    return Promise.resolve(this.#hash.digest());
  }
}
