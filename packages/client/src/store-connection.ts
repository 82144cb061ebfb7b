import { readFileSync } from "node:fs";
import { decodeSecret, FileSystemError } from "@quorate/platform";
import { type Client, connect } from "./client.ts";
import type { ClientOptions } from "./options.ts";

/** How a program reaches the store, as its settings say. */
export interface StoreConnection {
  readonly endpoints: readonly string[];
  readonly user: string | undefined;
  readonly passwordFile: string | undefined;
  readonly caFile: string | undefined;
  readonly certFile: string | undefined;
  readonly keyFile: string | undefined;
}

/**
 * Reads the password and the certificates from their files, and makes a client.
 *
 * @throws {@link FileSystemError} if a file cannot be read.
 */
export function connectToStore(
  connection: Pick<StoreConnection, "endpoints"> & Partial<StoreConnection>,
  options: Omit<ClientOptions, "endpoints" | "tls"> = {},
): Client {
  const { endpoints, user, passwordFile, caFile, certFile, keyFile } = connection;
  const tls = {
    ...(caFile !== undefined && { ca: read(caFile) }),
    ...(certFile !== undefined && { cert: read(certFile) }),
    ...(keyFile !== undefined && { key: read(keyFile) }),
  };
  return connect({
    ...options,
    endpoints,
    ...(Object.keys(tls).length > 0 && { tls }),
    ...(user !== undefined &&
      passwordFile !== undefined && { auth: { user, password: decodeSecret(read(passwordFile)) } }),
  });
}

function read(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw new FileSystemError("read", path, String(Reflect.get(Object(error), "code")), error);
  }
}
