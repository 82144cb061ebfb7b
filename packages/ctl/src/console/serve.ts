import { once } from "node:events";
import { rm } from "node:fs/promises";
import { createServer } from "node:http";
import { dirname } from "node:path";
import { connect } from "@quorate/client";
import {
  connectForBrowser,
  type ConsoleOptions,
  createConsole,
  memberTimeLimits,
} from "@quorate/console";
import { pageGuardOf } from "@quorate/http";
import type { Context } from "../program/context.ts";
import { type ListenFlags, serveRoutes } from "../program/serve-routes.ts";
import { tlsOf } from "../program/tls.ts";

/** Flags of `quoratectl console`. */
export interface ConsoleFlags extends ListenFlags {
  readonly "member-socket": string | undefined;
}

/** Serves the console until the program is interrupted. */
export async function serve(context: Context, flags: ConsoleFlags): Promise<void> {
  const socket = flags["member-socket"];
  if (socket !== undefined) return await serveMember(context, socket);
  const guard = pageGuardOf(flags, [flags.listen.host]);
  await using app = await createConsole({
    ...(await optionsOf(context)),
    client: await context.client(),
    guard,
  });
  await serveRoutes(context, flags, app.router, "/console/");
}

/**
 * Serves the console on a Unix socket for the member that started this process. The member has
 * already checked hosts and origins. Its certificate is used to scrape other members, never to sign
 * in to the store.
 */
async function serveMember(context: Context, socket: string): Promise<void> {
  await using client = connect({
    endpoints: context.globals.endpoints,
    ...memberTimeLimits,
  });
  const guard = { allowedHosts: ["*"], corsOrigins: [] };
  await using app = await createConsole({
    ...(await optionsOf(context)),
    client,
    guard,
    connectFor: (request) => connectForBrowser(request, client.endpoints),
  });
  const server = createServer(app.router).listen(socket);
  await once(server, "listening");
  context.output.write("ready\n");
  // Standard input closes when the member exits. It may have been killed, so the socket is removed
  // here.
  for await (const _ of context.input);
  server.close().closeAllConnections();
  await rm(dirname(socket), { recursive: true, force: true });
}

async function optionsOf({
  globals,
  now,
  output,
}: Context): Promise<Omit<ConsoleOptions, "client" | "guard">> {
  return {
    tls: () => tlsOf(globals),
    anonymousTls: () => tlsOf({ ...globals, cert: undefined, key: undefined }),
    now,
    logError: (line) => output.note(line),
  };
}
