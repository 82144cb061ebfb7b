/**
 * The proxy for a server outside the cluster, and how to sign in there. The names are Prometheus'.
 */
export interface Reach {
  /** An `http` or `https` proxy. It may have `user:password@` before the host. */
  readonly proxyUrl?: string | undefined;
  /** The domains, addresses and CIDR ranges that are reached directly; `*` stands for all. */
  readonly noProxy?: readonly string[] | undefined;
  /** Whether to obey `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`. @default false */
  readonly proxyFromEnvironment?: boolean | undefined;
  /** Where those variables are looked up. @default process.env */
  readonly environment?: Readonly<Record<string, string | undefined>> | undefined;
  readonly sigv4?: SigV4 | undefined;
  readonly oauth2?: OAuth2 | undefined;
}

/** AWS' Signature Version 4, for Amazon Managed Service for Prometheus. */
export interface SigV4 {
  readonly region: string;
  /**
   * A profile in AWS' shared files. @default the first of AWS' usual sources that has credentials
   */
  readonly profile?: string | undefined;
  /** A role to assume with those credentials. */
  readonly roleArn?: string | undefined;
  readonly externalId?: string | undefined;
}

/** The client credentials grant of OAuth 2 (RFC 6749, section 4.4). */
export interface OAuth2 {
  readonly tokenUrl: string;
  readonly clientId: string;
  readonly clientSecret?: string | undefined;
  /** A file with the secret, which is read again for each token. */
  readonly clientSecretFile?: string | undefined;
  readonly scopes?: readonly string[] | undefined;
  /** Further parameters of the request for a token, such as `audience`. */
  readonly endpointParams?: Readonly<Record<string, string>> | undefined;
}

/** A request as it is signed. The names of its headers are in lower case. */
export interface Message {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: Uint8Array | string | undefined;
}

/** A token or a set of keys. */
export interface Credential {
  /** How long it is valid, from the time at which it was asked for. */
  readonly lifeMillis: number;
  /** What must not be shown, should a server echo it. */
  readonly secrets: readonly string[];
  /** The headers that prove it for one request. */
  readonly headersFor: (message: Message, nowMillis: number) => Promise<Record<string, string>>;
}
