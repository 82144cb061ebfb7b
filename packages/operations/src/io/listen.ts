import type { HttpListener } from "@quorate/http";
import { OperationError } from "./operation-error.ts";
import { reasonOf } from "./files.ts";

/**
 * Makes a server listen.
 *
 * @param host - An IPv6 address may be in brackets.
 * @param port - 0 takes a free one.
 * @returns The address, such as `http://127.0.0.1:9000`.
 * @throws {@link OperationError} if the address cannot be had.
 */
export async function listenOn(
  listener: HttpListener,
  host: string,
  port: number,
): Promise<string> {
  const shown = /^[^[].*:|^:/.test(host) ? `[${host}]` : host;
  try {
    return `${listener.scheme}://${shown}:${(await listener.listen(host, port)).port}`;
  } catch (error) {
    throw new OperationError("io", `Cannot listen on ${shown}:${port}: ${reasonOf(error)}`, error);
  }
}
