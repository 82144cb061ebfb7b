import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { commonName, type Caller } from "@quorate/platform";

/** Remote address of a socket as `host:port`; `unknown` if it has none. */
export function peerOf(socket: Duplex | Caller): string {
  const address: unknown = Reflect.get(socket, "remoteAddress");
  const port: unknown = Reflect.get(socket, "remotePort");
  if (typeof address !== "string" || typeof port !== "number") return "unknown";
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}

/** Common name of the client certificate that TLS verified; undefined if there is none. */
export function commonNameOf(socket: Duplex): string | undefined {
  if (!(socket instanceof TLSSocket) || !socket.authorized) return undefined;
  return commonName(socket.getPeerCertificate());
}
