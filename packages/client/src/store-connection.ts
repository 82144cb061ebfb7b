import { readFileSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { isDeepStrictEqual } from "node:util";
import { decodeSecret, FileSystemError } from "@quorate/platform";
import { type Client, connect } from "./client.ts";
import type { AuthOptions, TlsOptions } from "./identity/credentials.ts";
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
 * Makes a client with the password and the certificates in these files. It reads the password again
 * for each sign-in, and the certificates for each connection.
 *
 * @throws {@link FileSystemError} if a file cannot be read.
 */
export function connectToStore(
  connection: Pick<StoreConnection, "endpoints"> & Partial<StoreConnection>,
  options: Omit<ClientOptions, "endpoints" | "tls"> = {},
): Client {
  const { endpoints, user, passwordFile, caFile, certFile, keyFile } = connection;
  const auth = user !== undefined && passwordFile !== undefined && authOf(user, passwordFile);
  const hasTls = [caFile, certFile, keyFile].some((path) => path !== undefined);
  return connect({
    ...options,
    endpoints,
    ...(hasTls && { tls: tlsOf(connection) }),
    ...(auth && { auth }),
  });
}

function authOf(user: string, passwordFile: string): AuthOptions {
  const current = following(() => decodeSecret(read(passwordFile)));
  return {
    user,
    get password() {
      return current();
    },
  };
}

function tlsOf({ caFile, certFile, keyFile }: Partial<StoreConnection>): TlsOptions {
  const paths = Object.entries({ ca: caFile, cert: certFile, key: keyFile }).flatMap(
    ([name, path]) => (path === undefined ? [] : [[name, path] as const]),
  );
  const current = following(
    () => Object.fromEntries(paths.map(([name, path]) => [name, read(path)])),
    // A certificate and its key are not replaced at the same moment.
    (files) => void createSecureContext(files),
  );
  const tls = {};
  for (const [name] of paths)
    Object.defineProperty(tls, name, { enumerable: true, get: () => current()[name] });
  return tls;
}

/**
 * Reads now, and again for each call. The last value stays while a new one is equal, unreadable or
 * invalid.
 */
function following<Value>(readValue: () => Value, check?: (value: Value) => void): () => Value {
  let last = readValue();
  return () => {
    try {
      const value = readValue();
      if (isDeepStrictEqual(value, last)) return last;
      check?.(value);
      last = value;
    } catch {
      // If the store refuses the last one, that error is reported.
    }
    return last;
  };
}

function read(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw new FileSystemError("read", path, String(Reflect.get(Object(error), "code")), error);
  }
}
