/** What the folder of `quoratectl init` tells the commands that use root's profile in it. */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { ResponseHeader } from "@quorate/api";
import { type Client, readHistory } from "@quorate/client";
import { shellWord } from "@quorate/operations";

/** The file that exists once the cluster does, and holds the id of its store if that is known. */
export const storeRecord = "authority/store-id";

/** The folder whose profile for root this is; undefined for any other profile. */
export function folderOf(profile: string): string | undefined {
  return /\/admin\/profile\.yaml$/.test(resolve(profile)) ? join(profile, "../..") : undefined;
}

/** What to do if root's profile is missing, line by line; nothing if it is there. */
export function adviceOnLoss(profile: string): readonly string[] {
  const folder = folderOf(profile);
  if (folder === undefined || existsSync(profile)) return [];
  const list = [".yaml", ".yml"].map((ending) => resolve(folder) + ending).find(existsSync);
  const init =
    list === undefined
      ? `quoratectl init FILE --out ${shellWord(folder, "DIRECTORY")}`
      : `quoratectl init ${shellWord(list, "FILE")}`;
  if (existsSync(join(folder, "authority")))
    return [`Cannot find root's profile "${profile}". To make it again:`, `  ${init}`];
  return [
    `Cannot find the folder "${folder}" of quoratectl init, with root's profile. A running cluster serves without it.`,
    "Put a copy back. If there is none, make a new one, with the ca.crt of any client or member's HOST:",
    `  ${init} --replace-authority --former-ca <(ssh HOST sudo cat /etc/quorate/member/ca.crt)`,
    "Then install the hosts as that command says, and you are root again.",
  ];
}

/**
 * Members that have lost their data and their backups may found another cluster, which has no
 * users.
 *
 * @param seen - From a response to the client.
 * @returns Why its store is not the one that the folder has set up; undefined if nothing shows
 *   that.
 */
export async function whyOtherStore(
  folder: string | undefined,
  client: Client,
  seen: Pick<ResponseHeader, "clusterId"> | undefined,
): Promise<string | undefined> {
  if (folder === undefined || !seen?.clusterId) return undefined;
  const file = join(folder, storeRecord);
  const id = seen.clusterId.toString(16);
  if (!existsSync(file)) return undefined;
  const recorded = (await readFile(file, "utf8")).trim();
  if (recorded === id || (await client.auth.authStatus({})).enabled) return undefined;
  if (((await readHistory(client))?.vouchedMillis ?? 0) > 0) return undefined;
  return (
    `"${folder}" has set up the cluster ${recorded}, but the members are now another one, ${id}, without users. ` +
    `If their data were lost, run "quoratectl recover --backup FILE". To begin anew on purpose, run "quoratectl init FILE --users --anew".`
  );
}
