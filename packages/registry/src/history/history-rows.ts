/**
 * The rows of the history. They are outside the catalog's range, so nobody mirrors them.
 *
 * ```text
 * <root>services/<service in small letters>/<node>/<id>     {"changes": CheckChange[]}
 * <root>nodes/<node>                                        the same, for the node's own checks
 * ```
 *
 * They have no leases: a put under a shared lease needs the permission for all keys of that lease.
 * Whoever adds rows trims them.
 */
import { type CallOptions, type Client, compare, type KeyValue, op } from "@quorate/client";
import * as z from "zod";
import { CatalogKeys } from "../rows.ts";
import type { Instance } from "../views.ts";
import type { CheckChange } from "./changes.ts";

/** The default prefix of the history's rows. */
export const defaultHistoryRoot = "/quorate/history/";

/** How many rows one transaction reads, writes or deletes. */
export const rowsPerTransaction = 50;

/**
 * Makes the keys of the history. They have the shape of the catalog's, so permissions work the same
 * way.
 */
export class HistoryKeys extends CatalogKeys {
  override service(service: string): string {
    return super.service(service.toLowerCase());
  }

  of({ node, origin, address, definition: { service, id } }: Instance): string {
    // `quoratectl run` records its program too, and does not know the node of its host.
    return this.instance(origin === undefined ? node.name : address, {
      service: service.toLowerCase(),
      id,
    });
  }
}

const row = z.object({
  changes: z.array(
    z.object({
      check: z.string(),
      status: z.enum(["passing", "warning", "critical", "maintenance", "removed"]),
      output: z.string(),
      atMillis: z.number().min(0).max(8e15),
      by: z.string(),
      revision: z.number(),
    }),
  ),
});

/** The changes in a row. One that is missing or cannot be read has none. */
export function parseHistory(kv: KeyValue | undefined): readonly CheckChange[] {
  try {
    return kv === undefined ? [] : row.parse(kv.json()).changes;
  } catch {
    return [];
  }
}

/** Reads rows, in the order of their keys. @throws Errors of the store. */
export async function readRows(
  client: Client,
  keys: readonly string[],
  options: CallOptions = {},
): Promise<readonly (KeyValue | undefined)[]> {
  const rows: (KeyValue | undefined)[] = [];
  for (let first = 0; first < keys.length; first += rowsPerTransaction) {
    const reads = keys.slice(first, first + rowsPerTransaction).map((key) => op.get(key));
    const transaction = client.txn().then(...reads);
    rows.push(...(await transaction.commit(options)).results.map(({ kvs }) => kvs[0]));
  }
  return rows;
}

/** The rows below a prefix without their values, the least recently written first. */
export async function listRows(
  client: Client,
  prefix: string,
  options: CallOptions = {},
): Promise<KeyValue[]> {
  const rows: KeyValue[] = [];
  const paging = { ...options, keysOnly: true, pageSize: 20_000 };
  for await (const { kvs } of client.pages({ prefix }, paging)) for (const kv of kvs) rows.push(kv);
  return rows.sort((one, other) => one.modRevision - other.modRevision);
}

/**
 * If a prefix has more than `maxRows`, deletes the oldest rows until 90 % of that number are left.
 */
export async function trimRows(
  client: Client,
  { prefix, maxRows }: { readonly prefix: string; readonly maxRows: number },
  options: CallOptions,
): Promise<void> {
  const { count } = await client.range({ prefix }, { ...options, countOnly: true });
  if (count <= maxRows) return;
  const surplus = (await listRows(client, prefix, options)).slice(0, -0.9 * maxRows);
  while (surplus.length > 0)
    await deleteRows(client, surplus.splice(0, rowsPerTransaction), options);
}

/** Deletes the rows whose last change was before a time. */
export async function expireRows(
  client: Client,
  { prefix, beforeMillis }: { readonly prefix: string; readonly beforeMillis: number },
  options: CallOptions,
): Promise<void> {
  const keys = (await listRows(client, prefix, options)).map((kv) => kv.keyText());
  while (keys.length > 0) {
    const old = (await readRows(client, keys.splice(0, rowsPerTransaction), options))
      .flatMap((kv) => kv ?? [])
      // The rows with a lease are the reports of agents.
      .filter((kv) => kv.lease === 0n)
      .filter((kv) => parseHistory(kv).every(({ atMillis }) => atMillis < beforeMillis));
    if (old.length === 0) return;
    await deleteRows(client, old, options);
  }
}

/**
 * Deletes rows in one transaction. If one of them was written meanwhile, all stay until the next
 * time.
 */
async function deleteRows(
  client: Client,
  rows: readonly KeyValue[],
  options: CallOptions,
): Promise<void> {
  await client
    .txn()
    .if(...rows.map(({ key, modRevision }) => compare.modRevision(key, "<", modRevision + 1)))
    .then(...rows.map(({ key }) => op.delete(key)))
    .commit(options);
}
