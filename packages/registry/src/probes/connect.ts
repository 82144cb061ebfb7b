/** The connections of probes. */
import { constants } from "node:crypto";
import { once } from "node:events";
import { connect, isIP, type Socket } from "node:net";
import {
  connect as connectTls,
  createSecureContext,
  getCACertificates,
  type SecureContext,
  type TLSSocket,
} from "node:tls";
import { onAbort } from "@quorate/platform";
import type { ProbeTls } from "../definitions.ts";
import type { ProbeResult } from "./probe-result.ts";

/** What the connections of one probe share. */
export interface Attempt {
  /** The addresses of a host that may be called. */
  readonly resolve: (host: string) => Promise<readonly { readonly address: string }[]>;
  /** Aborts when the probe has ended, which closes all its connections. */
  readonly signal: AbortSignal;
  /**
   * The probe's result if its deadline passes now. If this is undefined, the deadline is a failure.
   */
  atDeadline?: (() => ProbeResult) | undefined;
}

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** The head start of each address of a host before the next one, as in Go. */
const headStartMillis = 300;
/** Go accepts servers that do not know secure renegotiation. */
const secureOptions = constants.SSL_OP_LEGACY_SERVER_CONNECT;
/** Made when a check first needs it, since it holds all trusted CAs. */
let secureContext: SecureContext | undefined;

/**
 * Opens a TCP connection. The host's addresses are tried in a staggered race, and the first to
 * accept wins.
 */
export async function openTcp({ host, port }: Endpoint, attempt: Attempt): Promise<Socket> {
  const addresses = await attempt.resolve(host);
  const { signal } = attempt;
  const sockets: Socket[] = [];
  const tries: Promise<Socket>[] = [];
  for (const { address } of addresses) {
    signal.throwIfAborted();
    const socket = connect({ host: address, port }).on("error", () => undefined);
    onAbort(signal, () => socket.destroy());
    sockets.push(socket);
    const connected = once(socket, "connect", { signal }).then(() => socket);
    if (tries.push(connected) === addresses.length) break;
    const turn = Promise.withResolvers<void>();
    const timer = setTimeout(turn.resolve, headStartMillis);
    connected.catch(() => turn.resolve());
    const first = await Promise.race([Promise.any(tries).catch(() => undefined), turn.promise]);
    clearTimeout(timer);
    if (first !== undefined) break;
  }
  const winner = await Promise.any(tries);
  for (const socket of sockets) if (socket !== winner) socket.destroy();
  return winner;
}

/**
 * Opens a TLS connection. The server's CA may be one of Node's, or one that the host or its
 * environment trusts, as with `SSL_CERT_FILE`.
 */
export async function openTls(
  endpoint: Endpoint,
  tls: ProbeTls & { readonly protocol?: "http/1.1" | "h2" },
  attempt: Attempt,
): Promise<TLSSocket> {
  const name = tls.serverName || endpoint.host;
  const socket = await openTcp(endpoint, attempt);
  secureContext ??= createSecureContext({
    secureOptions,
    ca: [...new Set([...getCACertificates("default"), ...getCACertificates("system")])],
  });
  const secure = connectTls({
    socket,
    host: name,
    secureContext,
    rejectUnauthorized: !tls.skipVerify,
    ...(tls.protocol && { ALPNProtocols: [tls.protocol] }),
    ...(isIP(name) === 0 && { servername: name }),
  });
  secure.on("error", () => undefined);
  await once(secure, "secureConnect", { signal: attempt.signal });
  return secure;
}
