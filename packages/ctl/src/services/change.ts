import { catalogParts, compare } from "@quorate/client";
import {
  acquireInstances,
  changeMaintenance,
  changeNode,
  changeWeights,
  instancesWith,
} from "@quorate/operations";
import { CommandLineError } from "@quorate/program";
import {
  type Catalog,
  type CatalogWriter,
  type CheckDefinition,
  type Instance,
  type Maintenance,
  removeLeftOver,
} from "@quorate/registry";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { definitionOf, type DescribedInstance, describeInstance } from "./described-instance.ts";
import { type InstanceFlags, parseUint16 } from "./flags.ts";
import { catalogOf } from "./open.ts";

/** Flags of commands that change an instance or a node. */
export interface TargetFlags {
  readonly node: string | undefined;
  readonly prefix: string;
}

/** Adds an instance, or replaces its fields. Its other checks and its maintenance stay. */
export async function register(
  context: Context,
  flags: InstanceFlags & TargetFlags,
  [service = ""]: readonly string[],
): Promise<void> {
  if (service === "" || flags.node === "")
    throw new CommandLineError(["a name is empty: expected a service and a node"]);
  if (flags.address === undefined && flags.node === undefined)
    throw new CommandLineError(["--address is missing: expected it, or --node"]);
  using catalog = await openTarget(context, flags);
  const defaultHost = catalog.node(flags.node ?? "")?.definition.address ?? "";
  const instance = describeInstance(service, flags, defaultHost);
  const { id, host, probe } = instance;
  const name = flags.node ?? host;
  await catalog.acquire(catalogParts.node(name));
  const node = catalog.node(name);
  if (host === "")
    throw new Failure("error", `Cannot find the address of node "${name}": give --address`);
  if (probe !== undefined && node?.definition.isExternal !== false)
    throw new Failure(
      "error",
      `Cannot register a check: node "${name}" has no agent to run it; name one that has with --node, or use "quoratectl run"`,
    );
  const definition = {
    ...definitionOf(service, instance, flags),
    address: flags.address === undefined ? "" : host,
    checks: checksOf(service, instance, flags),
  };
  const isCopied = await changeNode(catalog, name, async (writer) => {
    const external = { address: host, taggedAddresses: {}, meta: {}, isExternal: true };
    if (node === undefined) await writer.registerNode(name, external);
    await writer.register(name, definition);
  });
  if (!isCopied) noteMissingCopies(context, flags);
  await context.output.print(
    { service, id, node: name },
    () => `Registered ${describe(name, id)}.\n`,
  );
}

function checksOf(
  service: string,
  { id, probe }: DescribedInstance,
  flags: InstanceFlags,
): readonly CheckDefinition[] {
  if (probe === undefined) return [];
  const { interval: intervalMillis, timeout: timeoutMillis, failures } = flags;
  if (intervalMillis < 1_000)
    throw new CommandLineError(["--interval is too short for an agent: expected at least 1s"]);
  const thresholds = { passing: 0, warning: failures, critical: failures };
  // The check gets the id and name that Consul's API would give it.
  const names = { id: `service:${id}`, name: `Service '${service}' check`, notes: "" };
  return [{ ...names, probe, intervalMillis, timeoutMillis, thresholds, deregisterAfterMillis: 0 }];
}

/**
 * Deregisters an instance, and its node too if that is external and now empty. Without an ID,
 * removes `--node`.
 */
export async function deregister(
  context: Context,
  flags: TargetFlags,
  [id]: readonly string[],
): Promise<void> {
  if (id === undefined) return await deregisterNode(context, flags);
  using catalog = await openTarget(context, flags);
  const instance = await findInstance(catalog, id, flags.node);
  const { node, definition } = instance;
  if (instance.origin !== undefined) await removeLeftOver(catalog, instance);
  const isCopied =
    instance.origin !== undefined ||
    (await changeNode(catalog, node.name, async (writer) => {
      await writer.deregister(node.name, id);
      await removeIfEmpty(catalog, writer, node.name);
    }));
  if (!isCopied) noteMissingCopies(context, flags);
  const result = { service: definition.service, id, node: node.name };
  await context.output.print(result, () => `Deregistered ${describe(node.name, id)}.\n`);
  if (definition.isFromFile === true)
    context.output.note(
      "It comes from a service file: delete that, or the agent registers it again when it reloads.",
    );
}

async function removeIfEmpty(catalog: Catalog, writer: CatalogWriter, name: string): Promise<void> {
  await writer.commit(() => {
    const {
      isExternal,
      checks = [],
      meta = {},
      maintenance,
    } = catalog.node(name)?.definition ?? {};
    const held = catalog.instancesOf(name).size + checks.length + Object.keys(meta).length;
    if (isExternal !== true || maintenance !== undefined || held > 0)
      return { conditions: [], operations: [] };
    const { conditions, operations } = writer.planNodeRemoval(name);
    // Every registration on the node writes this key, so a concurrent one makes the removal fail.
    const revision = catalog.writesOf(name)?.modRevision ?? 0;
    const isUnchanged = compare.modRevision(catalog.keys.writes(name), "==", revision);
    return { conditions: [...conditions, isUnchanged], operations };
  });
}

