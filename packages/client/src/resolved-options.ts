import type { AuthOptions, TlsOptions } from "./identity/credentials.ts";

/** Options with every default filled in. @internal */
export interface ResolvedOptions {
  readonly endpoints: readonly string[];
  readonly tls: TlsOptions | undefined;
  readonly auth: AuthOptions | undefined;
  readonly token: string | undefined;
  readonly defaultDeadlineMillis: number;
  /** The default deadline until an endpoint has been reached for the first time. */
  readonly firstContactMillis: number;
  readonly readAttemptMillis: number;
  readonly connectMillis: number;
  readonly keepaliveTimeMillis: number;
  readonly keepaliveTimeoutMillis: number;
  readonly maxMessageBytes: number;
  readonly maxWatchBufferBytes: number;
  readonly maxWatchBufferEvents: number;
  readonly endpointSyncMillis: number;
}
