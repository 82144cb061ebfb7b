import { describeCheck, failingChecks } from "@quorate/operations";
import { hostPortOf, type Instance, isInMaintenance } from "@quorate/registry";
import type { Output } from "../program/output.ts";

/**
 * An instance as it is printed. The definitions of its checks are left out: they may have secrets.
 */
export interface InstanceRow {
  readonly service: string;
  readonly id: string;
  readonly node: string;
  readonly address: string;
  readonly status: Instance["status"] | "maintenance";
  /** One line for each health check that is not passing. */
  readonly problems: readonly string[];
  /**
   * The earliest time at which a check entered the instance's current status; null if passing or
   * unknown.
   */
  readonly sinceMillis: number | null;
  /** The share of the traffic while it passes. */
  readonly weight: number;
  readonly tags: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  /**
   * Where the instance is stored: `catalog`, or `registry` if its own process keeps it registered.
   */
  readonly source: string;
  readonly checks: readonly {
    readonly id: string;
    readonly name: string;
    readonly status: string;
    readonly output: string;
    readonly notes: string;
    readonly sinceMillis: number;
    readonly by: string;
  }[];
}

/** Converts an instance of the catalog into its printed form. */
export function toRow(instance: Instance): InstanceRow {
  const { definition, node, source } = instance;
  const failing = failingChecks(instance);
  const times = failing
    .filter(({ status }) => status === instance.status)
    .map(({ sinceMillis }) => sinceMillis)
    .filter((millis) => millis > 0 && millis < 8e15);
  return {
    service: definition.service,
    id: definition.id,
    node: node.name,
    address: hostPortOf(instance),
    status: isInMaintenance(instance) ? "maintenance" : instance.status,
    problems: failing.map(describeCheck),
    sinceMillis: times.length === 0 ? null : Math.min(...times),
    weight: definition.weights.passing,
    tags: definition.tags,
    meta: definition.meta,
    source,
    checks: [...node.checks, ...instance.checks].map(
      ({ id, name, status, output, notes, sinceMillis, by }) => {
        return { id, name, status, output, notes, sinceMillis, by };
      },
    ),
  };
}

/** Colours a status green, yellow or red. */
export function paintStatus(output: Output, status: InstanceRow["status"]): string {
  return output.paint(
    status === "passing" ? "green" : status === "critical" ? "red" : "yellow",
    status,
  );
}
