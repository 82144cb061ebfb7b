import type { IncomingMessage } from "node:http";
import { type Client, connect, createHttp2Channel } from "@quorate/client";

/**
 * The time limits of the console's clients at its member. The defaults are short so that a client
 * tries another endpoint soon. Here there is no other, and on a busy host the console is the last
 * to run.
 */
export const memberTimeLimits = {
  connectMillis: 20_000,
  readAttemptMillis: 20_000,
  defaultDeadlineMillis: 20_000,
} as const;

const browserHeader = "quorate-browser";

/** The address of the browser, as the member has put it into a request. */
export function browserOf(request: IncomingMessage): string {
  return String(request.headers[browserHeader] ?? "unknown");
}

/**
 * A client for the requests that a member forwards. Its calls carry the browser's address,
 * which the member put into the request, so that the audit log names the browser and not the
 * console.
 */
export function connectForBrowser(request: IncomingMessage, endpoints: readonly string[]): Client {
  const address = browserOf(request);
  const createChannel: typeof createHttp2Channel = (...given) => {
    const channel = createHttp2Channel(...given);
    const unary = channel.unary.bind(channel);
    const serverStream = channel.serverStream.bind(channel);
    const withAddress = (settings: Parameters<typeof unary>[2]): typeof settings => ({
      ...settings,
      headers: new Map(settings.headers).set(browserHeader, address),
    });
    channel.unary = (path, message, settings, onOutcome) =>
      unary(path, message, withAddress(settings), onOutcome);
    channel.serverStream = (path, message, settings) =>
      serverStream(path, message, withAddress(settings));
    return channel;
  };
  return connect({ endpoints, ...memberTimeLimits, runtime: { createChannel } });
}
