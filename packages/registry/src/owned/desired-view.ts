import type { Catalog } from "../catalog.ts";
import { mergeChecks } from "../catalog-writer.ts";
import type { CheckReports, CheckResult } from "../check-reports.ts";
import {
  type CheckDefinition,
  type Maintenance,
  type NodeDefinition,
  type ServiceDefinition,
  worstOf,
} from "../definitions.ts";
import { CatalogError } from "../errors.ts";
import type { OwnedCheck } from "../node-rows.ts";
import type { RegistrationOptions } from "../registrations.ts";
import { nodeItself, noResult, type OwnerId, ownerIdOf } from "../states.ts";
import type { Check, Instance, Node } from "../views.ts";
import type { DesiredState } from "./desired-state.ts";

/** The row of a node or of an instance. */
export type Owner = NodeDefinition | ServiceDefinition;

/** A change of one row. */
export interface Edit {
  readonly id: OwnerId;
  /** The new row; undefined to delete it. */
  readonly row: Owner | undefined;
  /** The first results of its checks. */
  readonly results: readonly (readonly [CheckDefinition, CheckResult])[];
}

/**
 * A node's desired state with its check results. It also plans changes to that state, which may
 * throw `CatalogError`.
 */
export class DesiredView {
  readonly #name: string;
  readonly #catalog: Catalog;
  readonly #reports: CheckReports;
  readonly #desired: DesiredState;

  constructor(
    name: string,
    parts: {
      readonly catalog: Catalog;
      readonly reports: CheckReports;
      readonly desired: DesiredState;
    },
  ) {
    this.#name = name;
    this.#catalog = parts.catalog;
    this.#reports = parts.reports;
    this.#desired = parts.desired;
  }

  node(): Node | undefined {
    const { node } = this.#desired;
    return node && { ...node, checks: node.checks.map((check) => this.#withState(check)) };
  }

  instance(id: string): Instance | undefined {
    const instance = this.#desired.instances.get(id);
    const node = this.node();
    if (instance === undefined || node === undefined) return undefined;
    const checks = instance.checks.map((check) => this.#withState(check));
    const { createRevision, modRevision } =
      this.#catalog.instancesOf(this.#name).get(id) ?? instance;
    const status = worstOf([...node.checks, ...checks]);
    return { ...instance, node, checks, status, createRevision, modRevision };
  }

  instances(): readonly Instance[] {
    return [...this.#desired.instances.keys()].flatMap((id) => this.instance(id) ?? []);
  }

  check(checkId: string): OwnedCheck | undefined {
    const found = this.#desired.check(checkId);
    if (found === undefined) return undefined;
    const instance = found.instance && this.instance(found.instance.definition.id);
    return { check: this.#withState(found.check), instance };
  }

  planRegistration(given: ServiceDefinition, options: RegistrationOptions): Edit {
    const kept = options.isReplacingChecks === true ? undefined : this.rowOf(given.id);
    const checks = mergeChecks(kept?.checks ?? [], given.checks);
    const row = { ...given, checks, maintenance: kept?.maintenance };
    return { id: given.id, row, results: this.#firstResults(given.checks, options) };
  }

  planDeregistration(id: string): Edit {
    this.#find(id);
    return { id, row: undefined, results: [] };
  }

  planCheck(id: OwnerId, check: CheckDefinition, options: RegistrationOptions): Edit {
    const row = this.#find(id);
    const checks = mergeChecks(row.checks, [check]);
    return { id, row: { ...row, checks }, results: this.#firstResults([check], options) };
  }

  planCheckRemoval(checkId: string): Edit {
    this.definitionOf(checkId);
    const id = ownerIdOf(this.#desired.check(checkId)?.instance);
    const row = this.#find(id);
    return {
      id,
      row: { ...row, checks: row.checks.filter((each) => each.id !== checkId) },
      results: [],
    };
  }

  planMaintenance(id: OwnerId, wanted: Maintenance | undefined): Edit {
    const row = this.#find(id);
    return { id, row: { ...row, maintenance: wanted && (row.maintenance ?? wanted) }, results: [] };
  }

  /**
   * Changes the desired state.
   * @returns The ids of the checks that may have been added, removed or changed.
   */
  apply({ id, row, results }: Edit): readonly string[] {
    const before = this.rowOf(id)?.checks ?? [];
    if (row === undefined) this.#desired.deleteInstance(id);
    else if ("service" in row) this.#desired.setInstance(row);
    else this.#desired.setNode(row);
    for (const check of before)
      if (this.#desired.check(check.id) === undefined) this.#reports.forget(check.id);
    for (const [check, result] of results) this.#reports.keep(check, result);
    return [...before, ...(row?.checks ?? [])].map((check) => check.id);
  }

  rowOf(id: OwnerId): Owner | undefined {
    return id === nodeItself
      ? this.#desired.nodeDefinition
      : this.#desired.instances.get(id)?.definition;
  }

  definitionOf(checkId: string): CheckDefinition {
    const definition = this.#desired.check(checkId)?.check.definition;
    if (definition !== undefined) return definition;
    throw new CatalogError("not-found", `Unknown check ID "${checkId}"`);
  }

  #firstResults(
    checks: readonly CheckDefinition[],
    { statuses, by }: RegistrationOptions,
  ): Edit["results"] {
    return checks.flatMap((check): Edit["results"] => {
      // An existing check keeps its status, and its TTL restarts.
      const known = this.#desired.check(check.id)?.check;
      const { status = statuses?.get(check.id), output = "" } =
        (known && this.#withState(known)) ?? {};
      if (status !== undefined && status !== "critical")
        return [[check, { status, output, by }] as const];
      // The catalog may still have the result of an earlier check with this id.
      const left = known ? undefined : this.#catalog.check(this.#name, check.id)?.check.status;
      const isLeft = left !== undefined && left !== "critical" && this.#desired.isComplete;
      return isLeft ? [[check, { status: "critical", output: "", by }] as const] : [];
    });
  }

  /**
   * A check with this agent's last result, or else with the catalog's state from before the agent
   * started.
   */
  #withState(check: Check): Check {
    const { id, name, notes, definition } = check;
    if (definition === undefined) return check;
    const stored = this.#catalog.check(this.#name, id)?.check;
    const known = { ...(stored ?? check), name, notes, definition };
    const last = this.#reports.lastOf(id);
    if (last !== undefined) return last.status === known.status ? known : { ...known, ...last };
    const isOver =
      definition.probe.kind === "ttl" && known.status !== "critical" && this.#reports.has(id);
    return isOver
      ? { ...known, status: "critical", output: "TTL expired", by: noResult.by }
      : known;
  }

  #find(id: OwnerId): Owner {
    const row = this.rowOf(id);
    if (row !== undefined) return row;
    throw new CatalogError("not-found", `Unknown service ID "${id}" on node "${this.#name}"`);
  }
}
