import { services } from "@quorate/api";
import { messageOf, sleep } from "@quorate/platform";

import { parseEndpoint } from "./endpoint-address.ts";
import type { Transport } from "../calls/transport.ts";

/**
 * Replaces the endpoints with the client URLs of all started voting members.
 *
 * @returns The new endpoints, or the old ones if no member advertises a usable one.
 * @internal
 */
export async function syncEndpoints(transport: Transport): Promise<readonly string[]> {
  const { members } = await transport.unary(services.cluster.memberList, {});
  const names = members
    .filter((member) => !member.isLearner)
    .flatMap((member) => member.clientUrls)
    .filter((url) => parseEndpoint(url) !== undefined);
  transport.endpoints.replace([...new Set(names)]);
  return transport.endpoints.names;
}

/** Repeats {@link syncEndpoints} until the client is closed. @internal */
export async function keepEndpointsInSync(
  transport: Transport,
  intervalMillis: number,
): Promise<void> {
  const { timers, logger } = transport.runtime;
  while (await sleep(timers, intervalMillis, transport.closedSignal)) {
    try {
      await syncEndpoints(transport);
    } catch (error) {
      logger?.debug("Cannot refresh the endpoints", { error: messageOf(error) });
    }
  }
}
