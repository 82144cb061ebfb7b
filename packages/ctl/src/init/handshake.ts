/** Finds out by a TLS handshake whether two sides trust each other's authorities. */
import { once } from "node:events";
import { connect } from "node:tls";
import { codeOf, messageOf, trustOptions } from "@quorate/platform";
import type { KeyPair } from "./certificates.ts";

/** A port of a host. */
export interface Listener {
  readonly host: string;
  readonly url: string;
}

/** Why a handshake has failed. */
export interface Obstacle {
  /** Whether one side rejects the other's authority. If not, the handshake has shown nothing. */
  readonly isDistrust: boolean;
  readonly reason: string;
}

const handshakeMillis = 10_000;

/** Tries credentials at each listener. @returns The first distrust, or else any other failure. */
export async function findObstacle(
  listeners: readonly Listener[],
  credentials: KeyPair & { readonly ca: string },
): Promise<Obstacle | undefined> {
  const { ca, cert, key } = credentials;
  const attempt = async ({ host, url }: Listener): Promise<Obstacle | undefined> => {
    const { hostname, port } = new URL(url);
    const address = { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) };
    const socket = connect({ ...address, ...trustOptions(ca), cert, key });
    const signal = AbortSignal.timeout(handshakeMillis);
    try {
      await once(socket, "secureConnect", { signal });
      // In TLS 1.3 the server verifies the client after the handshake, and then sends an alert or
      // closes cleanly.
      await once(socket.end().resume(), "end", { signal });
      return undefined;
    } catch (error) {
      const code = String(codeOf(error));
      if (code.endsWith("UNKNOWN_CA"))
        return { isDistrust: true, reason: `"${host}" does not trust this folder's authority` };
      if (/^UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)|SELF_SIGNED/.test(code))
        return { isDistrust: true, reason: `"${host}" has a certificate of another authority` };
      const why = signal.aborted ? "no response in time" : messageOf(error);
      return { isDistrust: false, reason: `cannot tell whom "${host}" trusts: ${why}` };
    } finally {
      socket.on("error", () => undefined).destroy();
    }
  };
  const obstacles = (await Promise.all(listeners.map(attempt))).filter(
    (each) => each !== undefined,
  );
  return obstacles.find(({ isDistrust }) => isDistrust) ?? obstacles[0];
}
