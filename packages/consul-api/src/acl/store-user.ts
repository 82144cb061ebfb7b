/** A user of the store as a caller: it may do what its roles permit on the rows concerned. */
import type { Client } from "@quorate/client";
import type { CatalogKeys } from "@quorate/registry";
import type { Caller, Resource } from "./caller.ts";
import { clip, covers, merge, spanBelow, spanOf, type Span } from "./spans.ts";

/** Where the rows are that permissions are about. */
export interface Layout {
  readonly catalog: CatalogKeys;
  /** The prefix of `kv/` and `sessions/`. */
  readonly root: string;
  readonly aclRoot: string;
}

/** The merged spans that a user may read and write. */
export type Grants = Readonly<Record<"read" | "write", readonly Span[]>>;

/** A key that sorts after every key that is text. */
const lastKey = Buffer.of(0xff, 0xff);
const all = [{ begin: Buffer.of(), end: lastKey }];

/** The grants of the role `root`. */
export const allGrants: Grants = { read: all, write: all };

/** Reads a user's roles. @param own - Signed in as that user. */
export async function readGrants(own: Client, user: string): Promise<Grants> {
  const { roles } = await own.auth.userGet({ name: user });
  if (roles.includes("root")) return allGrants;
  const granted = await Promise.all(roles.map((role) => own.auth.roleGet({ role })));
  const permissions = granted.flatMap(({ perm }) => perm);
  const without = (type: number): readonly Span[] =>
    merge(
      permissions
        .filter(({ permType }) => permType !== type)
        .map(({ key: begin, rangeEnd: end }) => {
          if (end.length === 0) return spanOf(begin);
          return { begin, end: end.length === 1 && end[0] === 0 ? lastKey : end };
        }),
    );
  // etcd's types: 0 reads, 1 writes, 2 does both.
  return { read: without(1), write: without(0) };
}

/** The checks of a caller with these grants. */
export function checksOfGrants(
  grants: Grants,
  { catalog, root, aclRoot }: Layout,
): Pick<Caller, "can" | "canTree" | "readableSpans" | "may"> {
  const may: Caller["may"] = (access, key, end) =>
    covers(grants[access], end === undefined ? spanOf(key) : { begin: Buffer.from(key), end });
  const checks: Record<Resource, (access: "read" | "write", name: string) => boolean> = {
    service: (access, name) => may(access, catalog.service(name)),
    node: (access, name) => may(access, catalog.node(name)),
    key: (access, name) => may(access, `${root}kv/${name}`),
    session: (access, node) =>
      may(access, `${root}sessions/`) || may(access, `${root}sessions/${node}/`),
    // Prometheus needs the agent's datacenter, whatever its user may read.
    agent: (access, node) => access === "read" || may(access, catalog.node(node)),
    operator: (access, node) => may(access, catalog.node(node)),
    // Only root changes ACLs: a new token can have any permission.
    acl: (access) =>
      access === "read" ? covers(grants.read, spanBelow(aclRoot)) : grants === allGrants,
  };
  return {
    may,
    can: (action, resource, name = "") => action === "list" || checks[resource](action, name),
    canTree: (action, prefix) => covers(grants[action], spanBelow(`${root}kv/${prefix}`)),
    readableSpans: (prefix) => clip(grants.read, spanBelow(`${root}kv/${prefix}`)),
  };
}
