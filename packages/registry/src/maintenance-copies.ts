/**
 * Copies the maintenance of a node into the rows of the instances that have registered themselves on
 * its host. A `Catalog` needs no copy, since it has the node. `Registry`, the exporter and the
 * instance itself see only that row.
 *
 * Both deputies write the copies, and so do `quoratectl` and the console when they change a node.
 * Each write is conditional on the two rows, so several writers do no harm.
 */
import { catalogParts, compare, type Steering } from "@quorate/client";
import { FailureLog, sleep } from "@quorate/platform";
import type { Catalog } from "./catalog.ts";
import type { Deputy } from "./deputy.ts";
import { CatalogError } from "./errors.ts";
import { steer } from "./steering.ts";
import type { Instance } from "./views.ts";

const retryMillis = 1_000;
const syncMillis = 5_000;

/**
 * Brings the copies of a node's maintenance up to date, for a caller that has changed the node, and
 * has acquired its host before. O(instances in memory).
 *
 * @throws Errors of the store.
 */
export async function updateMaintenanceCopies(catalog: Catalog, node: string): Promise<void> {
  const guests = (): readonly Instance[] =>
    catalog
      .selfRegistered()
      .filter((each) => [each.node.name, each.origin?.maintainedNode].includes(node));
  for (let isDone = false; !isDone;) {
    await catalog.sync(syncMillis);
    // Any node with the name or the address of its host may be the one that a guest stands on.
    const hosts = guests().map(({ address }) => address);
    await catalog.acquire(...hosts.map(catalogParts.node), ...hosts.map(catalogParts.address));
    await catalog.acquire(...guests().map((each) => catalogParts.node(each.node.name)));
    const due = guests().filter((each) => isOutOfSync(catalog, each));
    isDone = !(await Promise.all(due.map((each) => copy(catalog, each)))).includes(false);
  }
}

/** Keeps the copies in sync while this agent is a deputy. Call it before the catalog starts. */
export function followMaintenance(catalog: Catalog, deputy: Deputy, signal: AbortSignal): void {
  const { timers, logger } = catalog.client.runtime;
  const ended = AbortSignal.any([signal, catalog.client.closed]);
  const failures = new FailureLog((error) =>
    logger?.warn("cannot copy the maintenance of a node to the registry", { error }),
  );
  const due = new Map<string, Instance>();
  /**
   * The create revisions of the plain rows that were given a copy. Their writers may undo it at
   * once, so a second copy could begin an endless exchange.
   */
  const tried = new Map<string, number>();
  let isWriting = false;

  const write = async (): Promise<void> => {
    isWriting = true;
    for (let delay = 0; due.size > 0 && (await sleep(timers, delay, ended));) {
      delay = 0;
      const writes = [...due].map(async ([key, instance]) => {
        const isDone = !deputy.isReady || (await copy(catalog, instance).catch(fail));
        if (!isDone) delay = retryMillis;
        else if (due.get(key) === instance) due.delete(key);
      });
      await Promise.all(writes);
      if (delay === 0) failures.succeeded();
    }
    isWriting = false;
  };
  const fail = (error: unknown): false => {
    if (!ended.aborted) failures.failed(error);
    return false;
  };
  const review = (previous: Instance | undefined, next: Instance | undefined): void => {
    const key = (next ?? previous)?.key ?? "";
    due.delete(key);
    if (next?.node.definition.maintenance === undefined) tried.delete(key);
    else if (next.origin?.kind === "plain" && next.origin.maintainedNode !== undefined)
      tried.set(key, next.createRevision);
    if (next === undefined || !deputy.isReady || !isOutOfSync(catalog, next)) return;
    if (tried.get(key) === next.createRevision) return;
    due.set(key, next);
    if (!isWriting) void write();
  };
  catalog.listen({ onRegistryInstance: review });
  deputy.onChange(() => catalog.selfRegistered().forEach((each) => review(each, each)));
}

function wantedOf(catalog: Catalog, { node }: Instance): Steering["nodeMaintenance"] {
  const maintenance = catalog.node(node.name)?.definition.maintenance;
  return maintenance && { ...maintenance, node: node.name };
}

function isOutOfSync(catalog: Catalog, instance: Instance): boolean {
  const { source, origin } = instance;
  if (source !== "registry" || origin?.kind === "witness" || origin?.kind === "program")
    return false;
  return wantedOf(catalog, instance)?.node !== origin?.maintainedNode;
}

/** @returns False if a row has changed meanwhile. */
async function copy(catalog: Catalog, instance: Instance): Promise<boolean> {
  const nodeMaintenance = wantedOf(catalog, instance);
  const key = catalog.keys.node(nodeMaintenance?.node ?? instance.origin?.maintainedNode ?? "");
  const isUnchanged = compare.modRevision(key, "==", catalog.revisionOf(key));
  try {
    const change = (present: Steering): Steering => ({ ...present, nodeMaintenance });
    return await steer(catalog.client, instance, change, [isUnchanged]);
  } catch (error) {
    if (error instanceof CatalogError && error.code === "not-found") return true;
    throw error;
  }
}
