import { PortServer, type ListenAddress, type PortServerDependencies } from "@quorate/grpc";
import type { Certificates } from "@quorate/platform";
import { addressOf } from "@quorate/program";
import { listenHost } from "./peer/peer-url.ts";
import { isReserved, reservePort, takeReservation } from "./reserved-ports.ts";

/** The address to listen on for a URL such as `http://host:port` or `unix://path`. */
function toListenAddress(url: string): ListenAddress {
  const parsed = new URL(url);
  if (parsed.protocol === "unix:") {
    return { kind: "unix", path: url.replace(/^unix:(\/\/)?/, "") };
  }
  const { host, port } = addressOf(parsed);
  return { kind: "tcp", host: listenHost(host), port };
}

/** An address to listen on, and what is served there. */
interface ServedAddress {
  readonly address: ListenAddress;
  readonly isSecure: boolean;
  readonly isPlain: boolean;
}

/** The addresses of the URLs of a setting. One may be given with `http` and with `https`. */
function listenAddresses(urls: readonly string[]): readonly ServedAddress[] {
  const places = new Map<string, ServedAddress>();
  for (const url of urls) {
    const address = toListenAddress(url);
    const key = JSON.stringify(address);
    const isSecure = url.startsWith("https:");
    const other = places.get(key);
    places.set(key, {
      address,
      isSecure: isSecure || other?.isSecure === true,
      isPlain: !isSecure || other?.isPlain === true,
    });
  }
  return [...places.values()];
}

/** Accepts connections at the URLs until {@link openPorts} serves them. */
export async function reservePorts(urls: readonly string[]): Promise<void> {
  for (const { address } of listenAddresses(urls)) await reservePort(address);
}

/**
 * Checks that a member can listen on all its URLs. Opens all of them at the same time, because two
 * may name the same address, and closes them again.
 *
 * @throws ListenError for the first URL that cannot be used.
 */
export async function tryToListen(urls: readonly string[]): Promise<void> {
  const ports = listenAddresses(urls).flatMap(({ address }) =>
    isReserved(address) ? [] : new PortServer({ address }, {}),
  );
  try {
    for (const port of ports) await port.listen();
  } finally {
    await Promise.all(ports.map((port) => port.close()));
  }
}

/**
 * Listens on the URLs of a setting.
 *
 * @param opened - Receives each port that is open, also if a later one fails.
 * @returns The URLs, with the ports in use.
 * @throws ListenError
 */
export async function openPorts(
  urls: readonly string[],
  options: { readonly certificates: Certificates | undefined; readonly maxConnections?: number },
  handlers: PortServerDependencies,
  opened: PortServer[],
): Promise<readonly string[]> {
  const { certificates, ...limits } = options;
  const served: string[] = [];
  for (const { address, isSecure, isPlain } of listenAddresses(urls)) {
    const tls = isSecure ? certificates : undefined;
    const port = new PortServer(
      {
        ...limits,
        address,
        allowPlain: isPlain,
        ...(tls && { tls: tls.server, checkClient: (certificate) => tls.check(certificate) }),
      },
      handlers,
    );
    tls?.onChange((changed) => port.setSecureContext(changed));
    const bound = await port.listen(takeReservation(address));
    opened.push(port);
    if (isPlain) served.push(urlOf(bound, "http"));
    if (isSecure) served.push(urlOf(bound, "https"));
  }
  return served;
}

function urlOf(address: ListenAddress, scheme: "http" | "https"): string {
  if (address.kind === "unix") return `unix://${address.path}`;
  const host = address.host.includes(":") ? `[${address.host}]` : address.host;
  return `${scheme}://${host}:${address.port}`;
}
