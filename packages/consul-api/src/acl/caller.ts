/** Who makes a request, and what that caller may do, in the terms of Consul's rules. */
import type { Client } from "@quorate/client";
import { HttpError } from "@quorate/http";
import type { Instance } from "@quorate/registry";
import type { Span } from "./spans.ts";

/** What a rule is about. The name of a `session` or an `agent` is that of its node. */
export type Resource = "service" | "node" | "key" | "session" | "agent" | "operator" | "acl";

/** `list` is asked of the prefix of a listing of keys, before each key is asked for `read`. */
export type Action = "read" | "list" | "write";

/** Who makes a request. */
export interface Caller {
  /**
   * `open`: nothing is enforced. `user`: a user of the store, or nobody. `token`: a Consul token.
   */
  readonly kind: "open" | "user" | "token";
  /** The name of a user or the accessor id of a token. Empty if the caller is anonymous. */
  readonly user: string;
  /** The same only for callers with the same permissions; 0 if nothing is enforced. */
  readonly identity: number;
  readonly token: string;
  /**
   * Acts with the caller's own rights in the store; the agent's client if the store has no users.
   * It is made on first use and shared by all requests with the token. Do not close it: that is
   * done when nobody has asked for it for 15 minutes.
   */
  readonly store: Client;
  can(action: Action, resource: Resource, name?: string): boolean;
  /** Whether it has the access to all of Consul's keys with the prefix, present or not. */
  canTree(action: "read" | "write", prefix: string): boolean;
  /** The rows of those keys with the prefix that it may read: disjoint, in order. */
  readableSpans(prefix: string): readonly Span[];
  /**
   * Whether it has the access to what a row of the store stands for.
   *
   * @param end - With it, all keys from `key` up to it are meant.
   */
  may(access: "read" | "write", key: string, end?: Uint8Array): boolean;
}

/** @throws HttpError 403 unless the caller has the permission. */
export function requireAccess(caller: Caller, action: Action, resource: Resource, name = ""): void {
  if (!caller.can(action, resource, name)) throw denial(caller, action, resource, name);
}

/** @throws HttpError 403 unless the caller has the access to all keys with the prefix. */
export function requireTree(caller: Caller, action: "read" | "write", prefix: string): void {
  if (!caller.canTree(action, prefix)) throw denial(caller, action, "key", `${prefix}*`);
}

/** @throws HttpError 403 unless the caller may change the instance, or without one the node. */
export function requireWrite(
  caller: Caller,
  node: string,
  instance?: Pick<Instance, "definition">,
): void {
  if (instance === undefined) requireAccess(caller, "write", "node", node);
  else requireAccess(caller, "write", "service", instance.definition.service);
}

/**
 * Whether the caller finds instances on a node. Only a Consul token needs the node's permission.
 */
export function findsOn(caller: Caller, node: string): boolean {
  return caller.kind !== "token" || caller.can("read", "node", node);
}

/** Whether the catalog shows an instance to the caller. */
export function finds(caller: Caller, { definition, node }: Instance): boolean {
  return caller.can("read", "service", definition.service) && findsOn(caller, node.name);
}

/**
 * Evaluates a read, and notes whether something was left out for lack of a permission.
 * As in Consul, an anonymous caller is not told.
 */
export function noteFiltering<Value>(
  caller: Caller,
  evaluate: (caller: Caller) => Value,
): { readonly value: Value; readonly isFiltered: boolean } {
  if (caller.user === "") return { value: evaluate(caller), isFiltered: false };
  let isFiltered = false;
  const can: Caller["can"] = (action, resource, name) => {
    const isAllowed = caller.can(action, resource, name);
    isFiltered ||= !isAllowed;
    return isAllowed;
  };
  const value = evaluate(
    new Proxy(caller, { get: (_, name: keyof Caller) => (name === "can" ? can : caller[name]) }),
  );
  return { value, isFiltered };
}

/** Set to `true` on a response from which something was left out. */
export const filteredHeader = "X-Consul-Results-Filtered-By-ACLs";

function denial(
  { kind, user }: Caller,
  action: Action,
  resource: Resource,
  name: string,
): HttpError {
  const token = user === "" ? "anonymous token" : `token with AccessorID '${user}'`;
  const storeUser = user === "" ? "an anonymous caller" : `user "${user}"`;
  const on = resource === "acl" || resource === "operator" ? "" : ` on "${name}"`;
  const hint =
    kind === "token" && user === ""
      ? ". The anonymous token is used implicitly when a request does not specify a token."
      : "";
  return new HttpError(
    403,
    `Permission denied: ${kind === "token" ? token : storeUser} lacks permission '${resource}:${action}'${on}${hint}`,
  );
}
