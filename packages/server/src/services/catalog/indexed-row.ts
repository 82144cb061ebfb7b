/**
 * What a member needs to know of a row of the catalog: its node, and the parts that it belongs to.
 * The rows are described in `packages/registry/DESIGN.md`. A row that makes no sense is still in
 * its node's part and in the whole.
 */
import { isIPv6 } from "node:net";
import { catalogParts } from "@quorate/api";
import { crc32c } from "@quorate/encoding";
import { asBuffer, decodeStored, type Key, keyFromBytes } from "@quorate/mvcc";

/** The prefixes of a catalog and of its registry. */
export interface Roots {
  readonly catalog: Key;
  readonly registry: Key;
}

export interface IndexedRow {
  readonly key: Key;
  /** An encoded `mvccpb.KeyValue`. */
  readonly bytes: Uint8Array;
  readonly checksum: number;
  /** The name of its node's part. Rows that belong to no node are grouped by service. */
  readonly group: string;
  /** The parts that this row belongs to directly. */
  readonly parts: readonly string[];
  /**
   * The rows that those parts include because of this row, if they exist. Those rows may name
   * further ones.
   */
  readonly companions: readonly Key[];
  /** The node and the id of an instance. Of two rows that share them, one hides the other. */
  readonly identity?: string;
  /** The hosts of a node, by which the instances that register themselves find it. */
  readonly hosts?: readonly string[];
  /** The host of such an instance, and the part that needs the nodes of that host. */
  readonly guest?: { readonly host: string; readonly part: string };
  /** Whether this is no row of the store, and only brings its companions into its parts. */
  readonly isLink?: true;
}

type Place = Omit<IndexedRow, "key" | "bytes" | "checksum">;

const none: readonly never[] = [];

/** @param stored - Is copied. */
export function indexRow(roots: Roots, stored: Uint8Array): IndexedRow {
  const bytes = Buffer.from(stored);
  const pair = decodeStored(bytes);
  const key = keyFromBytes(pair.key);
  const value = asBuffer(pair.value);
  const place = key.startsWith(roots.catalog)
    ? placeInCatalog(roots.catalog, key, value)
    : placeInRegistry(key.slice(roots.registry.length), value);
  return { key, bytes, checksum: crc32c(bytes), ...place };
}

function placeInCatalog(root: Key, key: Key, value: Buffer): Place {
  const [kind, first = "", second = "", third = ""] = key.slice(root.length).split("/");
  if (kind !== "services" && kind !== "nodes") return alone(catalogParts.node(nameOf(first)));
  const node = kind === "nodes" ? first : second;
  const { id, address, taggedAddresses, checks } = fieldsOf(parse(value));
  const tagged = Object.values(fieldsOf(taggedAddresses));
  const addresses = [address, ...tagged.map((each) => fieldsOf(each)["address"] ?? each)];
  const checkIds = Array.isArray(checks) ? checks.map((check) => fieldsOf(check)["id"]) : [];
  const stateOf = (checkId: string): Key => [root, "states/", node, "/", escape(checkId)].join("");
  const states = checkIds.filter(isText).map(stateOf);
  const name = nameOf(first);
  if (kind === "nodes")
    return {
      group: catalogParts.node(name),
      parts: [
        catalogParts.nodes,
        ...(isText(id) ? [catalogParts.id(id)] : []),
        ...lookUpsOf("node", name, addresses),
      ],
      companions: [`${root}alive/${node}`, stateOf("serfHealth"), ...states],
      hosts: [...new Set([address, name].filter(isText).map((each) => each.toLowerCase()))],
    };
  const parts = [catalogParts.service(name), ...lookUpsOf("service", name, addresses)];
  if (node === "")
    return {
      group: catalogParts.service(name),
      parts,
      companions: none,
      ...guestOf(name, address),
    };
  const companions = [...states, `${root}nodes/${node}`, `${root}alive/${node}`];
  return {
    group: catalogParts.node(nameOf(node)),
    parts,
    companions,
    identity: `${node}/${third}`,
  };
}

/** @param path - `<service>/<id>` */
function placeInRegistry(path: Key, value: Buffer): Place {
  const {
    catalog,
    unavailable,
    address = fieldsOf(unavailable)["address"],
  } = fieldsOf(parse(value));
  const { node, id } = fieldsOf(catalog);
  if (typeof node === "string" && typeof id === "string") return alone(catalogParts.node(node));
  const [, service = "", owner] = /^\/?(.*)\/(?:([^/:]+):)?[^/]*$/s.exec(textOf(path)) ?? [];
  const [, bracketed, plain] = /^(?:\w+:\/\/)?(?:\[(.*)\]|([^:/?]*))/.exec(String(address)) ?? [];
  const host = isIPv6(String(address)) ? address : (bracketed ?? plain);
  // A witness means something only beside all instances of its service, so no address finds it.
  const lookUps = lookUpsOf("service", service, path.endsWith("/") ? none : [host]);
  return {
    // The agent of a node must see a row that has the key of one of its copies.
    group: owner === undefined ? catalogParts.service(service) : catalogParts.node(owner),
    parts: [catalogParts.service(service), ...lookUps],
    companions: none,
    ...guestOf(service, host),
  };
}

function guestOf(service: string, host: unknown): Pick<Place, "guest"> {
  if (!isText(host)) return {};
  return { guest: { host: host.toLowerCase(), part: catalogParts.service(service) } };
}

function alone(group: string): Place {
  return { group, parts: none, companions: none };
}

/** The parts by which DNS finds a name from an address, or from the end of the name. */
function lookUpsOf(
  kind: "node" | "service",
  name: string,
  addresses: readonly unknown[],
): readonly string[] {
  const labels = name.length > 255 ? [] : name.split(".");
  const suffixes = labels.slice(1).map((_, at) => labels.slice(at + 1).join("."));
  return [
    ...new Set(addresses.filter(isText).map(catalogParts.address)),
    ...suffixes.map((suffix) => catalogParts.below(kind, suffix)),
  ];
}

function parse(value: Buffer): unknown {
  try {
    return JSON.parse(value.toString().replace(/^\uFEFF/, ""));
  } catch {
    return undefined;
  }
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" ? { ...value } : {};
}

function isText(value: unknown): value is string {
  return typeof value === "string" && value !== "";
}

function textOf(key: Key): string {
  return /[\x80-\xff]/.test(key) ? Buffer.from(key, "latin1").toString() : key;
}

function nameOf(segment: Key): string {
  return textOf(segment).replaceAll(/%2[5F]/g, decodeURIComponent);
}

function escape(name: string): Key {
  return keyFromBytes(Buffer.from(name.replaceAll(/[%/]/g, encodeURIComponent)));
}
