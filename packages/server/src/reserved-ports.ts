/**
 * Accepts connections while a member restarts, as etcd does, and keeps them for its listeners.
 *
 * A gRPC client that is refused waits longer each time: it tries after 1, 2.6, 5.2 and 9.3 s. With
 * little processor time, a member that serves after 5.5 s would so cost a client that knows no
 * other its lock of 10 s.
 */
import { once } from "node:events";
import { createServer, type Server, type Socket } from "node:net";
import type { ListenAddress } from "@quorate/grpc";

/** A listening server, and the connections that it has accepted. */
export interface Reservation {
  readonly server: Server;
  readonly sockets: readonly Socket[];
}

/**
 * A start that takes longer refuses connections again. gRPC clients have given up connecting by
 * then.
 */
const holdMillis = 20_000;

/** The reservations by their addresses. Like the ports, they belong to the process. */
const reservations = new Map<string, Reservation>();

/**
 * Listens at an address until it is taken. A failure is left to the listener, which explains it.
 */
export async function reservePort(address: ListenAddress): Promise<void> {
  if (address.kind !== "tcp" || address.port === 0) return;
  const sockets: Socket[] = [];
  const options = { pauseOnConnect: true, noDelay: true, keepAlive: true };
  const server = createServer(options, (socket) =>
    sockets.push(socket.on("error", () => undefined)),
  );
  server.on("error", () => undefined).listen(address.port, address.host || undefined);
  await once(server, "listening").catch(() => undefined);
  if (!server.listening) return;
  reservations.set(JSON.stringify(address), { server, sockets });
  setTimeout(() => {
    if (takeReservation(address) === undefined) return;
    server.close();
    for (const socket of sockets) socket.destroy();
  }, holdMillis).unref();
}

export function isReserved(address: ListenAddress): boolean {
  return reservations.has(JSON.stringify(address));
}

/** Ends the reservation of an address. @returns Undefined if there is none. */
export function takeReservation(address: ListenAddress): Reservation | undefined {
  const reservation = reservations.get(JSON.stringify(address));
  reservations.delete(JSON.stringify(address));
  return reservation;
}
