/** What a restore must know of the catalog's rows. A prefix is the `--prefix` of agents. */
import { CatalogKeys, unescape } from "./rows.ts";

/** The prefix of the agent that renews this row; undefined unless it is a row below `alive/`. */
export function agentPrefixOfAliveRow(key: string): string | undefined {
  const folder = new CatalogKeys("catalog/").alive("");
  const end = key.lastIndexOf("/") + 1;
  const isAlive = end < key.length && key.endsWith(folder, end);
  return isAlive ? key.slice(0, end - folder.length) : undefined;
}

/** Whether a key lies in the catalog, the registry or the history of checks. */
export function isDiscoveryRow(prefix: string, key: string): boolean {
  return ["catalog/", "registry/", "history/"].some((root) => key.startsWith(prefix + root));
}

/**
 * The key that exists while an agent keeps this row up to date; undefined if the row is no node's.
 */
export function aliveKeyOfRow(prefix: string, key: string): string | undefined {
  const keys = new CatalogKeys(`${prefix}catalog/`);
  if (!key.startsWith(keys.root)) return undefined;
  const [kind = "", first, second] = key.slice(keys.root.length).split("/");
  if (!["nodes", "writes", "states", "requests", "services"].includes(kind)) return undefined;
  const node = kind === "services" ? second : first;
  return node ? keys.alive(unescape(node)) : undefined;
}

/**
 * What a row of the catalog or the registry stands for, below any prefix; undefined for other keys.
 */
export function catalogRowLabel(key: string): "service" | "node" | undefined {
  if (key.includes("/catalog/services/") || key.includes("/registry/")) return "service";
  return key.includes(new CatalogKeys("/catalog/").node("")) ? "node" : undefined;
}
