/**
 * Programs that `quoratectl run` keeps registered. A program has one of two rows, under its lease:
 *
 * ```text
 * <registry root><service>/<id>             while it should get traffic: the row that `Registry` finds
 * <catalog root>services/<service>//<id>    while it is critical or in maintenance: a ServiceDefinition
 * ```
 *
 * Both have the state of its check in the field `program`. The second has no node, so no agent
 * removes or repairs it. For a moment both rows may exist; then the second counts.
 */
import type { CheckState, ServiceDefinition } from "./definitions.ts";
import { NodeRows } from "./node-rows.ts";
import type { Program } from "./rows.ts";
import type { Instance } from "./views.ts";

/**
 * Whether an instance is a program under `quoratectl run` that reports its health and supports
 * maintenance.
 */
export function isProgram({ source, checks }: Instance): boolean {
  return source === "registry" && checks.length > 0;
}

/** A definition with the one check that a program has. */
function withProgramCheck(definition: ServiceDefinition): ServiceDefinition {
  const check = {
    id: `service:${definition.id}`,
    name: `Service '${definition.service}' check`,
    notes: "",
    probe: { kind: "external" },
    intervalMillis: 0,
    timeoutMillis: 0,
    thresholds: { passing: 0, warning: 0, critical: 0 },
    deregisterAfterMillis: 0,
  } as const;
  return { ...definition, checks: [check] };
}

/** The value of the row that a program has while it is out of service. */
export function formatProgram(definition: ServiceDefinition, state: CheckState): string {
  return JSON.stringify({ ...withProgramCheck(definition), program: state });
}

/** The view of a program. It has the same key whichever row it comes from. */
export function programInstance(registryRoot: string, program: Program): Instance {
  const { state, lease, createRevision, modRevision } = program;
  const definition = withProgramCheck(program.definition);
  const { service, id, address, checks } = definition;
  const key = `${registryRoot}${service}/${id}\0${id}`;
  const stamp = { node: address, createRevision, modRevision };
  const host = { address, taggedAddresses: {}, meta: {}, isExternal: true, checks: [] };
  const rows = new NodeRows(address);
  rows.set("", { ...stamp, kind: "node", definition: host }, 0);
  rows.set(key, { ...stamp, kind: "instance", definition }, 0);
  for (const { id: checkId } of checks)
    rows.set("", { ...stamp, kind: "state", checkId, state, lease }, 0);
  rows.refresh();
  const instance = rows.instances.get(id);
  if (instance === undefined) throw new Error(`Cannot make the view of program "${id}"`);
  return { ...instance, source: "registry" };
}
