/**
 * Writes the rows of a program under `quoratectl run` (see `programs.ts`), for itself and for an
 * operator.
 */
import {
  type CallOptions,
  type Client,
  compare,
  formatInstance,
  type Instance as RegistryInstance,
  type KeyValue,
  op,
} from "@quorate/client";
import type { Catalog } from "./catalog.ts";
import { CatalogWriter } from "./catalog-writer.ts";
import type { CheckState, Maintenance, ServiceDefinition } from "./definitions.ts";
import { CatalogError, isDenied, isNoSpace } from "./errors.ts";
import { parseForeignRow } from "./foreign-rows.ts";
import { formatProgram, isProgram, programInstance } from "./programs.ts";
import { CatalogKeys, parseRow } from "./rows.ts";
import { noLease, noNode } from "./states.ts";
import type { Instance } from "./views.ts";

/** What the store has of a program after {@link ProgramRows.update}. */
export type ProgramOutcome = "registered" | "critical" | "maintenance" | "absent" | "taken";

/** Options of {@link ProgramRows}. */
export interface ProgramRowsOptions {
  readonly instance: RegistryInstance;
  /** The same instance as the catalog shows it. */
  readonly definition: ServiceDefinition;
  /** The prefix of `catalog/` and `registry/`. */
  readonly prefix: string;
  /** Called with each view of the program that is read from the store. */
  readonly onView: (view: Instance) => void;
}

/**
 * Keeps the rows of one program as its health and maintenance require. It never overwrites
 * another's rows.
 */
export class ProgramRows {
  /** The key of the program's row while it should get traffic. */
  readonly registryKey: string;
  /** The key of the program's row while it is out of service. */
  readonly catalogKey: string;
  readonly #client: Client;
  readonly #options: ProgramRowsOptions;
  readonly #keys: CatalogKeys;
  readonly #registryRoot: string;
  /** The leases that the program's rows may be attached to. */
  #leases = new Set<bigint>();
  /**
   * The maintenance as it was last read. It is kept here so that it survives the loss of the lease.
   */
  #maintenance: Maintenance | undefined;
  #isInCatalog = false;

  constructor(client: Client, options: ProgramRowsOptions) {
    const { instance, prefix } = options;
    this.#client = client;
    this.#options = options;
    this.#keys = new CatalogKeys(`${prefix}catalog/`);
    this.#registryRoot = `${prefix}registry/`;
    this.registryKey = `${this.#registryRoot}${instance.service}/${instance.id}`;
    this.catalogKey = this.#keys.instance(noNode, instance);
  }