async function deregisterNode(
  context: Context,
  { node: name, prefix }: TargetFlags,
): Promise<void> {
  if (name === undefined) throw new CommandLineError(["ID is missing: expected it, or --node"]);
  using catalog = await catalogOf(context, prefix, catalogParts.node(name));
  const node = catalog.node(name);
  if (node === undefined) throw new Failure("error", `Cannot find ${describe(name, undefined)}`);
  // An external node always counts as alive. It is removed only if empty, so that a forgotten ID
  // cannot delete all its instances.
  if (node.isAlive && (!node.definition.isExternal || catalog.instancesOf(name).size > 0))
    throw new Failure(
      "error",
      node.definition.isExternal
        ? `Cannot remove ${describe(name, undefined)}: it has instances; deregister each by its ID`
        : `Cannot remove ${describe(name, undefined)}: its agent runs; stop that, or let it leave with "consul leave"`,
    );
  const instances = catalog.instancesOf(name).size;
  await changeNode(catalog, name, (writer) => writer.deregisterNode(name));
  await context.output.print(
    { node: name, instances },
    () => `Removed ${describe(name, undefined)}. Instances removed with it: ${instances}.\n`,
  );
}

/** Sets the weight that an instance has while it passes its checks. */
export async function setWeight(
  context: Context,
  flags: TargetFlags,
  [id = "", typed = ""]: readonly string[],
): Promise<void> {
  const weight = parseUint16(typed);
  if (weight === undefined)
    throw new CommandLineError([`WEIGHT is "${typed}": expected a weight from 1 to 65535`]);
  using catalog = await openTarget(context, flags);
  const { node, definition } = await findInstance(catalog, id, flags.node);
  await changeWeights(catalog, node.name, id, { ...definition.weights, passing: weight });
  await context.output.print(
    { id, node: node.name, weight },
    () => `The weight of ${describe(node.name, id)} is ${weight}.\n`,
  );
}

/** Takes an instance or a node out of service. */
export async function beginMaintenance(
  context: Context,
  flags: TargetFlags & { readonly reason: string | undefined },
  [id]: readonly string[],
): Promise<void> {
  if (!flags.reason)
    throw new CommandLineError(["--reason is missing: others will want to know it"]);
  const maintenance = { reason: flags.reason, sinceMillis: context.now(), by: context.userName };
  await setMaintenance(context, flags, id, maintenance);
}

/**
 * Ends the maintenance of an instance or a node, so that its health checks decide its status again.
 */
export async function endMaintenance(
  context: Context,
  flags: TargetFlags,
  [id]: readonly string[],
): Promise<void> {
  await setMaintenance(context, flags, id, undefined);
}

async function setMaintenance(
  context: Context,
  flags: TargetFlags,
  id: string | undefined,
  wanted: Maintenance | undefined,
): Promise<void> {
  if (id === undefined && flags.node === undefined)
    throw new CommandLineError(["ID is missing: expected it, or --node"]);
  using catalog = await openTarget(context, flags);
  const node =
    id === undefined ? (flags.node ?? "") : (await findInstance(catalog, id, flags.node)).node.name;
  if (!(await changeMaintenance(catalog, node, id ?? "", wanted)))
    noteMissingCopies(context, flags);
  const ofNode = catalog.node(node)?.definition.maintenance;
  // The stored maintenance is printed, since one that was already on keeps its original reason.
  const maintenance =
    id === undefined ? ofNode : instancesWith(catalog, id, node)[0]?.definition.maintenance;
  await context.output.print({ id, node, maintenance: maintenance ?? null }, () =>
    maintenance === undefined
      ? `Maintenance is off for ${describe(node, id)}.\n`
      : `Maintenance is on for ${describe(node, id)}: ${JSON.stringify(maintenance.reason)}.\n`,
  );
  if (maintenance === undefined && ofNode !== undefined)
    context.output.note("Its node is still in maintenance.");
}

/** Opens the catalog with the part of `--node`. What a command changes, it acquires. */
function openTarget(context: Context, { prefix, node = "" }: TargetFlags): Promise<Catalog> {
  return catalogOf(context, prefix, catalogParts.node(node));
}

async function findInstance(
  catalog: Catalog,
  id: string,
  node: string | undefined,
): Promise<Instance> {
  const found = await acquireInstances(catalog, id, node);
  const instance = found.find(({ origin }) => origin === undefined) ?? found[0];
  if (instance === undefined) {
    const what = node === undefined ? `instance "${id}"` : describe(node, id);
    throw new Failure(
      "error",
      `Cannot find ${what}: "quoratectl services show SERVICE" lists the ids`,
    );
  }
  // Instances that register themselves may share an id on one node, under several services.
  if (found.some((each) => each.node.name !== instance.node.name)) {
    const nodes = found.slice(0, 10).map((each) => JSON.stringify(each.node.name));
    throw new Failure(
      "error",
      `Cannot choose instance "${id}": ${found.length} have this id; give --node, such as ${nodes.join(", ")}`,
    );
  }
  return instance;
}

function noteMissingCopies({ output }: Context, { prefix }: TargetFlags): void {
  output.note(
    `Registry and the exporter learn of it only from an agent: the user may not read and write "${prefix}registry/".`,
  );
}

function describe(node: string, id: string | undefined): string {
  return `${id === undefined ? "" : `instance ${JSON.stringify(id)} on `}node ${JSON.stringify(node)}`;
}
