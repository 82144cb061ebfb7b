/**
 * The load balancer in front of the routers or of a pair. It runs on the operator's host, and gives
 * senders their one URL.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { Agent, createServer, get, request } from "node:https";
import { setTimeout as pause } from "node:timers/promises";
import type { Day } from "./day.ts";
import { addressOf, aggregatorUrlOf, operator } from "./hosts.ts";

/** The interval of the health checks, and their deadline. */
export const checkMillis = 2_000;

/**
 * Gives each request to the next backend that is ready. A failed health check ends the backend's
 * requests.
 */
export async function startBalancer({ credentials, hosts }: Day): Promise<void> {
  const tls = credentials.tlsOf("witness");
  const backends = hosts.balanced.map((host) => ({
    url: aggregatorUrlOf(host),
    agent: new Agent({ keepAlive: true, ...tls }),
    isReady: true,
  }));
  const check = async (backend: (typeof backends)[number]): Promise<never> => {
    for (; ; await pause(checkMillis)) {
      const options = { agent: backend.agent, signal: AbortSignal.timeout(checkMillis) };
      backend.isReady = await new Promise<boolean>((resolve) => {
        get(`${backend.url}/readyz`, options)
          .on("response", (response) => resolve(response.resume().statusCode === 200))
          .on("error", () => resolve(false));
      });
      if (!backend.isReady) backend.agent.destroy();
    }
  };
  for (const backend of backends) void check(backend);

  const role = hosts.routers.length > 0 ? "router" : "aggregator";
  const [cert, key] = ["crt", "key"].map((end) => {
    return readFileSync(credentials.file(`cluster/hosts/${hosts.balanced[0]}/${role}/tls.${end}`));
  });
  let turn = 0;
  const server = createServer({ ca: tls.ca, cert, key, requestCert: true }, (incoming, reply) => {
    const ready = backends.filter(({ isReady }) => isReady);
    const backend = ready[turn++ % ready.length];
    if (backend === undefined) return void reply.writeHead(503).end("No backend is ready");
    const { host: _, ...headers } = incoming.headers;
    const options = { method: incoming.method, headers, agent: backend.agent };
    const outgoing = request(`${backend.url}${incoming.url}`, options)
      .on("response", (response) => {
        response.on("error", () => reply.destroy());
        response.pipe(reply.writeHead(response.statusCode ?? 502, response.headers));
      })
      .on("error", () => reply.destroy());
    // As in HAProxy and nginx. Node leaves Nagle's algorithm on under TLS.
    outgoing.setNoDelay(true);
    incoming.on("error", () => outgoing.destroy()).pipe(outgoing);
  });
  await once(server.listen(7206, addressOf(operator)), "listening");
}
