import { once } from "node:events";
import { rm } from "node:fs/promises";
import { createServer, type IncomingMessage } from "node:http";
import { dirname } from "node:path";
import { type Client, connect, createHttp2Channel } from "@quorate/client";
import { pageGuardOf } from "@quorate/http/internal";
import type { Context } from "../program/context.ts";
import { type ListenFlags, serveRoutes } from "../program/serve-routes.ts";
import { createConsole } from "./routes.ts";

/** Flags of `quoratectl console`. */
export interface ConsoleFlags extends ListenFlags {
  readonly "member-socket": string | undefined;
}

/** Serves the console until the program is interrupted. */
export async function serve(context: Context, flags: ConsoleFlags): Promise<void> {
  const socket = flags["member-socket"];
  if (socket !== undefined) return await serveMember(context, socket);
  const guard = pageGuardOf(flags, [flags.listen.host]);
  await using app = await createConsole(context, await context.client(), guard);
  await serveRoutes(context, flags, app.router, "/console/");
}

/** The member has checked hosts and origins. Its certificate is for other members, not for the store. */
async function serveMember(context: Context, socket: string): Promise<void> {
  await using client = connect({
    endpoints: context.globals.endpoints,
    runtime: { createChannel: createHttp2Channel },
  });
  const guard = { allowedHosts: ["*"], corsOrigins: [] };
  await using app = await createConsole(context, client, guard, (request) =>
    connectFor(request, client.endpoints),
  );
  const server = createServer(app.router).listen(socket);
  await once(server, "listening");
  context.output.write("ready\n");
  // The input ends with the member, which may have been killed before it could clean up.
  for await (const _ of context.input);
  server.close().closeAllConnections();
  await rm(dirname(socket), { recursive: true, force: true });
}

/** Its calls repeat the browser's address, which the member has named, for the audit log. */
function connectFor(request: IncomingMessage, endpoints: readonly string[]): Client {
  const name = "quorate-browser";
  const address = String(request.headers[name] ?? "unknown");
  const createChannel: typeof createHttp2Channel = (...given) => {
    const channel = createHttp2Channel(...given);
    const unary = channel.unary.bind(channel);
    channel.unary = (path, message, settings, onOutcome) => {
      const headers = new Map(settings.headers).set(name, address);
      return unary(path, message, { ...settings, headers }, onOutcome);
    };
    return channel;
  };
  return connect({ endpoints, runtime: { createChannel } });
}
