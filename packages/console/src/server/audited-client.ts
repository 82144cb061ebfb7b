import type { IncomingMessage } from "node:http";
import { type Client, connect, createHttp2Channel } from "@quorate/client";

/**
 * A client for one request that a member has forwarded. Its calls carry the browser's address, which the
 * member put into the request, so that the audit log names the browser and not the console.
 */
export function connectForBrowser(request: IncomingMessage, endpoints: readonly string[]): Client {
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
