import { agentCheckId, type Instance, worstOf } from "@quorate/registry";
import type { Caller } from "./caller.ts";

const withHiddenChecks = new WeakMap<Instance, Instance>();

/**
 * An instance as a caller may see it. A user of the store finds instances without the permission
 * for their node. Of the node's own checks it gets only the worst status, from which clients tell
 * health.
 */
export function shownTo(caller: Caller, instance: Instance): Instance {
  if (caller.kind !== "user") return instance;
  const { node } = instance;
  const own = node.checks.filter(({ id }) => id !== agentCheckId);
  const [first] = own;
  if (first === undefined || caller.can("read", "node", node.name)) return instance;
  const summary = {
    ...first,
    id: "_node_checks",
    name: "Checks of the node",
    status: worstOf(own),
    notes: "",
    output: "",
    by: "",
    sinceMillis: 0,
    definition: undefined,
  };
  const checks = [...node.checks.filter(({ id }) => id === agentCheckId), summary];
  const shown = withHiddenChecks.get(instance) ?? { ...instance, node: { ...node, checks } };
  withHiddenChecks.set(instance, shown);
  return shown;
}
