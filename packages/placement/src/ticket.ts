/**
 * Tickets prove to an instance that the caller may write the keys of its shard set, without handing
 * it a password. They work however the store authenticates the caller, also by certificate.
 *
 * ```text
 * caller ──► store      put <shard set>/tickets/<SHA-256 of a secret>, for a minute
 * caller ──► instance   Authorization: Ticket <secret>
 *            instance ──► store   delete that key; admitted if it was there
 * ```
 *
 * A ticket can be used once. The key holds only a hash, so reading it does not reveal the secret.
 */
import { createHash, randomBytes } from "node:crypto";
import type { CallOptions, Client } from "@quorate/client";
import { type Access, HttpError, storeUser } from "@quorate/http";

const ttlSeconds = 60;

/**
 * Creates a ticket for one request.
 *
 * @param prefix - The key prefix of the instance's shard set.
 * @returns The value of the `Authorization` header.
 * @throws The store's error, such as `permission-denied`.
 */
export async function createTicket(
  client: Client,
  prefix: string,
  options: CallOptions = {},
): Promise<string> {
  const secret = randomBytes(32).toString("hex");
  const { id } = await client.lease.grant(ttlSeconds, options);
  await client.put(keyOf(prefix, secret), "", { ...options, lease: id });
  return `Ticket ${secret}`;
}

/**
 * An access check that admits callers who may write the shard set's keys, as its replicas may. They
 * present a ticket or their credentials for the store.
 *
 * @param prefix - Returns the shard set's key prefix, which changes with the placement.
 */
export function shardSetWriter(client: Client, prefix: () => string): Access<unknown> {
  // Test the write permission by deleting a key that does not exist: the store checks it all the
  // same.
  const user = storeUser(client, (caller) => caller.delete(keyOf(prefix(), "")));
  return {
    name: "shard set writer",
    admit: async (request, serve) => {
      const [, secret] = /^Ticket (\w+)$/.exec(request.headers.authorization ?? "") ?? [];
      if (secret === undefined) return await user.admit(request, serve);
      const { deleted } = await client.delete(keyOf(prefix(), secret));
      if (deleted === 0) throw new HttpError(401, "The ticket is unknown, used or expired");
      await serve(undefined);
    },
  };
}

function keyOf(prefix: string, secret: string): string {
  return `${prefix}tickets/${createHash("sha256").update(secret).digest("hex")}`;
}
