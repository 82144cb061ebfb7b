/**
 * Brings the results of one node's checks into the store.
 *
 * A status other than critical stands under a lease, so it ends unless somebody confirms it:
 *
 * - A **TTL check** has a lease of its own, which each heartbeat renews, at whichever agent.
 * - **Probed checks** share a lease of their interval and four seconds, which an agent renews as
 *   long as it runs. An agent that restarts within that time takes the leases over.
 *
 * Only a change of status is written. The last result is remembered until its own time is over: if
 * the store loses the row or cannot be reached, it is written again.
 */
import type { Catalog } from "./catalog.ts";
import type { CatalogWriter, LeasedState } from "./catalog-writer.ts";
import type { CheckDefinition, ServiceDefinition, Status } from "./definitions.ts";
import { CatalogError } from "./errors.ts";
import type { LeaseRenewer } from "./lease-renewer.ts";
import type { Check } from "./views.ts";

/** A heartbeat, or the result of a probe. */
export interface CheckResult {
  readonly status: Status;
  readonly output: string;
  readonly by: string;
}

interface Report {
  result: CheckResult;
  /** Monotonic. */
  untilMillis: number;
  /** The last write; each waits for the one before. */
  writing: Promise<void> | undefined;
}

interface SharedLease {
  /** 0n until it is granted. */
  id: bigint;
  readonly lease: Promise<bigint>;
  readonly untilMillis: number;
}

const graceSeconds = 4;
const maxOutputLength = 4_096;
/** Of checks that are written again after the store has lost them. */
const parallelWrites = 32;

/** See the head of the file. */
export class CheckReports {
  readonly #catalog: Catalog;
  readonly #writer: CatalogWriter;
  readonly #renewer: LeaseRenewer;
  readonly #node: string;
  readonly #reports = new Map<string, Report>();
  /** Checks whose last result the store may lack. */
  readonly #unsaved = new Set<string>();
  /** The leases of probed checks, each with its checks. */
  readonly #probeLeases = new Map<bigint, Set<string>>();
  /** The lease for further probed checks, by its TTL. */
  readonly #shared = new Map<number, SharedLease>();

  constructor(
    node: string,
    parts: {
      readonly catalog: Catalog;
      readonly writer: CatalogWriter;
      readonly renewer: LeaseRenewer;
    },
  ) {
    this.#node = node;
    this.#catalog = parts.catalog;
    this.#writer = parts.writer;
    this.#renewer = parts.renewer;
  }

  /**
   * Takes a result.
   *
   * @returns Undefined if the status is the same; else it resolves when the change is stored.
   */
  report(check: Check, definition: CheckDefinition, given: CheckResult): Promise<void> | undefined {
    if (this.confirm(check, definition, given)) return undefined;
    return this.#save(check.id, this.#remember(this.#reports.get(check.id), definition, given));
  }

