import { once } from "node:events";
import { guardOf, HttpListener } from "@quorate/http";
import { CertificateError } from "@quorate/platform/tls";
import { ruleApi } from "@quorate/rule-store";
import { type Address, withListenTls } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { listenOn } from "../program/listen.ts";
import { openRules } from "./rule-access.ts";

/** Flags of `quoratectl rules serve`. */
export interface ServeFlags {
  readonly listen: Address;
  readonly "user-header": string | undefined;
  readonly tlsCertFile: string | undefined;
  readonly tlsKeyFile: string | undefined;
  readonly tlsClientCaFile: string | undefined;
  readonly hostAllowList: readonly string[];
  readonly corsOrigins: readonly string[];
  readonly environment: string | undefined;
}

/** Serves the HTTP API of M3's rule service until the program is interrupted. */
export async function serve(context: Context, flags: ServeFlags): Promise<void> {
  const { host, port } = flags.listen;
  const header = flags["user-header"];
  const auth =
    header === undefined ? {} : { auth: { userIdHeader: header, originatorIdHeader: header } };
  const guard = guardOf({ ...flags, listenHost: host });
  const api = ruleApi(await openRules(context, flags), { ...auth, guard });
  let server: HttpListener;
  try {
    server = new HttpListener(api, undefined, withListenTls(flags).listenTls);
  } catch (error) {
    throw error instanceof CertificateError ? new Failure("io", error.message, error) : error;
  }
  const address = await listenOn(server, host, port);
  context.output.note(`Serving ${address}/r2/v1. Ctrl-C ends it.`);
  if (!context.signal.aborted) await once(context.signal, "abort");
  await server.close();
}
