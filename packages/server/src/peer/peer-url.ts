import { addressOf } from "@quorate/program";

/** An address to dial or to listen on, in the form that `node:net` accepts. */
export type SocketAddress =
  | { readonly host: string; readonly port: number }
  | { readonly path: string };

/**
 * Parses a peer URL such as `http://10.0.0.1:2380` or `unix://path/of/socket`.
 *
 * @throws TypeError for any other.
 */
export function parsePeerUrl(url: string): SocketAddress {
  const [, path] = /^unix:\/\/(.+)$/.exec(url) ?? [];
  if (path !== undefined) return { path };
  const parsed = new URL(url);
  if (!/^https?:$/.test(parsed.protocol) || parsed.hostname === "") {
    throw new TypeError(`Cannot use peer URL "${url}": expected http://host:port`);
  }
  return addressOf(parsed);
}

/**
 * The host to listen on for the host of a URL. `localhost` becomes 127.0.0.1, which clients expect.
 * It often resolves to ::1 first, and connections to 127.0.0.1 would then fail.
 */
export function listenHost(host: string): string {
  return host === "localhost" ? "127.0.0.1" : host;
}
