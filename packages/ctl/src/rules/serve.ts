import { guardOf, HttpListener } from "@quorate/http";
import { ruleApi } from "@quorate/rule-store";
import type { Address } from "@quorate/program";
import type { Context } from "../program/context.ts";
import { listenOn } from "../program/listen.ts";
import { openRules } from "./rule-access.ts";

/** Flags of `quoratectl rules serve`. */
export interface ServeFlags {
  readonly listen: Address;
  readonly "user-header": string | undefined;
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
  const server = new HttpListener(ruleApi(await openRules(context, flags), { ...auth, guard }));
  const address = await listenOn(server, host, port);
  context.output.note(`Serving ${address}/r2/v1. Ctrl-C ends it.`);
  const { signal } = context;
  await new Promise<void>((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener("abort", () => resolve(), { once: true });
  });
  await server.close();
}
