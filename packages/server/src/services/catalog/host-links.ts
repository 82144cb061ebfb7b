/**
 * Brings a node into the part of each service that has an instance on the node's host. An instance
 * that registers itself names no node, so its row cannot have the node's row as a companion. A
 * *link* does that for it: a row in the node's group that is not stored, and not sent.
 */
import type { Key } from "@quorate/mvcc";
import type { IndexedRow } from "./indexed-row.ts";

interface Host {
  readonly nodes: Set<IndexedRow>;
  /** How many rows with this host each part has. */
  readonly guests: Map<string, number>;
}

/** The nodes and the self-registered instances of each host. */
export class HostLinks {
  readonly #hosts = new Map<string, Host>();

  /** Takes the change of a row. @returns The links that it adds, and those that it removes. */
  move(
    before: IndexedRow | undefined,
    after: IndexedRow | undefined,
  ): Map<Key, IndexedRow | undefined> {
    const links = new Map<Key, IndexedRow | undefined>();
    for (const link of before ? this.#count(before, -1) : []) links.set(link.key, undefined);
    for (const link of after ? this.#count(after, 1) : [])
      if (!links.delete(link.key)) links.set(link.key, link);
    return links;
  }

  /** @returns The links that exist only with this row. */
  #count(row: IndexedRow, step: 1 | -1): readonly IndexedRow[] {
    const { guest, hosts = guest ? [guest.host] : [] } = row;
    return hosts.flatMap((name) => {
      const { nodes, guests } = this.#hosts.getOrInsertComputed(name, () => {
        return { nodes: new Set(), guests: new Map() };
      });
      let links: readonly IndexedRow[] = [];
      if (guest === undefined) {
        if (step === 1) nodes.add(row);
        else nodes.delete(row);
        links = Array.from(guests.keys(), (part) => linkOf(name, row, part));
      } else {
        const count = guests.get(guest.part) ?? 0;
        if (count + step === 0) guests.delete(guest.part);
        else guests.set(guest.part, count + step);
        if (count === 0 || count + step === 0)
          links = Array.from(nodes, (node) => linkOf(name, node, guest.part));
      }
      if (nodes.size + guests.size === 0) this.#hosts.delete(name);
      return links;
    });
  }
}

const noBytes = new Uint8Array();

function linkOf(host: string, { key, group }: IndexedRow, part: string): IndexedRow {
  const link = { group, parts: [part], companions: [key], isLink: true } as const;
  return { key: JSON.stringify([key, host, part]), bytes: noBytes, checksum: 0, ...link };
}
