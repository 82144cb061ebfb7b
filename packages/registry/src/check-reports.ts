/**
 * Writes the results of one node's health checks to the store.
 *
 * A status other than critical is attached to a lease, so it expires unless the lease is renewed:
 *
 * - A **TTL check** has a lease of its own, which each heartbeat renews, at whichever agent.
 * - **Probed checks** share a lease of their interval plus four seconds, which an agent renews as
 *   long as it runs. An agent that restarts within that time takes the leases over.
 *
 * A change of status is written at once, and a new output of a failing check within a minute. The
 * last result is remembered until it expires: if the store loses the row or cannot be reached, it
 * is written again.
 */
import { compare, type EtcdError, LeaseBatches, op } from "@quorate/client";
import type { Catalog } from "./catalog.ts";
import type { CatalogWriter, LeasedState } from "./catalog-writer.ts";
import {
  type CheckDefinition,
  type CheckState,
  maxCheckMillis,
  type ServiceDefinition,
  type Status,
} from "./definitions.ts";
import { CatalogError, isNoSpace } from "./errors.ts";
import type { LeaseRenewer } from "./lease-renewer.ts";
import { concealedOf } from "./secrets/concealed-probe.ts";
import { hasResult, noLease } from "./states.ts";
import type { Check } from "./views.ts";

/** A heartbeat, or the result of a probe. */
export interface CheckResult {
  readonly status: Status;
  readonly output: string;
  readonly by: string;
}

interface Report {
  result: CheckResult;
  /** When the result expires, on the monotonic clock. */
  untilMillis: number;
  /** The last write that was queued. Each write waits for the one before it. */
  writing: Promise<void> | undefined;
  /**
   * Whether `writing` has not begun yet, and so will write whichever result is the newest by then.
   */
  isQueued: boolean;
}

interface SharedLease {
  /** The lease's id; `noLease` until it is granted. */
  id: bigint;
  readonly lease: Promise<bigint>;
  readonly untilMillis: number;
}

const graceSeconds = 4;
const maxOutputLength = 4_096;
/** How many states are written, or leases revoked, at the same time. */
const parallelWrites = 32;
/** An unused lease is revoked only if its TTL is at least this long; a shorter one soon expires. */
const minRevokedSeconds = 20;
/**
 * How long after a TTL its lease is revoked: a renewal may be two seconds late, and a heartbeat
 * unread.
 */
const lateMillis = 3_000;
/**
 * Delay before a lease that a check has left is revoked, so that a registry copy can move off it.
 */
const leftMillis = 2_000;
/** Delay before a new lease is revoked if no row was attached to it. */
const grantedMillis = 30_000;
/**
 * How long new outputs wait, as with Consul's `check_update_interval`. Some differ at every probe.
 */
const outputDelayMillis = 60_000;

/** The last results of one node's checks, and the leases of their rows. */
export class CheckReports {
  readonly #catalog: Catalog;
  readonly #writer: CatalogWriter;
  readonly #renewer: LeaseRenewer;
  readonly #batches: LeaseBatches;
  readonly #node: string;
  readonly #isSole: boolean;
  readonly #isAlone: (() => Promise<boolean>) | undefined;
  readonly #reports = new Map<string, Report>();
  /** Checks whose last result the store may lack. */
  readonly #unsaved = new Set<string>();
  /**
   * Failing checks whose output is newer than the stored one, and the monotonic time to write them.
   */
  readonly #newOutputs = { ids: new Set<string>(), dueMillis: 0 };
  /** Checks that the agent could not probe at its last attempt. */
  readonly #untested = new Set<string>();
  /** The leases of probed checks, each with its checks. */
  readonly #probeLeases = new Map<bigint, Set<string>>();
  /** The lease that further probed checks are attached to, by its TTL in seconds. */
  readonly #shared = new Map<number, SharedLease>();
  /**
   * New leases of probed checks that no row in the catalog has yet, each with the time by which one
   * is due.
   */
  readonly #unseen = new Map<bigint, number>();
  /**
   * Leases that may be unused, each with its check and the monotonic time at which to revoke it.
   */
  readonly #spare = new Map<bigint, { readonly checkId: string; readonly dueMillis: number }>();

