import type { ServiceNames } from "@quorate/console";
import { defaultCatalogRoot } from "@quorate/registry";
import { pageOf, type Query, searchOf } from "./endpoint.ts";
import { mayRead, type Visitor } from "./visitor.ts";

const prefix = `${defaultCatalogRoot}services/`;
/** A smaller catalog is read whole at once. */
const minInstances = 2_000;

/** The services by their keys; undefined if that saves no time, or the user may not read them. */
export async function readServiceNames(
  { client }: Visitor,
  query: Query,
): Promise<ServiceNames | undefined> {
  if (!(await mayRead(client, defaultCatalogRoot))) return undefined;
  const { count } = await client.range({ prefix }, { countOnly: true });
  if (count < minInstances) return undefined;
  const counts = new Map<string, number>();
  for await (const { kvs } of client.pages({ prefix }, { keysOnly: true, pageSize: 20_000 })) {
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
