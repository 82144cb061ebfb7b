/**
 * Decides which changes an agent records. Each agent records those of its own node. Dead nodes,
 * external nodes and programs that register themselves have no agent. Both deputies record those.
 */
import { sleep } from "@quorate/platform";
import type { Catalog } from "../catalog.ts";
import type { Deputy } from "../deputy.ts";
import type { Instance, Node } from "../views.ts";
import type { HistoryRecorder } from "./history-recorder.ts";

const expireMillis = 3_600_000;

/**
 * Passes a recorder the changes that the agent of a node is responsible for. Call it before the
 * catalog starts.
 */
export function followHistory(
  catalog: Catalog,
  recorder: HistoryRecorder,
  own: { readonly name: string; readonly deputy: Deputy; readonly signal: AbortSignal },
): void {
  const { name, deputy, signal } = own;
  const nodes = new Map<string, Node>();
  const isOurs = (before: Node, after: Node = before): boolean =>
    before.name === name || (!(hasAgent(before) && hasAgent(after)) && deputy.isReady);
  const onInstance = (previous: Instance | undefined, next: Instance | undefined): void => {
    if (previous !== undefined && isOurs(previous.node, next?.node))
      recorder.recordInstance(previous, next);
  };
  let isReload = false;
  catalog.listen({
    onRows: (update) => void (isReload = update.isReload),
    onInstance: (previous, next) => {
      // Skip this node's instances that a restore has lost, since the agent writes them again.
      if (!isReload || next !== undefined || previous?.node.name !== name)
        onInstance(previous, next);
    },
    onRegistryInstance: (previous, next) => {
      if (deputy.isReady) recorder.recordInstance(previous, next);
    },
    onNode: (node) => {
      const previous = nodes.get(node.name);
      if (node.createRevision === 0) return void nodes.delete(node.name);
      nodes.set(node.name, node);
      if (previous !== undefined && isOurs(previous, node)) recorder.recordNode(previous, node);
    },
  });
  const { client } = catalog;
  void (async () => {
    const ended = AbortSignal.any([signal, client.closed]);
    while (await sleep(client.runtime.timers, expireMillis, ended))
      if (deputy.isReady) await recorder.expire();
  })();
}

function hasAgent({ isAlive, definition }: Node): boolean {
  return isAlive && !definition.isExternal;
}
