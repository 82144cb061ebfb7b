import type { Client, ClientOptions } from "@quorate/client";
import { readBytes } from "@quorate/operations/io";
import { decodeSecret, FileSystemError } from "@quorate/platform";
import type { Context, Host } from "./context.ts";
import { Failure } from "./failure.ts";
import type { GlobalValues } from "./global-flags.ts";

/** Makes a client of the store that the flags name. */
export async function connectTo(
  globals: GlobalValues,
  credentials: Context["credentials"],
): Promise<Client> {
  // Only commands that use a store wait for gRPC to be loaded.
  const { connectToStore, InvalidOptionsError } = await import("@quorate/client");
  const auth = await credentials();
  const { endpoints, cacert: caFile, cert: certFile, key: keyFile } = globals;
  const deadlineMillis = globals["command-timeout"];
  try {
    return connectToStore(
      { endpoints, caFile, certFile, keyFile },
      {
        connectMillis: globals["dial-timeout"],
        // Without it, a store that is not there is reported after a second.
        ...(deadlineMillis !== undefined && { defaultDeadlineMillis: deadlineMillis }),
        ...(auth && { auth }),
      },
    );
  } catch (error) {
    if (error instanceof InvalidOptionsError) throw new Failure("badArguments", error.message);
    if (error instanceof FileSystemError) throw new Failure("io", error.message, error);
    throw error;
  }
}

/** The user that the flags name, with the password. */
export async function credentialsOf(
  globals: GlobalValues,
  host: Host,
): Promise<ClientOptions["auth"] | undefined> {
  if (globals.user === undefined) return undefined;
  const [, user = "", own] = /^([^:]*)(?::(.*))?$/s.exec(globals.user) ?? [];
  const file = globals["password-file"];
  const password = own ?? globals.password ?? (file && decodeSecret(await readBytes(file)));
  return { user, password: password ?? (await host.askSecret(`Password of ${user}: `)) };
}
