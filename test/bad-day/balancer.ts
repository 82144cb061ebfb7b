/** The load balancer in front of the routers. It runs on the operator's host, and gives senders their one URL. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { Agent, createServer, get, request } from "node:https";
import { setTimeout as pause } from "node:timers/promises";
import type { Day } from "./day.ts";
import { addressOf, aggregatorUrlOf, operator } from "./hosts.ts";

/** The interval of the health checks, and their deadline. */
const checkMillis = 2_000;

/** Gives each request to the next router that is ready. A failed health check ends the router's requests. */
export async function startBalancer({ credentials, hosts }: Day): Promise<void> {
  const tls = credentials.tlsOf("witness");
  const routers = hosts.routers.map((host) => ({
    url: aggregatorUrlOf(host),
    agent: new Agent({ keepAlive: true, ...tls }),
    isReady: true,
  }));
  const check = async (router: (typeof routers)[number]): Promise<never> => {
    for (; ; await pause(checkMillis)) {
      const options = { agent: router.agent, signal: AbortSignal.timeout(checkMillis) };
      router.isReady = await new Promise<boolean>((resolve) => {
        get(`${router.url}/readyz`, options)
          .on("response", (response) => resolve(response.resume().statusCode === 200))
          .on("error", () => resolve(false));
      });
      if (!router.isReady) router.agent.destroy();
    }
  };
  for (const router of routers) void check(router);

  const [cert, key] = ["crt", "key"].map((end) => {
    return readFileSync(credentials.file(`cluster/hosts/${hosts.routers[0]}/router/tls.${end}`));
  });
  let turn = 0;
  const server = createServer({ ca: tls.ca, cert, key, requestCert: true }, (incoming, reply) => {
    const ready = routers.filter(({ isReady }) => isReady);
    const router = ready[turn++ % ready.length];
    if (router === undefined) return void reply.writeHead(503).end("No router is ready");
    const { host: _, ...headers } = incoming.headers;
    const options = { method: incoming.method, headers, agent: router.agent };
    const outgoing = request(`${router.url}${incoming.url}`, options)
      .on("response", (response) => {
        response.on("error", () => reply.destroy());
        response.pipe(reply.writeHead(response.statusCode ?? 502, response.headers));
      })
      .on("error", () => reply.destroy());
    incoming.on("error", () => outgoing.destroy()).pipe(outgoing);
  });
  await once(server.listen(7206, addressOf(operator)), "listening");
}
