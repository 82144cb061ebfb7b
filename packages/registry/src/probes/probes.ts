/** One attempt of each kind of check. Each opens a connection of its own, as a new client would. */
import { createSocket } from "node:dgram";
import { setMaxListeners } from "node:events";
import { isIPv6 } from "node:net";
import { messageOf, onAbort, redactUrl } from "@quorate/platform";
import type { AgentProbe, Probe } from "../definitions.ts";
import { type AllowedTargets, splitAddress } from "./allowed-targets.ts";
import { type Attempt, type Endpoint, openTcp, openTls } from "./connect.ts";
import { probeHttp } from "./http-probe.ts";
import { probeGrpc, probePing } from "./http2-probes.ts";
import { isOwnTrouble, OwnTroubleError } from "./own-trouble.ts";
import type { ProbeResult } from "./probe-result.ts";

/** An HTTP, TCP or gRPC check. */
export type ActiveProbe = Exclude<Probe, { kind: "ttl" | "external" }>;

/** A check that calls its service. */
export type NetworkProbe = ActiveProbe | Extract<AgentProbe, { kind: "udp" | "h2ping" }>;

const titles = { tcp: "TCP connect", grpc: "gRPC check", udp: "UDP", h2ping: "H2PING" } as const;

/**
 * Runs a probe. It never rejects; if the signal aborts before there is a result, the result is
 * critical.
 */
export async function runProbe(
  probe: NetworkProbe,
  targets: AllowedTargets,
  deadline: AbortSignal,
): Promise<ProbeResult> {
  const ended = new AbortController();
  // Each redirect has a connection of its own.
  setMaxListeners(0, ended.signal);
  let lastHost = "";
  const attempt: Attempt = {
    resolve: (host) => targets.resolve((lastHost = host)),
    signal: ended.signal,
  };
  const what =
    probe.kind === "http"
      ? `HTTP ${probe.method} ${redactUrl(probe.url)}`
      : `${titles[probe.kind]} ${probe.address}`;
  const timeout = new Promise<ProbeResult>((resolve, reject) => {
    const end = (): void => {
      if (attempt.atDeadline !== undefined) resolve(attempt.atDeadline());
      else if (!targets.lookups.isWaiting(lastHost)) reject(new Error("timed out"));
      else reject(new OwnTroubleError(`timed out before ${lastHost} could be looked up`));
    };
    if (deadline.aborted) end();
    onAbort(ended.signal, onAbort(deadline, end));
  });
  try {
    const { status, output } = await Promise.race([run(probe, attempt), timeout]);
    return { status, output: `${what}: ${output}` };
  } catch (error) {
    const causes: readonly unknown[] = error instanceof AggregateError ? error.errors : [error];
    const own = causes.find(isOwnTrouble);
    const output = `${what}: ${messageOf(own ?? causes[0])}`;
    return { status: "critical", output, ...(own !== undefined && { isOwnTrouble: true }) };
  } finally {
    ended.abort();
  }
}

async function run(probe: NetworkProbe, attempt: Attempt): Promise<ProbeResult> {
  if (probe.kind === "http") return probeHttp(probe, attempt);
  if (probe.kind === "grpc") return probeGrpc(probe, attempt);
  if (probe.kind === "h2ping") return probePing(probe, attempt);
  const endpoint = splitAddress(probe.address);
  if (probe.kind === "udp") return probeUdp(endpoint, attempt);
  await (probe.tls ? openTls(endpoint, probe.tls, attempt) : openTcp(endpoint, attempt));
  return { status: "passing", output: "Success" };
}

/** Sends a datagram. As in Consul, silence passes: only a closed port shows that nobody listens. */
async function probeUdp({ host, port }: Endpoint, attempt: Attempt): Promise<ProbeResult> {
  const addresses = (await attempt.resolve(host)).map(({ address }) => address);
  const address = addresses.find((each) => !isIPv6(each)) ?? addresses[0] ?? host;
  attempt.signal.throwIfAborted();
  const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
  onAbort(attempt.signal, () => socket.close());
  return new Promise((resolve, reject) => {
    socket.on("error", reject);
    socket.on("message", () => resolve({ status: "passing", output: "Success" }));
    socket.on("connect", () => {
      attempt.atDeadline = () => ({ status: "passing", output: "No response, and no error" });
      socket.send("Consul Health Check", (error) => error && reject(error));
    });
    socket.connect(port, address);
  });
}
