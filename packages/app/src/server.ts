/** Closes a service's server without failing a request. */
import { Server } from "node:net";
import { type Timers, within } from "@quorate/platform";
import type { ServiceServer } from "./options.ts";

/**
 * Has callers close each connection after its next response, so that none sends a request on one
 * that the server closes.
 */
export function endKeepAlive(server: ServiceServer): void {
  if (isHttp(server))
    server.prependListener("request", (_request, response: object) =>
      Reflect.set(response, "shouldKeepAlive", false),
    );
}

/**
 * Stops listening, and waits for the requests in progress.
 *
 * A worker's address stays in use, so a caller may be sending a request on any of its idle
 * connections. Those get `idleMillis` to end by their next response or their keep-alive timeout; the
 * `close` of HTTP would cut them.
 * @returns Whether all requests had finished before the signal cut them off.
 */
export async function closeServer(
  server: ServiceServer,
  timers: Timers,
  idleMillis: number,
  signal: AbortSignal,
): Promise<boolean> {
  if (await isWorker()) {
    const unused = new Promise((resolve) => Server.prototype.close.call(server, resolve));
    await within(timers, idleMillis, unused, signal);
  }
  const closed = new Promise<true>((resolve) => server.close(() => resolve(true)));
  // Node keeps a connection open after its in-flight response has finished.
  while (!(await within(timers, 50, closed, signal))) {
    server.closeIdleConnections?.();
    if (!signal.aborted) continue;
    server.closeAllConnections?.();
    return false;
  }
  return true;
}

/** Whether a server handles the event `request`. A first listener for it changes one of HTTP/2. */
export function isHttp(server: ServiceServer): boolean {
  return server.listenerCount("request") > 0;
}

/**
 * The workers of `node:cluster`, and so those of PM2, share a port. Each is an instance of its own.
 */
export async function isWorker(): Promise<boolean> {
  return process.send !== undefined && (await import("node:cluster")).default.isWorker;
}