  /**
   * @param own - `isSole`: no other agent reports for this node, so any other status is wrong.
   * `isAlone` finds out whether there is another just now.
   */
  constructor(
    own: {
      readonly name: string;
      readonly isSole: boolean;
      readonly isAlone?: (() => Promise<boolean>) | undefined;
    },
    parts: {
      readonly catalog: Catalog;
      readonly writer: CatalogWriter;
      readonly renewer: LeaseRenewer;
    },
  ) {
    this.#node = own.name;
    this.#isSole = own.isSole;
    this.#isAlone = own.isAlone;
    this.#catalog = parts.catalog;
    this.#writer = parts.writer;
    this.#renewer = parts.renewer;
    this.#batches = new LeaseBatches(parts.catalog.client);
    let nodeChecks: readonly Check[] = [];
    parts.catalog.listen({
      onNode: ({ name, checks }) => {
        if (name !== own.name) return;
        this.#handleChange(nodeChecks, checks);
        nodeChecks = checks;
      },
      onInstance: (previous, next) => {
        if ((next ?? previous)?.node.name === own.name)
          this.#handleChange(previous?.checks ?? [], next?.checks ?? []);
      },
    });
  }

  /**
   * Accepts a result, and writes it if the status has changed.
   *
   * @returns Undefined if the status is the same; else a promise that resolves when the change is
   *   stored.
   */
  report(check: Check, definition: CheckDefinition, given: CheckResult): Promise<void> | undefined {
    if (this.confirm(check, definition, given)) return undefined;
    return this.#save(check.id, this.#remember(this.#reports.get(check.id), definition, given));
  }