  /** Takes a result only if there is nothing to write or to wait for. @returns Whether it did. */
  // Hot: once for every heartbeat.
  confirm(check: Check, definition: CheckDefinition, given: CheckResult): boolean {
    const report = this.#reports.get(check.id);
    if (report?.writing !== undefined || !this.#isStored(check, definition, given)) return false;
    this.#remember(report, definition, given);
    if (check.lease !== 0n && definition.probe.kind === "ttl")
      this.#renewer.renew(check.lease, check.ttlSeconds);
    return true;
  }

  /** The last result of a check that this process has had, unless its time is over. */
  lastOf(checkId: string): CheckResult | undefined {
    const report = this.#reports.get(checkId);
    return report !== undefined && report.untilMillis > this.#now() ? report.result : undefined;
  }

  /** Whether all checks that can get an instance removed have a healthy result here. */
  isLiving({ checks }: ServiceDefinition): boolean {
    return checks.every(
      ({ id, deregisterAfterMillis }) =>
        deregisterAfterMillis === 0 || (this.lastOf(id)?.status ?? "critical") !== "critical",
    );
  }

  /** The row for a result, with a lease if it needs one. */
  async toState(
    definition: CheckDefinition,
    result: CheckResult,
    present?: Check,
  ): Promise<LeasedState> {
    const ttlSeconds = result.status === "critical" ? 0 : ttlOf(definition);
    const state = {
      ...result,
      sinceMillis: this.#catalog.client.runtime.clock.wallMillis(),
      ttlSeconds,
    };
    if (ttlSeconds === 0) return { state, lease: 0n };
    if (definition.probe.kind !== "ttl")
      return { state, lease: await this.#sharedLease(ttlSeconds) };
    if (present?.ttlSeconds !== ttlSeconds || this.#probeLeases.has(present.lease))
      return { state, lease: await this.#grant(ttlSeconds) };
    this.#renewer.renew(present.lease, ttlSeconds);
    return { state, lease: present.lease };
  }

  /** Must be called with the checks of an instance or the node, before and after each change. */
  handleChange(before: readonly Check[], after: readonly Check[]): void {
    for (const { id, lease } of before) {
      const checks = this.#probeLeases.get(lease);
      if (checks?.delete(id) === true && checks.size === 0) this.#probeLeases.delete(lease);
    }
    for (const { id, lease, definition, by } of after) {
      if (lease !== 0n && definition !== undefined && definition.probe.kind !== "ttl")
        this.#probeLeases.set(lease, (this.#probeLeases.get(lease) ?? new Set()).add(id));
      // The store has no result.
      if (by === "" && this.lastOf(id) !== undefined) this.#unsaved.add(id);
    }
  }

  /** Forgets the results of checks that were removed. */
  forget(checks: readonly Check[]): void {
    for (const { id } of checks)
      if (this.#catalog.check(this.#node, id) === undefined) this.#reports.delete(id);
  }

  /** The store has gone back in time: every row may be outdated. */
  distrustStore(): void {
    for (const id of this.#reports.keys()) this.#unsaved.add(id);
  }

  /** Renews the leases of probed checks. Must be called every second. */
  renew(): void {
    for (const lease of this.#probeLeases.keys()) this.#renewer.renew(lease, graceSeconds);
    // At a distant store, the first row under a lease may take longer than its TTL to come back.
    const sinceMillis = this.#now() - 4 * this.#catalog.client.responseMillis;
    for (const { id, untilMillis } of this.#shared.values())
      if (id !== 0n && untilMillis > sinceMillis) this.#renewer.renew(id, graceSeconds);
  }

  /** Writes the results that the store lacks. @throws The first error of the store. */
  async saveLost(): Promise<void> {
    while (this.#unsaved.size > 0) {
      const writes: Promise<void>[] = [];
      for (const id of this.#unsaved) {
        this.#unsaved.delete(id);
        const report = this.#reports.get(id);
        if (report === undefined || this.lastOf(id) === undefined) continue;
        if (writes.push(this.#save(id, report).catch(ignoreRemoved)) === parallelWrites) break;
      }
      await Promise.all(writes);
    }
  }

  #remember(known: Report | undefined, definition: CheckDefinition, given: CheckResult): Report {
    const isLong = given.output.length > maxOutputLength;
    const result = isLong ? { ...given, output: given.output.slice(0, maxOutputLength) } : given;
    const lifeMillis =
      definition.probe.kind === "ttl" ? definition.intervalMillis : 1_000 * ttlOf(definition);
    const untilMillis = this.#now() + lifeMillis;
    const report = known ?? { result, untilMillis, writing: undefined };
    if (known === undefined) this.#reports.set(definition.id, report);
    // A result that is kept outlives collections of young garbage, which have to copy it.
    if (!isSameResult(report.result, result)) report.result = result;
    report.untilMillis = untilMillis;
    return report;
  }

  /** A check without a result is critical, but says nothing of the result that made it so. */
  #isStored(check: Check, definition: CheckDefinition, { status }: CheckResult): boolean {
    if (check.status !== status || check.by === "") return false;
    if (status === "critical") return true;
    // A probed check that has become a TTL check must leave the lease that the agent renews.
    if (definition.probe.kind === "ttl" && this.#probeLeases.has(check.lease)) return false;
    return check.ttlSeconds === ttlOf(definition);
  }

  #save(id: string, report: Report): Promise<void> {
    const write = async (): Promise<void> => {
      const { check } = this.#catalog.check(this.#node, id) ?? {};
      if (check?.definition === undefined)
        throw new CatalogError("not-found", `Unknown check ID "${id}"`);
      if (this.#isStored(check, check.definition, report.result)) return;
      const state = await this.toState(check.definition, report.result, check);
      await this.#writer.setState(this.#node, id, state);
    };
    const writing = (report.writing ?? Promise.resolve()).then(write, write).then(
      () => end(),
      (error: unknown) => {
        end();
        this.#unsaved.add(id);
        throw error;
      },
    );
    const end = (): void => {
      if (report.writing === writing) report.writing = undefined;
    };
    report.writing = writing;
    return writing;
  }

  /** A lease that no row stands under is soon no longer handed out, and then no longer renewed. */
  #sharedLease(ttlSeconds: number): Promise<bigint> {
    const known = this.#shared.get(ttlSeconds);
    if (known !== undefined && (known.untilMillis > this.#now() || this.#probeLeases.has(known.id)))
      return known.lease;
    const granting = this.#grant(ttlSeconds).then((id) => (shared.id = id));
    const shared: SharedLease = { id: 0n, lease: granting, untilMillis: this.#now() + 2_000 };
    this.#shared.set(ttlSeconds, shared);
    return granting;
  }

  async #grant(ttlSeconds: number): Promise<bigint> {
    return (await this.#catalog.client.lease.grant(ttlSeconds)).id;
  }

  #now(): number {
    return this.#catalog.client.runtime.clock.monotonicMillis();
  }
}

/** Of the lease of a status that is not critical. */
function ttlOf({ probe, intervalMillis }: CheckDefinition): number {
  if (probe.kind === "external") return 0;
  return Math.ceil(intervalMillis / 1_000) + (probe.kind === "ttl" ? 0 : graceSeconds);
}

function isSameResult(a: CheckResult, b: CheckResult): boolean {
  return a.status === b.status && a.output === b.output && a.by === b.by;
}

function ignoreRemoved(error: unknown): void {
  if (!(error instanceof CatalogError)) throw error;
}
