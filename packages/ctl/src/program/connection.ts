import {
  type Client,
  type ClientOptions,
  connectToStore,
  InvalidOptionsError,
} from "@quorate/client";
import { readBytes } from "@quorate/operations";
import { decodeSecret, FileSystemError } from "@quorate/platform";
import type { Context, Host } from "./context.ts";
import { Failure } from "./failure.ts";
import type { GlobalValues } from "./global-flags.ts";

/** Connects to the store that the global flags name. */
export async function connectTo(
  globals: GlobalValues,
  credentials: Context["credentials"],
): Promise<Client> {
  const auth = await credentials();
  const { endpoints, cacert: caFile, cert: certFile, key: keyFile } = globals;
  const deadlineMillis = globals["command-timeout"];
  try {
    return connectToStore(
      { endpoints, caFile, certFile, keyFile },
      {
        connectMillis: globals["dial-timeout"],
        // Without a deadline, the client reports an unreachable store after one second.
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

/** The user and password from the flags. Prompts for the password if none is given. */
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
