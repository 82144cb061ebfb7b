import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";

export { freePorts } from "../../packages/server/src/testing/free-ports.ts";

/** A port on which nothing is bound. Those of `freePorts` have a UDP socket, and so seem to listen. */
export async function unboundPort(): Promise<number> {
  await using server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}
