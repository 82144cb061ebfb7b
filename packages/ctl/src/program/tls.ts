import { checkServerIdentity, trustOptions } from "@quorate/platform";
import type { ConnectionOptions } from "node:tls";
import { readBytes } from "@quorate/operations";
import type { GlobalValues } from "./global-flags.ts";

/**
 * The certificates of `--cacert`, `--cert` and `--key`, for HTTPS requests to members and
 * aggregators.
 */
export async function tlsOf({
  cacert,
  cert,
  key,
}: GlobalValues): Promise<ConnectionOptions | undefined> {
  if (cacert === undefined && cert === undefined) return undefined;
  const read = async (path: string): Promise<Buffer> => Buffer.from(await readBytes(path));
  return {
    checkServerIdentity,
    ...(cacert !== undefined && trustOptions(await read(cacert))),
    ...(cert !== undefined && { cert: await read(cert) }),
    ...(key !== undefined && { key: await read(key) }),
  };
}
