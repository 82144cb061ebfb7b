import { connect, createServer, isIP, type Server, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import {
  connect as connectTls,
  createSecureContext,
  type SecureContext,
  type TLSSocket,
} from "node:tls";
import {
  checkCaller,
  checkServerIdentity,
  readCertificateFields,
  TlsAcceptor,
  type Caller,
  type Certificates,
} from "@quorate/platform";
import type { PeerReports } from "./peer-reports.ts";
import { parsePeerUrl } from "./peer-url.ts";

/** Time for a TLS handshake, and again for the DNS lookups after it. */
const handshakeMillis = 10_000;

/** Opens and accepts the connections between members, with TLS for URLs that begin with `https`. */
export class PeerSockets {
  readonly #certificates: Certificates | undefined;
  readonly #isAddressChecked: boolean;
  /** Checks in progress, by address and certificate: a peer that redials shares the DNS lookups. */
  readonly #checks = new Map<string, Promise<string | undefined>>();
  /**
   * Making a context takes milliseconds, and a peer that is down is dialled five times a second.
   */
  #context: SecureContext | undefined;

  /**
   * @param certificates - Needed for URLs with `https`.
   * @param isAddressChecked - Whether a caller's certificate must be valid for its address.
   */
  constructor(certificates?: Certificates, isAddressChecked = true) {
    this.#certificates = certificates;
    this.#isAddressChecked = isAddressChecked;
    certificates?.onChange(() => (this.#context = undefined));
  }

  /**
   * Connects to a member. What is written before the connection is open is sent then.
   *
   * @throws TypeError for a URL that cannot be used.
   */
  connect(url: string): Socket {
    const address = parsePeerUrl(url);
    if (!url.startsWith("https:")) return connect(address);
    // Without certificates of its own, a member trusts those that Node trusts.
    const options = this.#certificates?.client ?? { checkServerIdentity };
    const isNamed = "host" in address && isIP(address.host) === 0;
    const name = isNamed ? { servername: address.host.replace(/\.$/, "") } : {};
    const secureContext = (this.#context ??= createSecureContext(this.#certificates?.client));
    return connectTls({ ...address, ...name, ...options, secureContext });
  }

  /** Ends the watch for new certificates. */
  close(): void {
    this.#certificates?.close();
  }

  /** Makes a server for one of this member's URLs. It does not listen yet. */
  createServer(url: string, reports: PeerReports, onSocket: (socket: Socket) => void): Server {
    const certificates = this.#certificates;
    if (!url.startsWith("https:") || certificates === undefined) {
      return createServer({ noDelay: true }, onSocket);
    }
    const onRefused = (caller: Caller, reason: string | undefined): void => {
      // A peer that hangs up has found something wrong on its side, and reports it there.
      if (reason !== undefined) reports.untrusted(caller.remoteAddress ?? "unknown", reason);
    };
    const admit = async (socket: TLSSocket): Promise<void> => {
      const problem = await this.#checkAddress(socket).catch(String);
      onRefused(socket, problem);
      if (problem !== undefined || !acceptor.server.listening) socket.destroy();
      else if (!socket.destroyed) onSocket(socket);
    };
    const acceptor = new TlsAcceptor(
      { ...certificates.server, noDelay: true, handshakeTimeout: handshakeMillis },
      {
        check: (certificate) => certificates.check(certificate),
        onAccepted: (socket) => void admit(socket),
        onRefused,
      },
    );
    certificates.onChange((options) => acceptor.setSecureContext(options));
    return acceptor.server;
  }

  /** @returns Why the caller's certificate does not belong to its address. */
  async #checkAddress(socket: TLSSocket): Promise<string | undefined> {
    if (!this.#isAddressChecked || !socket.authorized) return undefined;
    const address = socket.remoteAddress;
    // A unix socket has no address, and neither has a connection that was reset.
    if (address === undefined) return socket.localPort === undefined ? undefined : "it hung up";
    const { raw, fingerprint256 } = socket.getPeerCertificate();
    const key = `${address} ${fingerprint256}`;
    const check = this.#checks.get(key) ?? checkCaller(readCertificateFields(raw), address);
    this.#checks.set(key, check);
    const late = "the names in its certificate were not resolved in time";
    const waiting = new AbortController();
    const settled = check.finally(() => this.#checks.delete(key));
    const deadline = delay(handshakeMillis, late, { signal: waiting.signal, ref: false });
    const problem = await Promise.race([settled, deadline]).finally(() => waiting.abort());
    return problem && `${problem} (see --peer-skip-client-san-verification)`;
  }
}
