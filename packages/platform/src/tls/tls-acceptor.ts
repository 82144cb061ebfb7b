import { constants } from "node:crypto";
import { Socket } from "node:net";
import {
  createSecureContext,
  createServer,
  type DetailedPeerCertificate,
  type Server,
  type TlsOptions,
  type TLSSocket,
} from "node:tls";
import { Alert, encryptedAlert, plainAlert, type TlsRefusal } from "./alert.ts";
import { commonName } from "./identity.ts";
import { canUseInternals } from "../node/internals.ts";

/** What a {@link TlsAcceptor} does with connections. */
export interface TlsAcceptorDependencies {
  /** Further rules for a verified certificate, which is empty if none was asked for. */
  readonly check?: ((certificate: DetailedPeerCertificate) => TlsRefusal | undefined) | undefined;
  readonly onAccepted: (socket: TLSSocket) => void;
  /**
   * A handshake failed, and its connection is closed.
   *
   * @param reason - Undefined if the client just hung up, as health checks do.
   */
  readonly onRefused: (caller: Caller, reason: string | undefined) => void;
}

/** Where a connection came from; a unix socket has neither field. */
export type Caller = Pick<Socket, "remoteAddress" | "remotePort">;

/**
 * A TLS server that can trust intermediate CAs, and that tells both the program and the client why
 * it refused a certificate. That of `node:tls` does neither.
 */
export class TlsAcceptor {
  /** Make it listen, or pass it connections by emitting `connection`. */
  readonly server: Server;
  readonly #dependencies: TlsAcceptorDependencies;
  readonly #isCertificateRequired: boolean;
  /** For each handshake in progress, the secret with which an alert would be encrypted. */
  readonly #secrets = new WeakMap<TLSSocket, Buffer>();

  /** @throws Error of `node:tls` if the certificates are unusable. */
  constructor(options: TlsOptions, dependencies: TlsAcceptorDependencies) {
    this.#dependencies = dependencies;
    this.#isCertificateRequired =
      options.requestCert === true && options.rejectUnauthorized !== false;
    this.server = createServer({ ...options, rejectUnauthorized: false });
    this.setSecureContext(options);
    // A socket remembers its address once it was asked; after a failure it is too late to ask.
    this.server.prependListener("connection", (socket: Socket) => void socket.remoteAddress);
    this.server.on("secureConnection", (socket) => this.#onHandshake(socket));
    this.server.on("tlsClientError", (error, socket) => {
      dependencies.onRefused(transportOf(socket) ?? socket, describeFailure(error));
      socket.destroy();
    });
    if (options.requestCert !== true) return;
    this.server.on("keylog", (line, socket) => {
      const [name, , secret = ""] = line.toString("latin1").trim().split(" ");
      if (name === "SERVER_TRAFFIC_SECRET_0") this.#secrets.set(socket, Buffer.from(secret, "hex"));
    });
  }

  /**
   * Uses new certificates for all further handshakes.
   *
   * @throws Error of `node:tls` if they are unusable. The old ones then stay in use.
   */
  setSecureContext(options: TlsOptions): void {
    // A resumed session would outlive the certificate that it began with.
    const noResumption = this.#isCertificateRequired ? constants.SSL_OP_NO_TICKET : 0;
    const complete = {
      honorCipherOrder: true,
      sessionIdContext: "quorate",
      ...options,
      secureOptions: (options.secureOptions ?? 0) | noResumption,
    };
    // The server's own method drops `allowPartialTrustChain`, and takes no finished context.
    if (canUseInternals) Reflect.set(this.server, "_sharedCreds", createSecureContext(complete));
    else this.server.setSecureContext(complete);
  }

  #onHandshake(socket: TLSSocket): void {
    const secret = this.#secrets.get(socket);
    this.#secrets.delete(socket);
    socket.on("error", () => undefined); // The close that follows is what counts.
    const refusal = this.#judge(socket);
    if (refusal === undefined) {
      this.#dependencies.onAccepted(socket);
      return;
    }
    const record =
      socket.getProtocol() === "TLSv1.3"
        ? secret && encryptedAlert(refusal.alert, socket.getCipher().standardName, secret)
        : plainAlert(refusal.alert);
    const transport = transportOf(socket);
    if (record !== undefined) transport?.write(record);
    this.#dependencies.onRefused(transport ?? socket, refusal.reason);
    socket.destroy();
  }

  #judge(socket: TLSSocket): TlsRefusal | undefined {
    const certificate = socket.getPeerCertificate(true);
    if (this.#isCertificateRequired) {
      if (!Object.hasOwn(certificate, "raw")) {
        return { alert: Alert.certificateRequired, reason: "it presented no certificate" };
      }
      if (!socket.authorized) {
        const code = String(socket.authorizationError);
        const [, alert = Alert.badCertificate, text = `is invalid (${code})`] =
          failures.find(([pattern]) => pattern.test(code)) ?? [];
        const name = JSON.stringify(commonName(certificate)?.slice(0, 64) ?? "");
        return { alert, reason: `its certificate (common name ${name}) ${text}` };
      }
    }
    return this.#dependencies.check?.(certificate);
  }
}

/** OpenSSL's reasons for not verifying a certificate. */
const failures: readonly (readonly [RegExp, TlsRefusal["alert"], string])[] = [
  [/^CERT_HAS_EXPIRED/, Alert.certificateExpired, "or its CA has expired"],
  [/^CERT_NOT_YET_VALID/, Alert.certificateExpired, "or its CA is not valid yet"],
  [/^UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)|SELF_SIGNED/, Alert.unknownCa, "is not from a trusted CA"],
  [/^INVALID_PURPOSE/, Alert.badCertificate, "is not valid for client authentication"],
];

/** The connection that a TLS socket runs on. */
function transportOf(socket: TLSSocket): Socket | undefined {
  const parent: unknown = canUseInternals && Reflect.get(socket, "_parent");
  return parent instanceof Socket ? parent : undefined;
}

function describeFailure(error: NodeJS.ErrnoException): string | undefined {
  if (error.code === "ECONNRESET") return undefined;
  const reason: unknown = Reflect.get(error, "reason");
  return `the TLS handshake failed: ${typeof reason === "string" ? reason : error.message}`;
}
