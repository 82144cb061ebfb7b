/** What can be known about a server of which we have only the port, from Linux' tables of sockets. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { open } from "node:fs/promises";
import { connect, Socket } from "node:net";
import { type Clock, codeOf } from "@quorate/platform";
import type { ProbeResult } from "../probes/probe-result.ts";
import { isContainerCommand } from "./container.ts";
import type { Calls } from "./drain.ts";

/** A row of a table in `/proc/net`. */
interface SocketRow {
  readonly table: string;
  readonly port: number;
  readonly peerPort: number;
  readonly state: string;
  /** The time since the connection was closed; 0 while it is open. */
  readonly closedMillis: number;
}

const tcpTables: readonly string[] = ["tcp", "tcp6"];
const listening = "0A";
/** The timer of a connection that the kernel remembers after its end. */
const timeWaitTimer = "03";
const timeWaitMillis = 60_000;
const connectMillis = 500;
/** Holds the heading of a table and about two rows. */
const firstReadBytes = 512;
const maxReadBytes = 8_192;

/**
 * Fails if callers would be refused at an address. Its server may be on this host, or behind a
 * published port or a proxy. An address that cannot be tried from here passes.
 *
 * @param host - A name or an IP address; IPv6 without brackets.
 */
export async function probePort(host: string, port: number): Promise<ProbeResult> {
  const accepting = { status: "passing", output: `Port ${port} is open` } as const;
  if (await isBound(port)) return accepting;
  const untried = {
    status: "passing",
    output: `Port ${port} of ${host} cannot be checked from here, so it counts as open`,
  } as const;
  // A container's loopback is not that of the host on which its port is published.
  if (/^(127\.|::1$|localhost$)/.test(host) && isContainerCommand()) return untried;
  const socket = connect({ host, port });
  try {
    await once(socket, "connect", { signal: AbortSignal.timeout(connectMillis) });
    return accepting;
  } catch (error) {
    if (codeOf(error) === "ECONNREFUSED")
      return { status: "critical", output: `Nothing listens on port ${port} of ${host}` };
  } finally {
    socket.destroy();
  }
  return untried;
}

/**
 * Finds the calls to a port: the connections that are open, and those that its server has closed
 * within the last minute.
 */
export class PortWatch implements Disposable {
  readonly #host: string;
  readonly #port: number;
  readonly #clock: Clock;
  /** When this process last connected from each port. Its health checks are no calls. */
  readonly #ownPorts = new Map<number, number>();
  /** To list a table, the kernel walks all its buckets, which takes milliseconds however empty. */
  #tables: readonly string[] = tcpTables;
  #hasLooked = false;

  constructor(host: string, port: number, clock: Clock) {
    this.#host = host;
    this.#port = port;
    this.#clock = clock;
    subscribe("net.client.socket", this.#noteOwn);
  }

  /** Adds the calls that the kernel knows of. */
  async look(calls: Calls): Promise<void> {
    const rows: SocketRow[] = [];
    for (const table of this.#tables)
      for await (const row of readTable(table)) if (row.port === this.#port) rows.push(row);
    const nowMillis = this.#clock.monotonicMillis();
    const isListening = rows.some(({ state }) => state === listening);
    // A connection is in the table of the socket that has accepted it.
    this.#tables = isListening ? [...new Set(rows.map(({ table }) => table))] : tcpTables;
    // The calls to a server elsewhere, or by UDP, cannot be seen, so one may just have come.
    if (!this.#hasLooked && !isListening) {
      const { status } = await probePort(this.#host, this.#port);
      if (status === "passing") calls.add(nowMillis);
    }
    this.#hasLooked = true;
    const isOwn = ({ peerPort }: SocketRow): boolean =>
      nowMillis - (this.#ownPorts.get(peerPort) ?? -Infinity) < 2 * timeWaitMillis;
    const found = rows.filter((row) => row.state !== listening && !isOwn(row));
    for (const { closedMillis } of found.toSorted((a, b) => b.closedMillis - a.closedMillis))
      calls.add(nowMillis - closedMillis);
  }

  [Symbol.dispose](): void {
    unsubscribe("net.client.socket", this.#noteOwn);
  }

  readonly #noteOwn = (message: unknown): void => {
    const socket: unknown = Reflect.get(Object(message), "socket");
    if (!(socket instanceof Socket)) return;
    socket.once("connect", () => {
      if (socket.remotePort === this.#port)
        this.#ownPorts.set(socket.localPort ?? 0, this.#clock.monotonicMillis());
    });
  };
}

/** Asks the kernel, since some servers log or count each connection that sends nothing. */
async function isBound(port: number): Promise<boolean> {
  for (const table of [...tcpTables, "udp", "udp6"])
    for await (const row of readTable(table)) {
      // The sockets that listen come first.
      if (table.startsWith("tcp") && row.state !== listening) break;
      if (row.port === port) return true;
    }
  return false;
}

/**
 * Yields the lines of a table; none where it does not exist. The kernel searches until it has
 * filled a read, so the first reads are small, for a caller that needs only the first lines.
 */
async function* readLines(table: string): AsyncGenerator<string> {
  await using file = await open(`/proc/net/${table}`).catch(() => undefined);
  if (file === undefined) return;
  let rest = "";
  for (let size = firstReadBytes; ; size = Math.min(2 * size, maxReadBytes)) {
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(size));
    if (bytesRead === 0) return;
    const lines = (rest + buffer.toString("latin1", 0, bytesRead)).split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
  }
}

async function* readTable(table: string): AsyncGenerator<SocketRow> {
  for await (const line of readLines(table)) {
    const [, port = "", peerPort = "", state, timer, ticks = ""] =
      /: \w+:(\w+) \w+:(\w+) (\w+) \S+ (\w+):(\w+)/.exec(line) ?? [];
    if (state === undefined) continue;
    yield {
      table,
      port: Number.parseInt(port, 16),
      peerPort: Number.parseInt(peerPort, 16),
      state,
      closedMillis: timer === timeWaitTimer ? timeWaitMillis - 10 * Number.parseInt(ticks, 16) : 0,
    };
  }
}
