import type { Client } from "@quorate/client";
import { defaultCatalogRoot } from "@quorate/registry";
import type { ServiceNames } from "../api.ts";
import { pageOf, type Query, searchOf } from "./endpoint.ts";

const prefix = `${defaultCatalogRoot}services/`;

/**
 * Lists the services with their numbers of instances from the keys alone, without reading values.
 */
export async function readServiceNames(client: Client, query: Query): Promise<ServiceNames> {
  let count = 0;
  const counts = new Map<string, number>();
  for await (const { kvs } of client.pages({ prefix }, { keysOnly: true, pageSize: 20_000 })) {
    count += kvs.length;
    for (const kv of kvs) {
      const [name = ""] = kv.keyText().slice(prefix.length).split("/", 1);
      counts.set(name, (counts.get(name) ?? 0) + 1);
    }
  }
  const isWanted = searchOf(query);
  const found = Array.from(counts, ([name, instances]) => ({
    name: name.replace(/%2[5F]/g, decodeURIComponent),
    instances,
  })).filter(({ name }) => isWanted(name));
  return { ...pageOf(found, query), unreadInstances: count };
}
