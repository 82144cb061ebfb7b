import { NodeClock, NodeFileSystem, NodeTimers, noopLogger } from "@quorate/platform";
import type { ServerOptions } from "../config/options.ts";
import { requestFreshDescription } from "../join.ts";
import { PeerSockets } from "../peer/peer-sockets.ts";
import { RecoveryHost } from "../recovery/recovery-host.ts";
import type { Surroundings } from "../self-healing.ts";
import { type RunningServer, type ServerLogger, startServer } from "../server.ts";
import { makeOwnCertificates, openCertificates } from "../tls/member-certificates.ts";

/** The real clock, files and sockets of a process. @throws CertificateError */
export async function nodeSurroundings(
  options: ServerOptions,
  logger: ServerLogger,
  onStarted: (server: RunningServer) => void,
): Promise<Surroundings> {
  await makeOwnCertificates(options.member);
  const { join, peerTls } = options.member;
  const host = join && new RecoveryHost(options, join, logger);
  const timers = new NodeTimers();
  return {
    host,
    timers,
    logger,
    clock: new NodeClock(),
    files: new NodeFileSystem(),
    async startServer(events) {
      const server = await startServer(options, logger, events, host);
      onStarted(server);
      return server;
    },
    describeCluster(urls) {
      const peerSockets = new PeerSockets(peerTls && openCertificates(peerTls, noopLogger));
      const found = requestFreshDescription(urls, { timers, logger, peerSockets });
      return found.finally(() => peerSockets.close());
    },
  };
}
