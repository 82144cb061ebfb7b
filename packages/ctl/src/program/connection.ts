import type { Client, ClientOptions } from "@quorate/client";
import { decodeSecret } from "@quorate/platform";
import type { Host } from "./context.ts";
import { Failure } from "./failure.ts";
import type { GlobalValues } from "./global-flags.ts";
import { readBytes } from "./text-file.ts";

/** Makes a client of the store that the flags name. */
export async function connectTo(globals: GlobalValues, host: Host): Promise<Client> {
  // Only commands that use a store wait for gRPC to be loaded.
  const { connect, InvalidOptionsError } = await import("@quorate/client");
  const auth = await credentialsOf(globals, host);
  const tls = await certificatesOf(globals);
  const deadlineMillis = globals["command-timeout"];
  try {
    return connect({
      endpoints: globals.endpoints ?? "127.0.0.1:2379",
      connectMillis: globals["dial-timeout"] ?? 2_000,
      // Without it, a store that is not there is reported after a second.
      ...(deadlineMillis !== undefined && { defaultDeadlineMillis: deadlineMillis }),
      ...(auth && { auth }),
      ...(tls && { tls }),
    });
  } catch (error) {
    if (error instanceof InvalidOptionsError) throw new Failure("badArguments", error.message);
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

async function certificatesOf(globals: GlobalValues): Promise<ClientOptions["tls"] | undefined> {
  const { cacert, cert, key } = globals;
  if (cacert === undefined && cert === undefined && key === undefined) return undefined;
  return {
    ...(cacert !== undefined && { ca: await readBytes(cacert) }),
    ...(cert !== undefined && { cert: await readBytes(cert) }),
    ...(key !== undefined && { key: await readBytes(key) }),
  };
}
