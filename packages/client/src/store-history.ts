/** What a store states about its history, and how an operator vouches for it. */
import { type HistoryResponse, services } from "@quorate/api";
import { type AcceptedStore, acceptedStoreKey } from "@quorate/api/internal";
import type { Client } from "./client.ts";
import { ifStated } from "./probe.ts";

/** Reads the statement of a client's store. */
export function readHistory(
  { wire }: Client,
  signal?: AbortSignal,
): Promise<HistoryResponse | undefined> {
  return ifStated(
    wire.transport.unary(services.history.get, { isConfirmed: true }, signal ? { signal } : {}),
  );
}

/** Tells all programs that the store is meant to be as it is now, with its users or without any. */
export async function acceptStore(client: Client, stated: HistoryResponse): Promise<void> {
  const { enabled, authRevision } = await client.auth.authStatus({});
  const accepted: AcceptedStore = {
    clusterId: (stated.header?.clusterId ?? 0n).toString(16),
    atMillis: Math.max(Math.floor(client.runtime.clock.wallMillis()), stated.vouchedMillis + 1),
    ...(!enabled && { openAtAuthRevision: authRevision }),
  };
  await client.put(acceptedStoreKey, JSON.stringify(accepted));
}
