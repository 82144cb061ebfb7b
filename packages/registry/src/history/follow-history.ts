/**
 * Decides which changes an agent records. Each agent records those of its own node. Dead nodes, external
 * nodes and programs that register themselves have no agent. They are left to two _deputies_, the first
 * two living nodes by name, so that the work does not grow with the number of agents.
 */
import { LinkedSignal, sleep } from "@quorate/platform";
import type { Catalog } from "../catalog.ts";
import type { Instance, Node } from "../views.ts";
import type { HistoryRecorder } from "./history-recorder.ts";

const deputyCount = 2;
const expireMillis = 3_600_000;

/**
 * Passes a recorder the changes that the agent of a node is responsible for. Call it before the catalog
 * starts.
 */
export function followHistory(
  catalog: Catalog,
  recorder: HistoryRecorder,
  { name, signal }: { readonly name: string; readonly signal: AbortSignal },
): void {
  const nodes = new Map<string, Node>();
  /** Caches whether this agent is a deputy; undefined after a node has come or gone. */
  let wasDeputy: boolean | undefined;
  const isDeputy = (): boolean =>
    (wasDeputy ??= catalog
      .nodes()
      .filter(hasAgent)
      .slice(0, deputyCount)
      .some((node) => node.name === name));
  const isOurs = (before: Node, after: Node = before): boolean =>
    before.name === name || (!(hasAgent(before) && hasAgent(after)) && isDeputy());
  const onInstance = (previous: Instance | undefined, next: Instance | undefined): void => {
    if (previous !== undefined && isOurs(previous.node, next?.node))
      recorder.recordInstance(previous, next);
  };
  catalog.listen({
    onInstance,
    onRegistryInstance: onInstance,
    onNode: (node) => {
      const previous = nodes.get(node.name);
      if (previous === undefined || hasAgent(previous) || hasAgent(node)) wasDeputy = undefined;
      if (catalog.node(node.name) === undefined) return void nodes.delete(node.name);
      nodes.set(node.name, node);
      if (previous !== undefined && isOurs(previous, node)) recorder.recordNode(previous, node);
    },
  });
  const { client } = catalog;
  void (async () => {
    using ended = new LinkedSignal(signal, client.closed);
    while (await sleep(client.runtime.timers, expireMillis, ended.signal))
      if (isDeputy()) await recorder.expire();
  })();
}

function hasAgent({ isAlive, definition }: Node): boolean {
  return isAlive && !definition.isExternal;
}
