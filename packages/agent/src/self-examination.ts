import { compare, EtcdError, op } from "@quorate/client";
import { type ConsulApi, findsOn } from "@quorate/consul-api";
import { codeOf, messageOf } from "@quorate/platform";
import {
  type AgentProblemCode,
  type AgentReport,
  CatalogError,
  type LocalNode,
} from "@quorate/registry";

/** Something that has happened once, and is reported for a while. */
export type Incident = "skipped-probe" | "dropped-connection" | "denied" | "truncated" | "alias";

/** The parts of an agent that can have problems. */
export interface ExaminedParts {
  /** The agent's `--prefix`. */
  readonly prefix: string;
  readonly local: LocalNode;
  readonly api: Pick<ConsulApi, "dns" | "problem">;
  isStarting(): boolean;
  areFilesApplied(): boolean;
  /** Why the port of `--metrics-address` could not listen. */
  metricsPortProblem(): string | undefined;
}

const incidentMillis = 10 * 60_000;
/**
 * A start or a write that takes longer is a problem. A start may wait 15 s for its predecessor's
 * lease.
 */
const patienceMillis = 30_000;
/**
 * The interval between permission tests, which repeat until one passes and whenever the agent has a
 * problem.
 */
const permissionsMillis = 10_000;
const writtenParts = ["catalog/", "registry/", "consul/sessions/"];

/** Finds the problems that only an agent itself can see. */
export class SelfExamination {
  readonly #parts: ExaminedParts;
  readonly #incidents = new Map<Incident, number>();
  #wellMillis: number;
  #testedMillis: number;
  /** The permissions that were missing at the last test; undefined before the first. */
  #denied: readonly string[] | undefined;
  #failure: readonly [AgentProblemCode, string] | undefined;

  constructor(parts: ExaminedParts) {
    this.#parts = parts;
    this.#wellMillis = this.#now();
    this.#testedMillis = this.#now();
  }

  note(incident: Incident): void {
    this.#incidents.set(incident, this.#now());
  }

  /** Starts the wait for a start or a write anew, because the store is to blame so far. */
  noteStoreFailure(): void {
    this.#wellMillis = this.#now();
  }

  /** Records why the start has failed. Other errors than these may quote a service file. */
  noteFailure(error: unknown): void {
    const isOfListener = /^EADDR/.test(String(codeOf(error)));
    this.#failure =
      error instanceof CatalogError
        ? ["node-name-taken", error.message]
        : ["agent-cannot-start", isOfListener ? messageOf(error) : "it has ended; see its log"];
  }

  /** @throws Errors of the store. */
  async problems(signal: AbortSignal): Promise<AgentReport["problems"]> {
    if (this.#failure) return [{ code: this.#failure[0], detail: this.#failure[1] }];
    const { local, api } = this.#parts;
    const isStarting = this.#parts.isStarting();
    const isBehind = local.unsyncedCount > 0 || local.catalog.ageMillis > patienceMillis / 2;
    const isAmiss = isStarting || isBehind || api.problem !== undefined;
    if (!isAmiss) this.#wellMillis = this.#now();
    // An agent starts without touching the sessions, so only a test shows that it has permission
    // for them.
    const isInDoubt = isAmiss || this.#denied?.length !== 0 || local.writer.checkKeys.wasDenied;
    if (isInDoubt && this.#now() - this.#testedMillis >= permissionsMillis) {
      this.#denied = await this.#findDenied(signal);
      this.#testedMillis = this.#now();
    }
    const denied = this.#denied ?? [];
    const isStuck =
      this.#now() - this.#wellMillis > patienceMillis &&
      denied.length === 0 &&
      (local.problem ?? api.problem) === undefined;
    const isClosed = !isAmiss && this.#isDnsClosed();
    const isDenying = !isAmiss && this.#had("denied");
    const found: Record<AgentProblemCode, string | false | undefined> = {
      "agent-cannot-start":
        isStuck && isStarting && "it has not read the catalog or written its node",
      "agent-lacks-permissions": denied.length > 0 && `it needs ${denied.join(", ")}`,
      "agent-refuses-callers": api.problem,
      "node-name-taken": local.problem,
      "agent-not-in-sync": isStuck && !isStarting && "it cannot read or write the catalog",
      "service-files-invalid":
        !this.#parts.areFilesApplied() && "a file is unreadable, invalid or empty",
      "agent-cannot-probe": this.#had("skipped-probe") && "it has skipped probes",
      "agent-drops-connections": this.#had("dropped-connection") && "it has reached a limit",
      "agent-without-metrics-port": this.#parts.metricsPortProblem(),
      "dns-refuses": isClosed && isDenying && "it has refused queries, and may read no service",
      "dns-restricted":
        isClosed !== isDenying && (isClosed ? "it may read no service" : "it has refused queries"),
      "dns-truncates": this.#had("truncated") && "it has truncated responses",
      "dns-needs-recursors": this.#had("alias") && "it has responded with an alias alone",
    };
    return Object.entries(found).flatMap(([code, detail]) => (detail ? { code, detail } : []));
  }

  /** Whether there are services, and DNS may show none of them. */
  #isDnsClosed(): boolean {
    const { dns } = this.#parts.api;
    const { catalog } = this.#parts.local;
    if (dns.kind === "open" || !catalog.isWhole) return false;
    const services = catalog.loaded.services();
    const isShown = services.some(({ instances: [first] }) => {
      if (first === undefined) return false;
      const { definition, node } = first;
      return dns.can("read", "service", definition.service) && findsOn(dns, node.name);
    });
    return services.length > 0 && !isShown;
  }

  /**
   * The store checks the permissions for both branches of a transaction, so these change nothing.
   */
  async #findDenied(signal: AbortSignal): Promise<readonly string[]> {
    const { catalog, writer } = this.#parts.local;
    const { client } = catalog;
    const denied: string[] = [];
    // Only checks with secrets need their keys, and not in a data directory.
    const needed = writer.checkKeys.wasDenied ? ["check-keys/"] : [];
    for (const part of ["acl/", ...writtenParts, ...needed]) {
      const prefix = this.#parts.prefix + part;
      const isWritten = part !== "acl/";
      try {
        await client
          .txn()
          .if(compare.version(prefix, "<", 0))
          .then(op.get({ prefix }), ...(isWritten ? [op.put(prefix, "")] : []))
          .commit({ signal });
      } catch (error) {
        const code = error instanceof EtcdError ? error.code : undefined;
        if (code === "permission-denied")
          denied.push(`${isWritten ? "readwrite" : "read"} on ${prefix}`);
        else if (code !== "no-space") throw error;
      }
    }
    return denied;
  }

  #had(incident: Incident): boolean {
    return this.#now() - (this.#incidents.get(incident) ?? -Infinity) < incidentMillis;
  }

  #now(): number {
    return this.#parts.local.catalog.client.runtime.clock.monotonicMillis();
  }
}
