/** The store of an aggregator that runs alone: one member, in the aggregator's process. */
import { loadOptions, startServer } from "@quorate/server";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { type JsonLogger, type Logger, messageOf } from "@quorate/platform";
import type { RunningServer } from "@quorate/server";

/** The member has nobody to send heartbeats to. Its ticks only end leases and overdue requests. */
const heartbeatMillis = 500;

/** Starts a member that listens only at `endpoints`, its Unix socket, and waits until it serves. */
export async function startOwnStore(
  dataDirectory: string,
  endpoints: readonly string[],
  logger: JsonLogger,
): Promise<RunningServer> {
  // The store has no users, so the directory's mode decides who may reach its socket.
  await mkdir(dataDirectory, { recursive: true, mode: 0o700 });
  const flags = [
    `--data-dir=${join(dataDirectory, "store")}`,
    "--name=alone",
    // Nothing listens there. The doctor recognizes this store by the URL.
    "--initial-advertise-peer-urls=unix://no-peers:0",
    "--auto-compaction-retention=1h",
  ];
  const loaded = await loadOptions(flags, {});
  if (loaded.kind !== "run") {
    const problems = loaded.kind === "invalid" ? loaded.problems : [];
    throw new Error(`Cannot start the store in "${dataDirectory}": ${problems.join("; ")}`);
  }
  const member = {
    ...loaded.options.member,
    listenPeerUrls: [],
    listenClientUrls: endpoints,
    advertiseClientUrls: endpoints,
  };
  const onFatal = (error: unknown): void => {
    logger.lastWords("stopping at once: the store cannot go on", { error: messageOf(error) });
    process.exit(1);
  };
  const cluster = { ...loaded.options.cluster, heartbeatMillis };
  const options = {
    ...loaded.options,
    member,
    cluster,
    leaseScanMillis: heartbeatMillis,
    // The aggregator measures the process itself.
    hasProcessMetrics: false,
  };
  const server = await startServer(options, quieter(logger), {
    onFatal,
    onRemoved: () => onFatal("its only member was removed"),
  });
  await server.ready;
  return server;
}

/** Logs a member's routine lines at the level debug, since nobody operates this member. */
function quieter(logger: Logger): Logger {
  return {
    debug: (message, fields) => logger.debug(message, fields),
    info: (message, fields) => logger.debug(message, fields),
    warn: (message, fields) => logger.warn(message, fields),
    error: (message, fields) => logger.error(message, fields),
    child: (fields) => quieter(logger.child(fields)),
    isEnabled: (level) => logger.isEnabled(level === "info" ? "debug" : level),
  };
}
