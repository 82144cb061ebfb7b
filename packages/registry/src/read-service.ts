/** Finds services and instances by their keys, for a caller that does not hold the whole catalog. */
import { catalogParts, type Client, type KeyValue, op } from "@quorate/client";
import type { Catalog, CatalogOptions } from "./catalog.ts";
import { foreignFormats, parseForeignRow } from "./foreign-rows.ts";
import { NodeRows } from "./node-rows.ts";
import { CatalogKeys, parseRow, unescape } from "./rows.ts";
import { programInstance, SelfRegistered } from "./self-registered.ts";
import { ServiceGroup } from "./service-group.ts";
import { noNode } from "./states.ts";
import { agentCheckId, type Instance, type Service } from "./views.ts";

/** Options of {@link readService}. */
export interface ReadServiceOptions extends Pick<CatalogOptions, "root" | "registryRoot"> {
  /** A larger service is not read. @default Infinity */
  readonly maxInstances?: number;
}

const keysPerTransaction = 100;

/**
 * What a `Catalog` has of a service, at one revision. It reads the keys of
 * all instances, since names are compared without case, and the values of this service alone. If an
 * instance has registered itself, it also reads all nodes, to find that of its host.
 *
 * @returns Undefined if the service has more than `maxInstances`.
 * @throws Errors of the store.
 */
export async function readService(
  client: Client,
  name: string,
  options: ReadServiceOptions = {},
): Promise<Service | undefined> {
  const { registryRoot = foreignFormats.registry, maxInstances = Infinity } = options;
  const keys = new CatalogKeys(options.root);
  const isNamed = (other = ""): boolean => other.toLowerCase() === name.toLowerCase();
  const prefix = `${keys.root}services/`;
  const { revision } = await client.range(prefix, { countOnly: true });
  const [ownKeys, registryKeys] = await Promise.all([
    readKeys(client, prefix, revision),
    readKeys(client, registryRoot, revision),
  ]);
  const endOfName = (key: string): number => key.indexOf("/", prefix.length);
  const named = ownKeys.filter((key) =>
    isNamed(unescape(key.slice(prefix.length, endOfName(key)))),
  );
  const foreign = registryKeys.filter((key) => isNamed(key.split("/").at(-2)));
  if (Math.max(named.length, foreign.length) > maxInstances) return undefined;

  // Another service may have an older row with the same node and id, which hides this one.
  const places = new Set(named.map((key) => key.slice(endOfName(key))));
  const withSameIds = ownKeys.filter((key) => places.has(key.slice(endOfName(key))));
  const own = await readInstances(client, { keys, registryRoot }, withSameIds, revision);
  const others = (await readValues(client, foreign, revision))
    .map((kv) => parseForeignRow({ format: "registry", prefix: registryRoot }, kv))
    .flatMap((row) => (row.kind === "instances" ? row.instances : []));
  const group = new ServiceGroup(0);
  const placed = new SelfRegistered();
  for (const each of others) placed.set(each.key, "registered", each);
  for (const each of own) if (each.origin !== undefined) placed.set(each.key, "program", each);
  if (placed.all().length > 0)
    for (const kv of (await client.getAll({ prefix: keys.node("") }, { revision })).kvs) {
      const row = parseRow(keys, kv);
      if (row.kind === "node") placed.setNode(row.node, { ...row, name: row.node });
    }
  for (const each of [...placed.all(), ...own.filter(({ origin }) => origin === undefined)])
    if (isNamed(each.definition.service)) group.set(each, 0);
  return group.view;
}

/**
 * The parts of a catalog that have the instances with an id. No index has ids, so it reads the keys
 * of all instances, but no value.
 *
 * @throws Errors of the store.
 */
export async function partsWithId(catalog: Catalog, id: string): Promise<readonly string[]> {
  const { client, keys, registryRoot } = catalog;
  const prefix = `${keys.root}services/`;
  const [ownKeys, registryKeys] = await Promise.all([
    readKeys(client, prefix),
    readKeys(client, registryRoot),
  ]);
  const end = keys.instance("", { service: "", id }).slice(prefix.length + 1);
  const own = ownKeys
    .filter((key) => key.endsWith(end))
    .map((key) => {
      const [service = "", node = ""] = key.slice(prefix.length).split("/").map(unescape);
      return node === noNode ? catalogParts.service(service) : catalogParts.node(node);
    });
  const services = registryKeys
    .filter((key) => key.endsWith(`/${id}`))
    .map((key) => key.slice(registryRoot.length, -id.length - 1));
  return [...own, ...services.map(catalogParts.service)];
}

/**
 * Reads instances in three rounds: their rows, then their nodes and states, then the states of the
 * nodes' checks.
 */
async function readInstances(
  client: Client,
  { keys, registryRoot }: { readonly keys: CatalogKeys; readonly registryRoot: string },
  instanceKeys: readonly string[],
  revision: number,
): Promise<readonly Instance[]> {
  const nodes = new Map<string, NodeRows>();
  const programs: Instance[] = [];
  for (let unread = new Set(instanceKeys); unread.size > 0;) {
    const kvs = await readValues(client, [...unread], revision);
    unread = new Set();
    for (const kv of kvs) {
      const row = parseRow(keys, kv);
      if (row.kind === "program") programs.push(programInstance(registryRoot, row));
      const rows = nodes.getOrInsertComputed(row.node, (name) => new NodeRows(name));
      rows.set(kv.keyText(), row, client.runtime.clock.wallMillis());
      if (row.kind === "instance")
        unread
          .add(keys.node(row.node))
          .add(keys.alive(row.node))
          .add(keys.state(row.node, agentCheckId));
      if (row.kind === "instance" || row.kind === "node")
        for (const { id } of row.definition.checks) unread.add(keys.state(row.node, id));
    }
  }
  const changes = [...nodes.values()].flatMap((rows) => rows.refresh());
  return [...programs, ...changes.flatMap(([, next]) => next ?? [])];
}

async function readKeys(client: Client, prefix: string, revision = 0): Promise<string[]> {
  const found: string[] = [];
  const options = { keysOnly: true, pageSize: 20_000, revision };
  for await (const { kvs } of client.pages({ prefix }, options))
    for (const kv of kvs) found.push(kv.keyText());
  return found;
}

async function readValues(
  client: Client,
  keys: readonly string[],
  revision: number,
): Promise<KeyValue[]> {
  const found: KeyValue[] = [];
  for (let first = 0; first < keys.length; first += keysPerTransaction) {
    const reads = keys.slice(first, first + keysPerTransaction);
    const { results } = await client
      .txn()
      .then(...reads.map((key) => op.get(key, { revision })))
      .commit();
    found.push(...results.flatMap(({ kvs }) => kvs));
  }
  return found;
}
