import { readFileSync } from "node:fs";
import { type Client, connect, type ClientOptions } from "@quorate/client";
import { decodeSecret } from "@quorate/platform";

/** How a program reaches the store. Files are read at the start. */
export interface StoreConnection {
  readonly endpoints: readonly string[];
  readonly user: string | undefined;
  readonly passwordFile: string | undefined;
  readonly caFile: string | undefined;
  readonly certFile: string | undefined;
  readonly keyFile: string | undefined;
}

/** Flags that say how to reach the store. */
export const storeFlags = {
  user: { fallback: "", value: "NAME", help: "user of the cluster; needs --password-file" },
  "password-file": { fallback: "", value: "FILE", help: "file with the password of the user" },
  cacert: { fallback: "", value: "FILE", help: "certificates of the authorities to trust" },
  cert: { fallback: "", value: "FILE", help: "client certificate; needs --key" },
  key: { fallback: "", value: "FILE", help: "key of the client certificate" },
} as const;

/** @throws Error if a file cannot be read. */
export function connectToStore(
  { endpoints, user, passwordFile, caFile, certFile, keyFile }: StoreConnection,
  options: Omit<ClientOptions, "endpoints" | "tls" | "auth"> = {},
): Client {
  const tls = {
    ...(caFile !== undefined && { ca: readFileSync(caFile) }),
    ...(certFile !== undefined && { cert: readFileSync(certFile) }),
    ...(keyFile !== undefined && { key: readFileSync(keyFile) }),
  };
  return connect({
    ...options,
    endpoints,
    ...(Object.keys(tls).length > 0 && { tls }),
    ...(user !== undefined &&
      passwordFile !== undefined && {
        auth: { user, password: decodeSecret(readFileSync(passwordFile)) },
      }),
  });
}
