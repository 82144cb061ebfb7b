/** Reads what a store reports about its history, and lets an operator accept that history. */
import { type AcceptedStore, acceptedStoreKey, type HistoryResponse, services } from "@quorate/api";
import type { Client } from "../client.ts";
import { ifStated } from "./probe.ts";

/** Reads the history of a client's store; undefined if the store reports none. */
export function readHistory(
  { wire }: Client,
  signal?: AbortSignal,
): Promise<HistoryResponse | undefined> {
  return ifStated(
    wire.transport.unary(services.history.get, { isConfirmed: true }, signal ? { signal } : {}),
  );
}

/** Tells all programs that the store's current state is intended, with or without users. */
export async function acceptStore(client: Client, stated: HistoryResponse): Promise<void> {
  const { enabled, authRevision } = await client.auth.authStatus({});
  const accepted: AcceptedStore = {
    clusterId: (stated.header?.clusterId ?? 0n).toString(16),
    atMillis: Math.max(Math.floor(client.runtime.clock.wallMillis()), stated.vouchedMillis + 1),
    ...(!enabled && { openAtAuthRevision: authRevision }),
  };
  await client.put(acceptedStoreKey, JSON.stringify(accepted));
}
