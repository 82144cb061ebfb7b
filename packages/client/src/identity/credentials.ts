/** Certificates of a TLS connection, in PEM format. */
export interface TlsOptions {
  /** Trusted CAs, roots or intermediates. @default those of Node */
  readonly ca?: string | Uint8Array;
  /** The client's certificate chain, for servers that require one. Needs `key`. @default none */
  readonly cert?: string | Uint8Array;
  /** Private key of `cert`. @default none */
  readonly key?: string | Uint8Array;
  /** Name that the server's certificate must have. @default host of the endpoint */
  readonly serverName?: string;
}

/** Name and password of a store user. */
export interface AuthOptions {
  readonly user: string;
  readonly password: string;
}
