import type { Client } from "@quorate/client";
import { isDenied } from "../errors.ts";
import { unescape } from "../rows.ts";
import { nodeItself } from "../states.ts";
import type { Check, Instance } from "../views.ts";
import { type CheckChange, statesOf, withChanges } from "./changes.ts";
import {
  defaultHistoryRoot,
  HistoryKeys,
  listRows,
  parseHistory,
  readRows,
} from "./history-rows.ts";

/** A change, with the node and instance that it belongs to. */
export interface HistoryEntry extends Omit<CheckChange, "revision"> {
  readonly node: string;
  /** The id of the instance; empty for a change of the node. */
  readonly id: string;
}

/** Options of {@link readHistory}. */
export interface ReadHistoryOptions {
  /** The most changes to return. */
  readonly limit: number;
  /** The service's instances now. Their states are added if they have not been recorded yet. */
  readonly instances: readonly Instance[];
  /** Selects instances, also those that are gone. @default all */
  readonly isWanted?: (instance: { readonly node: string; readonly id: string }) => boolean;
  /**
   * Names the node of an instance that is gone. One that registered itself is recorded under its
   * host. @default the host
   */
  readonly nodeNameOf?: (host: string) => Promise<string> | string;
  /** @default "/quorate/history/" */
  readonly root?: string;
}

interface Owner {
  readonly node: string;
  readonly id: string;
  /** The present checks. */
  readonly checks: readonly Check[];
}

/**
 * The last changes of a service's instances and of their nodes, the newest first. Those of nodes
 * are left out if the user may not read them. It reads the keys of all rows, and the values of
 * `2 * limit`.
 *
 * @returns Undefined if the user may not read the history of this service.
 * @throws Errors of the store.
 */
export async function readHistory(
  client: Client,
  service: string,
  options: ReadHistoryOptions,
): Promise<readonly HistoryEntry[] | undefined> {
  const { limit, isWanted = () => true, root = defaultHistoryRoot } = options;
  const keys = new HistoryKeys(root);
  const [instanceKeys, nodeKeys = []] = await Promise.all([
    listKeys(client, keys.service(service)),
    listKeys(client, keys.node("")),
  ]);
  if (instanceKeys === undefined) return undefined;
  const instances = new Map<string, Owner>();
  const present = new Set(options.instances.map((each) => keys.of(each)));
  for (const key of instanceKeys.filter((each) => !present.has(each))) {
    const [host = "", id = ""] = key.split("/").slice(-2).map(unescape);
    const node = (await options.nodeNameOf?.(host)) ?? host;
    if (isWanted({ node, id })) instances.set(key, { node, id, checks: [] });
  }
  const nodes = new Map<string, Owner>();
  for (const each of options.instances) {
    const owner = { node: each.node.name, id: each.definition.id, checks: each.checks };
    if (!isWanted(owner)) continue;
    instances.set(keys.of(each), owner);
    nodes.set(keys.node(owner.node), {
      node: owner.node,
      id: nodeItself,
      checks: each.node.checks,
    });
  }
  const own = await readEntries(client, instances, instanceKeys, limit);
  // Changes of a node that the service has left are shown only up to the service's last change
  // there.
  const leftMillis = new Map<string, number>();
  for (const { node, atMillis } of own)
    if (!nodes.has(keys.node(node)))
      leftMillis.set(node, Math.max(atMillis, leftMillis.get(node) ?? 0));
  for (const node of leftMillis.keys())
    nodes.set(keys.node(node), { node, id: nodeItself, checks: [] });
  const ofNodes = (await readEntries(client, nodes, nodeKeys, limit)).filter(
    ({ node, atMillis }) => atMillis <= (leftMillis.get(node) ?? Infinity),
  );
  return [...ofNodes, ...own]
    .reverse()
    .sort((one, other) => other.atMillis - one.atMillis)
    .slice(0, limit);
}

/** The changes in the owners' newest rows, and the failures that have no row yet. */
async function readEntries(
  client: Client,
  owners: ReadonlyMap<string, Owner>,
  storedKeys: readonly string[],
  limit: number,
): Promise<readonly HistoryEntry[]> {
  const newest = storedKeys.filter((key) => owners.has(key)).slice(-limit);
  const rows = await readRows(client, newest);
  const histories = new Map(newest.map((key, at) => [key, parseHistory(rows[at])]));
  return [...owners].flatMap(([key, { node, id, checks }]) => {
    const history = histories.get(key);
    const states = statesOf(checks).filter(({ status }) => history || status !== "passing");
    return withChanges(history ?? [], states).map(({ check, status, output, atMillis, by }) => {
      return { atMillis, node, id, check, status, output, by };
    });
  });
}

/**
 * The keys below a prefix, the least recently written first; undefined if the user may not read
 * them.
 */
async function listKeys(client: Client, prefix: string): Promise<readonly string[] | undefined> {
  try {
    return (await listRows(client, prefix)).map((kv) => kv.keyText());
  } catch (error) {
    if (isDenied(error)) return undefined;
    throw error;
  }
}
