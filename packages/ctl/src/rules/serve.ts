import { guardOf, HttpListener } from "@quorate/http";
import { ruleApi } from "@quorate/rule-store";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { listenOn } from "../program/listen.ts";
import { openRules } from "./rule-access.ts";

/** Flags of `quoratectl rules serve`. */
export interface ServeFlags {
  readonly listen: string | undefined;
  readonly "user-header": string | undefined;
  readonly "host-whitelist": string | undefined;
  readonly cors: string | undefined;
  readonly environment: string | undefined;
}

/** Serves the HTTP API of M3's rule service until the program is interrupted. */
export async function serve(context: Context, flags: ServeFlags): Promise<void> {
  const { listen = "127.0.0.1:9000", "user-header": header } = flags;
  const [, host, port] = /^(.+):(\d{1,5})$/.exec(listen) ?? [];
  if (host === undefined || port === undefined) {
    throw new Failure("badArguments", `--listen is "${listen}": expected HOST:PORT`);
  }
  const auth =
    header === undefined ? {} : { auth: { userIdHeader: header, originatorIdHeader: header } };
  const guard = guardOf({
    listenHost: host,
    hostAllowList: flags["host-whitelist"]?.split(","),
    corsOrigins: flags.cors?.split(","),
  });
  const server = new HttpListener(ruleApi(await openRules(context, flags), { ...auth, guard }));
  const address = await listenOn(server, host, Number(port));
  context.output.note(`Serving ${address}/r2/v1. Ctrl-C ends it.`);
  const { signal } = context;
  await new Promise<void>((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener("abort", () => resolve(), { once: true });
  });
  await server.close();
}
