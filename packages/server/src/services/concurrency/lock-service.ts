/** `v3lockpb.Lock`: locks for clients that have no library for them. */
import { services } from "@quorate/api";
import type { RpcMethod } from "@quorate/grpc";
import { callerUntil, type EmbeddedClient } from "../embedded/embedded-client.ts";
import { join, waitForTurn } from "./owner-queue.ts";
import { recipe } from "./recipe.ts";
import type { ServiceContext } from "../service-context.ts";
import { ServiceError } from "../status.ts";

const { kv } = services;

/** The methods of the service. */
export function lockMethods(context: ServiceContext, client: EmbeddedClient): readonly RpcMethod[] {
  const { lock, unlock } = services.lock;
  return [
    recipe(context, lock, async ({ name, lease }, caller) => {
      const place = await join(client, { name, lease }, caller);
      const { key } = place;
      if (place.isFirst) return { header: place.header, key };
      try {
        await waitForTurn(context, client, name, place, caller);
        // The lease may have ended while others held the lock.
        const { header, kvs } = await client.unary(kv.range, { key }, caller);
        if (kvs.length === 0) throw new ServiceError("lock-session-expired");
        return { header, key };
      } catch (error) {
        await client.unary(kv.deleteRange, { key }, callerUntil(caller));
        throw error;
      }
    }),
    recipe(context, unlock, async ({ key }, caller) => {
      const { header } = await client.unary(kv.deleteRange, { key }, caller);
      return { header };
    }),
  ];
}
