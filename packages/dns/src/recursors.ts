/** Passes queries for names outside the zone on to other servers. */
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { connect, isIP } from "node:net";
import { type Clock, Deadline, onAbort, type Timers } from "@quorate/platform";
import { headerBytes } from "./query.ts";
import type { Transport } from "./response.ts";

/** A server that resolves any name. */
export interface Recursor {
  /** An IP address. */
  readonly host: string;
  readonly port: number;
}

/** Each recursor has this long, as in Consul. */
export const recursorMillis = 2_000;
/** A recursor that has not responded is asked last for this long. */
const suspectMillis = 10_000;
/** With these codes, SERVFAIL, NOTIMP and REFUSED, the next recursor may know better. */
const failureCodes = new Set([2, 4, 5]);

/** Asks recursors in their order, until one has an answer. */
export class Recursors {
  readonly #servers: readonly { readonly address: Recursor; suspectUntilMillis: number }[];
  readonly #pendingMax: number;
  readonly #runtime: { readonly timers: Timers; readonly clock: Clock };
  readonly #pending = new Set<AbortController>();

  /** @throws RangeError for a recursor that is not an IP address with a port. */
  constructor(
    options: { readonly addresses: readonly Recursor[]; readonly pendingMax: number },
    runtime: { readonly timers: Timers; readonly clock: Clock },
  ) {
    for (const { host, port } of options.addresses)
      if (isIP(host) === 0 || !Number.isInteger(port) || port < 1 || port > 65_535)
        throw new RangeError(
          `Cannot use recursor ${host}:${port}: expected an IP address and port`,
        );
    this.#servers = options.addresses.map((address) => ({ address, suspectUntilMillis: 0 }));
    this.#pendingMax = options.pendingMax;
    this.#runtime = runtime;
  }

  /**
   * Sends a query as it is, but with a random id and from a new port, which makes a response hard
   * to forge.
   *
   * @param questionEnd - The offset at which its only question ends.
   * @returns The response, with the id of the query. Undefined if no recursor has an answer, or
   *   if too many queries wait. It never rejects.
   */
  async ask(query: Buffer, questionEnd: number, transport: Transport): Promise<Buffer | undefined> {
    if (this.#pending.size >= this.#pendingMax) return undefined;
    const { timers, clock } = this.#runtime;
    const cancel = new AbortController();
    const isSuspect = (server: { suspectUntilMillis: number }): number =>
      Number(server.suspectUntilMillis > clock.monotonicMillis());
    this.#pending.add(cancel);
    try {
      for (const server of this.#servers.toSorted((a, b) => isSuspect(a) - isSuspect(b))) {
        if (cancel.signal.aborted) break;
        using deadline = new Deadline(timers, recursorMillis);
        const either = AbortSignal.any([deadline.signal, cancel.signal]);
        const packet = Buffer.from(query);
        packet.writeUInt16BE(randomInt(0x1_0000));
        const exchange = { packet, questionEnd, signal: either };
        const response = await (transport === "udp" ? askByUdp : askByTcp)(
          server.address,
          exchange,
        ).catch(() => undefined);
        server.suspectUntilMillis = response ? 0 : clock.monotonicMillis() + suspectMillis;
        if (response === undefined || failureCodes.has(response.readUInt8(3) & 0xf)) continue;
        query.copy(response, 0, 0, 2);
        return response;
      }
      return undefined;
    } finally {
      this.#pending.delete(cancel);
    }
  }

  /** Gives up the queries that wait. */
  cancel(): void {
    for (const each of this.#pending) each.abort();
  }
}

interface Exchange {
  readonly packet: Buffer;
  readonly questionEnd: number;
  readonly signal: AbortSignal;
}

async function askByUdp({ host, port }: Recursor, exchange: Exchange): Promise<Buffer> {
  const socket = createSocket(isIP(host) === 6 ? "udp6" : "udp4");
  try {
    return await new Promise((resolve, reject) => {
      onAbort(exchange.signal, () => reject(new Error("no response")));
      socket.on("error", reject);
      socket.on("message", (response) => isResponseTo(exchange, response) && resolve(response));
      socket.on("connect", () => socket.send(exchange.packet, (error) => error && reject(error)));
      socket.connect(port, host);
    });
  } finally {
    socket.close();
  }
}

async function askByTcp(address: Recursor, exchange: Exchange): Promise<Buffer> {
  const { packet, signal } = exchange;
  const socket = connect(address).on("error", () => undefined);
  onAbort(signal, () => socket.destroy());
  socket.write(Buffer.concat([Uint8Array.of(packet.length >> 8, packet.length), packet]));
  let bytes = Buffer.alloc(0);
  // Leaving the loop closes the connection.
  for await (const chunk of socket) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length < 2 || bytes.length < 2 + bytes.readUInt16BE()) continue;
    const response = bytes.subarray(2, 2 + bytes.readUInt16BE());
    if (isResponseTo(exchange, response)) return response;
    break;
  }
  throw new Error("no response to the query");
}

/** A server need not repeat the question of a query that it cannot read. */
function isResponseTo({ packet, questionEnd }: Exchange, response: Buffer): boolean {
  if (response.length < headerBytes || response.readUInt8(2) < 0x80) return false;
  if (response.readUInt16BE(0) !== packet.readUInt16BE(0)) return false;
  if (response.readUInt16BE(4) === 0)
    return [1, ...failureCodes].includes(response.readUInt8(3) & 0xf);
  const questionOf = (message: Buffer): string =>
    message.toString("latin1", headerBytes, questionEnd).toLowerCase();
  return questionOf(response) === questionOf(packet);
}
