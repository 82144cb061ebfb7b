/**
 * Proves to an instance that the caller may write the keys of its shard set, without handing it a
 * password. It works for every way in which the store knows a user, also by certificate.
 *
 * ```text
 * caller ──► store      put <shard set>/tickets/<SHA-256 of a secret>, for a minute
 * caller ──► instance   Authorization: Ticket <secret>
 *            instance ──► store   delete that key; admitted if it was there
 * ```
 *
 * A ticket is good once, and those who can read the key learn nothing that they could send.
 */
import { createHash, randomBytes } from "node:crypto";
import type { CallOptions, Client } from "@quorate/client";
import { type Access, HttpError, storeUser } from "@quorate/http";

const ttlSeconds = 60;

/**
 * Makes a ticket for one request.
 *
 * @param prefix - Begins the keys of the instance's shard set.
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
 * Admits those who may write the keys of the shard set, as its replicas do. They show a ticket or
 * their credentials.
 *
 * @param prefix - Returns the beginning of those keys, which changes with the placement.
 */
export function shardSetWriter(client: Client, prefix: () => string): Access<unknown> {
  // The store checks the permission to delete a key that does not exist, too.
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