  /**
   * Finds out whether the user may write the program's row in the catalog. Otherwise a failing
   * program is simply absent, and cannot be put into maintenance.
   *
   * @throws Errors of the store.
   */
  async checkPermission(options: CallOptions): Promise<boolean> {
    const key = this.catalogKey;
    // The store checks the permissions for both branches. This one is never taken.
    const asking = this.#client
      .txn()
      .if(compare.version(key, "<", 0))
      .then(op.put(key, ""));
    this.#isInCatalog = await asking.commit(options).then(
      () => true,
      (error: unknown) => {
        if (isNoSpace(error)) return this.#isInCatalog;
        if (isDenied(error)) return false;
        throw error;
      },
    );
    return this.#isInCatalog;
  }

  /** Changes the rows until they are right. @throws Errors of the store. */
  async update(state: CheckState, lease: bigint, options: CallOptions): Promise<ProgramOutcome> {
    this.#leases.add(lease);
    for (;;) {
      const keys = [this.registryKey, ...(this.#isInCatalog ? [this.catalogKey] : [])];
      const reading = this.#client.txn().then(...keys.map((key) => op.get(key)));
      const rows = (await reading.commit(options)).results.map(({ kvs }) => kvs[0]);
      const isTaken = rows.some((kv) => kv !== undefined && !this.#isOwn(kv));
      if (!isTaken) this.#observe(rows);
      const outcome = isTaken ? "taken" : this.#outcomeOf(state);
      const [key, value] = this.#rowOf(outcome, state) ?? [];
      const present = rows.find((kv) => kv?.keyText() === key);
      const isRight = present?.lease === lease && present.text() === value;
      const puts = key === undefined || isRight ? [] : [op.put(key, value ?? "", { lease })];
      const deletions = rows.flatMap((kv) =>
        kv !== undefined && kv !== present && this.#isOwn(kv) ? [op.delete(kv.key)] : [],
      );
      if (puts.length + deletions.length === 0) {
        this.#leases = new Set([lease]);
        return outcome;
      }
      const unchanged = keys.map((each, at) =>
        compare.modRevision(each, "==", rows[at]?.modRevision ?? 0),
      );
      const send = async (steps: typeof puts | typeof deletions): Promise<void> => {
        const transaction = this.#client.txn().if(...unchanged);
        await transaction.then(...steps).commit(options);
      };
      // The new row comes first, since readers follow the two ranges separately.
      await send(puts.length > 0 ? puts : deletions).catch(async (error: unknown) => {
        // A failing program must lose its traffic, even if the store rejects the row that says why.
        const isRefused = isNoSpace(error) || isDenied(error);
        if (isRefused && outcome !== "registered" && deletions.length > 0) await send(deletions);
        throw error;
      });
    }
  }

  /**
   * Whether a row is this program's. An earlier release may have left the row in the catalog
   * without its lease.
   */
  #isOwn(kv: KeyValue): boolean {
    return this.#leases.has(kv.lease) || (kv.lease === noLease && kv.keyText() === this.catalogKey);
  }

  #observe([inRegistry, inCatalog]: readonly (KeyValue | undefined)[]): void {
    const prefix = this.#registryRoot;
    const row = inCatalog && parseRow(this.#keys, inCatalog);
    const other = inRegistry && parseForeignRow({ format: "registry", prefix }, inRegistry);
    if (row?.kind === "program") {
      this.#maintenance = row.definition.maintenance;
      this.#options.onView(programInstance(prefix, row));
    } else if (other?.kind === "instances")
      for (const view of other.instances.filter(isProgram)) this.#options.onView(view);
  }

  #outcomeOf({ status }: CheckState): ProgramOutcome {
    if (this.#maintenance === undefined && status !== "critical") return "registered";
    if (!this.#isInCatalog) return "absent";
    return this.#maintenance === undefined ? "critical" : "maintenance";
  }

  #rowOf(outcome: ProgramOutcome, state: CheckState): readonly [string, string] | undefined {
    const { instance, definition } = this.#options;
    const maintenance = this.#maintenance;
    if (outcome === "absent" || outcome === "taken") return undefined;
    if (outcome !== "registered")
      return [this.catalogKey, formatProgram({ ...definition, maintenance }, state)];
    const plain = formatInstance(instance);
    const value = this.#isInCatalog && JSON.stringify({ ...JSON.parse(plain), program: state });
    return [this.registryKey, value || plain];
  }
}

/**
 * Begins or ends the maintenance of a program. If it has begun already, its first reason stays.
 *
 * @throws CatalogError if the program is gone; errors of the store.
 */
export async function setProgramMaintenance(
  catalog: Catalog,
  { key, definition: { service, id } }: Instance,
  wanted: Maintenance | undefined,
): Promise<void> {
  const registryKey = `${catalog.registryRoot}${service}/${id}`;
  const catalogKey = catalog.keys.instance(noNode, { service, id });
  let lease = noLease;
  await new CatalogWriter(catalog).commit(() => {
    const program = catalog.service(service).instances.find((each) => each.key === key);
    const [check] = program?.checks ?? [];
    if (program === undefined || check === undefined)
      throw new CatalogError("not-found", `Cannot find instance "${id}": its program has ended`);
    const { definition, modRevision } = program;
    const { status, output, sinceMillis, by, ttlSeconds } = check;
    const revision = catalog.revisionOf(catalogKey);
    const conditions = [compare.modRevision(catalogKey, "==", revision)];
    if (revision === 0) conditions.push(compare.modRevision(registryKey, "==", modRevision));
    lease = check.lease;
    if ((wanted === undefined) === (definition.maintenance === undefined))
      return { conditions, operations: [] };
    const state = { status, output, sinceMillis, by, ttlSeconds };
    const value = formatProgram({ ...definition, maintenance: wanted }, state);
    return { conditions, operations: [op.put(catalogKey, value, { lease })] };
  });
  // The program would delete this row, too, but the caller may stop the program's work once this
  // returns.
  if (wanted !== undefined)
    await catalog.client
      .txn()
      .if(compare.lease(registryKey, "==", lease))
      .then(op.delete(registryKey))
      .commit();
}
