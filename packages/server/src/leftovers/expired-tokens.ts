/** Deletes Consul's tokens that have expired, with their users. `acl-rows.ts` of consul-api shows the rows. */
import { decodeKeyValue } from "@quorate/api";
import type { Member } from "@quorate/member";
import { type Key, keyFromBytes, keyToBytes } from "@quorate/mvcc";
import { parseFields } from "@quorate/platform";
import { encodeAuthChange } from "@quorate/state-machine";
import { deletion } from "../services/concurrency/owner-queue.ts";
import { changeAcls, proposeAsRoot } from "./root-requests.ts";

/** Deletes the oldest one, if any. @param root - The prefix of the ACLs. */
export async function removeExpiredToken(
  member: Member,
  root: string,
  wallMillis: number,
): Promise<void> {
  const { auth, store } = member.state;
  const keyOf = (name: string): Key => keyFromBytes(Buffer.from(root + name));
  const firstOf = (key: Key, rangeEnd: Key) =>
    store
      .openRange({ key, rangeEnd })
      .next(1, Infinity)
      .map((bytes) => decodeKeyValue(bytes))[0];
  const end = keyOf(`expiries/${String(Math.floor(wallMillis)).padStart(16, "0")}`);
  const expiry = firstOf(keyOf("expiries/"), end)?.key;
  if (expiry === undefined) return;
  const id = keyFromBytes(expiry).slice(end.length + 1);
  const [row, name] = [keyOf(`tokens/${id}`), `token:${root}${id}`];
  const { expiresMillis, secretHash } = parseFields(
    Buffer.from(firstOf(row, `${row}\0`)?.value ?? []).toString(),
  );
  // The id may belong to a newer token by now.
  const hasExpired = typeof expiresMillis === "number" && expiresMillis < wallMillis;
  if (hasExpired && auth.users.has(name)) {
    // The rows follow in the next step, since the user is found only by them.
    const bytes = encodeAuthChange({ method: "userDelete", request: { name } });
    return await proposeAsRoot(member, auth.revision, { kind: "auth", bytes });
  }
  const rows = hasExpired ? [row, keyOf(`secrets/${String(secretHash)}`)] : [];
  await changeAcls(
    member,
    keyOf("version"),
    [expiry, ...rows.map((key) => keyToBytes(key))].map((key) => deletion(key)),
  );
}
