import { StoreGuard } from "@quorate/client";
import { once } from "node:events";
import { HttpListener, type Router } from "@quorate/http";
import { listenOn } from "@quorate/operations";
import { CertificateError } from "@quorate/platform";
import { type Address, withListenTls } from "@quorate/program";
import type { Context } from "./context.ts";
import { Failure } from "./failure.ts";

/** Flags of a command that serves HTTP. */
export interface ListenFlags {
  readonly listen: Address;
  readonly tlsCertFile: string | undefined;
  readonly tlsKeyFile: string | undefined;
  readonly tlsClientCaFile: string | undefined;
  readonly hostAllowList: readonly string[];
  readonly corsOrigins: readonly string[];
}

/**
 * Serves routes until the program is interrupted.
 *
 * @param path - For the URL that is printed.
 */
export async function serveRoutes(
  { client, output, signal }: Context,
  flags: ListenFlags,
  router: Router,
  path: string,
): Promise<void> {
  let server: HttpListener;
  try {
    server = new HttpListener(router, undefined, withListenTls(flags).listenTls);
  } catch (error) {
    throw error instanceof CertificateError ? new Failure("io", error.message, error) : error;
  }
  // The store decides what callers may do, so it must not lose its users unnoticed.
  const storeGuard = new StoreGuard(await client(), {
    own: { program: "quoratectl", name: "serve" },
  });
  const address = await listenOn(server, flags.listen.host, flags.listen.port);
  storeGuard.start();
  output.note(`Serving ${address}${path}. Ctrl-C ends it.`);
  if (!signal.aborted) await once(signal, "abort");
  await Promise.all([server.close(), storeGuard.close()]);
}
