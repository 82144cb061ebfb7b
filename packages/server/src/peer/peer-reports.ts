/**
 * Logs which peers cannot be reached, which are too far away and which were refused: once for each
 * cause, with the name of the member and with advice. Logs again when a peer is back.
 */
import type { Clock, Logger } from "@quorate/platform";
import { upgradeAdvice } from "@quorate/program";
import type { MemberId } from "@quorate/raft";
import type { Hello, Refusal } from "./handshake.ts";

/** What {@link PeerReports} needs. */
export interface PeerReportsDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The name that operators know; undefined for a removed member. */
  readonly nameOf: (memberId: MemberId) => string | undefined;
}

/** Problems caused by a restart or by a membership change in progress pass within this time. */
const passingMillis = 3_000;
/** An election takes two round trips, and so does handing leadership over. */
const roundTripsPerElectionMin = 2.5;
/** The advice leaves room for jitter. */
const roundTripsPerElectionAdvised = 5;
/** Round trips in a row that must be too long: fewer may have waited for a busy process. */
const longRoundTripsMin = 10;
/** Peers and hosts to remember; beyond that the oldest is forgotten. */
const maxSubjects = 64;
/** Causes to log for one of them until it works again. */
const maxCauses = 8;

/** The problems of one peer or host since it last worked. */
interface Trouble {
  readonly sinceMillis: number;
  readonly logged: Set<string>;
}

/** Turns the events of connections into log lines, without repeating itself. */
export class PeerReports {
  readonly #dependencies: PeerReportsDependencies;
  readonly #troubles = new Map<string, Trouble>();
  /** The peers whose last round trips were too long: how many were, and the shortest of them. */
  readonly #longRoundTrips = new Map<MemberId, { count: number; shortestMillis: number }>();

  constructor(dependencies: PeerReportsDependencies) {
    this.#dependencies = dependencies;
  }

