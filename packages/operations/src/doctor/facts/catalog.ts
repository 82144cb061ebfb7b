import type { CallOptions, Client } from "@quorate/client";
import { isInMaintenance } from "@quorate/registry";
import { describeCheck, failingChecks } from "../../services/check-text.ts";
import { openCatalog } from "../../services/open-catalog.ts";

/** The state of agents and services, from the catalog. */
export interface CatalogFacts {
  /** Nodes that have, or had, an agent. */
  readonly nodes: readonly {
    readonly name: string;
    readonly isAlive: boolean;
    readonly isInMaintenance: boolean;
    readonly instances: number;
  }[];
  readonly services: readonly {
    readonly name: string;
    /** Number of instances that get traffic. */
    readonly available: number;
    /** Critical instances that are not in maintenance, each with a check that fails. */
    readonly failing: readonly {
      readonly id: string;
      readonly node: string;
      readonly why: string;
    }[];
  }[];
  /** Keys of the catalog that cannot be parsed, and that readers therefore skip. */
  readonly invalidRows: readonly { readonly key: string; readonly problem: string }[];
  /** A prefix whose instances are missing, because the user may not read it. */
  readonly deniedPrefix: string | undefined;
}

/** Reads the catalog under `prefix`. @throws Errors of the store. */
export async function readCatalogFacts(
  client: Client,
  prefix: string,
  call: CallOptions,
): Promise<CatalogFacts> {
  const { catalog: opened, deniedPrefix } = await openCatalog(client, prefix, call);
  using catalog = opened;
  return {
    nodes: catalog
      .nodes()
      .filter(({ definition }) => !definition.isExternal)
      .map(({ name, isAlive, definition }) => ({
        name,
        isAlive,
        isInMaintenance: definition.maintenance !== undefined,
        instances: catalog.instancesOf(name).size,
      })),
    services: catalog.services().map(({ instances, available }) => ({
      name: instances[0]?.definition.service ?? "",
      available: available.length,
      failing: instances.flatMap((instance) => {
        const check = failingChecks(instance).find(({ status }) => status === "critical");
        if (check === undefined || isInMaintenance(instance)) return [];
        return [
          { id: instance.definition.id, node: instance.node.name, why: describeCheck(check) },
        ];
      }),
    })),
    invalidRows: Array.from(catalog.invalid, ([key, problem]) => ({ key, problem })),
    deniedPrefix,
  };
}