  /** Accepts a result only if there is nothing to write or to wait for. @returns Whether it did. */
  // Hot: once for every heartbeat.
  confirm(check: Check, definition: CheckDefinition, given: CheckResult): boolean {
    const report = this.#reports.get(check.id);
    if (report?.writing !== undefined || !this.#isStored(check, definition, given)) return false;
    const { status, output } = this.#remember(report, definition, given).result;
    this.#renewOwnLease(check, definition);
    const isExposed = definition.probe.kind !== "ttl" && quotesResponse(check);
    if ((status !== "passing" || isExposed) && output !== check.output) {
      const waiting = this.#newOutputs;
      if (waiting.ids.size === 0) waiting.dueMillis = this.#now() + outputDelayMillis;
      if (isExposed) waiting.dueMillis = 0;
      waiting.ids.add(check.id);
    }
    return true;
  }

  /** Remembers a result, to be written by {@link CheckReports.save} or with the next repairs. */
  keep(definition: CheckDefinition, result: CheckResult, forMillis: number = Infinity): void {
    const report = this.#remember(this.#reports.get(definition.id), definition, result);
    report.untilMillis = Math.min(report.untilMillis, this.#now() + forMillis);
    this.#unsaved.add(definition.id);
  }

  /** Writes the last result of a check, or renews its lease if the store has it. */
  async save(checkId: string): Promise<void> {
    const report = this.#reports.get(checkId);
    this.#unsaved.delete(checkId);
    if (report !== undefined && this.lastOf(checkId) !== undefined)
      await this.#save(checkId, report).catch(ignoreRemoved);
  }

  /** Whether this process has had a result of a check, however old. */
  has(checkId: string): boolean {
    return this.#reports.has(checkId);
  }

  /** The last result of a check that this process has had, unless it has expired. */
  lastOf(checkId: string): CheckResult | undefined {
    const report = this.#reports.get(checkId);
    return report !== undefined && report.untilMillis > this.#now() ? report.result : undefined;
  }

  /**
   * Whether every check that could get the instance deregistered has a healthy result here, or
   * could not be probed.
   */
  isLiving({ checks }: ServiceDefinition): boolean {
    return checks.every(
      ({ id, deregisterAfterMillis }) =>
        deregisterAfterMillis === 0 ||
        this.#untested.has(id) ||
        (this.lastOf(id)?.status ?? "critical") !== "critical",
    );
  }

  /** The state to store for a result, with a lease if it needs one. */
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
    if (ttlSeconds === 0) return { state, lease: noLease };
    if (definition.probe.kind !== "ttl")
      return { state, lease: await this.#sharedLease(definition.id, ttlSeconds) };
    if (present?.ttlSeconds !== ttlSeconds || this.#probeLeases.has(present.lease))
      return { state, lease: await this.#grant(definition.id, ttlSeconds) };
    this.#renewer.renew(present.lease, ttlSeconds);
    return { state, lease: present.lease };
  }

  /** Forgets the result of a check that was removed. */
  forget(checkId: string): void {
    this.#reports.delete(checkId);
    this.#untested.delete(checkId);
  }

  /**
   * Records whether the last probe of a check failed because of the agent, and not of the service.
   */
  setUntested(checkId: string, isUntested: boolean): void {
    if (isUntested) this.#untested.add(checkId);
    else this.#untested.delete(checkId);
  }

  /** Marks all results as unsaved, because the store was restored from a backup. */
  distrustStore(): void {
    for (const id of this.#reports.keys()) this.#unsaved.add(id);
  }

  /** The leases of probed checks, which the agent must keep alive. Must be called every second. */
  leasesToKeep(): bigint[] {
    const currentMillis = this.#now() - this.#catalog.ageMillis;
    for (const [lease, untilMillis] of this.#unseen)
      if (this.#probeLeases.has(lease) || untilMillis < currentMillis) this.#unseen.delete(lease);
    for (const [ttlSeconds, { id, untilMillis }] of this.#shared)
      if (untilMillis < this.#now() && !this.#probeLeases.has(id)) this.#shared.delete(ttlSeconds);
    return [...this.#probeLeases.keys(), ...this.#unseen.keys()];
  }

  /** Writes the results that the store lacks. @throws The first error of the store. */
  async saveLost(): Promise<void> {
    const ids = [...this.#unsaved];
    let refusal: EtcdError | undefined;
    // A full store refuses healthy results, which must not hold up the critical ones.
    const save = (id: string): Promise<void> =>
      this.save(id).catch((error: unknown) => {
        if (!isNoSpace(error)) throw error;
        refusal = error;
      });
    while (ids.length > 0) await Promise.all(ids.splice(0, parallelWrites).map(save));
    if (refusal !== undefined) throw refusal;
    if (this.#newOutputs.dueMillis <= this.#now()) await this.#saveOutputs();
  }

  /** Writes some of the new outputs in one transaction, which cannot undo a change of status. */
  async #saveOutputs(): Promise<void> {
    const ids = [...this.#newOutputs.ids].slice(0, parallelWrites);
    if (ids.length === 0) return;
    // If the write fails, the check's next result requests it again.
    for (const id of ids) this.#newOutputs.ids.delete(id);
    await this.#writer.commit(() => {
      const rows = ids.flatMap((id) => {
        const { check } = this.#catalog.check(this.#node, id) ?? {};
        const last = this.#reports.get(id)?.result;
        if (check === undefined || !hasResult(check) || last?.status !== check.status) return [];
        const { status, sinceMillis, by, ttlSeconds, lease } = check;
        const state: CheckState = { status, output: last.output, sinceMillis, by, ttlSeconds };
        const key = this.#catalog.keys.state(this.#node, id);
        return last.output === check.output ? [] : { key, state, lease };
      });
      return {
        conditions: rows.map(({ key }) =>
          compare.modRevision(key, "==", this.#catalog.revisionOf(key)),
        ),
        operations: rows.map(({ key, state, lease }) =>
          op.put(key, JSON.stringify(state), { lease }),
        ),
        withoutSpace: [],
      };
    });
  }

  /**
   * Revokes leases that no check uses any more, or whose TTL has run out.
   * @throws Errors of the store.
   */
  async revokeUnused(): Promise<void> {
    if (this.#isSole || this.#isAlone !== undefined) await this.#revokeExpired();
    const isDue = ([, { dueMillis }]: [bigint, { dueMillis: number }]): boolean =>
      dueMillis <= this.#now();
    const due = [...this.#spare].filter(isDue);
    if (due.length === 0) return;
    await this.#catalog.sync(5_000);
    const revoke = async ([lease, entry]: (typeof due)[number]): Promise<void> => {
      if (this.#spare.get(lease) !== entry) return;
      if (!this.#isInUse(lease, entry.checkId)) {
        for (const [ttl, { id }] of this.#shared) if (id === lease) this.#shared.delete(ttl);
        await this.#catalog.client.lease.revoke(lease);
      }
      this.#spare.delete(lease);
    };
    while (due.length > 0) await Promise.all(due.splice(0, parallelWrites).map(revoke));
  }

  /**
   * Revokes the leases of expired TTL checks. A new leader resets every lease to its full TTL, and
   * a saturated leader postpones expiry. But a node's only agent knows which checks have expired.
   */
  async #revokeExpired(): Promise<void> {
    for (const [id, report] of this.#reports) {
      if (report.untilMillis + lateMillis > this.#now()) continue;
      const { lease = noLease, definition } = this.#catalog.check(this.#node, id)?.check ?? {};
      if (lease === noLease || definition?.probe.kind !== "ttl" || this.#probeLeases.has(lease))
        continue;
      const isAlone = this.#isSole || (await this.#isAlone?.());
      if (this.lastOf(id) !== undefined) continue;
      // If the node has another agent, the heartbeats may be going there.
      if (isAlone === true) await this.#catalog.client.lease.revoke(lease);
      else this.#reports.delete(id);
    }
  }

  #renewOwnLease({ lease, ttlSeconds }: Check, { probe }: CheckDefinition): void {
    if (lease !== noLease && probe.kind === "ttl") this.#renewer.renew(lease, ttlSeconds);
  }

  #isInUse(lease: bigint, checkId: string): boolean {
    return (
      this.#probeLeases.has(lease) ||
      this.#catalog.check(this.#node, checkId)?.check.lease === lease
    );
  }

  #handleChange(before: readonly Check[], after: readonly Check[]): void {
    for (const { id, lease } of before) {
      const checks = this.#probeLeases.get(lease);
      if (checks?.delete(id) === true && checks.size === 0) this.#probeLeases.delete(lease);
    }
    for (const check of after) {
      const { id, lease, definition, status } = check;
      if (
        lease !== noLease &&
        definition !== undefined &&
        definition.probe.kind !== "ttl" &&
        ttlOf(definition) > 0
      )
        this.#probeLeases.getOrInsert(lease, new Set()).add(id);
      this.#spare.delete(lease);
      const last = this.lastOf(id);
      if (last !== undefined && (!hasResult(check) || (this.#isSole && status !== last.status)))
        this.#unsaved.add(id);
    }
    for (const { id, lease, ttlSeconds } of before)
      if (lease !== noLease && ttlSeconds >= minRevokedSeconds && !this.#isInUse(lease, id))
        this.#spare.set(lease, { checkId: id, dueMillis: this.#now() + leftMillis });
  }

  #remember(known: Report | undefined, definition: CheckDefinition, given: CheckResult): Report {
    const isLong = given.output.length > maxOutputLength;
    const result = isLong ? { ...given, output: given.output.slice(0, maxOutputLength) } : given;
    const lifeMillis =
      definition.probe.kind === "ttl" ? definition.intervalMillis : 1_000 * ttlOf(definition);
    const untilMillis = this.#now() + lifeMillis;
    const report = known ?? { result, untilMillis, writing: undefined, isQueued: false };
    if (known === undefined) this.#reports.set(definition.id, report);
    // An equal result is not kept: it would survive young-generation collections, which must copy
    // it.
    if (!isSameResult(report.result, result)) report.result = result;
    report.untilMillis = untilMillis;
    return report;
  }

  /**
   * Whether the catalog shows this status. A check that is critical only for lack of a result does
   * not count.
   */
  #isStored(check: Check, definition: CheckDefinition, { status }: CheckResult): boolean {
    if (check.status !== status || !hasResult(check)) return false;
    if (status === "critical") return true;
    // A probed check that has become a TTL check must leave the lease that the agent renews.
    if (definition.probe.kind === "ttl" && this.#probeLeases.has(check.lease)) return false;
    return check.ttlSeconds === ttlOf(definition);
  }

  #save(id: string, report: Report): Promise<void> {
    if (report.isQueued && report.writing !== undefined) return report.writing;
    report.isQueued = true;
    const write = async (): Promise<void> => {
      report.isQueued = false;
      const { check } = this.#catalog.check(this.#node, id) ?? {};
      if (check?.definition === undefined)
        throw new CatalogError("not-found", `Unknown check ID "${id}"`);
      if (this.#isStored(check, check.definition, report.result))
        return this.#renewOwnLease(check, check.definition);
      const state = await this.toState(check.definition, report.result, check);
      await this.#writer.setState(this.#node, id, state);
    };
    const writing = (report.writing ?? Promise.resolve()).then(write, write).then(
      () => end(),
      (error: unknown) => {
        end();
        // A check that the catalog lacks is looked at again when it appears.
        if (!(error instanceof CatalogError && error.code === "not-found")) this.#unsaved.add(id);
        throw error;
      },
    );
    const end = (): void => {
      if (report.writing === writing) report.writing = undefined;
    };
    report.writing = writing;
    return writing;
  }

  /**
   * The lease that probed checks with this TTL share. It is renewed from its grant on, however late
   * its rows show in the catalog. If none has shown after two seconds, further checks get a new
   * one.
   */
  #sharedLease(checkId: string, ttlSeconds: number): Promise<bigint> {
    const known = this.#shared.get(ttlSeconds);
    if (known !== undefined && (known.untilMillis > this.#now() || this.#probeLeases.has(known.id)))
      return known.lease;
    const granting = this.#grant(checkId, ttlSeconds).then((id) => {
      this.#unseen.set(id, this.#now() + grantedMillis);
      return (shared.id = id);
    });
    const shared: SharedLease = { id: noLease, lease: granting, untilMillis: this.#now() + 2_000 };
    this.#shared.set(ttlSeconds, shared);
    return granting;
  }

  async #grant(checkId: string, ttlSeconds: number): Promise<bigint> {
    const id = await this.#batches.grant(ttlSeconds);
    if (ttlSeconds > grantedMillis / 1_000)
      this.#spare.set(id, { checkId, dueMillis: this.#now() + grantedMillis });
    return id;
  }

  #now(): number {
    return this.#catalog.client.runtime.clock.monotonicMillis();
  }
}

/**
 * The TTL in seconds of the lease of a status that is not critical; 0 if the status needs no lease.
 */
function ttlOf({ probe, intervalMillis }: CheckDefinition): number {
  if (probe.kind === "external" && (probe.runs ?? concealedOf(probe)) === undefined) return 0;
  const seconds = Math.ceil(Math.min(intervalMillis, maxCheckMillis) / 1_000);
  return seconds + (probe.kind === "ttl" ? 0 : graceSeconds);
}

/**
 * Whether the stored output of a check with secrets has a response, which may repeat them. It is
 * from 0.6.0, or from before the check had secrets.
 */
function quotesResponse({ definition, output }: Check): boolean {
  return (
    !!definition && concealedOf(definition.probe) !== undefined && output.includes(" Output: ")
  );
}

function isSameResult(a: CheckResult, b: CheckResult): boolean {
  return a.status === b.status && a.output === b.output && a.by === b.by;
}

function ignoreRemoved(error: unknown): void {
  if (!(error instanceof CatalogError)) throw error;
}