  /** This member dialled a peer in vain. @param cause - Such as "connection refused" */
  unreachable(peer: MemberId, url: string, cause: string): void {
    const name = this.#dependencies.nameOf(peer);
    if (name === undefined || !this.#isNews(`to ${peer}`, cause, true)) return;
    this.#dependencies.logger.warn(`cannot reach member ${name} (${url}): ${cause}`);
  }

  /** This member dialled a peer, which refused it. */
  refusedBy(peer: MemberId, url: string, { reason, message }: Refusal): void {
    const name = this.#dependencies.nameOf(peer);
    const { isPassing, advice } = refusals[reason];
    if (name === undefined || !this.#isNews(`to ${peer}`, reason, isPassing)) return;
    const text = `member ${name} (${url}) refuses this member: ${advice}`;
    this.#dependencies.logger.warn(text, { reason, detail: message });
  }

  /** This member dialled a peer, and refuses it for its release. */
  tooOld(peer: MemberId, url: string, { message }: Refusal): void {
    const name = this.#dependencies.nameOf(peer);
    if (name === undefined || !this.#isNews(`to ${peer}`, "too old", false)) return;
    const text = `refused member ${name} (${url}), whose release is too old: ${upgradeAdvice}`;
    this.#dependencies.logger.warn(text, { detail: message });
  }

  /** This member dialled a peer, which accepted it. */
  connected(peer: MemberId, url: string): void {
    const trouble = this.#troubles.get(`to ${peer}`);
    this.#troubles.delete(`to ${peer}`);
    if (trouble === undefined || trouble.logged.size === 0) return;
    const name = this.#dependencies.nameOf(peer) ?? peer.toString(16);
    this.#dependencies.logger.info(`reached member ${name} (${url}) again`);
  }

  /** A peer responded to a ping. Warns once if it is too far away for the election timeout. */
  roundTrip(peer: MemberId, millis: number, electionTimeoutMillis: number): void {
    if (millis * roundTripsPerElectionMin <= electionTimeoutMillis) {
      this.#longRoundTrips.delete(peer);
      return;
    }
    const long = this.#longRoundTrips.get(peer) ?? { count: 0, shortestMillis: millis };
    this.#longRoundTrips.set(peer, long);
    long.count += 1;
    long.shortestMillis = Math.min(long.shortestMillis, millis);
    const name = this.#dependencies.nameOf(peer);
    if (long.count !== longRoundTripsMin || name === undefined) return;
    if (!this.#isNews(`round trip to ${peer}`, "too long", false)) return;
    const advisedMillis =
      Math.ceil((long.shortestMillis * roundTripsPerElectionAdvised) / 500) * 500;
    this.#dependencies.logger.warn(
      `a round trip to member ${name} takes ${Math.round(long.shortestMillis)} ms, too long for ` +
        `--election-timeout=${electionTimeoutMillis}: elections may fail; unless a member or the ` +
        `network is overloaded, set --election-timeout=${advisedMillis} on all members`,
    );
  }

  /** This member refused a peer. @param caller - The host that the connection came from */
  refused(caller: string, hello: Hello | undefined, { reason, message }: Refusal): void {
    const from = hello?.from.toString(16) ?? "unknown";
    const { isPassing, advice } = refusals[reason];
    if (!this.#isNews(`from ${caller} ${from}`, reason, isPassing)) return;
    const where = [...(hello?.peerUrls ?? []), `from ${caller}`].join(", ");
    const text = `refused member ${from} (${where}): ${advice}`;
    this.#dependencies.logger.warn(text, { reason, detail: message });
  }

  /** This member accepted a peer. */
  admitted(caller: string, { from }: Hello): void {
    this.#troubles.delete(`from ${caller} ${from.toString(16)}`);
  }

  /** A client that does not speak the peer protocol connected. @param bytes - The first it sent */
  foreign(caller: string, bytes: Uint8Array, detail: string): void {
    const protocol = describeProtocol(bytes);
    if (!this.#isNews(`from ${caller}`, protocol, false)) return;
    const text =
      `closed a connection from ${caller} to a peer URL: ${protocol}; only members connect there, ` +
      "clients and health checks use --listen-client-urls or --listen-metrics-urls";
    this.#dependencies.logger.warn(text, { detail });
  }

  /** A connection whose TLS handshake failed, or whose certificate is for somebody else. */
  untrusted(caller: string, cause: string): void {
    if (!this.#isNews(`tls from ${caller}`, cause, false)) return;
    const text =
      `closed a connection from ${caller} to a peer URL: ${cause}; members need https URLs, and ` +
      "certificates that --peer-trusted-ca-file and --peer-cert-allowed-cn accept";
    this.#dependencies.logger.warn(text);
  }

  /**
   * @param isPassing - Whether the problem may pass by itself, so it is logged only if it lasts.
   */
  #isNews(subject: string, cause: string, isPassing: boolean): boolean {
    const now = this.#dependencies.clock.monotonicMillis();
    const trouble = this.#troubles.get(subject) ?? { sinceMillis: now, logged: new Set<string>() };
    this.#troubles.set(subject, trouble);
    const [oldest] = this.#troubles.keys();
    if (this.#troubles.size > maxSubjects && oldest !== undefined) this.#troubles.delete(oldest);
    const { sinceMillis, logged } = trouble;
    if (isPassing && now - sinceMillis < passingMillis) return false;
    if (logged.has(cause) || logged.size >= maxCauses) return false;
    logged.add(cause);
    return true;
  }
}

/** Why members refuse each other, and what operators can do about it. */
const refusals: Readonly<
  Record<Refusal["reason"], { readonly isPassing: boolean; readonly advice: string }>
> = {
  "protocol-mismatch": {
    isPassing: false,
    advice: `their releases are too far apart; ${upgradeAdvice}`,
  },
  "cluster-mismatch": {
    isPassing: false,
    advice:
      "they belong to different clusters; expected the same --initial-cluster and " +
      "--initial-cluster-token on all members: correct the one that differs, move its --data-dir " +
      "aside, and start it again",
  },
  "wrong-member": {
    isPassing: true,
    advice:
      "the address belongs to another member; compare --initial-advertise-peer-urls with " +
      "`quoratectl member list`, and correct the list by `quoratectl member update`",
  },
  "unknown-member": { isPassing: true, advice: "the dialled member is starting or stopping" },
  removed: {
    isPassing: true,
    advice:
      "the member that dialled was removed from the cluster; stop it, or move its --data-dir " +
      "aside and add it again",
  },
  busy: { isPassing: true, advice: "another snapshot is being received" },
  malformed: {
    isPassing: false,
    advice: "its messages cannot be read; run the same version on both",
  },
};

/** Guesses from the first bytes which protocol a client speaks. */
function describeProtocol(bytes: Uint8Array): string {
  const text = Buffer.from(bytes.subarray(0, 16)).toString("latin1");
  if (text.startsWith("PRI * HTTP/2")) return "it speaks gRPC";
  if (/^[A-Z]{3,7} /.test(text)) return "it speaks HTTP";
  if (text.startsWith("\u0016\u0003")) return "it speaks TLS";
  return "it does not speak the peer protocol";
}
