import { PortServer, type ListenAddress } from "@quorate/grpc";
import { addressOf } from "@quorate/program";
import { listenHost } from "./peer/peer-url.ts";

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
export interface ServedAddress {
  readonly address: ListenAddress;
  readonly isSecure: boolean;
  readonly isPlain: boolean;
}

/** The addresses of the URLs of a setting. One may be given with `http` and with `https`. */
export function listenAddresses(urls: readonly string[]): readonly ServedAddress[] {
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

/**
 * Checks that a member can listen on all its URLs. Opens all of them at the same time, because two
 * may name the same address, and closes them again.
 *
 * @throws ListenError for the first URL that cannot be used.
 */
export async function tryToListen(urls: readonly string[]): Promise<void> {
  const ports = listenAddresses(urls).map(({ address }) => new PortServer({ address }, {}));
  try {
    for (const port of ports) await port.listen();
  } finally {
    await Promise.all(ports.map((port) => port.close()));
  }
}
