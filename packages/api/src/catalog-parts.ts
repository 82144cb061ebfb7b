/**
 * The names of the parts of the catalog that `quoratepb.Catalog` serves. A part with an instance
 * also has its node and the states of their checks. Names of services and nodes are compared
 * without case.
 */
export const catalogParts = {
  whole: "whole",
  /** All nodes, without their instances. */
  nodes: "nodes",
  /** The first {@link deputyCount} rows below `alive/`. */
  deputies: "deputies",
  service: (name: string): string => `service:${name.toLowerCase()}`,
  /** Every row of a node, with its instances and their copies in the registry. */
  node: (name: string): string => `node:${name.toLowerCase()}`,
  /** The nodes with an id, without their instances. */
  id: (id: string): string => `id:${id}`,
  /** The nodes and instances that have an address, and perhaps a few others. */
  address: (address: string): string => `address:${lastBitsOf(address).toLowerCase()}`,
  /** The nodes or services whose names end with a dot and this. */
  below: (kind: "node" | "service", suffix: string): string =>
    `${kind}s-below:${suffix.toLowerCase()}`,
};

/** How many agents hold the whole catalog in any case. */
export const deputyCount = 2;

/** The maximum number of leases that one probe renews. */
export const maxProbeLeases = 256;

/**
 * An IPv6 address has many spellings, and may map an IPv4 address. Its last 32 bits are the same in
 * all forms.
 */
function lastBitsOf(address: string): string {
  if (!address.includes(":")) return address;
  const [high = "", low = ""] = address.replace(/\]$/, "").split(":").slice(-2);
  if (low.includes(".")) return low;
  const halves = [high, low].map((half) => Number.parseInt(half, 16) || 0);
  return halves.map((half) => `${half >> 8}.${half & 0xff}`).join(".");
}

/** The most leases in one call of `Catalog.Grant`. */
export const maxGrantedLeases = 128;
